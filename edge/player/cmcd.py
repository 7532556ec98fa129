"""What a player reports with each request: CTA-5004, version 1, as a query field or as headers."""

import functools
import itertools
from typing import NamedTuple
from urllib.parse import quote

_ROUNDING = 100  # of buffer in milliseconds and throughput in kilobits
_HEADERS = "CMCD-Object", "CMCD-Request", "CMCD-Session", "CMCD-Status"


class PlayerState(NamedTuple):
    """What is reported; nothing where it is None."""

    session_id: str
    object_type: str  # m: playlist, v: video, a: audio, i: initialization section
    starved: bool = False  # playback was interrupted since the last request
    startup: bool = False  # playback has not begun, or is interrupted
    kbps: float | None = None  # bitrate of the object
    buffer_s: float | None = None
    throughput_kbps: float | None = None
    is_dash: bool = False
    is_live: bool = True


def cmcd_query(state: PlayerState) -> str:
    """`CMCD=…`, percent-encoded."""
    return "CMCD=" + "%2C".join(map(_quote, sorted(itertools.chain(*_fields(state)))))


def cmcd_headers(state: PlayerState) -> list[str]:
    """The lines of the headers that have a value."""
    groups = zip(_HEADERS, _fields(state), strict=True)
    return [f"{name}: {','.join(fields)}" for name, fields in groups if fields]


def _fields(state: PlayerState) -> tuple[list[str], ...]:
    """The keys and values for each of `_HEADERS`, in alphabetical order."""
    bitrate = [] if state.kbps is None else [f"br={round(state.kbps)}"]
    request = []
    if state.buffer_s is not None:
        request.append(f"bl={_round(state.buffer_s * 1000)}")
    if state.throughput_kbps is not None:
        request.append(f"mtp={_round(state.throughput_kbps)}")
    if state.startup:
        request.append("su")
    session = [
        "sf=d" if state.is_dash else "sf=h",
        f'sid="{state.session_id}"',
        "st=l" if state.is_live else "st=v",
    ]
    return [*bitrate, f"ot={state.object_type}"], request, session, ["bs"] if state.starved else []


@functools.lru_cache(maxsize=4096)
def _quote(field: str) -> str:
    return quote(field, safe="")


def _round(value: float) -> int:
    return _ROUNDING * round(value / _ROUNDING)
