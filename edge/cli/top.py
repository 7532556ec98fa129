"""`edge top`: the cluster as one node sees it, refreshed every second."""

import asyncio
import contextlib
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from typing import Any

import aiohttp
import click
import orjson
from rich.console import Console
from rich.live import Live

from edge.cli.client import NoAnswerError, fetch_json, node_options, open_session
from edge.cli.examples import examples
from edge.cli.keyboard import read_keys
from edge.cli.output import make_console, print_json
from edge.cli.service import run_service, until_stopped
from edge.cli.top_data import SORTS, HitRatio, ServiceRates, TopSnapshot, build_snapshot, sort_rows
from edge.cli.top_screen import Outage, TerminalSize, render
from edge.model import ConfigError

_TIMEOUT = aiohttp.ClientTimeout(total=2.0)  # for one request
_DRAW_EVERY_S = 1.0  # at least, so that clocks move on without new data
_HIT_SAMPLES = 30
_KEYS = {sort[0]: sort for sort in SORTS}


class NodeMonitor:
    """Polls one node and keeps its latest snapshot.

    Args:
        http: the HTTP client.
        admin: URL of the node's admin port.
    """

    def __init__(self, http: aiohttp.ClientSession, admin: str) -> None:
        self._http = http
        self._admin = admin.rstrip("/")
        self._hit_ratio = HitRatio(_HIT_SAMPLES)
        self._services = ServiceRates(_HIT_SAMPLES)
        self._last_answer = time.time()
        self.snapshot: TopSnapshot | None = None
        self.outage: Outage | None = None

    async def refresh(self) -> None:
        """Fetch a new snapshot; a failure is also recorded in `outage`.

        Raises:
            NoAnswerError: no response.
            ConfigError: an error response.
        """
        try:
            view, monsoon = await asyncio.gather(
                *(fetch_json(self._http, f"{self._admin}/v1/{what}") for what in ("view", "monsoon"))
            )
        except ConfigError as error:
            reason = error.reason if isinstance(error, NoAnswerError) else error.problem
            self.outage = Outage(self._admin, self._last_answer, reason)
            raise
        served = view["served"]
        ratio = self._hit_ratio.update(served["requests"], served["hits"])
        services = self._services.update(view["uptime_s"], view["services"])
        self.snapshot = replace(build_snapshot(view, monsoon, ratio), services=services)
        self._last_answer = time.time()
        self.outage = None

    async def run(self, every_s: float, on_update: Callable[[], None]) -> None:
        """Poll until cancelled; `on_update` is called after each attempt."""
        while True:
            begun = time.monotonic()
            with contextlib.suppress(ConfigError):  # recorded in `outage`
                await self.refresh()
            on_update()
            await asyncio.sleep(max(0.0, begun + every_s - time.monotonic()))


@click.command(epilog=examples("edge top", "edge top --sort zone --every 5", "edge top --once"))
@click.option(
    "--every",
    "every_s",
    type=click.FloatRange(0.1, 60),
    default=1.0,
    show_default=True,
    metavar="SECONDS",
    help="Time between updates.",
)
@click.option(
    "--sort",
    type=click.Choice(list(SORTS)),
    default="load",
    show_default=True,
    help="Order of the nodes; press its first letter to change it.",
)
@click.option("--once", is_flag=True, help="Print once and exit.")
@node_options
def top(every_s: float, sort: str, once: bool, admin: str, output: str) -> None:
    """Watch the cluster as one node sees it. Press q or Ctrl-C to quit."""
    out = make_console()
    if not once and output == "table" and not out.is_terminal:
        hint = "use --once, or --output json for one line per update"
        raise ConfigError("top", "needs a terminal", hint)

    async def work(stop: asyncio.Event) -> None:
        async with open_session(_TIMEOUT) as http:
            monitor = NodeMonitor(http, admin)
            await monitor.refresh()
            if once:
                _print_once(monitor, sort, output, out)
            elif output == "json":
                await _print_json_lines(monitor, every_s, sort, stop)
            else:
                await Screen(monitor, sort, out).run(every_s, stop)

    if once:
        asyncio.run(work(asyncio.Event()))
    else:
        run_service(work)


def _print_once(monitor: NodeMonitor, sort: str, output: str, out: Console) -> None:
    assert monitor.snapshot
    if output == "json":
        print_json(_to_json(monitor, sort))
        return
    height = out.height - 1 if out.is_terminal else None  # leave a line for the prompt
    out.print(render(monitor.snapshot, sort, TerminalSize(out.width, height)))


def _to_json(monitor: NodeMonitor, sort: str) -> dict[str, Any]:
    assert monitor.snapshot
    data = asdict(monitor.snapshot)
    data["rows"] = [asdict(row) for row in sort_rows(monitor.snapshot.rows, sort)]
    return {
        "time": round(time.time(), 3),
        "silence": asdict(monitor.outage) if monitor.outage else None,
    } | data


async def _print_json_lines(monitor: NodeMonitor, every_s: float, sort: str, stop: asyncio.Event) -> None:
    """Print one line of JSON per update."""
    click.echo(orjson.dumps(_to_json(monitor, sort)))
    await until_stopped(stop, monitor.run(every_s, lambda: click.echo(orjson.dumps(_to_json(monitor, sort)))))


@dataclass(eq=False, repr=False)
class Screen:
    """The full-screen display."""

    monitor: NodeMonitor  # provides the data
    sort: str  # initial order of the nodes
    out: Console  # the terminal

    def __post_init__(self) -> None:
        self._redraw = asyncio.Event()

    async def run(self, every_s: float, stop: asyncio.Event) -> None:
        """Draw until `stop` is set; restores the terminal afterwards."""

        def on_key(key: str) -> None:
            self.sort = _KEYS.get(key, self.sort)
            (stop if key == "q" else self._redraw).set()

        with Live(console=self.out, screen=True, auto_refresh=False) as live, read_keys(on_key):
            polling = self.monitor.run(every_s, self._redraw.set)
            await until_stopped(stop, _run_both(polling, self._draw(live)))

    async def _draw(self, live: Live) -> None:
        while True:
            self._redraw.clear()
            assert self.monitor.snapshot
            size = TerminalSize(self.out.width, self.out.height)
            live.update(render(self.monitor.snapshot, self.sort, size, self.monitor.outage), refresh=True)
            try:
                await asyncio.wait_for(self._redraw.wait(), _DRAW_EVERY_S)
            except TimeoutError:
                continue


async def _run_both(first: Any, second: Any) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(first)
        group.create_task(second)
