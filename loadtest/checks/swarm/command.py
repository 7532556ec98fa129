"""`python -m loadtest swarm`: random faults against the invariants; a failure prints the command that repeats it.

Exit codes: 0 if all held, 3 after a safety violation, 4 after a liveness violation.
"""

import hashlib
import multiprocessing
import os
import struct
import sys
import time
import traceback
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import click

from edge.model import Address, GossipEvent
from loadtest.checks.swarm.convergence import Convergence
from loadtest.checks.swarm.generate import FULL, SMALL, Size, random_scenario
from loadtest.checks.swarm.invariants import Violation, ViolationError
from loadtest.checks.swarm.monitor import Monitor
from loadtest.checks.swarm.mutants import MUTANTS
from loadtest.checks.swarm.runner import ScenarioRunner
from loadtest.checks.swarm.scenario import Scenario
from loadtest.checks.swarm.trace import Tracer
from loadtest.simulations.gossip.network import OversizeError
from loadtest.simulations.gossip.world import Host

SAFETY_STATUS = 3
LIVENESS_STATUS = 4
_PACKAGE = Path(__file__).resolve().parents[2]


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of one run."""

    scenario: Scenario
    violations: tuple[Violation, ...]
    trace_hash: str  # of every datagram and every step of a host, in order, with their times
    steps: int
    virtual_s: float
    conflicts: int  # processes that lost their name; each was started again

    @property
    def status(self) -> int:
        """The exit code."""
        if not self.violations:
            return 0
        return SAFETY_STATUS if self.violations[0].phase == "safety" else LIVENESS_STATUS


class Run:
    """One scenario in the simulator with all invariants; `trace` prints each fault, event and datagram."""

    def __init__(self, scenario: Scenario, *, trace: bool = False) -> None:
        self._tracer = Tracer(lambda: self.runner.world.now) if trace else None
        self.runner = ScenarioRunner(scenario, self._tracer.print if self._tracer else lambda _: None)
        self._hash = hashlib.blake2b(digest_size=16)
        self._monitor = Monitor(self.runner)
        world = self.runner.world
        world.after_step = self._after_step
        world.on_event = self._on_event
        world.on_duplicate = self._monitor.on_duplicate
        world.network.on_send = self._on_send

    def play(self) -> Outcome:
        """Run to the end, or to the first violation."""
        world, violations = self.runner.world, self._violations()
        digest = self._hash.hexdigest()
        conflicts = self.runner.conflicts
        return Outcome(
            self.runner.scenario, tuple(violations), digest, world.clock.steps, world.now, conflicts
        )

    def _violations(self) -> list[Violation]:
        """An error in production code is a violation; one in the load tests is raised."""
        try:
            return self._run_phases()
        except ViolationError as error:
            return [error.violation]
        except OversizeError as error:
            return [Violation("safety", "datagrams", self.runner.world.now, _host_of(error), str(error))]
        except Exception as error:
            last = traceback.extract_tb(error.__traceback__)[-1]
            file = Path(last.filename)
            if _PACKAGE in file.parents and file.name != "mutants.py":
                raise
            text = f"{error!r} in {last.name}, {last.filename}:{last.lineno}"
            return [Violation("safety", "raised", self.runner.world.now, _host_of(error), text)]

    def _run_phases(self) -> list[Violation]:
        runner = self.runner
        runner.schedule()
        runner.world.run(runner.scenario.duration_s)
        runner.end_faults()
        if runner.scenario.members_too_many:
            return []
        convergence = Convergence(runner)
        convergence.wait()
        return convergence.violations

    def _after_step(self, host: Host) -> None:
        self._hash.update(struct.pack(">d", self.runner.world.now) + host.name.encode())
        if self.runner.world.hosts[host.name] is not host:  # a copy; only what others know of it is checked
            self._monitor.note_copy(host)
            return
        self.runner.expected_events.after_step(host)
        self.runner.disks.after_step(host)
        self._monitor.after_step(host)

    def _on_send(self, source: Address, target: Address, data: bytes) -> None:
        self._hash.update(f"{source} {target} ".encode() + data)
        if self._tracer:
            self._tracer.print_datagram(source, target, data)

    def _on_event(self, host: Host, event: GossipEvent) -> None:
        if self._tracer:
            self._tracer.print(f"{host.name}: {event.text}")
        # All nodes are honest here, but the record of a second process with a name may look forged.
        if event.kind == "quarantined" or (event.kind == "forged" and not self.runner.is_copied(host.name)):
            raise ViolationError(Violation("safety", "trust", self.runner.world.now, host.name, event.text))
        self.runner.on_event(host, event)


def run_seed(seed: int, size: Size = FULL, mutant: str = "", *, trace: bool = False) -> Outcome:
    """Run the scenario of `seed`, with a mutant if one is named."""
    with MUTANTS[mutant].applied() if mutant else nullcontext():
        return Run(random_scenario(seed, size), trace=trace).play()


def _run_seeds(first: int, count: int, size: Size, mutant: str) -> Iterator[Outcome]:
    """Outcomes in order of the seeds, from as many processes as there are processors."""
    work = partial(run_seed, size=size, mutant=mutant)
    with multiprocessing.get_context("spawn").Pool(min(count, os.cpu_count() or 1)) as pool:
        yield from pool.imap(work, range(first, first + count))


def _host_of(error: Exception) -> str:
    """The host on whose behalf the world acted when `error` was raised."""
    frames = [frame.f_locals.get("host") for frame, _ in traceback.walk_tb(error.__traceback__)]
    return next((one.name for one in reversed(frames) if isinstance(one, Host)), "the world")


@click.command("swarm")
@click.option("--seeds", type=click.IntRange(1), default=20, show_default=True, help="Number of scenarios.")
@click.option(
    "--first", type=click.IntRange(0), default=1, show_default=True, help="Seed of the first scenario."
)
@click.option(
    "--mutant", type=click.Choice(sorted(MUTANTS)), help="Break a rule on purpose; it must be noticed."
)
@click.option("--small", is_flag=True, help="Few nodes and little time, as in the tests.")
@click.option("--disks", is_flag=True, help="Only scenarios with stored orders and purge streams.")
@click.option("--trace", is_flag=True, help="Print every fault, event and datagram; with one seed only.")
def swarm_command(
    seeds: int, first: int, mutant: str | None, *, small: bool, disks: bool, trace: bool
) -> None:
    """Run random scenarios of faults against the invariants, and stop at the first violation."""
    if trace and seeds > 1:
        raise click.UsageError("--trace needs --seeds 1")
    size = SMALL if small else FULL
    size = size._replace(disk_chance=1.0) if disks else size
    steps, start = 0, time.monotonic()
    outcomes = _run_seeds(first, seeds, size, mutant or "")
    if seeds == 1:
        outcomes = iter([run_seed(first, size, mutant or "", trace=trace)])
    for seed, outcome in enumerate(outcomes, first):
        steps += outcome.steps
        if outcome.violations:
            options = " --small" * small + " --disks" * disks + (f" --mutant {mutant}" if mutant else "")
            print(f"seed {seed}:", *outcome.violations, f"scenario: {outcome.scenario!r}", sep="\n")
            print(f"repeat: python -m loadtest swarm --seeds 1 --first {seed}{options}")
            sys.exit(outcome.status)
        print(f"seed {seed}: {outcome.steps} steps, {outcome.virtual_s:.1f} virtual s, {outcome.trace_hash}")
    print(f"{steps / (time.monotonic() - start):,.0f} steps/s")
