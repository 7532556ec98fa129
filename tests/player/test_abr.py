import pytest

from edge.player.abr import Throughput, choose_bitrate, highest_for_screen

BITRATES = (300.0, 800.0, 1600.0, 2800.0)


def test_one_fast_segment_hardly_changes_the_throughput():
    throughput = Throughput()
    assert throughput.kbps is None
    for _ in range(4):
        throughput.add(125_000, 1.0)
    throughput.add(125_000, 0.001)
    assert throughput.kbps == pytest.approx(1250, rel=0.01)


@pytest.mark.parametrize(
    ("current", "kbps", "buffered", "expected"),
    [
        (0, None, 0.0, 0),  # unknown throughput
        (0, 5000.0, 3.0, 1),  # one step up at a time
        (0, 5000.0, 1.5, 0),  # up only with two buffered segments
        (3, 1200.0, 3.0, 1),  # down at once: 80% of 1200 is enough for 800
        (3, 1200.0, 0.5, 0),  # only half of it with less than one buffered segment
        (3, 10.0, 3.0, 0),  # never below the lowest
        (7, 9000.0, 3.0, 3),  # there are fewer bitrates than before
    ],
)
def test_choice_of_bitrate(current, kbps, buffered, expected):
    assert choose_bitrate(BITRATES, current, kbps, buffered) == expected


def test_screen_sizes_cover_all_bitrates():
    assert [highest_for_screen(rank, 6, 3) for rank in range(6)] == [0, 0, 1, 1, 2, 2]
    assert [highest_for_screen(rank, 2, 5) for rank in range(2)] == [2, 4]
    assert highest_for_screen(0, 1, 1) == 0
