"""`edge signing-keys`: replaces the keys of signed URLs in a running cluster."""

from collections.abc import Callable
from typing import Any

import click

from edge.cli.client import node_options, poll, request
from edge.cli.ending import fail
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.model import shorten_names
from edge.net.text import printable
from edge.net.text_files import read_bytes
from edge.public.signing.key_edits import public_keys

WAIT_S = 5.0  # for all members to apply an order
_PATH = "/v1/signing-keys"
_SERVICE = click.option(
    "--service", default="", metavar="NAME", help="A service with its own keys [default: signing.keys_file]."
)


@click.group(
    "signing-keys",
    epilog=examples(
        "edge signing-keys add new-keys.json", "edge signing-keys list", "edge signing-keys remove 5f0c2a9b"
    ),
)
def signing_keys() -> None:
    """Replace the keys of signed URLs. Add the new key, sign with it, then remove the old key."""


@signing_keys.command("list")
@node_options
def list_keys(admin: str, output: str) -> None:
    """List the keys, how many nodes have each, and how many sessions have used it in the last minute."""
    _print_keys(request(admin, _PATH), output)


@signing_keys.command()
@click.argument("file")
@_SERVICE
@node_options
def add(file: str, service: str, admin: str, output: str) -> None:
    """Add the public keys in the JWKS FILE to all nodes. Exit status 1: a member may not have them yet."""
    keys = public_keys(read_bytes(file, "FILE"), file, "FILE")
    for _, jwk in keys:
        request(admin, _PATH, {"add": jwk, "service": service})

    def is_done(data: dict[str, Any]) -> bool:
        everywhere = {
            (key["service"], key["id"], key["fingerprint"]) for key in data["keys"] if not key["missing"]
        }
        return all((service, key.ident, key.fingerprint) in everywhere for key, _ in keys)

    problem = (
        "not all members have confirmed the key; sign with it only when a repetition of this command succeeds"
    )
    _confirm(is_done, problem, admin, output)


@signing_keys.command()
@click.argument("remove", metavar="KID")
@click.option("--force", is_flag=True, help="Also if sessions use it, or may. Their viewers are refused.")
@_SERVICE
@node_options
def remove(admin: str, output: str, **fields: Any) -> None:
    """Remove key KID from all nodes, unless sessions use it. Exit status 1: a member may still have it."""
    request(admin, _PATH, fields)

    def is_done(data: dict[str, Any]) -> bool:
        held = {(key["service"], key["id"]) for key in data["keys"]}
        return not data["silent"] and (fields["service"], fields["remove"]) not in held

    problem = (
        "not all members have confirmed the removal; the others may still accept the key (see `edge events`)"
    )
    _confirm(is_done, problem, admin, output)


def _confirm(is_done: Callable[[dict[str, Any]], bool], problem: str, admin: str, output: str) -> None:
    """Print the keys once an order is applied. If it is not in time, the command fails with `problem`."""
    data = poll(admin, _PATH, is_done, WAIT_S)
    _print_keys(data, output)
    if not is_done(data):
        fail(problem)


def _print_keys(data: dict[str, Any], output: str) -> None:
    if output == "json":
        print_json(data)
        return
    table = plain_table(("ID", "SERVICE", "NODES", "SESSIONS"), texts=("MISSING ON",))
    for key in data["keys"]:
        nodes = f"{len(key['nodes'])} of {data['members']}"
        sessions = f"{key['sessions']}{' or more' if data['unknown'] else ''}"
        table.add_row(key["id"], key["service"] or "-", nodes, sessions, shorten_names(key["missing"]))
    make_console().print(table if data["keys"] else "no signing keys")
    for name, doubt in data["unknown"].items():
        click.echo(printable(f"{name}: its sessions are not known, because {doubt}"))
    for name, problem in data["problems"].items():
        click.echo(printable(f"{name}: an order is not applied: {problem}"))
