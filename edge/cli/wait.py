"""`edge wait`: waits until a node is ready for the next step of a rolling restart."""

import asyncio
import math
import sys
import time
from contextlib import suppress
from typing import Any, NamedTuple

import aiohttp
import click

from edge.cli.client import TIMEOUT_S, NoAnswerError, connection_options, fetch_json, open_session
from edge.cli.examples import examples
from edge.cli.numbers import duration_option
from edge.net.text import printable

STEADY_S = 5.0  # HAProxy and keepalived of `edge failover-config` need up to 3 s to take a node back
UNCONFIRMED_S = 15.0  # if members cannot say how they see the node: by then no suspicion is left
_POLL_S = 1.0


class Outcome(NamedTuple):
    """The result of one check, or of all."""

    is_ready: bool
    text: str
    is_confirmed: bool = False  # by the other members


@click.command(epilog=examples("edge wait", "edge wait --timeout 5m --admin 10.0.0.5:7701"))
@duration_option(
    "--timeout",
    "timeout_s",
    default="2m",
    show_default=True,
    help="Give up after this time, with exit status 1.",
)
@connection_options
def wait(timeout_s: int, admin: str) -> None:
    """Wait until a node is back after a restart.

    The node must be ready, its nginx must have current rules, and the other members must see it alive. This must hold
    for 5 s, so that a load balancer has taken it back; for 15 s if members cannot confirm it. Then restart the next.
    """
    outcome = asyncio.run(wait_for_node(admin.rstrip("/"), timeout_s))
    if not outcome.is_ready:
        click.echo(printable(f"edge: the node is not ready after {timeout_s} s: {outcome.text}"), err=True)
        sys.exit(1)
    click.echo(printable(outcome.text))


async def wait_for_node(admin: str, timeout_s: float) -> Outcome:
    """Check a node until it has been ready for long enough, or the time is over.

    Raises:
        ConfigError: the node refuses the requests.
    """
    missing = f"{admin} gives no answer"
    ready_at = math.inf
    session = open_session(aiohttp.ClientTimeout(total=TIMEOUT_S))
    with suppress(TimeoutError):
        async with session as http, asyncio.timeout(timeout_s):
            while True:
                outcome = await _check(http, admin)
                now = time.monotonic()
                ready_at = min(ready_at, now) if outcome.is_ready else math.inf
                needed_s = STEADY_S if outcome.is_confirmed else UNCONFIRMED_S
                if now - ready_at >= needed_s:
                    return outcome
                missing = outcome.text
                if outcome.is_ready:
                    missing = f"it has passed all checks for only {now - ready_at:.0f} of {needed_s:g} s"
                await asyncio.sleep(_POLL_S)
    return Outcome(False, missing)


async def _check(http: aiohttp.ClientSession, admin: str) -> Outcome:
    try:
        text = _describe(await fetch_json(http, f"{admin}/v1/members"))
        readiness = await fetch_json(http, f"{admin}/v1/readiness")
    except NoAnswerError as error:
        return Outcome(False, f"{admin} gives no answer ({error.reason})")
    missing = "; ".join(readiness["missing"])
    return Outcome(not missing, missing or text, readiness["is_confirmed"])


def _describe(data: dict[str, Any]) -> str:
    members = data["members"]
    if len(members) == 1:
        return f"{data['self']} is ready, but alone: no seed or other member has answered yet"
    alive = sum(member["status"] == "alive" for member in members)
    return f"{data['self']} is ready; {alive} of {len(members)} members are alive"
