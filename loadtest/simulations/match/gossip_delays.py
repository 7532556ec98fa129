"""How late nodes learn of changes: the last benchmark results of the packet simulation."""

from dataclasses import dataclass

from loadtest.simulations.match.measured import measured


@dataclass(frozen=True, slots=True)
class GossipDelays:
    """Seconds; the names are those in reports."""

    view_age_s: float  # 95% of all known loads are younger
    death_s: float  # until no node considers a dead one alive
    cut_s: float  # until all nodes report a partition
    heal_s: float  # until no node reports it any more


def measured_delays(view_age_s: float | None = None) -> GossipDelays:
    """The last results, or `view_age_s` in place of the measured one."""
    rows = measured()
    return GossipDelays(
        view_age_s=rows["gossip.load-age.300.100ms.p95"] / 1000 if view_age_s is None else view_age_s,
        death_s=rows["gossip.crash.serving.shunned"],
        cut_s=rows["gossip.partition.300.declared"],
        heal_s=rows["gossip.partition.300.closed"],
    )
