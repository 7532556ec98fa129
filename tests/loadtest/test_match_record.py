"""What a match says about the machine on which it runs."""

import time

from loadtest.checks.comparison.processors import Ticks
from loadtest.checks.match.record import Record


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
