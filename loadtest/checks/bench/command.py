"""`python -m loadtest bench`: measured figures beside their targets; docs/BENCHMARKS.md keeps the last run."""

import json
import os
import platform
import re
from collections.abc import Callable, Iterator
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from operator import itemgetter
from pathlib import Path

import click

from edge.model import ConfigError
from loadtest.checks.bench import (
    cache_size,
    dvr,
    flash_crowd,
    gossip,
    gossip_cost,
    kickoff,
    limits,
    match,
    metrics,
    misses,
    name_server,
    purges,
    records,
    regions,
    routing,
    serving,
    signatures,
    sockets,
    trust,
)
from loadtest.checks.bench.page import benchmarks_page
from loadtest.checks.bench.rows import NotMeasuredError, Row, format_row
from loadtest.checks.bench.sizing import COLUMNS, SIZING_IDS, sizing_machines, with_sizing
from loadtest.checks.bench.summary import SUMMARY, summary_ids
from loadtest.checks.bench.viewers import count, kinds, most, overload, paid
from loadtest.simulations.match.measured import MEASURED_FILE, measured

_ROOT = Path(__file__).resolve().parents[3]
ROWS: dict[str, Callable[[], Iterator[Row]]] = {
    "dns.final": name_server.final,
    "dns.flood": name_server.flood,
    "dns.rate": name_server.rate,
    "gossip.record": records.record_size,
    "gossip.ratio": records.compression_ratio,
    "gossip.urgent": gossip.urgent_events,
    "gossip.purge": gossip.purges,
    "gossip.load-age": gossip.load_age,
    "gossip.quiet": gossip.quiet,
    "gossip.crash": gossip.crashes,
    "gossip.false": gossip.false_alarms,
    "gossip.partition.12": gossip.partition_12,
    "gossip.partition.300": gossip.partition_300,
    "gossip.regions": regions.regions,
    "gossip.sockets": sockets.compare_with_simulator,
    "gossip.cost": gossip_cost.cost,
    "gossip.flood": trust.flood,
    "gossip.signed": signatures.signed_records,
    "purge.embedded": purges.embedded,
    "purge.nginx": purges.nginx,
    "scale.final": match.final,
    "scrape": metrics.scrape,
    "serve.balance": routing.balance,
    "serve.churn": cache_size.churn,
    "serve.dead.real": routing.dead_nodes,
    "serve.dead.sim": routing.simulated_dead_nodes,
    "serve.decision": routing.decisions,
    "serve.dvr": dvr.dvr,
    "serve.embedded": serving.embedded,
    "serve.hits": match.hits,
    "serve.misses.cost": misses.cost,
    "serve.misses.live": misses.live,
    "serve.misses.renditions": misses.renditions,
    "serve.nginx": serving.nginx,
    "serve.origin": flash_crowd.origin_requests,
    "serve.peak": match.peaks,
    "serve.redirect": routing.redirects,
    "serve.steering": serving.steering,
    "serve.tls": serving.tls,
    "serve.viewers.channels": kinds.channels,
    "serve.viewers.count": count.count,
    "serve.viewers.live": kinds.live,
    "serve.viewers.paid": paid.paid,
    "serve.revocation": paid.revocation,
    "serve.viewers.most": most.most,
    "serve.viewers.overload": overload.overload,
    "serve.viewers.parts": kinds.parts,
    "serve.viewers.ranges": kinds.ranges,
    "serve.viewers.sessions": kinds.sessions,
    # These come last, because their load follows from the stored costs.
    "serve.kickoff.channels": kickoff.channels,
    "serve.kickoff.sessions": kickoff.sessions,
    "serve.limits.misses": limits.misses,
    **{f"serve.limits.renditions.{name}": partial(limits.renditions, name) for name in ("main", "worker")},
    **{f"serve.limits.sessions.{kind}": partial(limits.sessions, kind) for kind in ("paid", "unsigned")},
    **{f"serve.limits.viewers.{column}": partial(limits.viewers, column) for column in COLUMNS},
}


@click.command("bench")
@click.argument("rows", nargs=-1)
@click.option("--out", type=click.Path(path_type=Path), default=Path("docs"), show_default=True)
def bench_command(rows: tuple[str, ...], out: Path) -> None:
    """Print measured figures beside their targets.

    ROWS are ids or the beginnings of ids; `summary` is the summary of BENCHMARKS.md, and `sizing` is what sizing.md
    needs. Default: all.
    """
    sets = {SUMMARY: summary_ids(), "sizing": SIZING_IDS}
    rows = tuple(name for one in rows for name in (map(_measurement_of, sets[one]) if one in sets else [one]))
    for prefix in rows:
        if not any(name.startswith(prefix) for name in ROWS):
            raise ConfigError("ROWS", f"no row begins with {prefix}", f"rows are {', '.join(ROWS)}")
    for name, measure in ROWS.items():
        if not rows or name.startswith(rows):
            results = []
            try:
                for row in measure():
                    print(format_row(row), flush=True)
                    results.append(row)
            except NotMeasuredError as error:
                print(f"{name:<30} not measured: {error}", flush=True)
                continue
            _save(name, results, out)  # after each, because some take minutes


def _measurement_of(id_: str) -> str:
    """The name in `ROWS` that gives a row."""
    return next(name for name in ROWS if id_.startswith(name))


def _save(name: str, rows: list[Row], out: Path) -> None:
    """Replace the rows of one measurement in `benchmarks.json`, and write the pages that show them."""
    out.mkdir(exist_ok=True)
    store, command = out / "benchmarks.json", f"make bench ROWS={name}"
    entries = json.loads(store.read_text("utf-8")) if store.exists() else []
    entries = [one for one in entries if one["command"] != command]
    run = {"seed": 1, "date": datetime.now(UTC).date().isoformat(), "command": command, "machine": _machine()}
    entries += [asdict(row) | {"value": round(row.value, 3), "holds": row.holds} | run for row in rows]
    entries.sort(key=itemgetter("id"))
    store.write_text(json.dumps(entries, indent=2, ensure_ascii=False) + "\n", "utf-8")
    (out / "BENCHMARKS.md").write_text(benchmarks_page(entries), "utf-8")
    if out.resolve() == _ROOT / "docs":
        values = {one["id"]: one["value"] for one in entries}
        for page in (_ROOT / "README.md", out / "sizing.md"):
            page.write_text(with_sizing(page.read_text("utf-8"), values, sizing_machines(entries)), "utf-8")
        MEASURED_FILE.write_text(json.dumps({id_: values[id_] for id_ in measured()}, indent=2) + "\n")


def _machine() -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text("utf-8"))
    processor = model[1] if model else platform.machine()
    return f"{len(os.sched_getaffinity(0))} cores of {processor}, Python {platform.python_version()}"
