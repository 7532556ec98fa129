"""Scheduled events on one node."""

import time
from math import inf

import pytest

from admin.parts import durable_events, schedule_api
from edge.admin.schedule import ScheduleApi
from edge.decide.orders.schedule import ScheduledEvent
from edge.decide.orders.table import SCHEDULED_EVENTS
from edge.gossip.events import EventRejectedError
from edge.metrics.operations import schedule_metrics
from edge.model import ConfigError, EventKind, GossipEvent, Load
from gossip.bench import Bench

PATH = "/live/main.m3u8"


def final(in_s, **more):
    return {"name": "final", "at": time.time() + in_s, "expected_peak": 1000, "paths": [PATH], **more}


class Site:
    """A node without peers, and the events that it reported."""

    def __init__(self, **settings):
        self.bench, self.reported = Bench(), list[GossipEvent]()
        self.events = durable_events(self.bench)
        self.api: ScheduleApi = schedule_api(self.bench, self.events, self.reported, **settings)
        self.schedule = self.api.schedule

    @property
    def texts(self):
        return [one.text for one in self.reported]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"zones": {"mumbai": 0.5}}, "zones: no member is in mumbai"),
        ({"at": 1.0}, "at: "),
        ({"at": time.time() + 400 * 86_400}, "at: "),
    ],
)
def test_invalid_event_is_refused(fields, message):
    with pytest.raises(ConfigError) as error:
        Site().api.add(final(60, **fields))
    assert message in str(error.value)


def test_scheduled_event_with_its_needed_capacity():
    site = Site()
    told = site.api.add(final(60, expected_peak=25_000_000))
    assert (told["key"], told["kind"], told["reached"]) == ("event:final", "schedule", ["1"])
    assert told["growth_per_minute"] == 1_100_000
    assert told["needed"] == 30_500_000
    assert told["verdict"]["text"] == "capacity is 30.5 M viewers short: no live node takes viewers"
    [listed] = site.api.status()["events"]
    assert (listed["name"], listed["phase"], listed["paths"]) == ("final", "near", [PATH])


@pytest.mark.parametrize(("in_s", "viewers", "per_s"), [(600, 0, 0), (-1, 999, 2), (-1, 1000, 0)])
def test_growth_is_expected_from_the_start_until_the_peak(in_s, viewers, per_s):
    site = Site()
    site.bench.node.update_load(Load(viewers, 0, 0, 2000, 100, 0), 1.0)
    site.api.add(final(in_s, growth_per_minute=120))
    assert site.schedule.growth_per_s() == per_s


def test_event_can_be_changed_and_withdrawn():
    site = Site()
    site.api.add(final(60))
    site.api.add(final(3600, expected_peak=2000))
    assert [event.peak for event in site.schedule.events] == [2000]
    site.api.remove({"name": "final"})
    assert site.schedule.events == []
    assert site.texts[-1] == "final was withdrawn by 1"
    with pytest.raises(ConfigError, match="no event is called 'final'"):
        site.api.remove({"name": "final"})


def test_similar_name_is_suggested():
    site = Site()
    site.api.add(final(60))
    with pytest.raises(ConfigError, match="did you mean final"):
        site.api.remove({"name": "finale"})


def test_event_that_is_too_large_for_gossip_is_refused():
    with pytest.raises(ConfigError, match=r"event: has \d+ bytes of at most"):
        Site().api.add(final(60, paths=["/" + 500 * "x"]))


def test_number_of_events_is_limited(monkeypatch):
    monkeypatch.setattr("edge.node.orders.schedule.SCHEDULED_MAX", 2)
    site = Site()
    for name in "ab":
        site.api.add(final(60, name=name))
    with pytest.raises((ConfigError, EventRejectedError), match="events"):
        site.api.add(final(60, name="c"))
    made = ScheduledEvent("d", int(1000 * time.time()), 5)
    site.bench.node.create_event(EventKind.SCHEDULE, *SCHEDULED_EVENTS.write(made), 60, time.monotonic())
    site.events.process()
    assert (len(site.schedule.events), site.schedule.dropped[SCHEDULED_EVENTS]) == (2, 1)


def test_unknown_event_is_logged_and_acknowledged(caplog):
    site = Site()
    made = site.bench.node.create_event(EventKind.SCHEDULE, "event:final", "{}", 60, 1.0)
    site.events.process()
    assert site.bench.node.reached(made) == ["1"]
    assert "scheduled event event:final by 1 is ignored" in caplog.text


def test_paths_are_due_once_in_each_prefetch_round():
    site = Site(prewarm_lead_s=60)
    site.api.add(final(90))
    assert site.schedule.due() == []
    assert site.schedule.next_s() == pytest.approx(30, abs=1)
    site.api.add(final(45))
    assert site.schedule.due() == [PATH]
    assert site.schedule.due() == []
    assert site.schedule.next_s() == pytest.approx(15, abs=1)
    site.api.add(final(-5))
    assert site.schedule.due() == [PATH]
    assert site.schedule.next_s() == inf


def test_change_of_the_peak_does_not_repeat_the_prefetch():
    site = Site()
    asked = final(10)
    site.api.add(asked)
    assert site.schedule.due() == [PATH]
    site.api.add(asked | {"expected_peak": 5})
    assert site.schedule.due() == []


def test_each_phase_is_reported_once():
    site = Site(prewarm_lead_s=5, tempo_lead_s=5)
    site.api.add(final(2))
    site.schedule.update()
    site.schedule.update()
    assert site.texts == ["final begins in 2 s: the cluster prepares"]
    site.api.add(final(-1, duration_s=2))
    assert site.schedule.update() <= 1
    assert site.texts[-1] == "final begins"


def test_gossip_is_fast_shortly_before_an_event():
    site = Site(tempo_lead_s=60, prewarm_lead_s=0)
    site.bench.node.handle_timer(0.9)
    slow = site.bench.node._core.intervals(1.0).tick_s
    site.api.add(final(3600))
    site.bench.node._core.interval._fast_until = 0.0  # a new event speeds up gossip by itself
    site.schedule.update()
    assert site.bench.node._core.intervals(1.0).tick_s == slow
    site.api.add(final(30))
    site.bench.node._core.interval._fast_until = 0.0
    site.schedule.update()
    assert site.bench.node._core.intervals(1.0).tick_s == site.bench.node._core.config.tick_min_s < slow


def metrics(site):
    return {metric.name: metric for metric in schedule_metrics(site.schedule)}


def test_schedule_metrics():
    site = Site(capacity_lead_s=600)
    site.api.add(final(3600, growth_per_minute=100))
    found = metrics(site)
    assert found["edge_schedule_needed_streams"].samples[0].value == 0
    assert found["edge_schedule_event_needed_streams"].samples[0].value == 1500
    site.api.add(final(300, growth_per_minute=100))
    found = metrics(site)
    assert found["edge_schedule_needed_streams"].samples[0].value == 1500
    [until] = found["edge_schedule_seconds_until"].samples
    assert until.labels == {"event": "final"}
    assert until.value == pytest.approx(300, abs=1)
