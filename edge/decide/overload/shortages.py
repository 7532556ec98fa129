"""What is short at a node, and the remedy for each shortage. No remedy reaches further than its shortage.

The level of monsoon mode sums them up for other nodes and for operators. Only an override applies all that a level has,
and only an override refuses viewers who are watching.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import groupby
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.decide.origins.outages import Stream
from edge.decide.overload.level import Condition
from edge.decide.overload.policy import RESTRICTED_LEVEL, DegradationPolicy, policy_for_level

_NAMED_MAX = 3  # streams or playlists in one text
_NAME_MAX = 80  # characters
_EVERYBODY = "all viewers of this node"


class Kind(StrEnum):
    """What is short. The values are labels of metrics."""

    ORIGIN = "origin"
    LINK = "link"
    PARTITION = "partition"
    LOSS = "loss"
    BANDWIDTH = "bandwidth"
    CAPACITY = "capacity"
    PROCESSOR = "processor"
    OVERRIDE = "override"


class Shortage(NamedTuple):
    """One shortage, for operators."""

    kind: Kind
    service: str  # empty: the whole node, or what belongs to no service
    what: str
    remedy: str
    whom: str


class ThinLink(NamedTuple):
    """The link to the origins of a service, while it is too thin for the live segments."""

    service: str
    has_detour: bool
    is_short: bool  # no way has room for all live segments
    withdrawn: Sequence[str]  # playlists


@dataclass(frozen=True, slots=True, kw_only=True)
class Shortages:
    """All that is short at one node."""

    level: int = 0  # the summary
    conditions: Mapping[str, Condition] = field(default_factory=dict)  # by signal
    outages: Sequence[Stream] = ()  # sorted
    links: Sequence[ThinLink] = ()
    cap_kbps: int | None = None  # see `CapacityCap`
    cap_load: float = 0.0

    def reaches(self, signal: str, level: int) -> bool:
        """Whether a signal alone calls for a level."""
        return signal in self.conditions and self.conditions[signal].level >= level


def automatic_policy(shortages: Shortages, config: MonsoonConfig) -> DegradationPolicy:
    """What applies to the whole node. The cache adds the remedies for single streams and services."""
    if not (config.enabled and config.level_max):
        return DegradationPolicy(level=shortages.level)
    allowed = policy_for_level(config.level_max, config)
    summary = policy_for_level(shortages.level, config)
    return DegradationPolicy(
        level=shortages.level,
        cap_kbps=shortages.cap_kbps,
        backup_channel=allowed.backup_channel and shortages.reaches("minority", 2),
        session_load_max=summary.session_load_max,  # other nodes send none here at this level either
        retry_after_s=summary.retry_after_s,
    )


def describe(shortages: Shortages, policy: DegradationPolicy) -> Iterator[Shortage]:
    """The shortages in words; `policy` is the one in effect."""
    for service, streams in groupby(shortages.outages, key=lambda outage: outage.service):
        names = [outage.name for outage in streams if outage.name]
        is_whole = Stream(service) in shortages.outages and len(names) != 1
        remedy = (
            "expired objects are served, other nodes are asked for copies, and nothing is prefetched from it"
        )
        whom = _viewers_of(service, () if is_whole else names)
        yield Shortage(Kind.ORIGIN, service, "the origin fails", remedy, whom)
    yield from map(_describe_link, shortages.links)
    conditions = shortages.conditions
    if shortages.reaches("minority", 2):
        remedy = "viewers stay on this side, and urgent messages use the backup path"
        yield Shortage(Kind.PARTITION, "", conditions["minority"].text, remedy, _EVERYBODY)
    if shortages.reaches("loss", 1):
        remedy = "none; viewers on the same network may lose packets, too"
        yield Shortage(Kind.LOSS, "", conditions["loss"].text, remedy, _EVERYBODY)
    if shortages.cap_kbps and policy.cap_kbps:
        what = f"viewers want {shortages.cap_load:.0%} of what this node can send"
        yield Shortage(
            Kind.BANDWIDTH, "", what, f"bitrates are capped at {policy.cap_kbps} kbit/s", _EVERYBODY
        )
    for signal, kind in (("node_load", Kind.CAPACITY), ("lag", Kind.PROCESSOR)):
        if shortages.reaches(signal, RESTRICTED_LEVEL) and not policy.admits_all:
            yield Shortage(kind, "", conditions[signal].text, "; ".join(_refusals(policy)), "new viewers")


def describe_override(policy: DegradationPolicy, target: str) -> Shortage:
    """An operator's override of the cluster, a zone or a node, in words."""
    remedies = [f"bitrates are capped at {policy.cap_kbps} kbit/s"] if policy.cap_kbps else []
    remedies += [] if policy.cross_zone_fills else ["the origin is spared"]
    remedy = "; ".join([*remedies, *_refusals(policy)]) or "no remedy is applied, whatever is measured"
    what = f"an operator has set level {policy.level}"
    return Shortage(Kind.OVERRIDE, "", what, remedy, f"all viewers of {target}")


def _describe_link(link: ThinLink) -> Shortage:
    remedies = ["media come by way of other zones"] if link.has_detour else []
    remedies += ["recordings and prefetching wait for the live edge"] if link.is_short else []
    remedies += [f"withdrawn, with all higher renditions: {_names(link.withdrawn)}"] if link.withdrawn else []
    what = "live segments arrive too slowly from the origin"
    return Shortage(Kind.LINK, link.service, what, "; ".join(remedies), _viewers_of(link.service, ()))


def _refusals(policy: DegradationPolicy) -> Iterator[str]:
    if policy.shed_recorded:
        yield "recordings are refused"
    if policy.session_load_max is not None:
        yield f"from a load of {policy.session_load_max:.0%}, new sessions go elsewhere or are refused"
    if policy.cached_only:
        yield "only running live streams are filled"


def _viewers_of(service: str, folders: Sequence[str]) -> str:
    if folders:
        return f"viewers of {_names(folders)}" + (f" in service {service}" if service else "")
    return f"viewers of service {service}" if service else "viewers of the default service"


def _names(names: Sequence[str]) -> str:
    named = ", ".join(name[:_NAME_MAX] for name in names[:_NAMED_MAX])
    return named if len(names) <= _NAMED_MAX else f"{named} and {len(names) - _NAMED_MAX} more"
