"""`python -m loadtest bench`: measured figures beside their targets; docs/BENCHMARKS.md keeps the last run."""

import json
import multiprocessing
import os
import platform
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

import click

from edge.model import ConfigError
from loadtest.checks.bench import (
    flash_crowd,
    gossip,
    gossip_cost,
    kickoff,
    limits,
    match,
    metrics,
    misses,
    purges,
    records,
    routing,
    serving,
)
from loadtest.checks.bench.page import benchmarks_page
from loadtest.checks.bench.rows import NotMeasuredError, Row, format_row
from loadtest.checks.bench.sizing import COLUMNS, LIMITS, sizing_machines, with_sizing
from loadtest.checks.bench.summary import SUMMARY, summary_ids
from loadtest.checks.bench.viewers import kinds, paid
from loadtest.load.nodes.program import exit_with_parent
from loadtest.simulations.match.measured import MEASURED_FILE, measured

_ROOT = Path(__file__).resolve().parents[3]
# These do not depend on the machine's speed, so they run side by side, the longest first.
_SIMULATED: dict[str, Callable[[], Iterator[Row]]] = {
    "dns.final": match.final_with_dns,
    "serve.balance": routing.balance,
    "gossip.partition": gossip.partition,
    "gossip.crash.quiet": gossip.crashes_while_quiet,
    "gossip.crash.serving": gossip.crashes_while_serving,
    "serve.peak": match.peaks,
    "gossip.load-age": gossip.load_age,
    "gossip.purge": gossip.purges,
    "gossip.quiet": gossip.quiet,
    "gossip.record": records.record_size,
    "gossip.ratio": records.compression_ratio,
}
ROWS: dict[str, Callable[[], Iterator[Row]]] = {
    **_SIMULATED,
    "gossip.cost": gossip_cost.cost,
    **{f"sizing.viewers.{column}": partial(limits.viewers, column) for column in COLUMNS},
    **{f"sizing.{name}": partial(limits.limit, name) for name in LIMITS},
    "purge.embedded": purges.embedded,
    "purge.nginx": purges.nginx,
    "scrape": metrics.scrape,
    "serve.dead.real": routing.dead_nodes,
    "serve.embedded": serving.embedded,
    "serve.misses.cost": misses.cost,
    "serve.misses.live": misses.live,
    "serve.misses.renditions": misses.renditions,
    "serve.nginx": serving.nginx,
    "serve.origin": flash_crowd.origin_requests,
    "serve.redirect": routing.redirects,
    "serve.steering": serving.steering,
    "serve.viewers.live": kinds.live,
    "serve.viewers.paid": paid.paid,
    "serve.viewers.parts": kinds.parts,
    "serve.viewers.sessions": kinds.sessions,
    # These come last, because their load follows from the stored costs.
    "serve.kickoff.channels": kickoff.channels,
    "serve.kickoff.sessions": kickoff.sessions,
}


class _Outcome(NamedTuple):
    name: str
    rows: list[Row]
    seconds: float
    problem: str = ""  # why it was not measured
    has_failed: bool = False  # otherwise this machine lacks something


@click.command("bench")
@click.argument("rows", nargs=-1)
@click.option("--out", type=click.Path(path_type=Path), default=Path("docs"), show_default=True)
def bench_command(rows: tuple[str, ...], out: Path) -> None:
    """Print measured figures beside their targets. The exit code is 1 if a measurement fails.

    ROWS are ids or the beginnings of ids; `summary` is the summary of BENCHMARKS.md. Default: all.
    """
    summary = [_measurement_of(id_) for id_ in summary_ids()] if SUMMARY in rows else []
    rows = (*summary, *(prefix for prefix in rows if prefix != SUMMARY))
    for prefix in rows:
        if not any(name.startswith(prefix) for name in ROWS):
            raise ConfigError("ROWS", f"no row begins with {prefix}", f"rows are {', '.join(ROWS)}")
    began = time.monotonic()
    failed = []
    for outcome in _measure_all([name for name in ROWS if not rows or name.startswith(rows)]):
        if outcome.problem:
            click.echo(f"{outcome.name:<30} not measured: {outcome.problem}")
            failed += [outcome.name] * outcome.has_failed
            continue
        click.echo(
            "\n".join([f"{outcome.name} took {outcome.seconds:.0f} s", *map(format_row, outcome.rows)])
        )
        _save(outcome.name, outcome.rows, out)  # after each, because some take minutes
    click.echo(f"It took {(time.monotonic() - began) / 60:.0f} minutes.")
    if failed:
        raise click.ClickException(f"{', '.join(failed)} failed, and still show their earlier figures")


def _measure_all(names: list[str]) -> Iterator[_Outcome]:
    context = multiprocessing.get_context("fork")
    with ProcessPoolExecutor(os.process_cpu_count(), context, exit_with_parent) as pool:
        for done in as_completed([pool.submit(_measure, name) for name in names if name in _SIMULATED]):
            yield done.result()
    yield from (_measure(name) for name in names if name not in _SIMULATED)


def _measure(name: str) -> _Outcome:
    began = time.monotonic()
    try:
        return _Outcome(name, list(ROWS[name]()), time.monotonic() - began)
    except NotMeasuredError as error:
        return _Outcome(name, [], 0.0, str(error))
    except (ConfigError, OSError, RuntimeError) as error:  # the others must not lose their hour
        return _Outcome(name, [], 0.0, str(error) or repr(error), has_failed=True)


def _measurement_of(id_: str) -> str:
    """The name in `ROWS` that gives a row."""
    return next(name for name in ROWS if id_.startswith(name))


def _save(name: str, rows: list[Row], out: Path) -> None:
    """Replace the rows of one measurement in `benchmarks.json`, and write the pages that show them."""
    out.mkdir(exist_ok=True)
    store, command = out / "benchmarks.json", f"make bench ROWS={name}"
    entries = json.loads(store.read_text("utf-8")) if store.exists() else []
    others = {f"make bench ROWS={other}" for other in ROWS if other != name}
    entries = [one for one in entries if one["command"] in others]
    run = {"seed": 1, "date": datetime.now(UTC).date().isoformat(), "command": command, "machine": _machine()}
    entries += [asdict(row) | {"value": round(row.value, 3), "holds": row.holds} | run for row in rows]
    entries.sort(key=itemgetter("id"))
    store.write_text(json.dumps(entries, indent=2, ensure_ascii=False) + "\n", "utf-8")
    (out / "BENCHMARKS.md").write_text(benchmarks_page(entries), "utf-8")
    if out.resolve() == _ROOT / "docs":
        values = {one["id"]: one["value"] for one in entries}
        for page in (_ROOT / "README.md", out / "sizing.md"):
            page.write_text(with_sizing(page.read_text("utf-8"), values, sizing_machines(entries)), "utf-8")
        MEASURED_FILE.write_text(
            json.dumps({id_: values.get(id_, old) for id_, old in measured().items()}, indent=2) + "\n"
        )


def _machine() -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text("utf-8"))
    processor = model[1] if model else platform.machine()
    return f"{len(os.sched_getaffinity(0))} cores of {processor}, Python {platform.python_version()}"
