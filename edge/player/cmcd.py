"""What a player reports with each request: CTA-5004, version 1, as a query field or as headers."""

import functools
from typing import NamedTuple
from urllib.parse import quote

_ROUNDING = 100  # of buffer in milliseconds and throughput in kilobits
_HEADERS = {
    "CMCD-Object": ("br", "ot"),
    "CMCD-Request": ("bl", "mtp", "su"),
    "CMCD-Session": ("sf", "sid", "st"),
    "CMCD-Status": ("bs",),
}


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
    return "CMCD=" + "%2C".join(map(_quote, _fields(state).values()))


def cmcd_headers(state: PlayerState) -> dict[str, str]:
    """The headers that have a value."""
    fields = _fields(state)
    headers = {
        name: ",".join(fields[key] for key in keys if key in fields) for name, keys in _HEADERS.items()
    }
    return {name: value for name, value in headers.items() if value}


def _fields(state: PlayerState) -> dict[str, str]:
    """The text of each key that has a value, in alphabetical order."""
    keys: dict[str, int | str | bool | None] = {
        "bl": None if state.buffer_s is None else _round(state.buffer_s * 1000),
        "br": None if state.kbps is None else round(state.kbps),
        "bs": state.starved or None,
        "mtp": None if state.throughput_kbps is None else _round(state.throughput_kbps),
        "ot": state.object_type,
        "sf": "d" if state.is_dash else "h",
        "sid": f'"{state.session_id}"',
        "st": "l" if state.is_live else "v",
        "su": state.startup or None,
    }
    return {
        key: key if value is True else f"{key}={value}" for key, value in keys.items() if value is not None
    }


@functools.lru_cache(maxsize=4096)
def _quote(field: str) -> str:
    return quote(field, safe="")


def _round(value: float) -> int:
    return _ROUNDING * round(value / _ROUNDING)
