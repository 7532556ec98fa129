"""The remedies that apply to a whole node. The cache has those for single streams and services.

Each shortage has its own remedy, and no remedy reaches further than its shortage. Only an operator's override applies
all remedies of a level, and only an override refuses viewers who are watching.

A shortage is something that a node lacks, such as bandwidth. A remedy is what the node does about it, such as a bitrate
cap. The level of monsoon mode sums up the shortages, from 0 (normal) to 4. An override is a level that an operator
sets.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from edge.config import MonsoonConfig
from edge.decide.overload.shortages import Shortage
from edge.decide.overload.thresholds import LAST_RESORT_LEVEL, RESTRICTED_LEVEL, RESTRICTED_LOAD, Cause
from edge.state.view import NodeView

RETRY_AFTER_S = 5  # the shortest at level 3; twice as long at level 4

# Text of the 503 response, by the reason in `edge_monsoon_refused_total`.
REFUSALS = {
    "recorded": "this node serves only live streams at the moment",
    "session": "this node accepts no new viewers at the moment",
    "uncached": "this node serves only running live streams and cached objects at the moment",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class DegradationPolicy:
    """What a node does for all its viewers. The defaults are those of level 0."""

    level: int = 0
    cap_kbps: int | None = None  # bitrate cap
    hides_renditions: bool = False  # new sessions do not learn of those above the cap
    stale_s: float = 0.0  # how long expired objects may be served while the origin fails
    cross_zone_fills: bool = True  # False: spare the origin; ask the zone first for what it has cached
    backup_channel: bool = False  # send urgent messages over the backup network too
    shed_recorded: bool = False  # reject DVR and VOD requests
    session_load_max: float | None = None  # load from which new viewers are rejected
    cached_only: bool = False  # reject everything except playlists, cached objects and running live streams
    retry_after_s: int = 0  # `Retry-After` of rejected requests

    @property
    def admits_all(self) -> bool:
        """Whether no request is rejected."""
        return not self.refuses_media and self.session_load_max is None

    @property
    def refuses_media(self) -> bool:
        """Whether requests of running sessions may be rejected."""
        return self.shed_recorded or self.cached_only


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestInfo:
    """What load shedding needs to know of a request."""

    playlist: bool
    live: bool  # not known to be DVR or VOD
    cached: bool
    watching: bool  # whether the viewer already has a session on this node
    load: float  # viewers over capacity of this node
    running: bool = False  # whether it belongs to a live stream that this node serves already
    admitted: bool = False  # whether admission control decides about this viewer instead


def is_last_resort(node: NodeView) -> bool:
    """Whether a node gets viewers, and requests of other nodes, only if no other node can take them."""
    return node.failing or node.level >= LAST_RESORT_LEVEL


def last_resort_reason(node: NodeView) -> str:
    """Why `is_last_resort` holds."""
    return "its fills fail" if node.failing else f"level {node.level}"


def policy_for_level(level: int, config: MonsoonConfig) -> DegradationPolicy:
    """All remedies of a level from 0 to 4. Each level includes those below it."""
    if level <= 0:
        return DegradationPolicy()
    strict = level >= 2
    restricted = level >= RESTRICTED_LEVEL
    return DegradationPolicy(
        level=level,
        cap_kbps=config.playable_kbps if level <= 2 else config.playable_kbps // 2,
        hides_renditions=True,
        stale_s=config.stale_s,
        cross_zone_fills=not strict,
        backup_channel=strict,
        shed_recorded=restricted,
        session_load_max=RESTRICTED_LOAD if restricted else None,
        cached_only=level >= LAST_RESORT_LEVEL,
        retry_after_s=RETRY_AFTER_S * (level - 2) if restricted else 0,
    )


def policy_for(shortages: Sequence[Shortage], level: int, config: MonsoonConfig) -> DegradationPolicy:
    """The remedies for a node's shortages: all of the level under an override, and else only those that they need."""
    found = {shortage.cause: shortage for shortage in shortages}
    of_level = policy_for_level(level, config)
    if Cause.OVERRIDE in found:
        return of_level
    if not (config.enabled and config.level_max):  # the settings allow no automatic remedies
        return DegradationPolicy(level=level)
    return DegradationPolicy(
        level=level,
        cap_kbps=found[Cause.BANDWIDTH].cap_kbps if Cause.BANDWIDTH in found else None,
        backup_channel=Cause.MINORITY in found and config.level_max >= 2,
        session_load_max=of_level.session_load_max,  # other nodes send none here at this level either
        retry_after_s=of_level.retry_after_s,
    )


def with_remedies(
    shortages: Sequence[Shortage], policy: DegradationPolicy, config: MonsoonConfig
) -> list[Shortage]:
    """The shortages that operators see, each with its remedy in words. Those without a remedy are left out.

    So are those that call for a level while the level cannot follow them, because it is overridden or limited to 0.
    """
    is_overridden = any(shortage.cause is Cause.OVERRIDE for shortage in shortages)
    if is_overridden or config.level_max == 0:
        shortages = [shortage for shortage in shortages if shortage.level is None]
    explained = (_explain(shortage, policy) for shortage in shortages)
    return [shortage for shortage in explained if shortage.remedy]


def refusal_reason(policy: DegradationPolicy, request: RequestInfo) -> str:
    """Why a request is rejected, as a key of `REFUSALS`; empty if it is served."""
    if policy.shed_recorded and not request.live:
        return "recorded"
    # A viewer who requests segments is already watching.
    new_viewer = request.playlist and not (request.watching or request.admitted)
    if policy.session_load_max is not None and new_viewer and request.load >= policy.session_load_max:
        return "session"
    if policy.cached_only and not (request.playlist or request.cached or request.running):
        return "uncached"
    return ""


def _explain(shortage: Shortage, policy: DegradationPolicy) -> Shortage:
    """The shortage with what the policy does about it, if that is worth saying."""
    capped = f"bitrates are capped at {policy.cap_kbps} kbit/s"
    match shortage.cause:
        case Cause.OVERRIDE:
            remedies = [capped] if policy.cap_kbps else []
            if not policy.cross_zone_fills:
                remedies.append("the origin is spared")
            remedies += _describe_refusals(policy)
            remedy = "; ".join(remedies) or "no remedy is applied, whatever is measured"
            return shortage._replace(remedy=remedy)
        case Cause.MINORITY:
            remedy = "viewers stay on this side, and urgent messages use the backup path"
            return shortage._replace(remedy=remedy)
        case Cause.LOSS if shortage.level:
            return shortage._replace(remedy="none; viewers on the same network may lose packets, too")
        case Cause.BANDWIDTH if policy.cap_kbps:
            return shortage._replace(remedy=capped)
        case Cause.NODE_LOAD | Cause.LAG if shortage.level:
            return shortage._replace(remedy="; ".join(_describe_refusals(policy)), whom="new viewers")
    return shortage


def _describe_refusals(policy: DegradationPolicy) -> Iterator[str]:
    if policy.shed_recorded:
        yield "recordings are refused"
    if policy.session_load_max is not None:
        yield f"from a load of {policy.session_load_max:.0%}, new sessions go elsewhere or are refused"
    if policy.cached_only:
        yield "only running live streams are filled"
