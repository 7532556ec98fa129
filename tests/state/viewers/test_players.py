"""Players that share an address and a User-Agent are counted by the copies of segments that they fetch."""

import pytest

from edge.state.viewers.active import UNPROVEN_MAX, Viewers
from edge.state.viewers.players import StreamObject, Track

LOW, HIGH = (Track("/a", is_listed=True, is_variant=True, ident=ident, segment_s=2) for ident in (1, 2))
AUDIO = Track("/a", is_listed=True, ident=3, segment_s=2)
OTHER_STREAM = LOW._replace(stream="/b", ident=4)
UNLISTED = [Track(f"/{ident}", ident=ident, segment_s=2) for ident in (5, 6)]


def counts(fetches_of, size_bytes=100_000):
    """The count after each of 30 segments. `fetches_of` gives tracks and numbers for the newest number."""
    viewers, found = Viewers(), []
    for newest in range(30):
        fetches = fetches_of(newest)
        for index, fetch in enumerate(fetches):
            now = 2 * (newest + index / len(fetches))
            viewers.record("name", now, "10.0.0.1", size_bytes, StreamObject(*fetch), is_copy=True)
        found.append(viewers.count(2 * newest + 2))
    return found


@pytest.mark.parametrize(
    "fetches_of",
    [
        pytest.param(lambda n: [(LOW, n), (AUDIO, n)], id="audio and video"),
        pytest.param(lambda n: [(track, n) for track in UNLISTED], id="no known multivariant playlist"),
        pytest.param(lambda n: [(HIGH if n % 2 else LOW, n)], id="changes its bitrate"),
        pytest.param(lambda n: [(LOW, n), *[(HIGH, n)] * (n % 3 == 0)], id="abandons segments"),
        pytest.param(lambda n: [(LOW, n)] * (9 if n == 9 else 1), id="retries"),
        pytest.param(lambda n: [(LOW, n - back) for back in range(4 if n == 9 else 1)], id="reloads"),
        pytest.param(lambda n: [(LOW, 10 * n + ahead) for ahead in range(10)], id="catches up"),
    ],
)
def test_one_player_is_one_viewer(fetches_of):
    assert set(counts(fetches_of)) == {1}


@pytest.mark.parametrize(
    ("fetches_of", "players"),
    [
        pytest.param(lambda n: [(LOW, n), (HIGH, n)], 2, id="two bitrates"),
        pytest.param(lambda n: [(LOW, n), (OTHER_STREAM, n)], 2, id="two streams"),
        pytest.param(lambda n: [(LOW, n), (HIGH, n), (AUDIO, n), (AUDIO, n)] * 30, 60, id="with audio"),
        pytest.param(lambda n: [(LOW, n - back) for back in range(3)] * 20, 60, id="seconds apart"),
        pytest.param(lambda n: [(track, n) for track in UNLISTED] * 9, 9, id="unlisted"),
    ],
)
def test_several_players_all_count(fetches_of, players):
    assert set(counts(fetches_of)[8:]) == {players}


def test_count_follows_players_who_leave_and_an_encoder_that_restarts():
    assert counts(lambda n: [(LOW, n)] * (40 if n < 10 else 1))[15:] == [1] * 15
    assert counts(lambda n: [(LOW, n + 500 * (n < 10))] * 40)[20:] == [40] * 10


def test_listeners_of_radio_count_but_copies_of_subtitles_do_not():
    assert counts(lambda n: [(LOW, n)] * 500, size_bytes=8_000)[-1] == 500
    assert counts(lambda n: [(AUDIO, n)] * 500, size_bytes=40)[-1] == UNPROVEN_MAX
