"""Names and numbers of a drive as people read them, with no more digits than a run measures."""

import math
from collections.abc import Callable, Mapping
from typing import NamedTuple

from edge.report.wording import number, percent

PERCENTILES = {"p50": "median", "p90": "90%", "p99": "99%", "p999": "99.9%", "max": "slowest"}
REQUESTS = {
    "route": "redirect",
    "playlist": "playlist",
    "segment": "segment",
    "steering": "steering manifest",
}
_SAMPLES_MIN = {"p90": 10, "p99": 100, "p999": 1000}  # with fewer, the percentile is only the maximum


def seconds(value: float) -> str:
    """A short time, to a hundredth of a second at most."""
    return "< 0.01 s" if 0 < value < 0.01 else f"{number(round(value, 2))} s"


def milliseconds(value: float) -> str:
    """Without the unit, and with at most the three digits that histograms keep."""
    return number(float(f"{value:.3g}"))


def percentile(figures: Mapping[str, float], name: str) -> float | None:
    """One of `PERCENTILES`; None if there are too few samples for it."""
    return figures.get(name) if figures["count"] >= _SAMPLES_MIN.get(name, 1) else None


def _whole(value: float) -> str:
    return f"{math.ceil(value):,}"


def _in(unit: str) -> Callable[[float], str]:
    return lambda value: f"{number(value)} {unit}"


class Wording(NamedTuple):
    """What a figure is called, and how its values are written."""

    label: str
    write: Callable[[float], str] = number
    missing: str = "–"  # stands for None


WORDINGS = {
    "stall-share": Wording("time stalled", percent),
    "failed-starts": Wording("failed starts"),
    "startup-p90-s": Wording("time to start for 90%", seconds),
    "bitrate-kbps": Wording("bitrate", _in("kb/s")),
    "hit-ratio": Wording("hit ratio", percent),
    "origin-offload": Wording("origin offload", percent),
    "peak": Wording("share of the planned audience", percent),
    "refused": Wording("refused sessions"),
    "refused-share": Wording("share of refused sessions", percent),
    "failed-outside": Wording("failed requests"),
    "viewers-peak": Wording("audience at the peak", _whole),
    "held-back": Wording("requests held back by --max-rate"),
    "lateness-p99-ms": Wording("delay of the load generator", _in("ms")),
    "cdn-mbps": Wording("peak traffic of the other CDN", _in("Mb/s")),
}
