"""A node is called lost only if somebody's records show that."""

import pytest

from edge.report.presence import Presence
from edge.report.records import ALIVE, LEFT, PARTITIONED, Sighting


@pytest.mark.parametrize(
    ("has_records", "witness_until_s", "is_lost"),
    [(False, 100, False), (False, 150, True), (True, 100, True)],
    ids=["all have lost their records", "a witness went on", "all lost power"],
)
def test_process_that_was_last_seen_at_second_100(has_records, witness_until_s, is_lost):
    first = Sighting("a", 1, ALIVE, 1, 100)
    presence = Presence()
    presence.add("a", [*([first] if has_records else []), Sighting("a", 200, ALIVE, 200, 300)], [])
    presence.add("b", [Sighting("b", 1, ALIVE, 1, witness_until_s)], [first])
    assert any(entry.text.startswith("a was lost") for entry in presence.entries(300)) == is_lost


@pytest.mark.parametrize(
    ("started_s", "ending"), [(110, "no node has recorded its return"), (198, "was away for 1 min 40 s")]
)
def test_time_without_any_records_counts_as_away_only_until_the_start(started_s, ending):
    presence = Presence()
    presence.add("a", [Sighting("a", 1, ALIVE, 1, 100)], [Sighting("a", 1, LEFT, 100, 100)])
    presence.add("b", [Sighting("b", 200, ALIVE, 200, 300)], [Sighting("a", started_s, ALIVE, 200, 300)])
    [text] = [entry.text for entry in presence.entries(300) if entry.kind == "restarted"]
    assert text.endswith(ending)


def faults(presence, until_s):
    return [entry.text for entry in presence.entries(until_s) if entry.is_fault]


def test_crash_loop_is_one_line():
    presence = Presence()
    presence.add("a", [Sighting("a", at_s, ALIVE, at_s, at_s + 8) for at_s in range(0, 620, 20)], [])
    assert faults(presence, 608) == ["a crashed 30 times within 9 min 52 s"]


def test_nodes_that_are_lost_together_have_one_line():
    presence = Presence()
    lost = [Sighting(name, 1, ALIVE, 1, last_s) for name, last_s in (("b", 100), ("c", 101), ("d", 200))]
    presence.add("a", [Sighting("a", 1, ALIVE, 1, 300)], lost)
    assert faults(presence, 300) == [
        "b and c were lost, and have not answered since",
        "d was lost, and has not answered since",
    ]


@pytest.mark.parametrize(
    ("sides", "text"),
    [
        (["abc", "de", "f"], "a, b and c could not reach d, e and f"),
        (["abcdefgh", "ijklmno"], "a, b, c, d and 4 more could not reach i, j, k, l, m, n and o"),
    ],
)
def test_partition_names_all_who_were_cut_off(sides, text):
    presence = Presence()
    for side in sides:
        others = sorted(set("".join(sides)) - set(side))
        for number, name in enumerate(side):  # not each has noticed all of them
            silent = [Sighting(other, 1, PARTITIONED, 100, 130) for other in others[min(number, 1) :]]
            presence.add(name, [Sighting(name, 1, ALIVE, 1, 300)], silent)
    assert faults(presence, 300) == [f"network partition: {text} for 30 s"]
