"""The list of all that is short at a node, from what the node measures.

Some shortages come ready from their own judges: an outage, a thin link, a lack of bandwidth. The others are found
here, by the rules in `thresholds`. Their signals are smoothed, so a fault that lasts one second in three never looks
like a permanent one. And each ends at a better value than the one at which it began.

A shortage may call for a level of monsoon mode, from 0 (it is only watched) to 4. A thin link is a connection to the
origins that is too slow for the live segments. A detour fetches them through another zone.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from itertools import groupby
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.decide.overload.override import Override
from edge.decide.overload.thresholds import Cause, LevelRule, level_rules
from edge.state.smoothing import smooth
from edge.state.view import ClusterView, NodeView

_STEP_MAX_S = 1.0  # after a pause of the process, the next reading has no more weight than this time gives it
_NAMED_MAX = 3  # streams or playlists in one text
_NAME_MAX = 80  # characters
_TEXTS = {
    Cause.CUT: "the cluster is partitioned, {lost:.0%} of the members are lost",
    Cause.MINORITY: "this node is on the minority side of the partition",
    Cause.LOSS: "{value:.0%} of probes are not answered",
    Cause.FAILING_FILLS: "{value:.0%} of fills fail at the origin",
    Cause.ANY_LINK: "live segments arrive too slowly from the origin",
    Cause.CAPPED: "bitrates are capped for lack of bandwidth",
    Cause.ZONE_LOAD: "the zone is at {value:.0%} of its capacity",
    Cause.NODE_LOAD: "this node is at {value:.0%} of its capacity",
    Cause.LAG: "the event loop is {value:.2f} s late",
}


class Side(Enum):
    """On which side of a network partition a node is."""

    WHOLE = "whole"  # there is no partition
    MAJORITY = "majority"
    MINORITY = "minority"


class ThinLink(NamedTuple):
    """The link to the origins of a service, while it is too thin for the live segments."""

    service: str
    has_detour: bool
    is_short: bool  # no way has room for all live segments
    withdrawn: Sequence[str]  # playlists


@dataclass(frozen=True, slots=True, kw_only=True)
class Signals:
    """What a node measures at one moment. The defaults are those of a healthy node."""

    side: Side = Side.WHOLE
    lost_share: float = 0.0  # of the members, who are on the other side of the partition
    quality: float = 1.0  # share of this node's health probes that are answered
    origin_failures: float = 0.0  # share of recent fills that failed
    outages: Sequence[tuple[str, str]] = ()  # service and stream, sorted; no stream: the whole service
    links: Sequence[ThinLink] = ()
    cap_kbps: int | None = None  # for lack of bandwidth
    bandwidth_load: float = 0.0  # what viewers want, over what this node can send
    node_load: float = 0.0  # viewers over those who fit at the lowest bitrate
    zone_load: float = 0.0  # viewers over capacity of the live nodes in this zone
    lag_s: float = 0.0  # of the event loop
    override: Override | None = None  # in effect for this node

    def with_cluster(self, view: ClusterView, stretch: float = 1.0) -> Signals:
        """These signals, with the partition and the loads that a view shows.

        `stretch` says how many times more viewers than its reported capacity fit at the lowest bitrate.
        """
        side = Side.WHOLE
        lost_share = 0.0
        if partition := view.partition:
            # Members are lost one after another. Until that ends, the larger side could take itself for the minority.
            side = Side.MINORITY if partition.settled and not partition.majority else Side.MAJORITY
            lost_share = len(partition.lost) / max(1, len(partition.lost) + len(partition.island))
        me = view.me
        node_load = _load_of([me]) / stretch if me else 0.0
        zone_load = _load_of([node for node in view.alive if me and node.member.zone == me.member.zone])
        return replace(self, side=side, lost_share=lost_share, node_load=node_load, zone_load=zone_load)


class Shortage(NamedTuple):
    """Something that is short at a node."""

    cause: Cause
    what: str
    level: int | None = None  # that it calls for, if a rule has found it
    service: str = ""  # empty: the whole node, or what belongs to no service
    whom: str = "all viewers of this node"
    remedy: str = ""  # in words; `policy.with_remedies` adds those that depend on the policy
    cap_kbps: int | None = None  # that it calls for


class ShortageFinder:
    """Finds the shortages of one node. Times are monotonic seconds."""

    def __init__(self, config: MonsoonConfig) -> None:
        self._smoothing_s = config.smoothing_s
        self._rules = level_rules(config) if config.enabled else ()
        self._values = dict.fromkeys(_TEXTS, 0.0)  # the smoothed signals
        # The rules that held at the last update. They end at a lower threshold than they began at.
        self._met: list[LevelRule] = []
        # Share of the members that the latest partition has cut off. It is kept, as the smoothed signal outlasts it.
        self._lost_share = 0.0
        self._updated_at: float | None = None

    def update(self, signals: Signals, now: float) -> list[Shortage]:
        """Add the signals measured at `now`, and return all that is short, in the order of `Cause`."""
        before = now if self._updated_at is None else self._updated_at
        self._updated_at = max(before, now)
        step_s = min(_STEP_MAX_S, self._updated_at - before)
        values = self._values
        for cause, value in _values_of(signals).items():
            values[cause] = smooth(values[cause], value, step_s, self._smoothing_s)
        if signals.side is not Side.WHOLE:
            self._lost_share = signals.lost_share
        self._met = [rule for rule in self._rules if values[rule.cause] >= self._threshold(rule)]
        levels = {rule.cause: rule.level for rule in self._met}  # the highest of each cause comes last
        by_rules = (
            Shortage(cause, _TEXTS[cause].format(value=values[cause], lost=self._lost_share), level)
            for cause, level in levels.items()
        )
        causes = list(Cause)
        return sorted([*by_rules, *_reported(signals)], key=lambda shortage: causes.index(shortage.cause))

    def summary(self) -> str:
        """The main signals in words, as the reason for a level while nothing is short."""
        values = self._values
        return (
            f"{values[Cause.LOSS]:.0%} of probes are not answered, {values[Cause.FAILING_FILLS]:.0%} of fills fail, "
            f"the zone is at {values[Cause.ZONE_LOAD]:.0%} of its capacity"
        )

    def _threshold(self, rule: LevelRule) -> float:
        return rule.leave if rule in self._met else rule.enter


def _values_of(signals: Signals) -> dict[Cause, float]:
    """The signal for each cause that has rules. Higher values are worse."""
    return {
        Cause.CUT: float(signals.side is not Side.WHOLE),
        Cause.MINORITY: float(signals.side is Side.MINORITY),
        Cause.LOSS: 1 - signals.quality,
        Cause.FAILING_FILLS: signals.origin_failures,
        Cause.ANY_LINK: float(bool(signals.links)),
        Cause.CAPPED: float(signals.cap_kbps is not None),
        Cause.ZONE_LOAD: signals.zone_load,
        Cause.NODE_LOAD: signals.node_load,
        Cause.LAG: signals.lag_s,
    }


def _reported(signals: Signals) -> Iterator[Shortage]:
    """The shortages that others have judged: an operator, the cache, and the bandwidth cap."""
    if override := signals.override:
        what = f"an operator has set level {override.level}"
        yield Shortage(Cause.OVERRIDE, what, whom=f"all viewers of {override.target}")
    for service, outages in groupby(signals.outages, key=lambda outage: outage[0]):
        yield _outage(service, [stream for _, stream in outages])
    yield from map(_thin_link, signals.links)
    if signals.cap_kbps:
        what = f"viewers want {signals.bandwidth_load:.0%} of what this node can send"
        yield Shortage(Cause.BANDWIDTH, what, cap_kbps=signals.cap_kbps)


def _outage(service: str, streams: list[str]) -> Shortage:
    """The outage of some streams of a service. Among them, the name "" stands for the whole service."""
    named = [stream for stream in streams if stream]
    lists_streams = "" not in streams or len(named) == 1  # a single one is worth naming in any case
    whom = _viewers_of(service, named if lists_streams else ())
    remedy = "expired objects are served, other nodes are asked for copies, and nothing is prefetched from it"
    return Shortage(Cause.OUTAGE, "the origin fails", None, service, whom, remedy)


def _thin_link(link: ThinLink) -> Shortage:
    remedies = []
    if link.has_detour:
        remedies.append("media come by way of other zones")
    if link.is_short:
        remedies.append("recordings and prefetching wait for the live edge")
    if link.withdrawn:
        remedies.append(f"withdrawn, with all higher renditions: {list_names(link.withdrawn)}")
    whom = _viewers_of(link.service, ())
    return Shortage(Cause.LINK, _TEXTS[Cause.ANY_LINK], None, link.service, whom, "; ".join(remedies))


def _load_of(nodes: list[NodeView]) -> float:
    """Viewers over capacity of some nodes together, without those that take no viewers."""
    loads = [node.load.value for node in nodes if node.load and node.load.value.capacity]
    viewers = sum(load.streams for load in loads)
    return viewers / sum(load.capacity for load in loads) if loads else 0.0


def _viewers_of(service: str, streams: Sequence[str]) -> str:
    if streams:
        return f"viewers of {list_names(streams)}" + (f" in service {service}" if service else "")
    return f"viewers of service {service}" if service else "viewers of the default service"


def list_names(names: Sequence[str]) -> str:
    """The first few, and how many more there are."""
    named = ", ".join(name[:_NAME_MAX] for name in names[:_NAMED_MAX])
    return named if len(names) <= _NAMED_MAX else f"{named} and {len(names) - _NAMED_MAX} more"
