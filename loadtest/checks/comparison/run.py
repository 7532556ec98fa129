"""Runs scenarios with systems side by side. All start first and then begin together, so no start delays viewers."""

import ipaddress
import itertools
import math
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import msgspec

from loadtest.checks.comparison.deployment import Deployment, deploy
from loadtest.checks.comparison.figures import PathGroup, Report, Result, add_playback
from loadtest.checks.comparison.limits import read_limits
from loadtest.checks.comparison.paths.plan import HOST, PathFault, plan_sessions
from loadtest.checks.comparison.paths.timeline import STEADY_S
from loadtest.checks.comparison.paths.viewers import Plan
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
_PLAIN_BACK_MAX_S = 30  # plain caches bring no viewer back, so a longer wait would show nothing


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
        troubles = [other.scenario.trouble(Parameters()) for other in together]
        has_one_length = len({(trouble.recovery, trouble.path) for trouble in troubles}) == 1
        if not has_one_length or sum(one.system.cores for one in together) > cores:
            rounds.append([])
        rounds[-1].append(run)
    return rounds


def run_together(runs: Sequence[Run], parameters: Parameters, out: Path) -> list[Result]:
    """Run all at the same time, with logs in `out`/SCENARIO/SYSTEM/SEED; raises ConfigError if a program fails."""
    with ExitStack() as stack:
        started: list[StartedRun] = []
        for run in runs:
            folder = out / run.scenario.name / run.system.name / str(run.seed)
            deployment = stack.enter_context(deploy(run.system, run.scenario.trouble(parameters), folder))
            kind = StartedPathRun if deployment.trouble.path else StartedRun
            started.append(kind(run, parameters, deployment))
        for one in started:
            one.wait_until_ready()
        # Runs begin with a segment, so that faults always hit the stream at the same point.
        begin_s = SEGMENT_S * math.ceil((time.time() + _LEAD_S) / SEGMENT_S)
        for one in started:
            one.begin(begin_s)
        samples = []
        for second in itertools.count():
            time.sleep(max(0.0, begin_s + second - time.time()))
            samples.append(read_ticks())
            for one in started:
                one.deployment.check_programs()
                one.on_second(second)
            if all(started_run.is_over(second) for started_run in started):
                break
        for one in started:
            one.count_origin()  # before anything waits, since caches go on fetching
        return [one.result(busiest_share(samples)) for one in started]


class StartedRun:
    """A run whose programs have been started."""

    def __init__(self, run: Run, parameters: Parameters, deployment: Deployment) -> None:
        self.deployment = deployment
        self._run, self._parameters = run, parameters
        self._lead_s = deployment.trouble.lead_s(parameters)
        self._earlier: list[Files] = []  # of the viewers of an earlier peak
        self._files = self._start_all_viewers()
        self._origin_requests = self._origin_bytes = 0
        self._peak_bytes = 0

    def wait_until_ready(self) -> None:
        """Wait for the system and its viewers."""
        self.deployment.wait_until_ready()
        everyone = (*self._earlier, *self._files.values())
        self.deployment.wait_until(lambda: all(files.ready.exists() for files in everyone), "the viewers")

    def begin(self, begin_s: float) -> None:
        """Let the viewers begin at this time, in seconds since 1970."""
        self.deployment.network.count_bytes((self.deployment.trouble.origins, CACHES))
        for files in self._earlier:
            write_whole(files.start, str(begin_s).encode())
        for files in self._files.values():
            write_whole(files.start, str(begin_s + self._lead_s).encode())

    def is_over(self, second: int) -> bool:
        """Whether all viewers have left by this second of the run."""
        return second >= self._lead_s + self.deployment.trouble.seconds(self._parameters)

    def on_second(self, second: int) -> None:
        """Cause the fault, or read counters, if this second of the run is the time for it."""
        second -= self._lead_s
        if self._lead_s and second == 0:
            self._origin_requests -= self.deployment.origin_requests()
            self.deployment.network.count_bytes((self.deployment.trouble.origins, CACHES))
        peak = peak_seconds(self._parameters)
        if second == peak.start:
            self._peak_bytes -= self.deployment.network.limited_bytes()
        elif second == peak.stop:
            self._peak_bytes += self.deployment.network.limited_bytes()
        if second == self._parameters.trouble_at_s:
            self.deployment.cause_trouble()

    def count_origin(self) -> None:
        """Read what the origins have sent."""
        self._origin_requests += self.deployment.origin_requests()
        [self._origin_bytes] = self.deployment.network.counted_bytes()

    def result(self, busy_share: float) -> Result:
        """Wait for the reports of the viewers, and return the figures."""
        files = self._files
        trouble = self.deployment.trouble
        self.deployment.wait_until(lambda: all(one.report.exists() for one in files.values()), "the reports")
        self.deployment.save_statistics()
        reports = self._read_reports()
        limits = read_limits(self.deployment.out)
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
            limits=limits,
            peak=measure_peak(reports, self._peak_bytes, trouble, self._parameters, limits)
            if trouble.is_peak
            else None,
        )

    def _read_reports(self) -> dict[Zone, Report]:
        return {zone: msgspec.json.decode(files.report.read_bytes()) for zone, files in self._files.items()}

    def _start_all_viewers(self) -> dict[Zone, Files]:
        return {zone: self._start_viewers(zone) for zone in ZONES}

    def _start_viewers(self, zone: Zone) -> Files:
        trouble = self.deployment.trouble
        before, after = trouble.viewers(zone)
        audience = Audience(
            url=zone_url(zone),
            backups=tuple(map(zone_url, other_zones(zone))) if trouble.has_backups else (),
            path=self.deployment.prefix + STREAM_PATH,
            access=self.deployment.access(http1=self._parameters.http1),
            network=zone.network.address,
            before=before,
            after=after,
            change_at_s=self._parameters.trouble_at_s,
            seconds=trouble.seconds(self._parameters),
            session_s=self._parameters.session_s,
            seed=self._run.seed * len(ZONES) + ZONES.index(zone),
            media3=trouble.media3(self._parameters),
            leave_at_s=self._parameters.seconds if trouble.is_peak else None,
        )
        if self._lead_s:
            # The sessions are the same, but their addresses are not, so that no node remembers a viewer.
            *_, network = ipaddress.ip_network(audience.network).subnets()
            earlier = msgspec.structs.replace(
                audience, network=str(network), seconds=self._parameters.seconds, leave_at_s=None
            )
            self._earlier.append(self._start_audience(zone, earlier, f"{zone.viewers.name}-first-peak"))
        return self._start_audience(zone, audience, zone.viewers.name)

    def _start_audience(self, zone: Zone, audience: Audience, name: str) -> Files:
        files = files_of(self.deployment.out / f"{name}.json")
        files.audience.write_bytes(msgspec.json.encode(audience))
        module = "loadtest.checks.comparison.viewers"
        self.deployment.start(zone.viewers, "drive", sys.executable, "-m", module, str(files.audience))
        return files


class StartedPathRun(StartedRun):
    """A run with a bad path. One process has all viewers, and its report ends the run."""

    @property
    def _fault(self) -> PathFault:
        assert self.deployment.trouble.path
        return self.deployment.trouble.path

    @property
    def _seconds_max(self) -> int:
        back_max_s = self._parameters.back_s
        if self._run.system.edge_settings is None:
            back_max_s = min(back_max_s, _PLAIN_BACK_MAX_S)
        return self._fault.repair_at_s + back_max_s + STEADY_S

    def is_over(self, second: int) -> bool:
        """Whether the viewers are back, or the wait for them has ended."""
        return second >= self._seconds_max or self._files[TROUBLED].report.exists()

    def on_second(self, second: int) -> None:
        """Begin, worsen or repair the fault, if this second of the run is the time for it."""
        fault = self._fault
        if second == fault.at_s:
            self.deployment.cause_trouble()
        elif second == fault.repair_at_s:
            self.deployment.repair_path()
        elif 0 < second - fault.at_s <= fault.onset_s:
            self.deployment.network.change_last_limit(fault.kbps_after(second - fault.at_s), fault.queue_ms)

    def result(self, busy_share: float) -> Result:
        """Wait for the report, and return the figures."""
        result = super().result(busy_share)
        groups = msgspec.convert(super()._read_reports()[TROUBLED]["groups"], dict[str, PathGroup])
        return msgspec.structs.replace(result, groups=groups)

    def _read_reports(self) -> dict[Zone, Report]:
        reports = super()._read_reports()[TROUBLED]["zones"]
        return {zone: reports[zone.name] for zone in ZONES}

    def _start_all_viewers(self) -> dict[Zone, Files]:
        parameters = self._parameters
        media3 = self.deployment.trouble.media3(parameters)
        plan = Plan(
            path=self.deployment.prefix + STREAM_PATH,
            access=replace(self.deployment.access(http1=parameters.http1), cmcd="off"),
            fault=self._fault,
            sessions=list(plan_sessions(self._seconds_max, parameters.session_s, media3, self._run.seed)),
            seconds_max=self._seconds_max,
        )
        files = files_of(self.deployment.out / "viewers.json")
        files.audience.write_bytes(msgspec.json.encode(plan))
        self.deployment.start(HOST, "events", sys.executable, "-m", Plan.__module__, str(files.audience))
        return {TROUBLED: files}
