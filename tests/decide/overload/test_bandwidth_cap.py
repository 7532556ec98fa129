"""The bitrate cap of a node that cannot send what its viewers want."""

from itertools import pairwise

import pytest

from edge.config import MonsoonConfig
from edge.decide.overload.bandwidth_cap import BandwidthCap, LinkUse

LADDER = (300, 700, 1500, 3000, 6000)


class Node:
    """A node whose viewers play the highest rendition that their screens and the cap allow."""

    def __init__(self, bandwidth_kbps, capacity=1000, ladder=LADDER, link_kbps=1e12, **config):
        self.cap = BandwidthCap(MonsoonConfig(**config), bandwidth_kbps)
        self.link_kbps = link_kbps
        self.capacity, self.ladder, self.now, self.kbps = capacity, ladder, 0.0, 0

    def serve(self, screens, for_s, **usage):
        """Returns the highest rendition that was played in each half second."""
        played = []
        for _ in range(int(2 * for_s)):
            top = max([one for one in self.ladder if one <= (self.cap.kbps or 1e9)], default=self.ladder[0])
            self.kbps = min(self.link_kbps, sum(min(one, top) for one in screens))
            self.now += 0.5
            self.cap.update(LinkUse(len(screens), self.kbps, self.capacity, **usage), self.now)
            played.append(min(top, max(screens, default=0)))
        return played


def test_a_full_node_needs_no_cap():
    node = Node(300_000)
    assert set(node.serve([3000] * 105, 120)) == {3000}


def test_many_viewers_need_no_cap_while_there_is_bandwidth():
    node = Node(1_000_000, capacity=100)
    assert set(node.serve([3000] * 200, 60)) == {3000}
    assert node.cap.kbps is None


def test_a_burst_of_starting_players_needs_no_cap():
    node = Node(300_000)
    node.serve([3000] * 80, 30)
    node.serve([6000] * 80, 3)
    assert set(node.serve([3000] * 80, 30)) == {3000}


@pytest.mark.parametrize("node", [Node(300_000), Node(0, capacity=100)], ids=["bandwidth", "viewers"])
def test_viewers_lose_one_rendition_at_130_percent_and_get_it_back(node):
    node.serve([3000] * 90, 30)
    assert node.serve([3000] * 130, 10)[-1] == 1500
    assert node.cap.load == pytest.approx(1.3)
    node.serve([3000] * 90, 11)
    assert node.cap.kbps is None


def test_the_cap_rises_if_most_viewers_use_less_than_their_share():
    node, screens = Node(100_000), [700] * 80 + [6000] * 12
    played = node.serve(screens, 600)
    assert 700 in played
    assert max(set(played[-600:]), key=played[-600:].count) == 3000


def test_attempts_to_raise_the_cap_become_rare():
    played = Node(300_000).serve([3000] * 130, 1800)[1800:]
    assert played.count(1500) > 0.95 * len(played)
    assert sum(before != after for before, after in pairwise(played)) <= 6


def knowing_node(lowest_kbps=300, highest_kbps=3000, **options):
    """It has room for 100 viewers at 3000 kbit/s, and has served their multivariant playlist."""
    node = Node(300_000, **options)
    node.cap.set_renditions(lowest_kbps, highest_kbps)
    return node


def test_there_is_room_until_the_lowest_rendition_fills_the_bandwidth():
    node = knowing_node()
    for viewers in (50, 200, 400, 820):
        node.serve([3000] * viewers, 15)
        assert (node.cap.viewers, node.cap.viewers_max) == pytest.approx((100, 825))
        assert node.kbps < 300_000
    assert set(node.serve([3000] * 750, 600)) == {300}
    assert node.serve([3000] * 50, 11)[-1] == 3000


def test_a_crowd_is_noticed_although_its_players_adapt_to_the_full_link():
    node = knowing_node(link_kbps=220_000)
    for viewers in range(20, 220, 20):
        node.serve([3000] * viewers, 1)
    assert node.cap.viewers == pytest.approx(100, rel=0.05)
    assert node.cap.kbps < 1500


@pytest.mark.parametrize(("ladder", "fitting"), [((240, 3000), 1015), ((400, 3000), 629)])
def test_the_true_bitrate_counts_once_all_are_at_the_lowest(ladder, fitting):
    node = knowing_node(ladder=ladder)
    node.serve([3000] * 650, 60)
    assert node.cap.viewers_max == pytest.approx(fitting, rel=0.01)


def test_an_audience_that_grows_slowly_past_a_full_link_is_noticed():
    node = knowing_node(link_kbps=280_000)
    for viewers in range(90, 115, 2):
        node.serve([3000] * viewers, 120)
    assert node.cap.load == pytest.approx(1.14)
    assert node.cap.kbps


def test_a_full_link_does_not_pass_for_modest_viewers():
    """At so low a bitrate, bodies are only 83% of what a link carries."""
    node = knowing_node(195, ladder=(195, 3000), link_kbps=0.83 * 300_000)
    node.serve([3000] * 1300, 60)
    assert node.cap.viewers_max < 1300


def test_no_room_is_promised_for_long_if_players_follow_no_cap():
    node = knowing_node(ladder=(3000,), link_kbps=285_000)
    node.serve([3000] * 130, 120)
    assert node.cap.viewers_max < 130


@pytest.mark.parametrize(("config", "fitting"), [({"ladder_kbps": 1500}, 200), ({"level_max": 2}, 375)])
def test_an_operators_lowest_bitrate_stays_a_limit(config, fitting):
    node = knowing_node(**config)
    node.serve([3000] * fitting, 120)
    assert node.cap.viewers_max <= fitting


def test_without_caps_the_present_bitrate_counts():
    node = knowing_node()
    assert set(node.serve([1500] * 300, 30, may_cap=False)) == {1500}
    assert node.cap.viewers == node.cap.viewers_max == 200


@pytest.mark.parametrize(("growth", "played"), [(1.0, 3000), (1.1, 1500)])
def test_bitrates_fall_ahead_of_a_growing_audience(growth, played):
    assert knowing_node().serve([3000] * 90, 15, growth=growth)[-1] == played


def test_a_rendition_that_few_want_leads_to_no_cap():
    node = knowing_node(highest_kbps=16_000)
    assert set(node.serve([700] * 150 + [6000], 180)) == {6000}
    assert node.cap.viewers > 400


def test_viewers_who_begin_at_a_low_bitrate_do_not_pass_for_modest():
    node = Node(300_000)
    node.serve([300], 1)
    node.cap.set_renditions(300, 3000)
    for viewers in range(20, 220, 20):
        node.serve([300] * viewers, 1)
    assert node.cap.viewers == pytest.approx(100, rel=0.05)


def test_a_small_shortage_that_players_absorb_needs_no_cap():
    assert set(knowing_node().serve([3000] * 20 + [1500] * 110, 300)) == {3000}


def test_a_download_is_forgotten():
    node = knowing_node(ladder=(3000, 300_000))
    node.serve([300_000, 3000], 60)
    node.serve([3000] * 80, 30)
    assert (node.cap.kbps, node.cap.viewers) == (None, pytest.approx(100, rel=0.01))


def test_the_cap_is_never_below_half_of_the_setting():
    node = Node(10_000)
    node.serve([3000] * 100, 60)
    assert node.cap.kbps == MonsoonConfig().playable_kbps / 2
    node.serve([], 11)
    assert node.cap.kbps is None


def test_the_cap_is_never_below_that_of_the_highest_allowed_level():
    node = knowing_node(level_max=1)
    node.serve([3000] * 800, 60)
    assert node.cap.kbps == 800


def test_the_capacity_does_not_follow_a_single_viewer():
    node = Node(600_000)
    node.cap.set_renditions(300, 6000)
    for screens in ([], [9000], [700], [300, 3000], []):
        node.serve(screens, 30)
        assert node.cap.viewers == 100


def test_a_link_with_far_too_many_viewers_offers_no_room_for_more():
    node = Node(32_000, link_kbps=29_000)
    node.cap.set_renditions(300, 6000)
    node.serve([6000] * 170, 60)  # each gets 170 kbit/s
    assert node.cap.viewers_max == pytest.approx(88)
