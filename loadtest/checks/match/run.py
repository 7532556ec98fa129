"""A match from the installation to the report."""

import asyncio
import json
import math
import random
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from edge.cli.service import until_stopped
from loadtest.checks.match.audience import Audience
from loadtest.checks.match.browser import Browser
from loadtest.checks.match.commands import StepError, retry
from loadtest.checks.match.costs import Costs
from loadtest.checks.match.deployment import Deployment, deploy
from loadtest.checks.match.health import check_normal, observe
from loadtest.checks.match.incidents import INCIDENTS
from loadtest.checks.match.journal import count_tracebacks
from loadtest.checks.match.plan import plan
from loadtest.checks.match.record import Period, Record
from loadtest.checks.match.scene import Scene
from loadtest.checks.match.topology import NODES
from loadtest.checks.soak.sampler import SAMPLES_FILE, Sampler
from loadtest.checks.soak.verdict import Verdict, judge

_SAMPLE_EVERY_S = 5.0
_REPORT_JUDGED_S = (
    600.0  # in a shorter match, the few seconds for which nodes count who has left weigh too much
)
_LAST_INCIDENT_S = 60.0  # before the end


class Setting(NamedTuple):
    """The options of a match."""

    length_s: float
    seed: int
    viewers: int  # with delay, at the peak
    crowd: int | None  # None: as many as the machine carries
    only: tuple[str, ...]  # incidents in place of random ones; the match ends with the last
    out: Path


class Result(NamedTuple):
    """How a match went."""

    seconds: float
    sessions: int
    watched_s: float
    browser_s: float
    crowd: int
    mean_viewers: float  # like the next two, from the first incident on
    gbps: float
    cores: dict[str, float]  # by part
    periods: list[Period]
    memory: list[Verdict]
    report: str  # of `edge report`

    @property
    def holds(self) -> bool:
        """Whether the match has passed."""
        return not any(period.problems for period in self.periods)


async def play_match(setting: Setting, say: Callable[[str], None], stop: asyncio.Event) -> Result:
    """Run until the end, or until `stop`. Raises StepError if the cluster cannot be set up."""
    say("setting up the cluster")
    async with deploy(setting.out, stop) as deployment:
        record = Record(say)
        sampler = Sampler(setting.out / SAMPLES_FILE)
        audience = Audience(deployment, record, random.Random(setting.seed))
        browser = Browser(deployment, record)
        browser.log_in(audience.signer)
        async with asyncio.TaskGroup() as group:
            tasks = [
                group.create_task(audience.watch(setting.viewers, setting.length_s)),
                group.create_task(browser.watch()),
                group.create_task(observe(deployment, record, sampler)),
            ]
            await until_stopped(stop, audience.gather_crowd(setting.crowd))
            costs = Costs()
            tasks.append(group.create_task(_sample(costs)))
            await until_stopped(stop, _run_incidents(setting, deployment, audience, browser, record))
            for task in tasks:
                task.cancel()
        seconds = record.begin("the end").at_s
        cores = costs.cores()
        report = await _report(deployment, record, browser, is_judged=seconds >= _REPORT_JUDGED_S)
    if stop.is_set():
        record.add_problem("the match was interrupted")
    memory = judge(sampler.samples, seconds)
    for verdict in memory:
        if not verdict.flat:
            record.add_problem(f"memory or open files of {verdict.node} increase")
    for journal in sorted(setting.out.glob("*.journal")):
        if count_tracebacks(journal.read_text("utf-8")):
            record.add_problem(f"{journal.name} has a traceback")
    full = record.periods[1:]
    full_s = max(1.0, seconds - full[0].at_s)
    return Result(
        seconds=seconds,
        sessions=audience.sessions,
        watched_s=sum(period.watched_s for period in record.periods),
        browser_s=browser.watched_s,
        crowd=audience.crowd,
        mean_viewers=sum(period.watched_s for period in full) / full_s,
        gbps=sum(8 * period.received_bytes for period in full) / full_s / 1e9,
        cores=cores,
        periods=record.periods,
        memory=memory,
        report=report,
    )


async def _sample(costs: Costs) -> None:
    while True:
        await asyncio.sleep(_SAMPLE_EVERY_S)
        costs.sample()


async def _run_incidents(
    setting: Setting, deployment: Deployment, audience: Audience, browser: Browser, record: Record
) -> None:
    for step in plan(setting.seed, setting.only):
        is_needed = setting.only or step.name == "upgrade"  # the release has no `edge report`
        if record.now_s > setting.length_s - _LAST_INCIDENT_S and not is_needed:
            await asyncio.sleep(setting.length_s - record.now_s)
            return
        incident = INCIDENTS[step.name]
        period = record.begin(incident.title.format(node=step.host.name, city=step.city.name))
        try:
            await incident.run(
                Scene(deployment, audience, browser, record, step.city, step.host, step.lasts_s)
            )
            period.repaired_s = record.now_s - period.at_s
            await retry(partial(check_normal, deployment, audience), 2)
            period.normal_s = record.now_s - period.at_s - period.repaired_s
        except StepError as error:
            record.add_problem(str(error))
        await asyncio.sleep(step.pause_s)


async def _report(deployment: Deployment, record: Record, browser: Browser, *, is_judged: bool) -> str:
    """The text of `edge report`. Its totals must be near those of the players."""
    machine = deployment.machines[NODES[0]]
    command = f"edge report --since {math.ceil(record.now_s)}s"
    try:
        answer = await machine.ask(f"{command} -o json")
        (deployment.out / "edge-report.json").write_text(answer, "utf-8")
        text = await machine.run(f"{command} --html report.html")
        (deployment.out / "report.html").write_text(await machine.ask("cat report.html"), "utf-8")
    except StepError as error:
        record.add_problem(str(error))
        return ""
    record.compare_with_report(json.loads(answer)["total"], browser.watched_s, is_judged=is_judged)
    return text
