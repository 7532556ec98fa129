"""`python -m loadtest bench`: measured figures beside their targets; docs/BENCHMARKS.md keeps the last run."""

import json
import platform
from collections.abc import Callable, Iterator
from dataclasses import asdict, fields
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click

from edge.model import ConfigError
from loadtest.checks.bench import (
    cache_size,
    dvr,
    flash_crowd,
    gossip,
    gossip_cost,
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
from loadtest.checks.bench.readme import with_figures
from loadtest.checks.bench.rows import Row, format_number, format_row
from loadtest.checks.bench.summary import SUMMARY, summary_ids, summary_table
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
    "gossip.delivery": gossip.delivery,
    "gossip.partition.12": gossip.partition_12,
    "gossip.partition.300": gossip.partition_300,
    "gossip.region-cut": regions.region_cut,
    "gossip.regions": regions.regions,
    "gossip.sockets": sockets.compare_with_simulator,
    "gossip.cost": gossip_cost.cost,
    "gossip.flood": trust.flood,
    "gossip.liar": trust.liars,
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
    "sim.speed": gossip.simulator_speed,
}


@click.command("bench")
@click.argument("rows", nargs=-1)
@click.option("--out", type=click.Path(path_type=Path), default=Path("docs"), show_default=True)
def bench_command(rows: tuple[str, ...], out: Path) -> None:
    """Print measured figures beside their targets.

    ROWS are ids or the beginnings of ids, or `summary` for the figures at the top of BENCHMARKS.md; default: all.
    """
    if SUMMARY in rows:
        rows = (*(one for one in rows if one != SUMMARY), *map(_measurement_of, summary_ids()))
    for prefix in rows:
        if not any(name.startswith(prefix) for name in ROWS):
            raise ConfigError("ROWS", f"no row begins with {prefix}", f"rows are {', '.join(ROWS)}")
    for name, measure in ROWS.items():
        if not rows or name.startswith(rows):
            results = []
            for row in measure():
                print(format_row(row), flush=True)
                results.append(row)
            _save(results, out)  # after each, because some take minutes


def _measurement_of(id_: str) -> str:
    """The name in `ROWS` that gives a row."""
    return next(name for name in ROWS if id_.startswith(name))


def _save(rows: list[Row], out: Path) -> None:
    """Merge the rows into `benchmarks.json`, and write `BENCHMARKS.md` and all copies of its figures."""
    out.mkdir(exist_ok=True)
    store = out / "benchmarks.json"
    entries = {entry["id"]: entry for entry in json.loads(store.read_text())} if store.exists() else {}
    for row in rows:
        entries[row.id] = asdict(row) | {
            "value": round(row.value, 3),
            "holds": row.holds,
            "seed": 1,
            "date": datetime.now(UTC).date().isoformat(),
            "command": f"make bench ROWS={_measurement_of(row.id)}",
        }
    in_order = [entries[name] for name in sorted(entries)]
    store.write_text(json.dumps(in_order, indent=2, ensure_ascii=False) + "\n")
    (out / "BENCHMARKS.md").write_text(_table(in_order))
    if out.resolve() == _ROOT / "docs":
        readme = _ROOT / "README.md"
        readme.write_text(with_figures(readme.read_text("utf-8"), entries), "utf-8")
        MEASURED_FILE.write_text(
            json.dumps({id_: entries[id_]["value"] for id_ in measured()}, indent=2) + "\n"
        )


def _table(entries: list[dict[str, Any]]) -> str:
    machine = f"{platform.machine()}, Python {platform.python_version()}, {platform.system()}"
    lines = [
        "# Benchmarks",
        "",
        *summary_table({entry["id"]: entry for entry in entries}),
        "",
        f"`make bench ROWS={SUMMARY}` measures these again in less than 15 minutes on two idle cores. It needs nginx",
        "and `apt-get install varnish wrk nghttp2-client`. Nodes and players share the machine and use loopback,",
        "unless nodes are simulated. Rates and processor times of two runs on one virtual machine can differ by half.",
        "",
        "[comparison.md](comparison.md) compares `edge` with nginx caches behind HAProxy during faults.",
        "",
        "## All figures",
        "",
        f"`make bench` measures these figures and writes this page and benchmarks.json; last run on {machine}.",
        "",
        "| id | figure | value | target | | command | date |",
        "| --- | --- | ---: | ---: | --- | --- | --- |",
    ]
    for entry in entries:
        row = Row(*(entry[one.name] for one in fields(Row)))
        target = "" if row.target is None else f"{row.operator} {row.target:,g} {row.unit}"
        verdict = {True: "holds", False: "**missed**", None: ""}[entry["holds"]]
        value, command = f"{format_number(row.value)} {row.unit}", f"`{entry['command']}`"
        cells = (f"`{row.id}`", row.figure, value, target, verdict, command, entry["date"])
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"
