"""Section `signing`: signed URLs (RFC 9246)."""

from dataclasses import dataclass
from typing import Annotated

from edge.config.values import setting

TOKEN_FIELD = "URISigningPackage"  # noqa: S105  # name of the token as query parameter and cookie (RFC 9246 §3.2)


@dataclass(frozen=True, slots=True, kw_only=True)
class SigningConfig:
    """Which paths require a token, and which tokens are valid. Off unless `keys_file` is set."""

    keys_file: Annotated[
        str,
        setting(
            "File with the keys that verify tokens, JWKS. Reloaded when it changes. Requires "
            "required_prefixes.",
            max_length=1024,
            examples=["/etc/edge/signing.jwks"],
        ),
    ] = ""
    required_prefixes: Annotated[
        tuple[str, ...],
        setting(
            "Path prefixes that require a token, comma-separated, e.g. /live/. / stands for all paths. "
            "Requires keys_file.",
            max_length=32,
            examples=["/live/"],
        ),
    ] = ()
    authority: Annotated[
        str,
        setting(
            "Scheme and host in signed URLs, e.g. https://video.example.com. Default: as requested by the "
            "viewer.",
            max_length=256,
            pattern=r"^(https?://[A-Za-z0-9.:\[\]_-]+)?$",
            title="a URL without a path",
            examples=["https://video.example.com"],
        ),
    ] = ""
    issuers: Annotated[
        tuple[str, ...],
        setting(
            "Accepted issuers of tokens (iss), comma-separated. Default: any, and tokens without one.",
            max_length=16,
            examples=["https://login.example.com"],
        ),
    ] = ()
    audience: Annotated[
        str,
        setting(
            "Name of this cluster as an audience (aud). Tokens for another audience are refused.",
            max_length=256,
            examples=["video"],
        ),
    ] = ""
    leeway_s: Annotated[
        int,
        setting(
            "Tolerated clock difference to the signer when exp and nbf are checked, seconds.", ge=0, le=300
        ),
    ] = 5

    @property
    def enabled(self) -> bool:
        """Whether any path requires a token."""
        return bool(self.required_prefixes)
