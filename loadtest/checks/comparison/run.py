"""Runs scenarios with systems side by side. All start first and then begin together, so no start delays viewers."""

import math
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import msgspec

from loadtest.checks.comparison.deployment import Deployment, deploy
from loadtest.checks.comparison.figures import Result, add_playback
from loadtest.checks.comparison.peaks import measure_peak, peak_seconds
from loadtest.checks.comparison.processors import busiest_share, read_ticks
from loadtest.checks.comparison.scenarios import Parameters, Scenario
from loadtest.checks.comparison.systems import System
from loadtest.checks.comparison.topology import (
    CACHES,
    SEGMENT_S,
    STREAM_PATH,
    TROUBLED,
    ZONES,
    Zone,
    other_zones,
    zone_url,
)
from loadtest.checks.comparison.viewers import Audience, Files, files_of, write_whole

_LEAD_S = 0.5  # for the viewers to learn when the run begins


class Run(NamedTuple):
    """One scenario with one system and one seed."""

    scenario: Scenario
    system: System
    seed: int


def plan_rounds(runs: Sequence[Run], cores: float) -> list[list[Run]]:
    """The runs in their order, in groups that fit the cores; a run that does not fit is alone."""
    rounds: list[list[Run]] = []
    for run in runs:
        together = (*rounds[-1], run) if rounds else ()
        has_one_length = len({one.scenario.trouble(Parameters()).recovery for one in together}) == 1
        if not has_one_length or sum(one.system.cores for one in together) > cores:
            rounds.append([])
        rounds[-1].append(run)
    return rounds


def run_together(runs: Sequence[Run], parameters: Parameters, out: Path) -> list[Result]:
    """Run all at the same time, with logs in `out`/SCENARIO/SYSTEM/SEED; raises ConfigError if a program fails."""
    with ExitStack() as stack:
        started = []
        for run in runs:
            folder = out / run.scenario.name / run.system.name / str(run.seed)
            deployment = stack.enter_context(deploy(run.system, run.scenario.trouble(parameters), folder))
            started.append(_StartedRun(run, parameters, deployment))
        for one in started:
            one.wait_until_ready()
        # Runs begin with a segment, so that faults always hit the stream at the same point.
        begin_s = SEGMENT_S * math.ceil((time.time() + _LEAD_S) / SEGMENT_S)
        for one in started:
            one.begin(begin_s)
        samples = []
        for second in range(started[0].deployment.trouble.seconds(parameters) + 1):
            time.sleep(max(0.0, begin_s + second - time.time()))
            samples.append(read_ticks())
            for one in started:
                one.deployment.check_programs()
                one.count_links(second)
                if second == parameters.trouble_at_s:
                    one.deployment.cause_trouble()
        for one in started:
            one.count_origin()  # before anything waits, since caches go on fetching
        return [one.result(busiest_share(samples)) for one in started]


class _StartedRun:
    def __init__(self, run: Run, parameters: Parameters, deployment: Deployment) -> None:
        self.deployment = deployment
        self._run, self._parameters = run, parameters
        self._files = {zone: self._start_viewers(zone) for zone in ZONES}
        self._origin_requests = self._origin_bytes = 0
        self._peak_bytes = 0

    def wait_until_ready(self) -> None:
        self.deployment.wait_until_ready()
        self.deployment.wait_until(
            lambda: all(one.ready.exists() for one in self._files.values()), "the viewers"
        )

    def begin(self, begin_s: float) -> None:
        self.deployment.network.count_bytes((self.deployment.trouble.origins, CACHES))
        for one in self._files.values():
            write_whole(one.start, str(begin_s).encode())

    def count_links(self, second: int) -> None:
        peak = peak_seconds(self._parameters)
        if second == peak.start:
            self._peak_bytes -= self.deployment.network.limited_bytes()
        elif second == peak.stop:
            self._peak_bytes += self.deployment.network.limited_bytes()

    def count_origin(self) -> None:
        self._origin_requests = self.deployment.origin_requests()
        [self._origin_bytes] = self.deployment.network.counted_bytes()

    def result(self, busy_share: float) -> Result:
        files = self._files
        trouble = self.deployment.trouble
        self.deployment.wait_until(lambda: all(one.report.exists() for one in files.values()), "the reports")
        self.deployment.save_statistics()
        reports = {zone: msgspec.json.decode(one.report.read_bytes()) for zone, one in files.items()}
        return Result(
            scenario=self._run.scenario.name,
            system=self._run.system.name,
            seeds=(self._run.seed,),
            everyone=add_playback(list(reports.values())),
            troubled=add_playback([reports[TROUBLED]]),
            elsewhere=add_playback([reports[zone] for zone in other_zones(TROUBLED)]),
            origin_requests=self._origin_requests,
            origin_bytes=self._origin_bytes,
            lateness_p99_ms=max(one["lateness_ms"]["p99"] for one in reports.values()),
            busy_share=busy_share,
            peak=measure_peak(reports, self._peak_bytes, trouble, self._parameters)
            if trouble.is_peak
            else None,
        )

    def _start_viewers(self, zone: Zone) -> Files:
        trouble = self.deployment.trouble
        before, after = trouble.viewers(zone)
        audience = Audience(
            url=zone_url(zone),
            backups=tuple(map(zone_url, other_zones(zone))),
            path=self.deployment.prefix + STREAM_PATH,
            access=self.deployment.connect_viewers(zone, http1=self._parameters.http1),
            before=before,
            after=after,
            change_at_s=self._parameters.trouble_at_s,
            seconds=trouble.seconds(self._parameters),
            session_s=self._parameters.session_s,
            seed=self._run.seed * len(ZONES) + ZONES.index(zone),
            media3=trouble.media3(self._parameters),
            leave_at_s=self._parameters.seconds if trouble.is_peak else None,
        )
        files = files_of(self.deployment.out / f"{zone.viewers.name}.json")
        files.audience.write_bytes(msgspec.json.encode(audience))
        module = "loadtest.checks.comparison.viewers"
        self.deployment.start(zone.viewers, "drive", sys.executable, "-m", module, str(files.audience))
        return files
