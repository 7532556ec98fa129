"""Each thing is one line, however many nodes have seen it."""

import pytest

from edge.report.records import Event
from edge.report.schema import Entry
from edge.report.timeline import EventFilter, group_caps, merge_events, most_important


def lines(kind, subject, *observed, started=()):
    events = [(node, Event(at_s, kind, subject or node, text)) for at_s, node, text in observed]
    return [(entry.at_s, entry.seen_by) for entry in merge_events(events, lambda node, *_: node in started)]


@pytest.mark.parametrize(
    ("kind", "subject", "text", "other"),
    [
        ("origin", "o:80", "origin o:80 is down: status {}", "origin o:80 is up"),
        ("stream", "/1", "stream /1 is stuck, last advanced {} s ago", "stream /1 is no longer stuck"),
        (
            "quality",
            "",
            "zone a: bitrate capped at 800 kbit/s: {}%",
            "zone a: bitrate capped at 400 kbit/s: 1%",
        ),
        ("monsoon", "", "monsoon mode is at level 1: {}%", "monsoon mode is at level 2: 1%"),
    ],
)
def test_nodes_may_differ_in_details_and_a_repeated_fault_is_new(kind, subject, text, other):
    observed = [(2, "b", text.format(7)), (1, "a", text.format(6)), (5, "a", other), (9, "a", text.format(6))]
    assert lines(kind, subject, *observed) == [(1, ["a", "b"]), (5, ["a"]), (9, ["a"])]


def test_fault_that_lasts_is_not_repeated_by_late_or_restarted_nodes():
    observed = [
        (at_s, node, "origin o is down: refused") for at_s, node in ((1, "a"), (300, "b"), (400, "a"))
    ]
    assert lines("origin", "o", *observed, started="a") == [(1, ["a", "b"])]


def test_overloads_of_two_nodes_at_different_times_are_two_lines():
    text = "monsoon mode is at level 1: full"
    assert lines("monsoon", "", (1, "a", text), (300, "b", text)) == [(1, ["a"]), (300, ["b"])]


def test_fault_ends_when_its_subject_recovers():
    events = [
        Event(1, "cdn", "x", "CDN x is down", True),
        Event(2, "cdn", "y", "CDN y is up"),
        Event(9, "cdn", "x", "CDN x is up"),
    ]
    entries = merge_events([("a", event) for event in events], lambda *_: False)
    assert [entry.end for entry in entries] == [9, None, None]


def test_noise_is_left_out():
    changes = (
        "clear to watch, level 0",
        "watch to clear, level 0",
        "remains in watch mode, level 1",
        "watch to clear, level 0",
    )
    events = [Event(1, "monsoon", "a", f"monsoon mode: {change}: why") for change in changes]
    shown = EventFilter().shown([Event(0, "suspect", "b", "b is suspect"), *events])
    assert [event.text for event in shown] == ["monsoon mode is at level 1: why", "monsoon mode is over"]


def test_purges_push_out_no_fault():
    fault = Event(0, "origin", "o", "down", is_fault=True)
    purges = [Event(at_s, "purge", "", "") for at_s in range(1, 9)]
    assert most_important([*purges, fault], 2) == [fault, purges[-1]]


def test_places_that_are_capped_together_have_one_line():
    texts = {
        1: "zone pune: bitrate capped at 300 kbit/s: stalls",
        2: "zone agra, isp jio: bitrate capped at 300 kbit/s: agreed by other nodes",
        30: "zone pune: bitrate cap removed: no stalls",
        40: "zone pune: bitrate capped at 300 kbit/s: stalls",
        200: "zone goa: bitrate capped at 300 kbit/s: stalls",
    }
    first, *rest = group_caps(Entry(at_s, "quality", text) for at_s, text in texts.items())
    assert first.text == "bitrate capped at 300 kbit/s in pune and agra/jio"
    assert [entry.text for entry in rest] == list(texts.values())[2:]
