"""Sessions follow the curve, depend only on the seed, and are divided among machines without loss."""

import itertools
import statistics

import pytest

from loadtest.load.drive.arrivals import Demand, create_demand, create_sessions, places_of
from loadtest.load.scenario.load import load

VIEWERS = 400
DEMAND = create_demand(load("toss-to-toss"), VIEWERS, 6.0)
SESSIONS = create_sessions(DEMAND, range(VIEWERS), 1)


@pytest.mark.parametrize("at_s", [12.0, 30.0, 48.0, 70.0, 90.0, 110.0])
def test_number_of_sessions_follows_the_curve(at_s):
    watching = sum(one.begin_s <= at_s < one.end_s for one in SESSIONS)
    four_deviations = 4 * VIEWERS**0.5 / 2  # of the number of thresholds below the curve
    assert watching == pytest.approx(DEMAND.at(at_s), abs=four_deviations)
    if at_s == 90.0:  # the peak
        assert watching == max(DEMAND.wanted) == VIEWERS


def test_another_viewer_follows_each_and_sessions_are_exponential():
    constant = Demand(600_000.0, 600.0, 1, [0.0, 600_000.0], [1.0, 1.0])
    sessions = create_sessions(constant, [0], 3)
    lengths_s = [one.end_s - one.begin_s for one in sessions]
    assert all(one.end_s == following.begin_s for one, following in itertools.pairwise(sessions))
    assert statistics.fmean(lengths_s) == pytest.approx(600, rel=0.1)
    assert statistics.pstdev(lengths_s) == pytest.approx(600, rel=0.1)


def test_sessions_depend_only_on_the_seed_and_the_places():
    assert create_sessions(DEMAND, range(VIEWERS), 2) != SESSIONS
    places = [places_of(VIEWERS, index, 3)[worker::2] for index in range(3) for worker in (0, 1)]
    assert sorted(one for part in places for one in create_sessions(DEMAND, part, 1)) == SESSIONS


def test_viewers_of_the_beginning_do_not_arrive_at_once():
    demand = create_demand(load("origin-outage"), 100, 60.0)
    assert all(one.begin_s > 0 for one in create_sessions(demand, range(100), 1))
