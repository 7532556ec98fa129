"""Gossip in the simulator: these figures are exact for the seed, whatever the machine."""

from collections.abc import Iterator

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.event_spread import measure_event_spread
from loadtest.simulations.gossip.false_alarms import with_loss, with_pauses
from loadtest.simulations.gossip.measure import (
    measure_crashes,
    measure_load_age,
    measure_quiet,
    percentile,
)
from loadtest.simulations.gossip.partition import measure_partition
from loadtest.simulations.gossip.purge_spread import measure_purge_spread

_CRASHES = 200
_FALSE_ALARMS_S = 600.0
_PARTITION_S = 60.0


def urgent_events() -> Iterator[Row]:
    """`gossip.urgent`: one event at a time, 10% loss."""
    for nodes, to_95_ms, to_all_ms, events in ((300, 60, 250, 20), (1000, 75, 300, 6), (5000, 90, 450, 3)):
        spread = measure_event_spread(nodes, events, loss=0.1)
        yield from rows_about(
            f"urgent event, N={nodes:,}, 10% loss, sim",
            f"gossip.urgent.{nodes}",
            ("p95", "median time to 95% of the nodes", 1000 * spread.to_95_s, "ms", to_95_ms),
            ("all", "median time to all nodes", 1000 * spread.to_all_s, "ms", to_all_ms),
            ("missed", "nodes never reached", spread.missed, "nodes", 0),
            ("cost", "datagrams per node", spread.datagrams, "datagrams", 22),
        )


def purges() -> Iterator[Row]:
    """`gossip.purge`: one purge at a time, 10% loss."""
    for nodes, count in ((50, 9), (300, 5)):
        spread = measure_purge_spread(nodes, count, loss=0.1)
        yield from rows_about(
            f"purge, N={nodes:,}, 10% loss, sim",
            f"gossip.purge.{nodes}",
            ("all", "median time to all nodes", 1000 * spread.to_all_s, "ms", 300),
            ("confirmed", "median time until all have confirmed it", 1000 * spread.confirmed_s, "ms", 2000),
        )


def load_age() -> Iterator[Row]:
    """`gossip.load-age`: the load of every node changes ten times a second, no loss."""
    for nodes, tick_s, p95_ms, p99_ms, sent_kb in (
        (300, 0.06, 500, 700, 72),
        (300, 0.1, 700, 900, 48),
        (50, 0.1, 350, 450, 24),
    ):
        age = measure_load_age(nodes, tick_s)
        yield from rows_about(
            f"changing loads, N={nodes}, {1000 * tick_s:.0f} ms gossip interval, sim",
            f"gossip.load-age.{nodes}.{1000 * tick_s:.0f}ms",
            ("p95", "age of known loads, p95", 1000 * age.p95_s, "ms", p95_ms),
            ("p99", "age of known loads, p99", 1000 * age.p99_s, "ms", p99_ms),
            ("sent", "sent per node", age.sent.bytes / 1000, "kB/s", sent_kb),
        )


def quiet() -> Iterator[Row]:
    """`gossip.quiet`: nothing changes."""
    sent = measure_quiet(50)
    yield from rows_about(
        "quiet cluster, N=50, sim",
        "gossip.quiet",
        ("bytes", "sent per node", sent.bytes / 1000, "kB/s", 0.6),
        ("datagrams", "sent per node", sent.datagrams, "packets/s", 5),
    )


def crashes() -> Iterator[Row]:
    """`gossip.crash`: until a crashed node gets no new viewers, and until all nodes declare it unreachable."""
    for name, cluster, changes_per_s, targets in (
        ("serving", "busy", 10.0, (0.5, 2.0, 1.2, 4.0)),
        ("quiet", "quiet", 0.0, (None, None, 3.0, 8.0)),
    ):
        detection = measure_crashes(100, _CRASHES, changes_per_s)
        text = f"{_CRASHES} crashes, {cluster} cluster, N=100, sim"
        for id_, what, seconds, share, target in (
            ("shunned.p50", "no node considers it alive, p50", detection.not_alive_s, 0.5, targets[0]),
            ("declared.p50", "all consider it unreachable, p50", detection.unreachable_s, 0.5, targets[1]),
            ("shunned.p99", "no node considers it alive, p99", detection.not_alive_s, 0.99, targets[2]),
            ("declared.p99", "all consider it unreachable, p99", detection.unreachable_s, 0.99, targets[3]),
        ):
            figure = f"{text}: time until {what}"
            yield Row(f"gossip.crash.{name}.{id_}", figure, percentile(seconds, share), "s", target)


def false_alarms() -> Iterator[Row]:
    """`gossip.false`: running nodes that are declared unreachable."""
    lossy, paused = with_loss(100, 0.25, _FALSE_ALARMS_S), with_pauses(100, _FALSE_ALARMS_S)
    yield from rows_about(
        "N=100, 25% loss, 10 min, sim",
        "gossip.false",
        ("loss", "running nodes declared unreachable", lossy.unreachable, "members", 0),
        ("suspects", "most members suspected at a time", 100 * lossy.suspected_share, "%", 8),
    )
    text = "N=100, one node paused 5 s in every 30 s, 10 min, sim: others declared unreachable"
    yield Row("gossip.false.pause", text, paused.unreachable, "members", 0)


def partition_12() -> Iterator[Row]:
    """`gossip.partition` for a small cluster."""
    yield from _partition(12, 50, 2.0, 2.0)


def partition_300() -> Iterator[Row]:
    """`gossip.partition` for a large cluster: fewer runs, because each takes minutes."""
    yield from _partition(300, 3, 1.2, 1.5)


def _partition(nodes: int, runs: int, detected_s: float, closed_s: float) -> Iterator[Row]:
    measured = [measure_partition(nodes, _PARTITION_S, seed) for seed in range(1, runs + 1)]
    detected = percentile([one.detected_s for one in measured], 0.95)
    closed = percentile([one.closed_s for one in measured], 0.95)
    equal = percentile([one.equal_s for one in measured], 0.95)
    wrongly = sum(one.wrongly_suspected for one in measured)
    yield from rows_about(
        f"partition into halves along zones for {_PARTITION_S:.0f} s, N={nodes}, sim, p95 of {runs} runs",
        f"gossip.partition.{nodes}",
        ("declared", "time until all nodes report it", detected, "s", detected_s),
        ("closed", "time from its end until no node reports it", closed, "s", closed_s),
        ("equal", "time from its end until all tables are equal", equal, "s", closed_s),
        ("wrongly", "nodes suspected by their own side at its end, in all runs", wrongly, "nodes", 0),
    )
