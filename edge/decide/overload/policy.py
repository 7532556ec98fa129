"""The remedies that a node can apply, and which of them an operator's override to each level applies.

Without an override, `edge.decide.overload.shortages` chooses them. Routing uses only the level that a node reports.
"""

from dataclasses import dataclass

from edge.config import MonsoonConfig
from edge.state.view import NodeView

RESTRICTED_LEVEL = 3  # from this level on a node accepts new viewers only below `RESTRICTED_LOAD_MAX`
RESTRICTED_LOAD_MAX = 0.9  # viewers over capacity
_LAST_RESORT_LEVEL = 4  # at this level a node gets viewers only if no other node can take them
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
    hides_renditions: bool = (
        False  # new sessions do not learn of those above the cap, so they never play them
    )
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
    return node.failing or node.level >= _LAST_RESORT_LEVEL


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
        cap_kbps=config.ladder_kbps if level <= 2 else config.ladder_kbps // 2,
        hides_renditions=True,
        stale_s=config.stale_s,
        cross_zone_fills=not strict,
        backup_channel=strict,
        shed_recorded=restricted,
        session_load_max=RESTRICTED_LOAD_MAX if restricted else None,
        cached_only=level >= 4,
        retry_after_s=RETRY_AFTER_S * (level - 2) if restricted else 0,
    )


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
