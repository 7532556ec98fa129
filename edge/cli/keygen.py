"""`edge keygen`: creates gossip keys, keys for signed URLs and identity keys."""

import os
import stat
import sys
from contextlib import suppress

import click
import msgspec

from edge.cli.examples import examples
from edge.model import ConfigError
from edge.net.key_files import create_key_file, new_gossip_key
from edge.net.text_files import read_text


@click.command(
    epilog=examples(
        "edge keygen --to cluster.key",
        "edge keygen --identity pune.pem",
        "edge keygen --jwks ES256 --to signer.json",
        "edge keygen --public signer.json > keys.json",
    )
)
@click.option(
    "--jwks",
    type=click.Choice(["HS256", "ES256", "EdDSA"]),
    help="Print a key for signed URLs instead, as JWKS.",
)
@click.option("--public", metavar="FILE", help="Print the public keys of a JWKS file, for the nodes.")
@click.option(
    "--identity", metavar="FILE", help="Write a node's own signing key, for --identity-file, instead."
)
@click.option(
    "--to", metavar="FILE", help="Write it to this new file, with mode 0600 [default: standard output]."
)
def keygen(jwks: str | None, public: str | None, identity: str | None, to: str | None) -> None:
    """Create a cluster key, an admin token or a signing key. Without options, it prints one for the first two."""
    if identity:
        if jwks or public or to:
            hint = "create one key at a time"
            raise ConfigError("--identity", "cannot be combined with --jwks, --public or --to", hint)
        _write_identity(identity)
        return
    if jwks or public:
        text = msgspec.json.format(msgspec.json.encode({"keys": _signing_keys(jwks, public)})).decode()
    else:
        text = new_gossip_key()
    if to:
        create_key_file(to, text.encode() + b"\n", "--to")
        return
    click.echo(text)
    if not public:
        _warn_of_readable_output()


def _warn_of_readable_output() -> None:
    """Warn if the shell has written the key to a file that other users can read."""
    with suppress(OSError, ValueError):  # the output may be no file
        mode = os.fstat(sys.stdout.fileno()).st_mode
        if stat.S_ISREG(mode) and mode & (stat.S_IRGRP | stat.S_IROTH):
            click.echo(
                "edge: other users can read the file with this key; run chmod 600 on it, or use --to FILE",
                err=True,
            )


def _write_identity(path: str) -> None:
    from edge.node.identity import create_identity_file  # noqa: PLC0415  (it takes a while)
    from edge.wire.signatures import Signer, fingerprint  # noqa: PLC0415

    key = Signer(create_identity_file(path, "--identity"), "").key
    click.echo(f"{path}: key {fingerprint(key)}")


def _signing_keys(algorithm: str | None, public: str | None) -> list[object]:
    from edge.public.signing.keys import new_key, public_part, read_keys  # noqa: PLC0415  (it takes a while)

    if algorithm and public:
        raise ConfigError(
            "--public", "cannot be combined with --jwks", "create a key first, then print its public part"
        )
    if algorithm:
        return [new_key(algorithm)]
    read_keys(public or "", "--public")
    return [public_part(key) for key in msgspec.json.decode(read_text(public or "", "--public"))["keys"]]
