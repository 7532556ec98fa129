"""Examples of `viewers` in /v1/view, for the live page and `edge top`."""

_NONE = {"viewers": 0, "share": 0.0, "level": "ok", "reasons": []}
_STREAMS = {"level": "ok", "advancing": ["/live/a.m3u8"], "stuck": [], "moved": []}
_STREAMS |= {"command": "edge origins", "runbook": "EdgeStreamStuck"}
WELL = {
    "level": "ok",
    "watching": 1200,
    "trouble": _NONE,
    "refused": _NONE,
    "streams": _STREAMS,
    "capped": {"viewers": 0, "share": 0.0, "level": "ok", "caps": []},
    "places": [],
    "unknown": None,
    "silent": None,
    "addresses": [],
    "by_stream": [],
}
_CAP = {"zone": "pune", "isp": "jio", "viewers": 600, "kbps": 300, "reason": "quality"}
_CAP |= {"text": "players stalled there", "command": "edge quality"}
CAPPED = {"capped": {"viewers": 600, "share": 0.5, "level": "warning", "caps": [_CAP]}}
_MOVE = {"stream": "/live/a.m3u8", "to": "http://b"}
MOVED = {"streams": _STREAMS | {"level": "warning", "moved": [_MOVE], "runbook": "EdgeStreamMoved"}}
_OTHER_SIDE = {"nodes": 2, "zones": ["goa"], "viewers": 23, "missing": 20}
CUT_OFF = {"unknown": _OTHER_SIDE | {"command": "edge members", "runbook": "EdgePartition"}}
_SILENT = {"viewers": 60, "zones": ["goa"], "text": "stopped at once", "command": "edge doctor URL"}
_DEAD = {"text": "https://goa.cdn.test is dead at 192.0.2.1; viewers go to other zones", "level": "critical"}
DEAD_ADDRESS = {"addresses": [_DEAD | {"command": "edge doctor", "runbook": "EdgeZoneAddressDead"}]}
SILENT = {"level": "warning", "silent": _SILENT | {"runbook": "EdgeViewersInTrouble"}}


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


def by_stream(count, name="channel"):
    """Streams with 3,000 viewers, 1,500, 1,000 and so on."""
    zones = [{"pune": 1000 // rank, "mumbai": 2000 // rank} for rank in range(1, count + 1)]
    return [
        {"stream": f"/{name}-{rank}/main.m3u8", "viewers": sum(one.values()), "zones": one}
        for rank, one in enumerate(zones, 1)
    ]


def _reason(*values):
    return dict(zip(("reason", "viewers", "text", "command", "runbook"), values, strict=True))
