"""Simulated matches, for `serve.peak` and `dns.final`."""

from collections.abc import Iterator

from rich.console import Console

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.load.scenario.load import load
from loadtest.simulations.match.command import create_setting, simulate, simulate_round_robin
from loadtest.simulations.match.resolvers import play_with_dns, play_with_http


def peaks() -> Iterator[Row]:
    """`serve.peak`: the highest load of any node, beside that with round robin within each zone."""
    console = Console(quiet=True)
    for id_, name, ratio_max in (("crowd", "flash-crowd", 1.05), ("update", "rolling-update", 1.0)):
        run = simulate(create_setting(load(name), packets=False), console)
        own, other = (
            max(one.recorder.series["load_max"]) for one in (run, simulate_round_robin(run, console))
        )
        yield from rows_about(
            f"{name}, N={run.fleet.size}, sim",
            f"serve.peak.{id_}",
            ("edge", "highest load of a node", 100 * own, "%"),
            ("round-robin", "highest load of a node with round robin", 100 * other, "%"),
            ("ratio", "highest load of a node over that with round robin", own / other, "times", ratio_max),
        )


def final_with_dns() -> Iterator[Row]:
    """`dns.final`: the whole final with routing by DNS, beside the same with HTTP routing alone."""
    setting = create_setting(load("world-cup-final"), packets=False)
    with_dns, with_http = play_with_dns(setting, "mumbai"), play_with_http(setting)
    excess = max(load - with_http[zone] for zone, load in with_dns.peak_loads.items())
    yield from rows_about(
        "world-cup-final, sim, 20% of all cities' viewers at one resolver in Mumbai, 10% ignore TTLs",
        "dns.final",
        ("direct", "sessions without a redirect", 100 * with_dns.direct, "%", 90, False),
        ("excess", "most by which a zone's peak exceeds that with HTTP alone", 100 * excess, "points", 0),
    )
