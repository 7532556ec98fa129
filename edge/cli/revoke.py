"""`edge revoke`, `edge revocations` and `edge shared-tokens`: end the access of viewers who have a valid token."""

import sys
from typing import Any

import click

from edge.cli.client import in_batches, majority_option, node_options, post_all, request
from edge.cli.events import WAIT_S, describe_progress, is_confirmed, wait_option, wait_until_applied
from edge.cli.examples import examples
from edge.cli.numbers import parse_duration
from edge.cli.output import date_and_clock, make_console, plain_table, print_json
from edge.model import ConfigError
from edge.net.text import printable
from edge.net.text_files import read_text
from edge.node.revocations import read_token
from edge.node.shared_tokens import ADDRESSES_ASKED_MAX, MANY_ADDRESSES
from edge.state.revocations import REVOKED_FOR_MAX_S, subscriber_id

_PATH = "/v1/revocations"
_KINDS = click.Choice(["token", "subscriber"])


@click.command(
    epilog=examples(
        "edge revoke subscriber alice --for 30d",
        "edge revoke token 5f0c2a9b7e41d388",
        "edge revoke subscriber --from unpaid.txt --wait 30",
        "edge revoke subscriber alice --undo",
    )
)
@click.argument("kind", type=_KINDS)
@click.argument("values", nargs=-1)
@click.option("--from", "file", metavar="FILE", help="Read the values from a file, one on each line.")
@click.option(
    "--for",
    "ttl_s",
    callback=parse_duration,
    metavar="TIME",
    help="For how long [default: a day, or until a token that is given whole expires].",
)
@click.option("--undo", is_flag=True, help="Accept them again.")
@wait_option(WAIT_S)
@majority_option
@node_options
def revoke(
    kind: str,
    values: tuple[str, ...],
    file: str | None,
    wait_s: float,
    admin: str,
    token_file: str | None,
    output: str,
    **options: Any,
) -> None:
    """Make every node refuse tokens, or all tokens of subscribers.

    A token is a JWT, a signed URL, or an id from the access log or from `edge shared-tokens`. A subscriber is the
    value of the claim `sub`.

    The exit status is 1 if a node has not confirmed the order in time.
    """
    named = [(f"value {number}", value) for number, value in enumerate(values, 1)]
    if file:
        lines = enumerate(read_text(file, "--from").split("\n"), 1)
        named += [(f"{file}, line {number}", line.strip()) for number, line in lines if line.strip()]
    if not named:
        raise ConfigError("revoke", f"names no {kind}", "add one to the command, or use --from FILE")
    if (ttl_s := options.pop("ttl_s")) is not None:
        if not 0 < ttl_s <= REVOKED_FOR_MAX_S:
            raise ConfigError("--for", f"is {ttl_s} s", "use between 1s and 366d")
        options["ttl_s"] = ttl_s
    for where, value in named if kind == "token" else ():
        read_token(value, where)  # so that a mistake in one of them leaves all unchanged
    batches = in_batches(dict.fromkeys(value for _, value in named))
    events = post_all(admin, _PATH, token_file, [{f"{kind}s": batch} | options for batch in batches])
    ids = [one for event in events for one in event["ids"]]
    last = wait_until_applied(events[-1], wait_s, admin, token_file)  # nodes apply them in order
    last |= {"key": ids[0], "ids": ids, "count": len(ids)}
    if output == "json":
        print_json(last)
    else:
        until = f"refused until {date_and_clock(last['until'])}" if last["until"] else "accepted again"
        click.echo("\n".join(map(printable, (*describe_progress(last), until))))
    if wait_s and not is_confirmed(last):
        sys.exit(1)


@click.command(epilog=examples("edge revocations", "edge revocations subscriber alice"))
@click.argument("kind", type=_KINDS, required=False)
@click.argument("value", required=False)
@node_options
def revocations(kind: str | None, value: str | None, admin: str, token_file: str | None, output: str) -> None:
    """Show the latest revocations, or look one up."""
    if kind and not value:
        raise ConfigError("revocations", f"names no {kind}", "add one to the command")
    ident = "" if not value else read_token(value, "VALUE")[0] if kind == "token" else subscriber_id(value)
    data = request(admin, f"{_PATH}?id={ident}", token_file)
    if output == "json":
        print_json(data)
        return
    table = plain_table(("ID", "UNTIL"))
    for one in data["revocations"]:
        table.add_row(one["id"], date_and_clock(one["until"]))
    if data["revocations"]:
        make_console(markup=False).print(table)
    if not ident:
        click.echo(f"revoked: {data['count']:,}")
    elif not data["revocations"]:
        click.echo(f"{ident} is not revoked")


@click.command("shared-tokens", epilog=examples("edge shared-tokens", "edge shared-tokens --addresses 20"))
@click.option(
    "--addresses",
    type=click.IntRange(2, ADDRESSES_ASKED_MAX),
    default=MANY_ADDRESSES,
    show_default=True,
    help="List tokens with at least so many addresses.",
)
@node_options
def shared_tokens(addresses: int, admin: str, token_file: str | None, output: str) -> None:
    """List tokens that are used from many addresses.

    It counts the addresses of the last minute, on all nodes together.
    """
    data = request(admin, f"/v1/shared-tokens?addresses={addresses}", token_file)
    if output == "json":
        print_json(data)
        return
    table = plain_table(("TOKEN",), ("ADDRESSES", "NODES"), ("REVOKED",))
    for one in data["tokens"]:
        table.add_row(one["id"], str(one["addresses"]), str(one["nodes"]), "yes" if one["revoked"] else "no")
    if data["tokens"]:
        make_console(markup=False).print(table)
    else:
        click.echo(f"no token was used from {addresses} or more addresses")
    if data["missing"]:
        click.echo(f"edge: no answer from {printable(', '.join(data['missing']))}", err=True)
