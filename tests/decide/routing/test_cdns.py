"""Which new sessions get another CDN."""

import math
from dataclasses import replace

import msgspec
import pytest

from decide.views import node, view
from edge.config.cdns import Cdn
from edge.decide.routing.cdns import RESERVED_S, CdnQuery, CdnSelector, Membership, Need, viewers_max
from edge.model import Status, incarnation_of

URL = "https://cdn.example.com"


def cdn(name="backup", **fields):
    return Cdn(name=name, url=URL, **fields)


def send(selector, count, need=Need.OVERFLOW, members=1, now=0.0, service=""):
    """The names of the CDNs that so many viewers get."""
    chosen = [
        selector.choose(need, CdnQuery(f"viewer-{number}", service), Membership(members), now)
        for number in range(count)
    ]
    return [one.name for one in chosen if one]


def test_each_role_has_its_viewers():
    selector = CdnSelector(
        [cdn("failover", role="failover"), cdn("overflow"), cdn("half", role="share", percent=50)]
    )
    assert send(selector, 1, Need.OVERFLOW) == ["overflow"]
    assert send(selector, 1, Need.FAILOVER) == ["failover"]
    assert 400 < len(send(selector, 1000, Need.SHARE)) < 600
    assert send(CdnSelector([cdn("overflow")]), 1, Need.FAILOVER) == ["overflow"]
    assert send(CdnSelector([cdn("failover", role="failover")]), 1, Need.OVERFLOW) == []


def test_shares_do_not_overlap():
    selector = CdnSelector([cdn("a", role="share", percent=20), cdn("b", role="share", percent=80)])
    chosen = send(selector, 2000, Need.SHARE)
    assert len(chosen) == 2000
    assert 300 < chosen.count("a") < 500


@pytest.mark.parametrize("members", [1, 3, 8])
def test_all_members_together_stay_below_the_bound(members):
    selectors = [CdnSelector([cdn(max_mbps=100, viewer_kbps=1000)]) for _ in range(members)]
    sent = sum(len(send(selector, 200, members=members)) for selector in selectors)
    assert 100 - members < sent <= 100
    assert all(selector.states[0].missed["full"] for selector in selectors)


def test_a_viewer_counts_once_and_until_the_session_ends():
    selector = CdnSelector([cdn(max_mbps=2, viewer_kbps=1000, session_s=60)])
    assert len(send(selector, 3)) == 2
    assert len(send(selector, 2, now=59.0)) == 2  # the same viewers again
    assert selector.states[0].viewers(59.0) == 2
    assert selector.states[0].viewers(60.0) == 0


def test_an_unhealthy_cdn_gets_nobody():
    selector = CdnSelector([cdn("a"), cdn("b")])
    selector.states[0].on_check(healthy=False)
    assert send(selector, 1) == ["a"]  # one failure may be chance
    selector.states[0].on_check(healthy=False)
    assert send(selector, 1) == ["b"]
    selector.states[0].on_check(healthy=True)
    assert send(selector, 1) == ["a"]


def test_a_cdn_gets_only_viewers_of_its_services():
    selector = CdnSelector([cdn(services=("live",))])
    assert send(selector, 1, service="vod") == []
    assert send(selector, 1, service="live") == ["backup"]


def test_a_changed_cdn_keeps_its_viewers():
    selector = CdnSelector([cdn(max_mbps=2, viewer_kbps=1000)])
    send(selector, 2)
    selector.replace([cdn("new"), cdn(max_mbps=3, viewer_kbps=1000)])
    assert selector.states[1].viewers(0.0) == 2
    assert selector.states[1].cdn.max_mbps == 3


def test_each_load_limit_overflows_until_a_node_has_room_at_it():
    selector = CdnSelector([cdn()])
    assert selector.overflowing == set()
    selector.on_room(1.0, found=False)
    selector.on_room(0.9, found=True)  # of recordings, which are refused earlier
    assert selector.overflowing == {1.0}
    selector.on_room(1.0, found=True)
    assert selector.overflowing == set()


def test_members_that_cannot_be_reached_keep_their_part_of_the_bound():
    nodes = [node("a"), node("b", status=Status.UNREACHABLE), node("c", status=Status.LEFT)]
    assert Membership.of(view(*nodes), 5.0) == (2, math.inf)


def test_a_node_that_joins_gets_its_part_little_by_little():
    old, new = node("old"), node("new")
    new = replace(new, member=msgspec.structs.replace(new.member, incarnation=incarnation_of(1000)))
    assert Membership.of(view(old, new, me="old"), 1000.0).joined_s == math.inf
    joined = Membership.of(view(old, new, me="new"), 900.0)
    one = cdn(max_mbps=80, viewer_kbps=1000, session_s=3600)
    assert viewers_max(one, joined) == 10
    assert viewers_max(one, joined._replace(joined_s=7200.0)) == 40


def test_steered_players_would_stay_within_the_bound_if_all_nodes_failed():
    shards = [f"zone/{number}" for number in range(1000)]

    def named(**fields):
        selector = CdnSelector([cdn(**fields)])
        return sum(bool(selector.fallbacks(shard, 1600, Membership(2), 0.0)) for shard in shards)

    assert named() == 1000
    assert 200 < named(max_mbps=400, viewer_kbps=1000) < 300  # a quarter of the viewers
    assert named(role="failover") == 1000
    assert named(role="share", percent=5) == 0
    assert named(signing="akamai", signing_key_file="key") == 0  # segments would have no token


def test_room_that_is_reserved_for_followers_counts_towards_the_bound_until_it_is_free():
    selector = CdnSelector([Cdn(name="a", url="https://a.example.com", max_mbps=1000, viewer_kbps=1000)])
    [state] = selector.states
    reserved = sum(state.reserve(math.inf, Membership(), 0.0).viewers for _ in range(200))
    assert 400 < reserved <= 500

    def sent(now):
        queries = (CdnQuery(f"{now} {number}") for number in range(1000))
        return sum(selector.choose(Need.OVERFLOW, query, Membership(), now) is not None for query in queries)

    assert (sent(1.0), sent(RESERVED_S)) == (1000 - reserved, reserved)
