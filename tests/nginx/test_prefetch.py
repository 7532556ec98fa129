"""For which streams nginx fetches the newest segment before viewers request it."""

import pytest

from edge.nginx.prefetch import SegmentRequests


@pytest.mark.parametrize(("viewers", "is_high"), [(2, False), (10, True)])
def test_demand_is_high_while_several_viewers_watch_a_rendition(viewers, is_high):
    demand = SegmentRequests()
    for now in range(0, 20, 2):
        demand.add("/live/v240/", viewers, now)
    assert demand.is_high("/live/v240/11.m4s?folder=a/b", 20) is is_high
    assert not demand.is_high("/live/v720/11.m4s", 20)
    assert not demand.is_high("/live/v240/11.m4s", 40)
