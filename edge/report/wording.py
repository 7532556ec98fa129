"""Numbers, times and lists as people read them in reports."""

import time
from collections.abc import Sequence


def number(value: float) -> str:
    """Two significant digits, or a whole number from 10 on."""
    return f"{value:,.0f}" if abs(value) >= 10 else f"{round(value, 3):.2g}"


def percent(share: float) -> str:
    """A share, which is never rounded to none or all."""
    if 0 < share < 0.0001:
        return "< 0.01%"
    if 0.999 < share < 1:
        return "> 99.9%"
    return f"{100 * share:.3g}%" if 0.9 < share < 1 else f"{number(100 * share)}%"


def duration(total_s: float) -> str:
    """A length of time, such as 1 h 5 min or 1 min 30 s."""
    minutes, rest = divmod(round(total_s), 60)
    parts = zip((*divmod(minutes, 60), rest), ("h", "min", "s"), strict=True)
    return " ".join(f"{value} {unit}" for value, unit in parts if value) or "0 s"


def local(at_s: float, pattern: str) -> str:
    """A time in a pattern of `strftime`."""
    return time.strftime(pattern, time.localtime(at_s))


def counted(count: float, noun: str) -> str:
    """A count with its noun, such as 1 stall or 2 stalls."""
    return f"{count:,.0f} {noun}{'' if count == 1 else 's'}"


def size(size_bytes: float) -> str:
    """Three digits and a decimal unit, such as 1.25 GB."""
    value = float(f"{size_bytes:.3g}")
    for unit in ("B", "kB", "MB", "GB", "TB"):
        if value < 1000:
            return f"{value:g} {unit}"
        value /= 1000
    return f"{value:,g} PB"


def listed(names: Sequence[str], names_max: int = 4) -> str:
    """The first of some names, such as "a, b and c" or "a, b, c, d and 7 more"."""
    if len(names) > names_max + 1:
        names = [*names[:names_max], f"{len(names) - names_max:,} more"]
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))
