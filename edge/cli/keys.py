"""`edge keys`: rotates the gossip keys of a running cluster."""

from pathlib import Path
from typing import Any, BinaryIO

import click

from edge.cli.client import connection_options, node_options, poll, request
from edge.cli.ending import fail
from edge.cli.events import ORDER_WAIT_S, describe_progress, wait_until_applied
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.model import ConfigError, shorten_names
from edge.net.key_files import create_key_file
from edge.net.text_files import SAVE_AS_UTF8, SMALL_MAX_BYTES, decode_text, read_text
from edge.node.orders.key_handover import HANDOVER_PATH, decrypt_keys
from edge.wire.keys import parse_key

_PATH = "/v1/keys"
_WAIT_S = 10.0  # for all members to carry out a command; a removal has a grace period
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
    """Replace the cluster's key, which encrypts gossip. Install the new key, use it, then remove the old key."""


@keys.command("list")
@node_options
def list_keys(admin: str, output: str) -> None:
    """List the key ids, how many members have each key, and how many encrypt with it. Keys are never shown."""
    data = request(admin, _PATH)
    if output == "json":
        print_json(data)
        return
    _print_keys(data)


@keys.command()
@click.argument("keyfile", type=click.File("rb"), metavar="KEYFILE|-")
@node_options
def install(keyfile: BinaryIO, admin: str, output: str) -> None:
    """Install the key in KEYFILE on all members, for decryption. `-` reads it from standard input."""
    try:
        text = decode_text(keyfile.read(SMALL_MAX_BYTES))
    except UnicodeDecodeError:
        raise ConfigError("KEYFILE", "is not UTF-8 text", SAVE_AS_UTF8) from None
    lines = [line.strip() for line in text.split("\n") if line.strip() and not line.startswith("#")]
    if len(lines) != 1 or keyfile.read(1) or parse_key(lines[0]) is None:
        raise ConfigError("KEYFILE", "must contain exactly one key", "create it with `edge keygen`")
    _send_command({"install": lines[0]}, admin, output)


@keys.command()
@click.argument("id")
@_FORCE
@node_options
def use(id: str, force: bool, admin: str, output: str) -> None:
    """Make key ID the primary (encrypting) key on all members."""
    _send_command({"use": id, "force": force}, admin, output)


@keys.command()
@click.argument("id")
@_FORCE
@node_options
def remove(id: str, force: bool, admin: str, output: str) -> None:
    """Remove key ID from all members. Nodes that have no other key can no longer join."""
    _send_command({"remove": id, "force": force}, admin, output)


@keys.command(hidden=True)
@click.argument("join_key")
@click.argument("folder", type=click.Path(exists=True, file_okay=False, path_type=Path))
@connection_options
def fetch(join_key: str, folder: Path, admin: str) -> None:
    """Write the keys that a node uses into FOLDER. The script of `edge init` runs this on a new host."""
    files = decrypt_keys(str(request(admin, HANDOVER_PATH).get("encrypted")), read_text(join_key, "JOIN_KEY"))
    if not files:
        raise ConfigError("JOIN_KEY", f"{admin} has another one", "install the present folder on both hosts")
    for name, content in files.items():
        create_key_file(str(folder / name), content, "FOLDER")


def _send_command(body: dict[str, Any], admin: str, output: str) -> None:
    """Members acknowledge a command before they can carry it out, so their keys say whether it is done."""
    action = next(iter(body))
    order = wait_until_applied(request(admin, _PATH, body), ORDER_WAIT_S, admin)

    def problem(data: dict[str, Any]) -> str:
        behind = _members_behind(action, order["id"], data)
        if names := sorted(behind.difference(data.get("unreachable", ()) if body.get("force") else ())):
            return f"not carried out yet on {shorten_names(names)}; see `edge keys list`"
        return f"{data['self']} has not saved the change in {data['file']}" if data.get("saving") else ""

    data = poll(admin, _PATH, lambda data: not problem(data), _WAIT_S)
    if text := problem(data):
        fail(text)
    if output == "json":
        print_json({key: value for key, value in order.items() if key != "status"})
        return
    lines = describe_progress(order)
    click.echo("\n".join([f"{action} {order['id']}: {lines[0].partition(': ')[2]}", *lines[1:]]))
    _print_keys(data)


def _members_behind(action: str, key_id: str, data: dict[str, Any]) -> set[str]:
    key = next((key for key in data["keys"] if key["id"] == key_id), None)
    if action == "remove":
        return {*data["silent"], *(key["held"] if key else ())}
    if key is None:
        return {data["self"]}
    return {*key["lacking"], *key["held"]}.difference(key["seals" if action == "use" else "held"])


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
