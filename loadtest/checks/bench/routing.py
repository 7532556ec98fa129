"""Redirects over HTTP, even loads, and viewers who are sent to dead nodes."""

import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

from loadtest.checks.bench.http_load import compare_rates
from loadtest.checks.bench.routing_processes import measure_dead_nodes
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers import run_server
from loadtest.simulations.gossip import viewers as simulated
from loadtest.simulations.match.balance import measure_fluid_balance

NODES = 300
_PATHS = 1000
_LOADS_PER_S = 3000.0
_CRASH_MAX_S, _DRAIN_MAX_S = 1.5, 0.3  # after these no viewer may be sent to the node
_CAPACITY = 400  # of a simulated node; with 100, chance alone would be a tenth of its load
_RAMP_S = 30  # a faster one would fill a zone's first node before any load report arrives
_LOAD_AGE_S = 0.35  # as in a simulated region of 100 nodes
_PLACEHOLDER = "NUMBER"
_SCRIPT = f"""
local requests, at = {{}}, 0
init = function()
  for number = 1, {_PATHS} do
    requests[number] = wrk.format("GET", (wrk.path:gsub("{_PLACEHOLDER}", number)))
  end
end
request = function()
  at = at % {_PATHS} + 1
  return requests[at]
end
"""


def redirects() -> Iterator[Row]:
    """`serve.redirect`: redirects of one process beside a fixed redirect."""
    query = f"path=/live/{_PLACEHOLDER}/main.m3u8&zone=mumbai"
    with (
        run_server("plain_aiohttp") as baseline,
        run_server("router", str(NODES), str(_LOADS_PER_S)) as router,
        tempfile.TemporaryDirectory() as folder,
    ):
        script = Path(folder) / "paths.lua"
        script.write_text(_SCRIPT)
        url = f"{router}/v1/route?{query}"
        ratio, _ = compare_rates(url, f"{baseline}/redirect?{query}", script)
    yield from rows_about(
        f"redirects by one process, N={NODES}, {_LOADS_PER_S:,.0f} load reports a second",
        "serve.redirect",
        ("ratio", "rate over that of a fixed 302 by plain aiohttp", ratio, "times", 0.5, False),
    )


def balance() -> Iterator[Row]:
    """`serve.balance`: one event takes 40% of the traffic."""
    text = "load of the fullest node over the mean, an event takes 40% of the traffic"
    for name, where, imbalance in (
        (
            "sim",
            f"within {_RAMP_S} s, N={NODES}, sim",
            simulated.measure_balance(NODES, _CAPACITY, 8, ramp_s=_RAMP_S),
        ),
        (
            "sim.5000",
            f"within {_RAMP_S} s, N=5,000, known loads up to {_LOAD_AGE_S} s old",
            measure_fluid_balance(5000, _CAPACITY, 8, ramp_s=_RAMP_S, age_s=_LOAD_AGE_S),
        ),
    ):
        yield Row(
            f"serve.balance.{name}", f"{text} {where}: afterwards", max(imbalance.steady), "times", 1.25
        )


def dead_nodes() -> Iterator[Row]:
    """`serve.dead.real`: new viewers sent to a node after it died, or while it drains."""
    for name, how, signal_number, after_s in (
        ("crash", "kill -9", signal.SIGKILL, _CRASH_MAX_S),
        ("drain", "SIGTERM", signal.SIGTERM, _DRAIN_MAX_S),
    ):
        requests = measure_dead_nodes(signal_number)
        late = sum(one.to_dead_node and one.after_s > after_s for one in requests)
        last_s = max((one.after_s for one in requests if one.to_dead_node), default=0.0)
        text = f"{how}, N=8 processes: viewers sent to the node more than {after_s:g} s later, of {len(requests):,}"
        yield Row(f"serve.dead.real.{name}", text, late, "viewers", 0)
        text = f"{how}, N=8 processes: time until the last viewer was sent to the node"
        yield Row(f"serve.dead.real.{name}.last", text, last_s, "s")
