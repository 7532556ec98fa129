"""Section `signing`: signed URLs, and the names of their tokens."""

from typing import Final, NamedTuple

from edge.config.values import setting, settings_class

TOKEN_FIELD = "URISigningPackage"  # noqa: S105  # name of the token as query parameter and cookie (RFC 9246 §3.2)
RFC_9246: Final = "rfc9246"
CLOUDFRONT_COOKIE = "CloudFront-"  # before the name of each field
_CLOUDFRONT_FIELDS = ("Signature", "Policy", "Expires", "Key-Pair-Id", "Hash-Algorithm")
_AKAMAI_NAMES = ("hdnts", "__token__")
_CAT_NAME = "CTA-Common-Access-Token"


class TokenNames(NamedTuple):
    """Where viewers send a token of another format than RFC 9246."""

    fields: tuple[str, ...] = ()  # of the query
    cookies: tuple[str, ...] = ()
    header: str = ""
    # All fields are one token, and the first is its signature. Otherwise each is a whole token.
    has_parts: bool = False


TOKEN_NAMES = {
    "akamai": TokenNames(_AKAMAI_NAMES, _AKAMAI_NAMES),
    "cloudfront": TokenNames(
        _CLOUDFRONT_FIELDS, tuple(CLOUDFRONT_COOKIE + field for field in _CLOUDFRONT_FIELDS), has_parts=True
    ),
    "cat": TokenNames(("CAT", "cat"), (_CAT_NAME, _CAT_NAME.lower()), _CAT_NAME),
}


class AkamaiOptions(NamedTuple):
    """`signing_session_s` and `signing_ignore_data` of a service."""

    session_s: int = 0
    ignores_data: bool = False


NO_OPTIONS = AkamaiOptions()


class KeysFile(NamedTuple):
    """A file with keys, and how to read the tokens that they verify."""

    path: str = ""  # empty: `signing.keys_file`
    format: str = RFC_9246
    options: AkamaiOptions = NO_OPTIONS


@settings_class
class SigningConfig:
    """Which paths require a token, and which tokens are valid. Off unless `keys_file` is set."""

    keys_file: str = setting(
        "File with the keys that verify tokens, JWKS. Reloaded when it changes. Requires required_prefixes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/signing.jwks"],
    )
    required_prefixes: tuple[str, ...] = setting(
        "Path prefixes that require a token, comma-separated, e.g. /live/. / stands for all paths. Requires "
        "keys_file.",
        default=(),
        max_length=32,
        examples=["/live/"],
    )
    authority: str = setting(
        "Scheme and host in signed URLs, e.g. https://video.example.com. Default: as requested by the viewer.",
        default="",
        max_length=256,
        pattern=r"^(https?://[A-Za-z0-9.:\[\]_-]+)?$",
        title="a URL without a path",
        examples=["https://video.example.com"],
    )
    issuers: tuple[str, ...] = setting(
        "Accepted issuers of tokens (iss), comma-separated. Default: any, and tokens without one.",
        default=(),
        max_length=16,
        examples=["https://login.example.com"],
    )
    audience: str = setting(
        "Name of this cluster as an audience (aud). Tokens for another audience are refused.",
        default="",
        max_length=256,
        examples=["video"],
    )
    leeway_s: int = setting(
        "Tolerated clock difference to the signer when exp and nbf are checked, seconds.",
        default=5,
        ge=0,
        le=300,
    )

    @property
    def enabled(self) -> bool:
        """Whether any path requires a token."""
        return bool(self.required_prefixes)
