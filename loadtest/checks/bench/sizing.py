"""The figures of capacity in docs/sizing.md and the README, extrapolated from the benchmarks."""

import json
import math
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from loadtest.simulations.match.capacity import plain_kbps, two_digits, viewers_of_node

_STORE = Path(__file__).resolve().parents[3] / "docs/benchmarks.json"
# Of the cores. A node refuses viewers from 80% on, and its load varies from second to second, so a load that needs
# 80% on average is not served in full. `serve.limits` checks this share.
_PLANNED_SHARE = 0.6
_CORES = 16
_BITRATES_KBPS = (1000, 2000, 4000, 8000)
_README_KBPS = 2000
_PARTS_KBPS = 2000  # of `serve.viewers.parts`
_LIVE, _PAID, _PARTS = (f"serve.viewers.{kind}.time" for kind in ("live.cmcd", "paid.live", "parts"))
_TLS, _MOST = "serve.tls.http2.core", "serve.viewers.most.viewers"
# What is limited, and the row with the microseconds that one takes in each second.
_LIMITS = {
    "renditions.worker": ("watched renditions for each worker process", "serve.misses.live.workers"),
    "renditions.main": (
        "watched renditions for each node, by its main process",
        "serve.misses.renditions.main",
    ),
    "misses": ("misses of 1 MiB a second for each worker process", "serve.misses.cost.large.workers"),
    "sessions.unsigned": ("new sessions a second for each core", "serve.viewers.sessions.unsigned.time"),
    "sessions.paid": ("the same in a [paid match](paid-match.md)", "serve.viewers.paid.sessions.time"),
}
COLUMNS = {
    "plain": "without TLS",
    "tls": "with TLS",
    "paid": "TLS, paid match",
    "parts": "TLS, low-latency HLS",
}
SIZING_IDS = [_LIVE, _PAID, _PARTS, _TLS, _MOST, "serve.nginx.rate", *(id_ for _, id_ in _LIMITS.values())]
_BLOCK = re.compile(r"(<!-- make bench: ([\w-]+) -->\n).*?(<!-- end -->)", re.DOTALL)

Values = Mapping[str, float]


def stored_values() -> Values:
    """The figures that docs/sizing.md is made of, by id."""
    return {entry["id"]: entry["value"] for entry in json.loads(_STORE.read_text("utf-8"))}


def sizing_machines(entries: Iterable[Mapping[str, Any]]) -> str:
    """The processors on which the costs were measured, from the entries of benchmarks.json."""
    machines = {one["machine"].partition(", Python")[0] for one in entries if one["id"] in SIZING_IDS}
    return " and ".join(sorted(machines))


def with_sizing(page: str, values: Values, machines: str) -> str:
    """A page with new text between each `<!-- make bench: NAME -->` and `<!-- end -->`; `values` are by id."""
    blocks = {
        "viewers": _viewers(values, machines),
        "limits": _limits(values),
        "example": _example(values, machines),
    }
    return _BLOCK.sub(lambda match: f"{match[1]}{blocks[match[2]]}\n{match[3]}", page)


def scaled_limit(values: Values, name: str, cores: float) -> int:
    """A figure of the table of limits, which is for a whole core, scaled to so many cores."""
    return math.ceil(cores * two_digits(1e6 * _PLANNED_SHARE / values[_LIMITS[name][1]]))


def scaled_viewers(values: Values, column: str, kbps: int, cores: float) -> int:
    """A figure of the table of viewers, scaled to so many cores."""
    return math.ceil(cores / _CORES * _columns(values, kbps)[list(COLUMNS).index(column)])


def _columns(values: Values, kbps: int) -> list[int]:
    """Viewers without TLS, with it, in a paid match, and with low latency."""
    plain, tls = plain_kbps(values), 1e6 * values[_TLS]
    parts_us = values[_PARTS] - 1e6 * _PARTS_KBPS / plain  # that measurement includes the bytes
    kinds = ((values[_LIVE], plain), (values[_LIVE], tls), (values[_PAID], tls), (parts_us, tls))
    return [
        viewers_of_node(_CORES, requests_us, kbps / core_kbps, _PLANNED_SHARE)
        for requests_us, core_kbps in kinds
    ]


def _viewers(values: Values, machines: str) -> str:
    lines = [
        f"Live viewers of a node with nginx and {_CORES} cores:",
        "",
        "| bitrate | without TLS | with TLS | network for these | TLS, paid match | TLS, low-latency HLS |",
        "| ---: | ---: | ---: | ---: | ---: | ---: |",
    ]
    for kbps in _BITRATES_KBPS:
        plain, tls, paid, parts = _columns(values, kbps)
        network = f"{two_digits(tls * kbps / 1e6)} Gb/s"
        lines.append(f"| {kbps // 1000} Mb/s | {plain:,} | {tls:,} | {network} | {paid:,} | {parts:,} |")
    most = f"The largest real run had {values[_MOST]:,.0f} viewers at 64 kb/s, on cores that also ran their players."
    return "\n".join([*lines, "", f"These figures are extrapolated from {machines}. {most}"])


def _limits(values: Values) -> str:
    rows = (f"| {what} | {scaled_limit(values, name, 1):,} |" for name, (what, _) in _LIMITS.items())
    return "\n".join(["| limit | reached at about |", "| --- | ---: |", *rows])


def _example(values: Values, machines: str) -> str:
    plain, tls, *_ = _columns(values, _README_KBPS)
    return (
        f"Extrapolated from {machines}, a node with nginx and {_CORES} cores serves about {tls:,} live viewers "
        f"at {_README_KBPS // 1000} Mb/s with TLS,\nand {plain:,} without."
    )
