"""Gossip in the simulator: these figures are exact for the seed, whatever the machine."""

from collections.abc import Iterator

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.measure import measure_crashes, measure_load_age, measure_quiet, percentile
from loadtest.simulations.gossip.partition import measure_partition
from loadtest.simulations.gossip.purge_spread import measure_purge_spread

_NODES = 300
_BUSY_CRASHES = 20  # a busy cluster takes far longer to simulate
_QUIET_CRASHES = 200
_PARTITION_S = 60.0


def purges() -> Iterator[Row]:
    """`gossip.purge`: one purge at a time, 10% loss."""
    spread = measure_purge_spread(_NODES, 5, loss=0.1)
    yield from rows_about(
        f"purge, N={_NODES}, 10% loss, sim",
        f"gossip.purge.{_NODES}",
        ("all", "median time to all nodes", 1000 * spread.to_all_s, "ms", 300),
        ("confirmed", "median time until all have confirmed it", 1000 * spread.confirmed_s, "ms", 2000),
    )


def load_age() -> Iterator[Row]:
    """`gossip.load-age`: the load of every node changes ten times a second, no loss."""
    age = measure_load_age(_NODES, 0.1)
    yield from rows_about(
        f"changing loads, N={_NODES}, 100 ms gossip interval, sim",
        f"gossip.load-age.{_NODES}.100ms",
        ("p95", "age of known loads, p95", 1000 * age.p95_s, "ms", 700),
        ("sent", "sent per node", age.sent.bytes / 1000, "kB/s", 48),
    )


def quiet() -> Iterator[Row]:
    """`gossip.quiet`: nothing changes."""
    sent_kb = measure_quiet(50).bytes / 1000
    yield Row("gossip.quiet.bytes", "quiet cluster, N=50, sim: sent per node", sent_kb, "kB/s", 0.6)


def crashes_while_serving() -> Iterator[Row]:
    """`gossip.crash.serving`: until a crashed node gets no new viewers, and until all declare it unreachable."""
    detection = measure_crashes(100, _BUSY_CRASHES, 10.0)
    yield from rows_about(
        f"slowest of {_BUSY_CRASHES} crashes, busy cluster, N=100, sim",
        "gossip.crash.serving",
        ("shunned", "time until no node considers it alive", max(detection.not_alive_s), "s", 1.2),
        ("declared", "time until all consider it unreachable", max(detection.unreachable_s), "s", 4.0),
    )


def crashes_while_quiet() -> Iterator[Row]:
    """`gossip.crash.quiet`: the same without viewers."""
    p99_s = percentile(measure_crashes(100, _QUIET_CRASHES, 0.0).not_alive_s, 0.99)
    text = f"{_QUIET_CRASHES} crashes, quiet cluster, N=100, sim: time until no node considers it alive, p99"
    yield Row("gossip.crash.quiet.shunned.p99", text, p99_s, "s", 3.0)


def partition() -> Iterator[Row]:
    """`gossip.partition`: one run, because it takes minutes."""
    measured = measure_partition(_NODES, _PARTITION_S)
    yield from rows_about(
        f"partition into halves along zones for {_PARTITION_S:.0f} s, N={_NODES}, sim",
        f"gossip.partition.{_NODES}",
        ("declared", "time until all nodes report it", measured.detected_s, "s", 1.2),
        ("closed", "time from its end until no node reports it", measured.closed_s, "s", 1.5),
    )
