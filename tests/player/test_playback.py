"""Playback needs all tracks: it begins when each has media, and stalls when one runs out."""

import pytest

from edge.player.playback import Playback


def test_playback_needs_all_tracks():
    playback = Playback(("v", "a"))
    playback.add("v", 4.0, 10.0)
    assert not playback.is_stalled(11.0)  # it has not begun
    playback.add("a", 2.0, 10.5)
    assert playback.began == 10.5
    assert playback.buffer_s(11.0) == pytest.approx(1.5)
    assert playback.is_stalled(13.0)
    playback.add("a", 9.0, 13.0)
    assert playback.stalled_s(16.0) == pytest.approx(0.5 + 1.0)  # from 12.5 s and from 15 s on


def test_late_segment_stalls_playback():
    playback = Playback(("v",))
    playback.add("v", 2.0, 0.0)
    playback.add("v", 2.0, 3.0)
    assert (playback.stalls, playback.stalled_s(3.0)) == (1, pytest.approx(1.0))
    assert playback.buffer_s(4.0) == pytest.approx(1.0)
    assert playback.is_stalled(6.0)
    assert (playback.stalls, playback.stalled_s(6.0)) == (2, pytest.approx(2.0))


def test_segments_in_time_never_stall():
    playback = Playback(("v",))
    playback.add("v", 6.0, 0.0)
    for second in range(2, 60, 2):
        playback.add("v", 2.0, float(second))
    assert (playback.stalls, playback.stalled_s(60.0)) == (0, 0.0)
