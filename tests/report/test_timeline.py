"""Each fault is one line, however many nodes have seen it, and however many steps its remedy had."""

from edge.report.records import Event
from edge.report.timeline import EventFilter, merge_events, most_important
from edge.report.watches import CapWatch

END_S = 5000


def merged(kind, subject, *observed, ends_s=()):
    """Texts that begin with "!" are faults. All processes end at `ends_s`."""
    events = [
        (node, Event(at_s, kind, subject or node, text.lstrip("!"), text.startswith("!")))
        for at_s, node, text in observed
    ]
    return merge_events(events, lambda _, at_s: min(end_s for end_s in (*ends_s, END_S) if end_s >= at_s))


def lines(*arguments, **options):
    return [(entry.at_s, entry.text, entry.seen_by) for entry in merged(*arguments, **options)]


def test_fault_lasts_until_the_last_node_sees_its_end():
    down = [(2, "b", "!origin o is down: status 502"), (1, "a", "!origin o is down: status 503")]
    [entry] = merged("origin", "o", *down, (9, "a", "origin o is up"), (11, "b", "origin o is up"))
    assert (entry.at_s, entry.end, entry.is_fault, entry.seen_by) == (1, 11, True, ["a", "b"])
    assert entry.text == "origin o is down: status 502; over after 10 s"


def test_fault_that_returns_soon_is_counted_and_a_later_one_is_new():
    changes = [
        (at_s + late_s, "a", text) for at_s in (0, 30, 60, 900) for late_s, text in ((0, "!x"), (5, "y"))
    ]
    assert lines("cdn", "x", *changes) == [
        (0, "x; 3 times within 1 min 5 s", ["a"]),
        (900, "x; over after 5 s", ["a"]),
    ]


def test_fault_that_lasts_is_not_repeated_by_late_or_restarted_nodes():
    observed = [(at_s, node, "!origin o is down") for at_s, node in ((1, "a"), (300, "b"), (400, "a"))]
    assert lines("origin", "o", *observed, ends_s=[390]) == [(1, "origin o is down", ["a", "b"])]


def test_fault_is_not_called_over_because_its_witness_has_gone():
    observed = [(1, "a", "!down"), (1000, "a", "!down"), (1010, "a", "up")]
    assert lines("origin", "o", *observed, ends_s=[100]) == [
        (1, "down", ["a"]),
        (1000, "down; over after 10 s", ["a"]),
    ]


def test_end_of_a_fault_from_long_ago_is_shown():
    assert lines("origin", "o", (5, "a", "origin o is up")) == [(5, "origin o is up", ["a"])]


def test_stream_is_dated_at_its_last_segment_and_has_its_remedy():
    stuck = "!stream /1 is stuck at o, last advanced {} s ago; {}"
    observed = [
        (20, "a", stuck.format(6, "viewers get nothing new")),
        (24, "a", stuck.format(10, "moved to p")),
    ]
    assert lines("stream", "/1", *observed) == [(14, "stream /1 is stuck at o; moved to p", ["a"])]


def test_shortage_has_the_worst_figure_with_its_node_and_its_remedy():
    want = "viewers want {}% of what this node can send"
    short = want + "; for all viewers of this node: cap of {}"
    observed = [
        (1, "a", short.format(96, 900)),
        (3, "b", short.format(161, 300)),
        (9, "b", short.format(120, 600)),
    ]
    over = [(21, node, "over for all viewers of this node: " + want.format(80)) for node in "ab"]
    assert lines("shortage", "", *observed, *over) == [
        (
            1,
            "viewers want 161% of what b can send; for all viewers of b: cap of 300; over after 20 s",
            ["a", "b"],
        )
    ]


def test_overloads_of_two_nodes_at_different_times_are_two_lines():
    level = "monsoon mode is at level {}: this node is at {}%"
    first = [(1, "a", level.format(1, 96)), (5, "a", level.format(2, 161)), (9, "a", level.format(1, 90))]
    assert lines(
        "monsoon", "", *first, (11, "a", "monsoon mode is over"), (300, "b", level.format(1, 95))
    ) == [
        (1, "monsoon mode is at level 2: a is at 161%; over after 10 s", ["a"]),
        (300, "monsoon mode is at level 1: b is at 95%", ["b"]),
    ]


def test_half_an_hour_of_changing_caps_is_one_line_of_few_events():
    places = ("zone pune", "zone agra, isp jio")
    changes = ["capped at 700 kbit/s", "capped at 300 kbit/s", "capped at 1500 kbit/s", "cap removed"]
    texts = ["zone goa: bitrate capped at 1500 kbit/s: stalls"]
    texts += [f"{place}: bitrate {change}: why" for change in 100 * changes for place in places]
    texts += ["zone goa: bitrate cap removed: why"]
    watch = CapWatch()
    news = [(2 * number, "a", text) for number, text in enumerate(texts) if watch.is_news(text)]
    capped = "bitrates were capped, down to 300 kbit/s, because viewers stalled in goa, pune and agra/jio"
    assert (len(news), lines("quality", "", *news)) == (6, [(0, f"{capped}; over after 26 min 42 s", ["a"])])


def test_purges_are_folded_and_orders_are_not():
    purges = [(at_s, "a", f"an operator purged url /{at_s}") for at_s in range(3)]
    assert [text for _, text, _ in lines("purge", "", *purges)] == [
        "an operator purged url /0, url /1 and url /2; 3 times within 2 s"
    ]
    orders = [(at_s, node, text) for at_s, text in enumerate(("drain", "reset", "drain")) for node in "ab"]
    assert [text for _, text, _ in lines("order", "o", *orders)] == ["drain", "reset", "drain"]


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
