"""docs/BENCHMARKS.md, from the entries of benchmarks.json."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields
from itertools import groupby
from operator import itemgetter
from typing import Any

from loadtest.checks.bench.rows import Row, format_number
from loadtest.checks.bench.summary import SUMMARY, summary_table

Entries = Sequence[Mapping[str, Any]]
_ABOUT_TARGETS = (
    "A target is a ratio within one run, a count, a size, or a figure of a simulation in virtual time (sim).\n"
    "Real times, rates and shares of a core depend on the machine, and have none. Nodes and load generators share\n"
    "the cores, so large runs such as `serve.misses.renditions` can still overload a slow machine."
)


def benchmarks_page(entries: Entries) -> str:
    """First the missed targets, then the summary, then all rows by the day and the machine of their run."""
    missed = [one for one in entries if one["holds"] is False]
    targets = sum(one["holds"] is not None for one in entries)
    lines = [
        "# Benchmarks",
        "",
        "`make bench` writes this page and benchmarks.json.",
        "[Sizing](sizing.md) has the capacity of a node.",
        "",
        f"## Missed targets: {len(missed)} of {targets}",
        "",
        _ABOUT_TARGETS,
        "",
        *((*_table(missed), "") if missed else ()),
        "## Summary",
        "",
        *summary_table({one["id"]: one["value"] for one in entries}),
        "",
        f"`make bench ROWS={SUMMARY}` measures these again, and `ROWS=purge` all rows whose ids begin so.",
        "It needs root, an idle machine, `make tools` and `apt-get install varnish wrk`.",
        "Nodes and players share the machine and use loopback, unless nodes are simulated (sim).",
        "Rates and processor times of two runs on one virtual machine can differ by half.",
        "The time for each viewer or session is on top of that for four viewers; 0 means that no more was measured.",
        "",
        "## All figures",
    ]
    by_run = itemgetter("date", "machine")
    for (date, machine), group in groupby(sorted(entries, key=by_run), by_run):
        lines += ["", f"{date}, on {machine}:", "", *_table(list(group))]
    return "\n".join(lines) + "\n"


def _table(entries: Entries) -> Iterator[str]:
    yield "| id | figure | value | target | |"
    yield "| --- | --- | ---: | ---: | --- |"
    for entry in entries:
        row = Row(*(entry[one.name] for one in fields(Row)))
        target = "" if row.target is None else f"{row.operator} {row.target:,g} {row.unit}"
        verdict = {True: "holds", False: "**missed**", None: ""}[entry["holds"]]
        yield f"| `{row.id}` | {row.figure} | {format_number(row.value)} {row.unit} | {target} | {verdict} |"
