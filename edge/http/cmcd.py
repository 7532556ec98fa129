"""CMCD, versions 1 and 2 (CTA-5004): data that players send with their requests, in the query or in four header fields.

The parser never raises. Malformed and excessive values count as absent, and keys that nothing here uses are skipped.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import unquote

RAW_MAX = 2048  # characters; the rest is ignored
FIELDS = ("CMCD-Object", "CMCD-Request", "CMCD-Session", "CMCD-Status")
SESSION_MAX = 64  # characters of a session's id (CTA-5004)
_ENCODED_SID = "sid%3D%22"  # sid="
_SID = re.compile(rf'(?:^|,)\s*sid="?([^",]{{1,{SESSION_MAX}}})')
# In version 2, a number is a list with an item for each type of object, e.g. (3000;v 128;a).
_ITEM = re.compile(r"(\d{1,9})(?:;([a-z]+)(?:;.*)?)?", re.ASCII)


class Cmcd(NamedTuple):
    """The CMCD data of one request; None or empty if absent."""

    br: int | None = None  # encoded bitrate of the object, kb/s
    bl: int | None = None  # buffer, ms
    mtp: int | None = None  # measured throughput, kb/s
    rtp: int | None = None  # requested maximum throughput, kb/s
    tb: int | None = None  # top bitrate of the stream, kb/s
    bs: bool = False  # buffer starvation: it was empty since the last request
    su: bool = False  # startup: needed at once, because of a start, a seek or an empty buffer
    ot: str = ""  # object type: v, a, av, i, m, c, tt, k or o
    st: str = ""  # v: VOD, l: live, ll: live with low latency
    sid: str = ""  # session id; it never leaves this node


NOTHING = Cmcd()
_NUMBERS = frozenset(("br", "bl", "mtp", "rtp", "tb"))
_FLAGS = frozenset(("bs", "su"))
_WORDS = {"ot": frozenset(("v", "a", "av", "i", "m", "c", "tt", "k", "o")), "st": frozenset(("v", "l", "ll"))}


def cmcd_argument(query: str) -> str:
    """The raw value of the CMCD argument in a raw query; empty if there is none."""
    if "CMCD=" not in query:
        return ""
    for part in query.split("&"):
        if part.startswith("CMCD="):
            return part[5:]
    return ""


def session_id(argument: str, field: str) -> str:
    """The session id in the raw CMCD argument, else in the CMCD-Session field. This runs for every request."""
    start = argument.find(_ENCODED_SID) + len(_ENCODED_SID)
    sid = argument[start : argument.find("%22", start)] if start >= len(_ENCODED_SID) else ""
    if sid and "%" not in sid and "," not in sid:  # as players write it; almost every request ends here
        return sid[:SESSION_MAX]
    found = _SID.search(_text(argument, (field,)))
    return found[1] if found else ""


def parse(argument: str, fields: Iterable[str] = ()) -> Cmcd:
    """Parse the raw CMCD argument, or else the values of header fields. The first of equal keys counts."""
    text = _text(argument, fields)
    values: dict[str, int | bool | str] = {"sid": found[1]} if (found := _SID.search(text)) else {}
    for pair in text.split(","):  # a comma in a quoted value breaks only this pair
        key, equals, value = pair.strip().partition("=")
        if key in values:
            continue
        if key in _NUMBERS:
            if (number := _number(value)) is not None:
                values[key] = number
        elif key in _FLAGS:
            if not equals or value in ("true", "false"):
                values[key] = value != "false"
        elif value in _WORDS.get(key, ()):
            values[key] = value
    return Cmcd(**values) if values else NOTHING  # type: ignore[arg-type]


def _text(argument: str, fields: Iterable[str]) -> str:
    if not argument:
        return ",".join(fields)[:RAW_MAX]
    # Most arguments have no other escapes, and `unquote` is slow for each.
    text = argument[: 3 * RAW_MAX].replace("%3D", "=").replace("%2C", ",").replace("%22", '"')
    return unquote(text, errors="replace")[:RAW_MAX]


def _number(value: str) -> int | None:
    """A number. Of a list, that for video counts, or else the first one."""
    if plain := _ITEM.fullmatch(value):
        return int(plain[1])
    if not (value.startswith("(") and value.endswith(")")):
        return None
    texts = value[1:-1].replace("+", " ").split()  # + is a space in some queries
    items = [item for text in texts if (item := _ITEM.fullmatch(text))]
    video = [item for item in items if item[2] in ("v", "av")]
    return int((video or items)[0][1]) if items else None
