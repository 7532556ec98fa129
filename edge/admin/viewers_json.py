"""The field `viewers` of `GET /v1/view`: the answers with which the live page and `edge top` begin."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from edge.decide.overload.caps import CapReason
from edge.decide.routing.way_in import dead_addresses, describe_dead
from edge.decide.viewers.health import (
    CRITICAL,
    LEVELS,
    OK,
    TROUBLED_MIN,
    WARNING,
    WARNING_SHARE,
    ClusterHealth,
    level_of,
)
from edge.model import PLACES_TOLD
from edge.state.view import ClusterView

_RUNBOOK = "EdgeViewersInTrouble"
# What a reason means, and the command that says more.
_REASONS = {
    "late": ("segments arrive too late", "edge monsoon status"),
    "stuck": ("their stream does not advance", "edge origins"),
    "failed": ("their requests fail", "edge origins"),
    "vanished": ("their players have given up", "edge origins"),
    "unreachable": ("their node does not answer", "edge members"),
    "full": ("no node has room", "edge members"),
    "degraded": ("monsoon mode refuses them", "edge monsoon status"),
    "country": ("their country is not allowed", "edge services"),
    "network": ("their network is not allowed", "edge services"),
    "unknown_country": ("their country is unknown", "edge doctor URL"),
    "token_missing": ("they have no token", "edge doctor URL"),
    "token_key": ("their token uses an unknown key", "edge doctor URL"),
    "token_signature": ("their token has an invalid signature", "edge doctor URL"),
    "token_expired": ("their token has expired", "edge doctor URL"),
    "token_revoked": ("their token is revoked", "edge events --durable"),
}
_CAPS: dict[str, tuple[str, str]] = {
    CapReason.QUALITY: ("players stalled there", "edge quality"),
    CapReason.BANDWIDTH: ("their node lacks bandwidth", "edge monsoon status"),
    CapReason.OVERRIDE: ("an operator has set a level", "edge monsoon status"),
    CapReason.SHARED: ("another node of the zone has a cap", "edge monsoon status"),
    CapReason.LINK: ("the link to the origin is too slow", "edge monsoon status"),
}


def viewers_json(
    health: ClusterHealth,
    watching: int,
    streams: Mapping[str, bool],
    stuck_or_moved: Sequence[Mapping[str, Any]],
    view: ClusterView,
) -> dict[str, Any]:
    """`streams` are the live ones at this node, and whether they advance. The next is `StreamMonitor.status`."""
    total = health.total
    parts: dict[str, dict[str, Any]] = {
        "trouble": _share_json(total.reasons, total.share),
        "refused": _share_json(health.refused, health.refused_share),
        "capped": _capped_json(health),
        "streams": _streams_json(health, streams, stuck_or_moved),
    }
    places = [
        {"zone": zone, "isp": isp, "viewers": place.viewers, "troubled": place.troubled}
        | {
            "share": round(place.share, 4),
            "level": level_of(place.share, total.troubled),
            "reason": place.reasons.most_common(1)[0][0],
        }
        for (zone, isp), place in health.troubled_places()[:PLACES_TOLD]
    ]
    addresses = [
        {"zone": zone, "url": url, "dead": way_in.dead, "text": describe_dead(url, way_in, view)}
        | {"level": WARNING if way_in.addresses else CRITICAL}
        | {"command": "edge doctor", "runbook": "EdgeZoneAddressDead"}
        for url, (zone, way_in) in sorted(dead_addresses(view).items())
    ]
    level = max((str(part["level"]) for part in (*parts.values(), *places, *addresses)), key=LEVELS.index)
    unknown = _unknown_json(health) if health.other_side.nodes else None
    silent = _silent_json(health.silent) if health.silent else None
    if (unknown or silent) and level == OK:  # these viewers may be in trouble
        level = WARNING
    return {
        "level": level,
        "watching": watching,
        **parts,
        "places": places,
        "addresses": addresses,
        "unknown": unknown,
        "silent": silent,
    }


def _streams_json(
    health: ClusterHealth, streams: Mapping[str, bool], stuck_or_moved: Sequence[Mapping[str, Any]]
) -> dict[str, Any]:
    stuck = {name: set[str]() for name, advances in streams.items() if not advances} | health.stuck_streams
    moved = [
        {"stream": state["stream"], "to": state["moved_to"]}
        for state in stuck_or_moved
        if state["moved_to"] and state["stream"] not in stuck
    ]
    is_critical = stuck and health.total.reasons["stuck"] >= TROUBLED_MIN
    return {
        "level": CRITICAL if is_critical else WARNING if stuck or moved else OK,
        "advancing": [name for name in streams if name not in stuck],
        "stuck": [{"stream": name, "zones": sorted(stuck[name])} for name in sorted(stuck)],
        "moved": moved,
        "command": "edge origins",
        "runbook": "EdgeStreamMoved" if moved and not stuck else "EdgeStreamStuck",
    }


def _capped_json(health: ClusterHealth) -> dict[str, Any]:
    """These viewers play, so a cap is never critical."""
    viewers = health.capped.total()
    share = viewers / max(1, viewers, health.watching)
    caps = []
    for (kbps, reason, (zone, isp)), count in health.capped.most_common(PLACES_TOLD):
        text, command = _CAPS.get(reason, (reason, "edge monsoon status"))
        where = {"zone": zone, "isp": isp, "viewers": count}
        caps.append(where | {"kbps": kbps, "reason": reason, "text": text, "command": command})
    level = WARNING if share >= WARNING_SHARE else OK
    return {"viewers": viewers, "share": round(share, 4), "level": level, "caps": caps}


def _unknown_json(health: ClusterHealth) -> dict[str, Any]:
    side = health.other_side
    return {
        "nodes": side.nodes.total(),
        "zones": sorted(side.nodes),
        "viewers": side.viewers,
        "missing": side.missing,
        "share": round(side.missing / max(1, side.missing + health.total.viewers), 4),
        "command": "edge members",
        "runbook": "EdgePartition",
    }


def _silent_json(by_zone: Counter[str]) -> dict[str, Any]:
    return {
        "viewers": by_zone.total(),
        "zones": sorted(by_zone),
        "text": "stopped at once: they have left, or cannot reach their node",
        "command": "edge doctor URL",
        "runbook": _RUNBOOK,
    }


def _share_json(reasons: Counter[str], share: float) -> dict[str, Any]:
    return {
        "viewers": reasons.total(),
        "share": round(share, 4),
        "level": level_of(share, reasons.total()),
        "reasons": [_reason_json(reason, viewers) for reason, viewers in reasons.most_common()],
    }


def _reason_json(reason: str, viewers: int) -> dict[str, Any]:
    other = f"their token is not valid ({reason.removeprefix('token_')})" if "token_" in reason else reason
    text, command = _REASONS.get(reason, (other, "edge doctor URL"))
    return {"reason": reason, "viewers": viewers, "text": text, "command": command, "runbook": _RUNBOOK}
