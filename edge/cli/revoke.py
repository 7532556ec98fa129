"""`edge revoke`, `edge revocations` and `edge shared-tokens`: end the access of viewers who have a valid token."""

import sys
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

import click

from edge.cli.client import node_options, order_options, post_list, request
from edge.cli.events import WAIT_S, describe_progress, is_confirmed, wait_option, wait_until_applied
from edge.cli.examples import examples
from edge.cli.lists import AFTER_NAME, AFTER_URL, read_list
from edge.cli.numbers import duration_option
from edge.cli.output import date_and_clock, make_console, plain_table, print_json
from edge.model import ConfigError
from edge.net.text import printable
from edge.node.orders.revocations import read_subscriber, read_token
from edge.node.viewers.shared_tokens import ADDRESSES_ASKED_MAX, MANY_ADDRESSES
from edge.state.orders.revocations import NO_END, REVOCATIONS_MAX, REVOKED_FOR_MAX_S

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
@duration_option(
    "--for",
    "ttl_s",
    help="For how long [default: until it is undone; a token that is given whole, until it has expired].",
)
@click.option("--undo", is_flag=True, help="Accept them again.")
@wait_option(WAIT_S)
@order_options
def revoke(
    kind: str,
    values: tuple[str, ...],
    file: str | None,
    wait_s: float,
    admin: str,
    output: str,
    **options: Any,
) -> None:
    """Make every node refuse tokens or subscribers.

    Give a token whole, in a signed URL, or by its id from the access log or from `edge shared-tokens`. Give a
    subscriber by name (the claim `sub`), by the id in the access log, or by one of their tokens.

    The exit status is 1 if a node has not confirmed the order in time.
    """
    given = [(f"value {number}", value) for number, value in enumerate(values, 1)]
    listed = read_list(file, "--from", AFTER_URL if kind == "token" else AFTER_NAME) if file else ()
    # All is checked before the first request, so that a mistake leaves all unchanged.
    named: list[tuple[str, str]] = []
    distinct_ids: set[str] = set()
    for where, value in chain(given, listed if kind == "token" else _warn_of_titles(listed)):
        named.append((where, value))
        distinct_ids.update(_ids_of(kind, value, where))
        if len(distinct_ids) > REVOCATIONS_MAX:
            raise ConfigError(
                where, "is one id too many", f"at most {REVOCATIONS_MAX:,} can be revoked at a time"
            )
    if not named:
        raise ConfigError("revoke", f"names no {kind}", "add one to the command, or use --from FILE")
    if (ttl_s := options.pop("ttl_s")) is not None:
        if not 0 < ttl_s <= REVOKED_FOR_MAX_S:
            raise ConfigError("--for", f"is {ttl_s} s", "use between 1s and 366d")
        options["ttl_s"] = ttl_s
    events = post_list(admin, _PATH, named, lambda batch: {f"{kind}s": batch} | options)
    ids = [ident for event in events for ident in event["ids"]]
    last = wait_until_applied(events[-1], wait_s, admin)  # nodes apply them in order
    last |= {"key": ids[0], "ids": ids, "count": len(ids)}
    if output == "json":
        print_json(last)
    else:
        until = f"refused until {_end(last['until'])}" if last["until"] else "accepted again"
        click.echo("\n".join(map(printable, (*describe_progress(last), until))))
    if wait_s and not is_confirmed(last):
        sys.exit(1)


@click.command(epilog=examples("edge revocations", "edge revocations subscriber alice"))
@click.argument("kind", type=_KINDS, required=False)
@click.argument("value", required=False)
@node_options
def revocations(kind: str | None, value: str | None, admin: str, output: str) -> None:
    """Show the latest revocations, or look one up."""
    if kind and not value:
        raise ConfigError("revocations", f"names no {kind}", "add one to the command")
    ids = _ids_of(kind, value, "VALUE") if kind and value else [""]
    answers = [request(admin, f"{_PATH}?id={wanted_id}") for wanted_id in ids]
    ident = ids[-1]
    data = answers[0] | {
        "revocations": [revocation for answer in answers for revocation in answer["revocations"]]
    }
    if output == "json":
        print_json(data)
        return
    table = plain_table(("ID", "UNTIL"))
    for revocation in data["revocations"]:
        table.add_row(revocation["id"], _end(revocation["until"]))
    if data["revocations"]:
        make_console().print(table)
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
def shared_tokens(addresses: int, admin: str, output: str) -> None:
    """List tokens that are used from many addresses.

    It counts the addresses of the last minute, on all nodes together.
    """
    data = request(admin, f"/v1/shared-tokens?addresses={addresses}")
    if output == "json":
        print_json(data)
        return
    table = plain_table(("TOKEN",), ("ADDRESSES", "NODES"), ("REVOKED",))
    for token in data["tokens"]:
        table.add_row(
            token["id"], str(token["addresses"]), str(token["nodes"]), "yes" if token["revoked"] else "no"
        )
    if data["tokens"]:
        make_console().print(table)
    else:
        click.echo(f"no token was used from {addresses} or more addresses")
    if data["missing"]:
        click.echo(f"edge: no answer from {printable(', '.join(data['missing']))}", err=True)


def _end(until_s: int) -> str:
    return "it is undone" if until_s >= NO_END else date_and_clock(until_s)


def _warn_of_titles(named: Iterable[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """Any text can be a subscriber's name, so no line is passed over."""
    has_warned = False
    for at, (where, value) in enumerate(named):
        if not has_warned and (value.startswith(("#", "```")) or (at == 0 and " " in value)):
            has_warned = True
            warning = f"edge: warning: {printable(where)} may be a title or comment, but counts as a name"
            click.echo(warning, err=True)
        yield where, value


def _ids_of(kind: str, value: str, where: str) -> list[str]:
    return [read_token(value, where)[0]] if kind == "token" else read_subscriber(value, where)
