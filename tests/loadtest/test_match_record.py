"""What a match says about the machine on which it runs."""

import time

import pytest

from loadtest.checks.comparison.processors import Ticks
from loadtest.checks.match.record import Record
from loadtest.checks.match.viewers import News


def test_a_period_has_the_worst_of_its_intervals():
    record = Record(print)
    record.note_machine(Ticks(50, 100, 10), Ticks(50, 200, 50))
    record.note_machine(Ticks(50, 200, 50), Ticks(100, 300, 50))
    assert (record.period.busy_share, record.period.stolen_share, record.period.problems) == (1, 0.4, {})


def test_a_pause_of_the_machine_is_named_once(monkeypatch):
    record = Record(print)
    wall_clock = time.time
    monkeypatch.setattr(time, "time", lambda: wall_clock() + 61)
    for _ in range(2):
        record.note_machine(Ticks(0, 0), Ticks(50, 100))
    assert record.period.problems == {"this machine was paused, or its clock was set by +61 s": 1}


@pytest.mark.parametrize("name", ["peak_viewers", "viewer_minutes", "sent_bytes"])
@pytest.mark.parametrize(("factor", "fails"), [(1.025, False), (0.975, False), (1.035, True), (0.965, True)])
def test_a_report_that_is_far_from_the_players_counts_fails_the_match(name, factor, fails):
    record = Record(lambda _: None)
    for city, watching in (("mumbai", 60), ("pune", 39), ("mumbai", 10)):
        record.note_players(city, News(watching=watching, watched_s=1800, received_bytes=1000))
    total = {"peak_viewers": 100, "viewer_minutes": 100, "sent_bytes": 3000}
    record.compare_with_report(total | {name: factor * total[name]}, 600, is_judged=True)
    assert [name in problem for problem in record.period.problems] == [True] * fails
