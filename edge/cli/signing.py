"""`edge sign-url`: creates signed URLs (RFC 9246), for tests and small installations."""

import time
from typing import Any

import click
from yarl import URL

from edge.cli.examples import examples
from edge.cli.numbers import duration_option
from edge.cli.output import print_json
from edge.config import TOKEN_FIELD
from edge.http.keys import Kind, kind_of
from edge.http.marks import path_to_sign
from edge.model import ConfigError
from edge.public.signing.container import claim_for_prefix, claim_for_uri
from edge.public.signing.keys import read_signing_key
from edge.public.signing.token import RENEW_BY_COOKIE, create_token
from edge.state.orders.revocations import token_id

_KEY_FILE = "--key-file"


@click.command(
    "sign-url",
    epilog=examples(
        "edge keygen --jwks ES256 --to signer.json",
        "edge sign-url https://video.example.com/live/main.m3u8 --key-file signer.json --expires 4h",
    ),
)
@click.argument("url")
@click.option(
    _KEY_FILE, required=True, metavar="FILE", help="JWKS file with the private key (`edge keygen --jwks`)."
)
@click.option("--key-id", metavar="KID", help="Id of the key to use [default: the first private key].")
@duration_option("--expires", "expires_s", default="1h", show_default=True, help="Validity of the URL.")
@click.option(
    "--scope",
    type=click.Choice(["auto", "folder", "exact"]),
    default="auto",
    show_default=True,
    help="Allow the whole folder or only this URL; auto: the folder for playlists.",
)
@duration_option(
    "--renew",
    "renew_s",
    help="Viewers get new tokens, valid for TIME, while they watch. Nodes need the private key for it.",
)
@click.option("--subscriber", metavar="NAME", help="Subject claim (sub), by which `edge revoke` finds it.")
@click.option("--issuer", metavar="NAME", help="Issuer claim (iss).")
@click.option("--audience", metavar="NAME", help="Audience claim (aud).")
@click.option("--output", "-o", type=click.Choice(["url", "json"]), default="url", show_default=True)
def sign_url(
    url: str,
    key_file: str,
    key_id: str | None,
    expires_s: int,
    scope: str,
    renew_s: int | None,
    subscriber: str | None,
    issuer: str | None,
    audience: str | None,
    output: str,
) -> None:
    """Print URL with a token that nodes accept. They need the public key."""
    if "://" not in url or not URL(url).raw_path.startswith("/"):
        raise ConfigError(
            "URL", f"{url!r} is not absolute", "write e.g. https://video.example.com/live/main.m3u8"
        )
    parsed = URL(url)
    path = path_to_sign(parsed.raw_path, parsed.raw_query_string)
    uri = f"{parsed.origin()}{path}"
    folder = scope == "folder" or (scope == "auto" and kind_of(path) is Kind.PLAYLIST)
    claims: dict[str, Any] = {
        "exp": int(time.time()) + expires_s,
        "cdniv": 1,
        "cdniuc": claim_for_prefix(uri[: uri.rfind("/") + 1]) if folder else claim_for_uri(uri),
    }
    if renew_s:
        claims |= {"cdnistt": RENEW_BY_COOKIE, "cdniets": renew_s}
    claims |= {
        name: value for name, value in (("sub", subscriber), ("iss", issuer), ("aud", audience)) if value
    }
    token = create_token(claims, read_signing_key(key_file, key_id, _KEY_FILE))
    query = f"{parsed.raw_query_string}&" if parsed.raw_query_string else ""
    signed = f"{parsed.origin()}{parsed.raw_path}?{query}{TOKEN_FIELD}={token}"
    if output == "json":
        print_json({"url": signed, "token": token, "id": token_id(token), "claims": claims})
    else:
        click.echo(signed)
