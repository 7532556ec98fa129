"""`python -m loadtest comparison`: what viewers see with `edge`, and with plain nginx caches."""

import os
import shutil
import signal
import time
from collections.abc import Sequence
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
import msgspec

from edge.model import ConfigError
from loadtest.checks.comparison.deployment import PROGRAMS
from loadtest.checks.comparison.figures import Result
from loadtest.checks.comparison.first_viewer import plan
from loadtest.checks.comparison.first_viewer.run import run_cases
from loadtest.checks.comparison.first_viewer.table import format_outcomes
from loadtest.checks.comparison.headlines import format_headlines
from loadtest.checks.comparison.limits import describe_learned
from loadtest.checks.comparison.run import Run, plan_rounds, run_together
from loadtest.checks.comparison.scenarios import PATHS, PEAKS, SCENARIOS, Parameters
from loadtest.checks.comparison.systems import DEFAULT_SYSTEMS, NO_PREWARM, PEAK_SYSTEMS, SYSTEMS, TOLD
from loadtest.checks.comparison.table import format_table, with_results
from loadtest.checks.comparison.verdicts import judge_all, judge_all_monsoon, judge_all_no_worse
from loadtest.load.drive.machines import media3_option
from loadtest.load.report.files import write_report

README = Path(__file__).resolve().parents[3] / "README.md"
PAGE = README.parent / "docs/comparison.md"
_DEFAULT = Parameters()
_NAMES = (*SCENARIOS, *plan.NAMES)
_TABLES = (set(SCENARIOS) - {*PEAKS, *PATHS}, set(PEAKS), set(PATHS), set(plan.NAMES))
_PACKAGES = "keepalived curl nginx-light iproute2 nftables mount util-linux"


class _Report(msgspec.Struct):
    """What `--resume` reads of report.json."""

    parameters: Parameters
    runs: list[Result]


@click.command("comparison", context_settings={"show_default": True})
@click.argument("scenarios", metavar="[SCENARIO]...", nargs=-1, type=click.Choice(_NAMES))
@click.option(
    "--system",
    "systems",
    multiple=True,
    type=click.Choice(list(SYSTEMS)),
    help="Only this one; repeatable.  [default: baseline, baseline-tuned, edge; in peaks also baseline-overflow]",
)
@click.option("--seconds", type=click.IntRange(4, 3600), default=_DEFAULT.seconds, help="Length of each run.")
@click.option(
    "--seed", type=click.IntRange(0), default=_DEFAULT.seed, help="The first, of the viewers' sessions."
)
@click.option(
    "--seeds",
    type=click.IntRange(1, 100),
    default=_DEFAULT.seeds,
    help="Runs of each scenario, judged together.",
)
@click.option(
    "--runs",
    type=click.IntRange(1, 100),
    default=plan.RUNS,
    help="In cold-zone and highlight: runs of each case.",
)
@click.option(
    "--demand",
    type=click.FloatRange(0.1, 10),
    default=_DEFAULT.demand,
    help="In zone-overload: demand over the zone's bandwidth.",
)
@click.option(
    "--origin-link",
    type=click.FloatRange(0.01, 100),
    default=_DEFAULT.origin_link,
    help="In thin-link and thin-uplink: bandwidth over the sum of all renditions.",
)
@click.option(
    "--peering-link",
    type=click.FloatRange(0.1, 8),
    default=_DEFAULT.peering_link,
    help="In bad-peering: bandwidth over what its viewers need at the lowest bitrate.",
)
@click.option(
    "--peering-queue-ms",
    type=click.IntRange(10, 5000),
    default=_DEFAULT.peering_queue_ms,
    help="In bad-peering: how long packets may wait at that link.",
)
@click.option(
    "--peering-onset-seconds",
    "peering_onset_s",
    type=click.IntRange(0, 900),
    default=_DEFAULT.peering_onset_s,
    help="In bad-peering: time in which that link narrows.",
)
@click.option(
    "--back-seconds",
    "back_s",
    type=click.IntRange(0, 900),
    default=_DEFAULT.back_s,
    help="In bad-peering and monsoon-loss: the longest wait for viewers to return after the repair.",
)
@click.option(
    "--fault-seconds",
    "fault_s",
    type=click.IntRange(10, 900),
    help="In bad-peering and monsoon-loss: time until the repair.  [default: 120 and 60]",
)
@click.option(
    "--session-seconds",
    "session_s",
    type=click.IntRange(10, 86_400),
    default=_DEFAULT.session_s,
    help="Mean time for which a viewer watches.",
)
@click.option(
    "--peaks",
    type=click.IntRange(1, 2),
    default=_DEFAULT.peaks,
    help="In the peaks: how often the crowd comes to the same cluster. The figures are of the last time.",
)
@media3_option
@click.option("--http1", is_flag=True, help="Viewers have HTTP/1.1, as behind HAProxy 2.")
@click.option(
    "--cores", type=click.IntRange(1), help="Run as much side by side as fits so many.  [default: all]"
)
@click.option("--out", type=click.Path(path_type=Path, file_okay=False), default=Path("build/comparison"))
@click.option(
    "--resume", is_flag=True, help="Keep the runs in --out, except those for which the machine was too slow."
)
@click.option("--write", is_flag=True, help="Put the results into docs/comparison.md and the README.")
def comparison_command(
    scenarios: tuple[str, ...],
    systems: tuple[str, ...],
    cores: int | None,
    out: Path,
    *,
    runs: int,
    resume: bool,
    write: bool,
    **options: Any,
) -> None:
    """Compare edge with nginx caches behind HAProxy, with the same viewers and faults. Needs root.

    SCENARIO is flash-crowd, node-lost, zone-overload, origin-cut, thin-link, thin-uplink, low-latency,
    balancer-lost, zone-lost, frozen-origin, peak-2x, peak-5x, peak-beyond, bad-peering, monsoon-loss,
    cold-zone or highlight; without one, all are run.
    """
    parameters = Parameters(**options)
    chosen = set(scenarios or _NAMES)
    if write:
        _check_page(
            is_standard=replace(parameters, seconds=_DEFAULT.seconds, seeds=_DEFAULT.seeds) == _DEFAULT
            and all(table <= chosen or table.isdisjoint(chosen) for table in _TABLES)
            and runs == plan.RUNS
            and not systems
        )
    _check_machine()
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)  # clean up as after Ctrl-C
    if planned := _plan_runs(chosen, systems, parameters):
        _compare(planned, parameters, cores, out, resume=resume, write=write)
    if cases := [case for case in plan.CASES if case.scenario in chosen]:
        names = systems or (*DEFAULT_SYSTEMS, NO_PREWARM.name)
        compared = [system for system in SYSTEMS.values() if system.name in names]
        click.echo(f"Measuring first viewers with {', '.join(names)}.", err=True)
        table = format_outcomes(
            run_cases(cases, compared, runs, out / "first-viewer", http1=parameters.http1)
        )
        click.echo(f"\n{table}" if planned else table, nl=False)
        if write:
            _write_table("first viewers", table, f"{runs} runs")
    click.echo(f"Figures and logs are in {out}.", err=True)


def _plan_runs(scenarios: set[str], systems: Sequence[str], parameters: Parameters) -> list[Run]:
    """Without `systems`, each scenario has its usual ones."""
    runs = [
        Run(scenario, system, seed)
        for scenario in SCENARIOS.values()
        for seed in range(parameters.seed, parameters.seed + parameters.seeds)
        for system in SYSTEMS.values()
        if scenario.name in scenarios
        and system.name in (systems or (PEAK_SYSTEMS if scenario.name in PEAKS else DEFAULT_SYSTEMS))
    ]
    return sorted(runs, key=lambda run: run.system.cores)  # the small runs of the baselines share rounds


def _compare(
    runs: list[Run], parameters: Parameters, cores: int | None, out: Path, *, resume: bool, write: bool
) -> None:
    began = time.monotonic()
    results = _read_results(parameters, out) if resume else []
    done = {(one.scenario, one.system, *one.seeds) for one in results}
    runs = [run for run in runs if (run.scenario.name, run.system.name, run.seed) not in done]
    rounds = plan_rounds(runs, cores or len(os.sched_getaffinity(0)))
    for index, together in enumerate(rounds):
        now = " and ".join(f"{run.scenario.name} with {run.system.name}, seed {run.seed}" for run in together)
        click.echo(
            f"{index} of {len(rounds)} rounds done after {time.monotonic() - began:.0f} s; now {now}",
            err=True,
        )
        results += run_together(together, parameters, out)
        results.sort(key=lambda one: (list(SCENARIOS).index(one.scenario), list(SYSTEMS).index(one.system)))
        _write_report(results, parameters, out)  # what is done outlasts an interruption
    sections: dict[str, list[Result]] = {}
    for result in results:
        section = "peaks" if result.peak else "results"
        sections.setdefault("bad paths" if result.groups else section, []).append(result)
    if learned := describe_learned(results):
        click.echo(learned)
    click.echo("\n".join(map(format_table, sections.values())), nl=False)
    if write:
        count = "one run" if parameters.seeds == 1 else f"{parameters.seeds} runs"
        _write_page(sections, count, parameters.seconds)


def _write_table(section: str, table: str, runs: str) -> None:
    cores = len(os.sched_getaffinity(0))
    note = f"Measured on {datetime.now(UTC).date()}, on {cores} cores, with {runs} for each row.\n"
    PAGE.write_text(with_results(PAGE.read_text("utf-8"), f"{table}\n{note}", section), "utf-8")


def _write_page(sections: dict[str, list[Result]], count: str, seconds: int) -> None:
    for section, results in sections.items():
        _write_table(
            section, format_table(results), count if results[0].groups else f"{count} of {seconds} s"
        )
        readme = with_results(README.read_text("utf-8"), format_headlines(section, results), section)
        README.write_text(readme, "utf-8")
    if "results" in sections:
        from loadtest.checks.comparison import plot  # noqa: PLC0415  # matplotlib takes a second to import

        plot.write(sections["results"], PAGE.with_suffix(".svg"))


def _check_page(*, is_standard: bool) -> None:
    if not is_standard:
        hint = "name the scenarios of a whole table or none, and leave out "
        hint += "--system, --seed, --runs, --demand, --origin-link, --peering-*, --back-seconds, "
        hint += "--fault-seconds, --session-seconds, --peaks, --media3 and --http1"
        raise ConfigError("--write", "the page shows all runs with the default parameters", hint)
    if not PAGE.is_file():
        raise ConfigError("--write", f"there is no {PAGE}", "run it in a checkout")
    with_results(PAGE.read_text("utf-8"), "")


def _check_machine() -> None:
    if os.geteuid():
        raise ConfigError("comparison", "needs root for its network namespaces", "run it with sudo")
    if missing := [program for program in PROGRAMS if shutil.which(program) is None]:
        raise ConfigError(
            "comparison",
            f"needs {', '.join(missing)}",
            f"on Debian: apt-get install {_PACKAGES}, and make tools",
        )


def _read_results(parameters: Parameters, out: Path) -> list[Result]:
    """The runs of the report in `out` that can be judged; raises ConfigError if it is of another comparison."""
    file = out / "report.json"
    try:
        report = msgspec.json.decode(file.read_bytes(), type=_Report)
    except (OSError, msgspec.DecodeError) as error:
        raise ConfigError("--resume", f"cannot read {file}: {error}", "leave it out, to begin anew") from None
    if report.parameters != parameters:
        raise ConfigError(
            "--resume", f"{file} has other parameters", f"use the same: {asdict(report.parameters)}"
        )
    return [one for one in report.runs if not one.is_too_slow]


def _write_report(results: Sequence[Result], parameters: Parameters, out: Path) -> None:
    runs = [
        msgspec.to_builtins(one) | {"stalled_share": one.everyone.stalled_share, "too_slow": one.is_too_slow}
        for one in results
    ]
    report = {
        "kind": "comparison",
        "parameters": asdict(parameters),
        "runs": runs,
        "aims": judge_all(results),
        "told_aims": judge_all(results, TOLD.name),
        "is_no_worse": judge_all_no_worse(results),
        "monsoon_is_no_worse": judge_all_monsoon(results),
    }
    write_report(report, out)
