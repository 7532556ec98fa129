"""`edge keys`: rotates the gossip keys of a running cluster."""

from typing import Any

import click

from edge.cli.client import node_options, request
from edge.cli.events import describe_progress, wait_until_applied
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json, shorten_names
from edge.model import ConfigError
from edge.wire.keys import parse_key

_PATH = "/v1/keys"
_WAIT_S = 5.0  # for all members to apply a command
_FORCE = click.option("--force", is_flag=True, help="Ignore members that are unreachable.")


@click.group(
    epilog=examples(
        "edge keygen --to new.key",
        "edge keys install new.key",
        "edge keys list",
        "edge keys use de",
        "edge keys remove 94",
    )
)
def keys() -> None:
    """Rotate the gossip keys. Install the new key, use it, then remove the old key."""


@keys.command("list")
@node_options
def list_keys(admin: str, token_file: str | None, output: str) -> None:
    """List the key ids, how many members have each key, and how many encrypt with it. Keys are never shown."""
    data = request(admin, _PATH, token_file)
    if output == "json":
        print_json(data)
        return
    _print_keys(data)


@keys.command()
@click.argument("keyfile", type=click.File("r"), metavar="KEYFILE|-")
@node_options
def install(keyfile: Any, admin: str, token_file: str | None, output: str) -> None:
    """Install the key in KEYFILE on all members, for decryption. `-` reads it from standard input."""
    lines = [line.strip() for line in keyfile if line.strip() and not line.startswith("#")]
    if len(lines) != 1 or parse_key(lines[0]) is None:
        raise ConfigError("KEYFILE", "must contain exactly one key", "create it with `edge keygen`")
    _send_command({"install": lines[0]}, admin, token_file, output)


@keys.command()
@click.argument("id")
@_FORCE
@node_options
def use(id: str, force: bool, admin: str, token_file: str | None, output: str) -> None:
    """Make key ID the primary (encrypting) key on all members."""
    _send_command({"use": id, "force": force}, admin, token_file, output)


@keys.command()
@click.argument("id")
@_FORCE
@node_options
def remove(id: str, force: bool, admin: str, token_file: str | None, output: str) -> None:
    """Remove key ID from all members. Nodes that have no other key can no longer join."""
    _send_command({"remove": id, "force": force}, admin, token_file, output)


def _send_command(body: dict[str, Any], admin: str, token_file: str | None, output: str) -> None:
    event_data = request(admin, _PATH, token_file, body)
    result = wait_until_applied(event_data, _WAIT_S, admin, token_file)
    if output == "json":
        result = {key: value for key, value in result.items() if key != "status"}
        print_json(result | {"id": event_data["id"]})
        return
    lines = describe_progress(result)
    click.echo(
        "\n".join([f"{next(iter(body))} {event_data['id']}: {lines[0].partition(': ')[2]}", *lines[1:]])
    )
    data = request(admin, _PATH, token_file)
    _print_keys(data)


def _print_keys(data: dict[str, Any]) -> None:
    table = plain_table(("ID", "FINGERPRINT", "INSTALLED ON", "ENCRYPTS ON"), texts=("MISSING ON",))
    for key in data["keys"]:
        note = "" if key["wanted"] or not key["fingerprint"] else " (being removed)"
        counts = [f"{len(key[part])} of {data['members']}" for part in ("held", "seals")]
        table.add_row(
            key["id"] + note, key["fingerprint"] or "not on this node", *counts, shorten_names(key["lacking"])
        )
    make_console().print(table)
    if data["waits"]:
        click.echo(f"{data['self']}: waits {data['waits']}")
    for problem in ("trouble", "unread", "unsaved"):
        if data[problem]:
            click.echo(f"{data['self']}: {data[problem]}")
    if data["silent"]:
        click.echo(f"no key information from: {shorten_names(data['silent'])}")
