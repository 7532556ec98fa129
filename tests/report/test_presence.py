"""A node is called lost only if somebody's records show that."""

import pytest

from edge.report.presence import Presence
from edge.report.records import ALIVE, LEFT, Sighting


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
