"""Examples of `viewers` in /v1/view, for the live page and `edge top`."""

_NONE = {"viewers": 0, "share": 0.0, "level": "ok", "reasons": []}
_STREAMS = {"level": "ok", "advancing": ["/live/a.m3u8"], "stuck": []}
_STREAMS |= {"command": "edge origins", "runbook": "EdgeStreamStuck"}
WELL = {
    "level": "ok",
    "watching": 1200,
    "trouble": _NONE,
    "refused": _NONE,
    "streams": _STREAMS,
    "places": [],
}


def unwell(zone):
    """Every answer has a problem. A stream has the name of the zone."""
    late = _reason("late", 290, "segments arrive too late", "edge monsoon status", "EdgeViewersInTrouble")
    stuck = _reason("stuck", 10, "their stream stands still", "edge origins", "EdgeStreamStuck")
    token = _reason("token", 40, "their token is invalid", "edge keys", "EdgeTokensRefused")
    place = {"zone": zone, "isp": "jio", "viewers": 387, "troubled": 290, "share": 0.75}
    unnamed = {"zone": "", "isp": "", "viewers": 813, "troubled": 10, "share": 0.012}
    return WELL | {
        "level": "critical",
        "trouble": {"viewers": 300, "share": 0.25, "level": "critical", "reasons": [late, stuck]},
        "refused": {"viewers": 40, "share": 0.032, "level": "warning", "reasons": [token]},
        "streams": _STREAMS
        | {"level": "critical", "stuck": [{"stream": f"/live/{zone}.m3u8", "zones": [zone]}]},
        "places": [
            place | {"level": "critical", "reason": "late"},
            unnamed | {"level": "ok", "reason": "stuck"},
        ],
    }


def _reason(*values):
    return dict(zip(("reason", "viewers", "text", "command", "runbook"), values, strict=True))
