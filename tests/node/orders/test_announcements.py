"""Announcements of paths that viewers will request."""

import time

import pytest

from admin.parts import durable_events, schedule
from edge.decide.orders.table import ANNOUNCEMENTS
from edge.model import ConfigError, EventKind
from gossip.bench import Bench


def announcements(*entries, bench=None):
    bench = bench or Bench()
    return schedule(bench, durable_events(bench), entries)


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("live", "prewarm.events[0]: 'live': "),
        ("/live;at=soon", "prewarm.events[0]: 'soon' is not a time"),
        ("/live;at=2026-11-21T14:00:00", "is not a time with a time zone"),
        ("/live;on=2026-11-21T14:00:00Z", "is not a time with a time zone"),
    ],
)
def test_invalid_setting_is_reported(entry, message):
    with pytest.raises(ConfigError) as error:
        announcements(entry)
    assert message in str(error.value)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"path": "/live", "at": 4e9}, "at most 6 days ahead"),
        ({"path": "/live", "at": 1.0}, "at: 1.0 is out of range"),
        ({"path": "/live", "zone": "nowhere"}, "zone: no member is in nowhere"),
    ],
)
def test_invalid_announcement_is_refused(fields, message):
    with pytest.raises(ConfigError) as error:
        announcements().announce(fields)
    assert message in str(error.value)


def test_number_of_announcements_is_limited(monkeypatch):
    monkeypatch.setattr("edge.node.orders.schedule.ANNOUNCED_MAX", 3)
    announced = announcements()
    for number in range(5):
        announced.announce({"path": f"/{number}", "at": time.time() + 60})
    assert (len(announced.announcements()), announced.dropped[ANNOUNCEMENTS]) == (3, 2)


def test_unknown_announcement_is_logged_and_acknowledged(caplog):
    bench = Bench()
    events = durable_events(bench)
    schedule(bench, events)
    event = bench.node.create_event(EventKind.SCHEDULE, "prewarm:/live", "{}", 60, 1.0)
    events.process()
    assert bench.node.reached(event) == ["1"]
    assert "announcement prewarm:/live by 1 is ignored" in caplog.text
