"""Targets for the tokens and keys of other CDNs, for what operators paste, and for the URIs that get tokens."""

import base64
import hmac
from contextlib import suppress

import cbor2
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from edge.cli.lists import AFTER_NAME, AFTER_URL, read_list
from edge.config import SigningConfig
from edge.config.signing import TOKEN_NAMES, KeysFile
from edge.http.copied_urls import target_inside
from edge.http.services import ServiceIndex
from edge.http.wrapped_tokens import unwrap, wrap
from edge.model import ConfigError
from edge.playlists import variables
from edge.playlists.parse import Format
from edge.playlists.uris import Hosts, map_uris
from edge.public.signing.formats import cloudfront, find_token, verify_as
from edge.public.signing.keys import Key
from edge.public.signing.other_keys import parse_keys_for
from edge.public.signing.token import TokenError
from fuzz.target import SCRATCH, Target, check

_SECRET, _PRIVATE = b"k" * 32, ec.derive_private_key(7, ec.SECP256R1())
_HMAC, _PUBLIC = Key("", "HS256", _SECRET, None), Key("", "ES256", _PRIVATE.public_key(), None)
_KEYS = {"akamai": (_HMAC,), "cloudfront": (_PUBLIC,), "cat": (_HMAC, _PUBLIC)}
_FOLDER = "https://a.in/live/"
_CLAIMS = {
    "akamai": b"st=1~exp=2000000000~acl=/live/*!/a?/*.ts~id=alice~data=a",
    "cloudfront": cloudfront.create_policy("http*://a.in/live/*", 2_000_000_000),
    "cat": cbor2.dumps({2: "a", 4: 2e9, 312: {1: {2: ".in"}, 3: {1: "/live/", 4: ["/l.*"]}}, 313: ["GET"]}),
}
_PEM = _PUBLIC.verify_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
_CUE = b"WEBVTT\n\n00:00.000 --> 00:05.000\n"
_DEFINES = b'b=/c\n#EXTM3U\n#EXT-X-DEFINE:NAME="a",VALUE="/v/"\n#EXT-X-DEFINE:IMPORT="b"\n{$a}{$b}7.ts\n'


def _signed(form, claims):
    if form == "akamai":
        return f"hdnts={claims.decode('latin-1')}~hmac={hmac.digest(_SECRET, claims, 'sha256').hex()}"
    if form == "cloudfront":
        signature = _PRIVATE.sign(claims, ec.ECDSA(hashes.SHA256()))
        return f"Policy={cloudfront.encode(claims)}&Signature={cloudfront.encode(signature)}&Hash-Algorithm=SHA256"
    return _as_cat(_mac0(claims))


def _mac0(claims):
    header = cbor2.dumps({1: 5, 4: b"one"})
    tag = hmac.digest(_SECRET, cbor2.dumps(["MAC0", header, b"", claims]), "sha256")
    return cbor2.dumps(cbor2.CBORTag(17, [header, {}, claims, tag]))


def _as_cat(message):
    return f"CAT={base64.urlsafe_b64encode(message).decode()}"


def _token_target(form):
    def verify(fields):
        with suppress(TokenError):
            return verify_as(form, wrap(form, fields), _KEYS[form], SigningConfig(), f"{_FOLDER}7.ts")

    def run(data):
        """The input as a token, and as claims with a valid signature."""
        if grant := verify(_as_cat(data) if form == "cat" else data.decode(errors="surrogateescape")):
            check(grant.container == known.container, "a changed token has another scope")
        if grant := verify(_signed(form, data)):
            is_allowed = grant.container.allows(f"{_FOLDER}{'a' * 400}/7.ts", "a=1")
            check(
                is_allowed or not grant.container.covers(_FOLDER), "it covers a folder, but not a file in it"
            )

    claims = _CLAIMS[form]
    known = verify(_signed(form, claims))
    seeds = [claims, _mac0(claims) if form == "cat" else _signed(form, claims).encode()]
    return Target(form, run, lambda: seeds, 2048, share=0.1, prefixes=(b"", claims[:28]))


def other_keys(data):
    """A keys file of each format."""
    for form in TOKEN_NAMES:
        try:
            check(parse_keys_for(KeysFile("keys", form), data, "field"), "there are no keys")
        except ConfigError as error:
            check(error.hint, "the error has no hint")


def pasted(data):
    """A list, a URL or a token from an operator."""
    text, path = data.decode(errors="replace"), SCRATCH / "list"
    path.write_bytes(data)
    for next_column in (AFTER_NAME, AFTER_URL):
        with suppress(ConfigError):
            check(
                all(one == one.strip() != "" for _, one in read_list(str(path), "", next_column)),
                "a value has spaces",
            )
    with suppress(ConfigError):
        check(target_inside(ServiceIndex(), text, "url").startswith("/"), "the target is no path")
    find_token(text)
    check(unwrap(wrap("cat", text))[1].isascii(), "the fields cannot be sent in a header")


def named_uris(data):
    """A list of thumbnails; and a playlist with variables, whose first line has the values of a viewer."""
    check(map_uris(data, Format.THUMBNAILS, Hosts(), bytes) == data, "other bytes than URIs have changed")
    check(variables.map_bases(data, bytes) == data, "other bytes than values have changed")
    query = data.partition(b"\n")[0].decode(errors="surrogateescape")
    values = variables.values_in(data, query, query)
    changed = variables.with_values(data, values) + variables.field_for(values)
    check(all(changed.count(one) == data.count(one) for one in b'\r\n"#'), "a value has left its URI")


def _pasted_seeds():
    tokens = {form: _signed(form, claims) for form, claims in _CLAIMS.items()}
    urls = [f"{_FOLDER}7.ts?{one}" for one in tokens.values()]
    marked = f"https://a.in/v1/route/live/edge-token=a..b.9.c.{wrap('cat', tokens['cat'])}/7.ts"
    return [one.encode() for one in (*urls, marked, '\ufeff"a,b";\r\n="007"\n')]


TARGETS = (
    *map(_token_target, TOKEN_NAMES),
    Target("other_keys", other_keys, lambda: [_PEM, b"# a\n" + b"ab" * 16 + b" salt=a\n"], share=0.1),
    Target(
        "pasted", pasted, _pasted_seeds, share=0.05, prefixes=(b"", b"/a.b", b"https://a/?", b"cat.", b'"')
    ),
    Target(
        "named_uris",
        named_uris,
        lambda: [_CUE + b"a.jpg#xywh=0,0,1,1\n", _DEFINES],
        share=0.2,
        prefixes=(_CUE, _DEFINES),
    ),
)
