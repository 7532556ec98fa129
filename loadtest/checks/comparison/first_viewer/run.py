"""Starts all systems side by side, and lets them take turns."""

import math
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import msgspec

from edge.demo.origin import media
from loadtest.checks.comparison.deployment import Deployment, deploy
from loadtest.checks.comparison.figures import BUSY_MAX
from loadtest.checks.comparison.first_viewer import viewers
from loadtest.checks.comparison.first_viewer.figures import Outcome, measure
from loadtest.checks.comparison.first_viewer.logs import Fetch, Visit
from loadtest.checks.comparison.first_viewer.plan import COLD_ZONE, CROWD_ZONE, Case, Trial, plan_trials
from loadtest.checks.comparison.processors import Ticks, busiest_share, read_ticks
from loadtest.checks.comparison.scenarios import Trouble
from loadtest.checks.comparison.systems import System
from loadtest.checks.comparison.topology import ORIGIN_LOG, Zone, zone_url
from loadtest.checks.comparison.viewers import Files, files_of, write_whole
from loadtest.load.report.files import write_report

_TROUBLE = Trouble(has_cold_zone=True, zone_capacity=240)  # so that no zone is ever full
_LEAD_S = 0.5  # for the viewers to read their sessions
_FIRST_START_S = 3  # in which the first viewer has a picture


def run_cases(
    cases: Sequence[Case], systems: Sequence[System], runs: int, out: Path, *, http1: bool
) -> list[Outcome]:
    """Run each case so often. `out` gets report.json and each system's logs; raises ConfigError if a program fails."""
    with ExitStack() as stack:
        started = [
            _StartedSystem(
                system, stack.enter_context(deploy(system, _TROUBLE, out / system.name)), http1=http1
            )
            for system in systems
        ]
        for system in started:
            system.wait_until_ready()
        trials = list(plan_trials(cases, systems, runs, time.time() + _LEAD_S))
        for system in started:
            system.begin(trials)
        ticks = {}
        for second in range(int(trials[0].begin_s), math.ceil(trials[-1].end_s)):
            time.sleep(max(0.0, second - time.time()))
            ticks[second] = read_ticks()
            for system in started:
                system.deployment.check_programs()
        outcomes = [outcome for system in started for outcome in system.outcomes(ticks)]
    write_report({"kind": "comparison", "http1": http1, "runs": msgspec.to_builtins(outcomes)}, out)
    return outcomes


class _StartedSystem:
    def __init__(self, system: System, deployment: Deployment, *, http1: bool) -> None:
        self.deployment = deployment
        self._system = system
        self._files = {zone: self._start_viewers(zone, http1=http1) for zone in (COLD_ZONE, CROWD_ZONE)}
        self._trials: list[Trial] = []

    def wait_until_ready(self) -> None:
        self.deployment.wait_until_ready()
        for files in self._files.values():
            self.deployment.wait_until(files.ready.exists, "the viewers")

    def begin(self, trials: Sequence[Trial]) -> None:
        self._trials = [trial for trial in trials if trial.system == self._system]
        for zone, files in self._files.items():
            sessions = [session for trial in self._trials for session in trial.sessions(zone)]
            write_whole(files.start, msgspec.json.encode(sessions))

    def outcomes(self, ticks: dict[int, Ticks]) -> list[Outcome]:
        """`ticks` are by Unix second."""
        for files in self._files.values():
            self.deployment.wait_until(files.report.exists, "the reports")
        self.deployment.save_statistics()
        visits = msgspec.json.decode(self._files[COLD_ZONE].report.read_bytes(), type=list[Visit])
        whole_lines = (self.deployment.out / ORIGIN_LOG).read_bytes().rpartition(b"\n")[0]
        fetches = msgspec.json.Decoder(Fetch).decode_lines(whole_lines)
        library = media.load()
        return [
            measure(trial, visits, fetches, library, was_busy=_was_busy(trial, ticks))
            for trial in self._trials
        ]

    def _start_viewers(self, zone: Zone, *, http1: bool) -> Files:
        deployment = self.deployment
        target = viewers.Target(zone_url(zone) + deployment.prefix, deployment.access(http1=http1))
        files = files_of(deployment.out / f"{zone.viewers.name}.json")
        files.audience.write_bytes(msgspec.json.encode(target))
        deployment.start(zone.viewers, "drive", sys.executable, "-m", viewers.__name__, str(files.audience))
        return files


def _was_busy(trial: Trial, ticks: dict[int, Ticks]) -> bool:
    """Whether the processors were saturated while the first viewer started."""
    second = int(trial.sessions(COLD_ZONE)[0].begin_s)
    return busiest_share([ticks[second], ticks[second + _FIRST_START_S]]) > BUSY_MAX
