"""The incidents that a seed of `make match` gives."""

from itertools import islice

import pytest

from loadtest.checks.match.incidents import INCIDENTS
from loadtest.checks.match.plan import plan
from loadtest.checks.match.topology import DESCRIPTION


def steps(seed):
    return list(islice(plan(seed), 100))


def test_a_seed_repeats_its_incidents():
    assert steps(1) == steps(1) != steps(2)


@pytest.mark.parametrize("seed", range(5))
def test_each_incident_comes_before_any_is_repeated(seed):
    names = [step.name for step in steps(seed)]
    expected = INCIDENTS.keys()
    assert set(names[: len(expected)]) == expected
    assert names.index("upgrade") == names.index("rollback") + 1


def test_one_node_of_each_zone_runs_long_enough_to_show_a_leak():
    later = steps(1)[5:]
    assert sorted(host.zone for host in {step.host for step in later}) == ["mumbai", "pune"]
    assert not {step.name for step in later} & {"rollback", "upgrade", "settings"}


def test_description_is_short():
    assert len(DESCRIPTION.read_text().splitlines()) <= 30
