"""When a session counts as slow."""

import pytest

from edge.state.viewers.session_health import Goodput, Segment


def is_ever_slow(later):
    """Plays segments 0 to 9 in time, and then those of `later`: time, number and video track."""
    goodput = Goodput("192.0.2.1", 0)
    slow = []
    for now, number, track in [*((2 * number, number, "high") for number in range(10)), *later]:
        goodput.requested_at = now
        goodput.on_segment(Segment("audio", 2, number), 8000, now)
        goodput.on_segment(Segment(track, 2, number), 400_000 if track == "high" else 40_000, now)
        slow.append((kbps := goodput.measure(now)) is not None and goodput.is_slow(kbps))
    return any(slow)


@pytest.mark.parametrize("back_at", [11, 12, 17, 30])
def test_session_that_another_node_has_served_for_a_while_is_not_slow(back_at):
    assert not is_ever_slow((2 * number, number, "high") for number in range(back_at, 40))


def test_session_that_has_waited_as_long_for_one_segment_is_slow():
    assert is_ever_slow([(34, 10, "high")])


def test_session_that_returns_at_a_low_bitrate_is_slow():
    assert is_ever_slow((2 * number, number, "low") for number in range(17, 22))
