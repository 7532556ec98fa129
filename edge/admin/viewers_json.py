"""The field `viewers` of `GET /v1/view`: the answers with which the live page and `edge top` begin."""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from edge.decide.health import CRITICAL, LEVELS, OK, ClusterHealth, level_of
from edge.model import PLACES_TOLD

_RUNBOOK = "EdgeViewersInTrouble"
# What a reason means, and the command that says more.
_REASONS = {
    "late": ("segments arrive too late", "edge monsoon status"),
    "stuck": ("their stream does not advance", "edge origins"),
    "failed": ("their requests fail", "edge origins"),
    "vanished": ("they have stopped sending requests", "edge doctor URL"),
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


def viewers_json(health: ClusterHealth, watching: int, streams: Mapping[str, bool]) -> dict[str, Any]:
    """`streams` are the live ones at this node, and whether they advance."""
    stuck = health.stuck_streams
    total = health.total
    parts: dict[str, dict[str, Any]] = {
        "trouble": _share_json(total.reasons, total.share),
        "refused": _share_json(health.refused, health.refused_share),
        "streams": {
            "level": CRITICAL if stuck or not all(streams.values()) else OK,
            "advancing": [name for name, advances in streams.items() if advances and name not in stuck],
            "stuck": [
                {"stream": name, "zones": sorted(stuck.get(name, ()))}
                for name in sorted({*stuck, *(name for name, advances in streams.items() if not advances)})
            ],
            "command": "edge origins",
            "runbook": "EdgeStreamStuck",
        },
    }
    places = [
        {"zone": zone, "isp": isp, "viewers": place.viewers, "troubled": place.troubled}
        | {
            "share": round(place.share, 4),
            "level": level_of(place.share),
            "reason": place.reasons.most_common(1)[0][0],
        }
        for (zone, isp), place in health.troubled_places()[:PLACES_TOLD]
    ]
    level = max((str(part["level"]) for part in (*parts.values(), *places)), key=LEVELS.index)
    return {"level": level, "watching": watching, **parts, "places": places}


def _share_json(reasons: Counter[str], share: float) -> dict[str, Any]:
    return {
        "viewers": reasons.total(),
        "share": round(share, 4),
        "level": level_of(share),
        "reasons": [_reason_json(reason, viewers) for reason, viewers in reasons.most_common()],
    }


def _reason_json(reason: str, viewers: int) -> dict[str, Any]:
    other = f"their token is not valid ({reason.removeprefix('token_')})" if "token_" in reason else reason
    text, command = _REASONS.get(reason, (other, "edge doctor URL"))
    return {"reason": reason, "viewers": viewers, "text": text, "command": command, "runbook": _RUNBOOK}
