"""Random faults in the simulator: all invariants hold, runs are reproducible, and broken rules are noticed.

A failure prints a scenario; `python -m loadtest swarm --seeds 1 --small --first N --trace` shows its run.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from edge.model import Status
from edge.wire.messages import Claim
from loadtest.checks.swarm import scenario as classes
from loadtest.checks.swarm.command import Run, run_seed, swarm_command
from loadtest.checks.swarm.generate import FULL, SMALL, random_scenario
from loadtest.checks.swarm.mutants import MUTANTS
from loadtest.checks.swarm.scenario import (
    CopyName,
    Crash,
    CreateEvents,
    Join,
    Leave,
    Partition,
    Pause,
    Scenario,
    SendMalformed,
    Skew,
)
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.measure import joined_cluster

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]
ROOT = Path(__file__).resolve().parents[2]
SEEDS_FOR_MUTANTS = 40
FIRST_SEEDS = {  # that notice a mutant, if it takes long to find them
    "answers-for-another": 20,
    "clock-does-not-follow": 17,
    "dead-beats-newer": 25,
    "gap-ignored": 8,
    "holder-of-a-name-not-pinged": 6,
    "leave-untold": 4,
    "lost-never-called": 4,
    "no-replay-to-late-nodes": 12,
    "older-event-beats-newer": 15,
    "oldest-goes-under-pressure": 16,
    "past-self-not-outrun": 34,
    "purge-dropped-under-pressure": 14,
    "table-without-bound": 5,
}
PRINT_RUNS = """
import json
from loadtest.checks.swarm.command import run_seed
from loadtest.checks.swarm.generate import SMALL
for seed in range(1, 5):
    outcome = run_seed(seed, SMALL._replace(disk_chance=seed % 2))
    print(json.dumps([seed, outcome.trace_hash, outcome.steps, [str(one) for one in outcome.violations]]))
"""


def start_runs(hash_seed):
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
    command = [sys.executable, "-c", PRINT_RUNS]
    return subprocess.Popen(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True)


def test_seeds_pass_and_are_reproducible_with_any_hash_seed():
    processes = [start_runs("1"), start_runs("2")]
    runs, others = [[json.loads(line) for line in one.communicate()[0].splitlines()] for one in processes]
    assert runs == others
    assert [(seed, violations) for seed, _, _, violations in runs] == [(seed, []) for seed in range(1, 5)]
    assert len({trace_hash for _, trace_hash, _, _ in runs}) == 4


@pytest.mark.parametrize("name", MUTANTS)
def test_mutant_is_noticed(name):
    mutant, first = MUTANTS[name], FIRST_SEEDS.get(name, 1)
    for seed in range(first, first + SEEDS_FOR_MUTANTS):
        violations = run_seed(seed, mutant.size, name).violations
        assert "TypeError" not in str(violations), "the original has another signature"
        if any(one.rule in mutant.noticed_by for one in violations):
            return
    pytest.fail(f"{mutant.text} {SEEDS_FOR_MUTANTS} seeds passed")


@pytest.mark.parametrize("size", [SMALL, FULL])
def test_repr_of_a_scenario_evaluates_to_it(size):
    for scenario in (random_scenario(seed, size) for seed in range(50)):
        assert eval(repr(scenario), vars(classes)) == scenario


def test_scenarios_differ_and_their_faults_end_in_time():
    scenarios = [random_scenario(seed) for seed in range(100)]
    kinds = [{type(one) for one in scenario.faults} for scenario in scenarios]
    for kind in (Partition, Crash, Leave, Join, Pause, Skew, CreateEvents, CopyName, SendMalformed):
        assert 0 < sum(kind in each for each in kinds) < 100
    assert 0 < sum(scenario.keep_s < scenario.duration_s for scenario in scenarios) < 100
    nodes = [one.nodes for one in scenarios]
    assert min(nodes) == 5
    assert 50 < max(nodes) <= 60
    for scenario in scenarios:
        ends_s = [one.at_s + getattr(one, "for_s", 0.0) for one in scenario.faults]
        assert max(ends_s, default=0.0) <= scenario.duration_s + 0.01


def test_trace_prints_faults_events_and_datagrams(capsys):
    scenario = Scenario(seed=1, nodes=3, duration_s=2.0, faults=(Leave(1.5, 2, None),))
    Run(scenario, trace=True).play()
    printed = capsys.readouterr().out
    assert "edge-1 starts at 10.0.0.1:7700" in printed
    assert repr(scenario.faults[0]) in printed
    assert "edge-0: edge-2 left" in printed
    assert "10.0.0.0 → 10.0.0.1" in printed


@pytest.mark.parametrize(
    ("mutant", "status"), [(None, 0), ("raised-by-others", 3), ("refuted-without-counter", 4)]
)
def test_command_prints_how_to_repeat_a_failure(mutant, status):
    arguments = ["--seeds", "1", "--first", "1", "--small", *(["--mutant", mutant] if mutant else [])]
    result = CliRunner().invoke(swarm_command, arguments)
    assert result.exit_code == status
    assert "seed 1:" in result.output
    assert (f"python -m loadtest swarm {' '.join(arguments)}" in result.output) == bool(mutant)
    assert ("Scenario(seed=1, " in result.output) == bool(mutant)


def test_timers_of_ended_suspicions_are_removed():
    world = joined_cluster(3)
    node = world.hosts["edge-0"].node
    first = world.hosts["edge-1"].node.member.incarnation
    for incarnation in range(first, first + 200):
        for accuser in ("edge-0", "edge-2"):
            node._membership.merge_claim(Claim("edge-1", incarnation, Status.SUSPECT, accuser), world.now)
        node._membership.merge_claim(Claim("edge-1", incarnation + 1, Status.ALIVE, "edge-1"), world.now)
    assert node.status_of("edge-1") is Status.ALIVE
    assert len(core_of(node).timers) < 300


def test_node_that_joins_at_a_used_address_gets_another():
    scenario = Scenario(seed=1, nodes=5, duration_s=3.0, faults=(Join(1.5, 5, 0),))
    assert not Run(scenario).play().violations


@pytest.mark.parametrize(
    ("partition", "crashes", "conflicts"),
    [
        # Node 0 knows the name from before, but not the higher incarnation that the other side knows.
        (Partition(3.0, 14.0, (0, 4), (1, 2, 3)), (Crash(5.0, 0, 0.5, 0), Crash(5.0, 4, 1.0, 4)), 1),
        (Partition(3.0, 11.5, (4,), (0, 1, 2, 3)), (Crash(5.0, 4, 1.0, 4),), 0),
    ],
)
def test_restart_in_a_partition_with_a_clock_behind(partition, crashes, conflicts):
    """A process that loses its name to its predecessor is started again; one that met no other node keeps it."""
    faults = (partition, *crashes, Skew(5.0, 4, -1000.0))
    duration_s = partition.at_s + partition.for_s + (1.0 if conflicts else 0.5)
    scenario = Scenario(seed=1, nodes=5, duration_s=duration_s, load_changes_per_s=2.0, faults=faults)
    outcome = Run(scenario).play()
    assert outcome.conflicts == conflicts
    assert not outcome.violations
