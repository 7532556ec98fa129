from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.decide.orders.schedule import PATHS_MAX, EventPhase, ScheduledEvent, validate_event
from edge.decide.orders.table import SCHEDULED_EVENTS
from edge.model import ConfigError, Durable, EventKind

FINAL = ScheduledEvent(
    "final", 1_000_000, 25_000_000, 1_100_000, 3600, ("/live/main.m3u8",), {"mumbai": 0.28}
)
LEAD_S = 300


def durable(key, body):
    return Durable(EventKind.SCHEDULE, key, 1 << 16, "edge-0", 60, body)


@given(
    name=st.from_regex(r"[A-Za-z0-9][A-Za-z0-9._-]{0,20}[A-Za-z0-9]", fullmatch=True),
    at_ms=st.integers(0, 2**48) | st.none(),
    peak=st.integers(0, 10**10),
    zones=st.dictionaries(st.text("abcdef", min_size=1, max_size=8), st.floats(0.001, 0.1), max_size=8),
)
def test_round_trip_through_a_durable_event(name, at_ms, peak, zones):
    event = validate_event(ScheduledEvent(name, at_ms, peak, peak // 20, 60, ("/a.m3u8",), zones))
    assert SCHEDULED_EVENTS.read(durable(*SCHEDULED_EVENTS.write(event))) == replace(
        event, accepted_by="edge-0"
    )


def test_unknown_fields_of_a_later_version_are_ignored():
    event = SCHEDULED_EVENTS.read(durable("event:final", '{"at_ms":1,"peak":2,"colour":"blue"}'))
    assert event == ScheduledEvent("final", 1, 2, accepted_by="edge-0")


@pytest.mark.parametrize(
    ("key", "body"),
    [
        ("event:", '{"at_ms":1}'),
        ("event:a b", '{"at_ms":1}'),
        ("event:final", "{}"),
        ("event:final", "soon"),
        ("event:final", '{"at_ms":1,"peak":-1}'),
        ("event:final", '{"at_ms":1,"zones":{"a":2}}'),
        ("event:final", '{"at_ms":1,"paths":["live"]}'),
        ("prewarm::/live", '{"at_ms":1}'),
    ],
)
def test_durable_events_that_hold_no_valid_scheduled_event_are_ignored(key, body):
    assert SCHEDULED_EVENTS.read(durable(key, body)) is None


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"name": "the final"}, "name: 'the final' is not a valid event name"),
        ({"peak": -1}, "expected_peak: is not a number of viewers"),
        ({"duration_s": 0}, "duration_s: 0 is out of range"),
        ({"paths": ("live",)}, "paths: one of the paths is not absolute"),
        ({"paths": ("/a",) * (PATHS_MAX + 1)}, "paths: there are 9 paths"),
        ({"zones": {"mumbai": 1.5}}, "zones: mumbai=1.5 is out of range"),
        ({"zones": {"mumbai": 0.7, "delhi": 0.6}}, "zones: the shares add up to 1.3"),
    ],
)
def test_invalid_event(changes, message):
    with pytest.raises(ConfigError) as caught:
        validate_event(replace(FINAL, **changes))
    assert message in str(caught.value)


def test_phases():
    times = {
        0: EventPhase.WAITING,
        699_999: EventPhase.WAITING,
        700_000: EventPhase.PREPARING,
        999_999: EventPhase.PREPARING,
        1_000_000: EventPhase.RUNNING,
        4_599_999: EventPhase.RUNNING,
        4_600_000: EventPhase.OVER,
    }
    assert {ms: FINAL.phase(ms, LEAD_S) for ms in times} == times
    assert replace(FINAL, at_ms=None).phase(0, LEAD_S) is EventPhase.OVER


def test_paths_are_prefetched_every_30_s_and_at_the_start():
    rounds = {699_999: -1, 700_000: 0, 729_999: 0, 730_000: 1, 999_999: 9, 1_000_000: 10}
    assert {ms: FINAL.prefetch_round(ms, LEAD_S) for ms in rounds} == rounds
    assert FINAL.prefetch_round(1_000_000, 0) == 0


@given(st.integers(0, 1_200_000), st.integers(0, 900))
def test_a_prefetch_round_begins_at_its_time(ms, lead_s):
    number = FINAL.prefetch_round(ms, lead_s)
    assert number < 0 or FINAL.prefetch_round_ms(number, lead_s) <= ms
    if ms < 1_000_000:
        assert FINAL.prefetch_round_ms(number + 1, lead_s) > ms
        assert FINAL.prefetch_round(FINAL.prefetch_round_ms(number + 1, lead_s), lead_s) == number + 1
    else:
        assert number == FINAL.prefetch_round(1_000_000, lead_s)
