from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.views import node, view
from edge.decide.orders.schedule import DELAY_MAX_S, EventPhase, cluster_clock_offset_s, create_announcement
from edge.decide.orders.table import ANNOUNCEMENTS
from edge.model import ConfigError, Durable, EventKind
from edge.state.view import Link

ZONES = st.text(max_size=15).filter(lambda zone: ":" not in zone)


def event(key, body, kind=EventKind.SCHEDULE):
    return Durable(kind, key, 1 << 16, "edge-0", 60, body)


@given(st.text(), ZONES, st.integers(0, 2**48) | st.none())
def test_round_trip_through_a_durable_event(name, zone, at_ms):
    path = "/" + name.lstrip("/")
    announcement = create_announcement(path, zone, at_ms)
    parsed = ANNOUNCEMENTS.read(event(*ANNOUNCEMENTS.write(announcement)))
    assert parsed == replace(announcement, accepted_by="edge-0")
    assert (parsed.paths, parsed.only_zone, parsed.at_ms) == ((path,), zone, at_ms)


@pytest.mark.parametrize(
    ("key", "body", "kind"),
    [
        ("toss", '{"at_ms":1}', EventKind.SCHEDULE),
        ("prewarm:", '{"at_ms":1}', EventKind.SCHEDULE),
        ("prewarm:pune:live", '{"at_ms":1}', EventKind.SCHEDULE),
        ("prewarm:pune:/live", "{}", EventKind.SCHEDULE),
        ("prewarm:pune:/live", '{"at_ms":"soon"}', EventKind.SCHEDULE),
        ("prewarm:pune:/live", "tomorrow", EventKind.SCHEDULE),
        ("prewarm:pune:/live", '{"at_ms":1}', EventKind.USER),
    ],
)
def test_events_that_are_no_valid_announcement_are_ignored(key, body, kind):
    assert ANNOUNCEMENTS.read(event(key, body, kind)) is None


@pytest.mark.parametrize(
    ("path", "zone"), [("live", ""), ("//live", ""), ("/live", "a:b"), ("/live", 70 * "x")]
)
def test_invalid_path_or_zone(path, zone):
    with pytest.raises(ConfigError):
        create_announcement(path, zone, 1)


def test_announcement_expires_after_its_time_or_when_it_is_withdrawn():
    announcement = create_announcement("/live", "", 1000)
    assert announcement.phase(999 + 1000 * DELAY_MAX_S, 0) is EventPhase.RUNNING
    assert announcement.phase(1000 + 1000 * DELAY_MAX_S, 0) is EventPhase.OVER
    assert create_announcement("/live", "", None).phase(0, 0) is EventPhase.OVER


def test_announcement_has_one_prefetch_round_whatever_the_lead_of_events():
    announcement = create_announcement("/live", "", 10**6)
    assert [announcement.prefetch_round(10**6 + ms, 300) for ms in (-60_000, -1, 0, 60_000)] == [-1, -1, 0, 0]


def test_the_clusters_clock_is_the_median_of_all():
    offsets_s = {"b": 2.0, "c": 2.1, "d": 900.0, "e": 1.0}
    others = [node(name, link=Link(0.01, 0.0, offset_s)) for name, offset_s in offsets_s.items()]
    assert cluster_clock_offset_s(view(node("a"), *others)) == 2.0
    assert cluster_clock_offset_s(view(node("a"))) == 0.0
