"""The figures that the README shows, taken from the stored results of the benchmarks."""

import re
from typing import Any

from loadtest.checks.bench.rows import format_number

_FIGURES = {
    "serve.origin.healthy.mean": ("requests to the origin", "{} per segment and zone"),
    "serve.dead.real.crash.last": ("a killed node, one of eight, gets no new viewers after", "{} s"),
    "gossip.purge.300.all": ("a purge reaches 300 nodes with 10% packet loss in", "{} ms"),
    "serve.viewers.most.viewers": (
        "live viewers at 64 kb/s for ten minutes without a stall, with nginx and their players on two cores",
        "{}",
    ),
    "serve.embedded.100.rate": ("hits of one cached object of 100 KB, one process", "{} per second"),
    "serve.nginx.rate": ("the same with nginx", "{} per second"),
}
_HEADER = "| figure | value | measured |\n| --- | --- | --- |\n"


def with_figures(readme: str, entries: dict[str, dict[str, Any]]) -> str:
    """The text with the table of figures rewritten from the entries of benchmarks.json, by id."""
    rows = "".join(
        f"| {figure} | {value.format(format_number(entry['value']))} | {entry['date']} |\n"
        for name, (figure, value) in _FIGURES.items()
        if (entry := entries.get(name))
    )
    return re.sub(rf"{re.escape(_HEADER)}(\|.*\n)*", _HEADER + rows, readme)
