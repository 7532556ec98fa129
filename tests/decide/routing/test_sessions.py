"""Where a session begins."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.views import node, view
from edge.config import AdmissionConfig
from edge.decide.overload.admission import Priority
from edge.decide.routing.cdns import Need
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.router import Router
from edge.decide.routing.sessions import (
    AtCdn,
    AtNode,
    AtZone,
    Here,
    Reason,
    Refused,
    Session,
    ThisNode,
    Way,
    where_to_begin,
)
from edge.model import ZONE_URL_TAG

QUERY = RouteQuery("/live/main.m3u8", "pune")
ZONE_URL = "http://pune.example"
OVERFLOW = frozenset({Need.OVERFLOW, Need.FAILOVER})


def begin(way, here, sibling, far, *, zone_url="", health=100, enabled=True, overflowing=(), **session):
    """At `pune-0`, in a cluster of three nodes for 100 viewers each. Returns the answer, and the router."""
    tags = {ZONE_URL_TAG: zone_url} if zone_url else {}
    me = node("pune-0", here, capacity=100, health=health, zone="pune", tags=tags)
    cluster = view(
        me,
        node("pune-1", sibling, capacity=100, health=health, zone="pune", tags=tags),
        node("delhi-0", far, capacity=100, health=health, zone="delhi"),
    )
    router = Router(lambda: cluster)
    chosen = router.table(0).route(QUERY) if way is Way.ROUTED else None
    this = ThisNode(
        AdmissionConfig(enabled=enabled), me.load.value, here, zone_url=zone_url, overflowing=overflowing
    )
    return where_to_begin(Session(way, QUERY, chosen=chosen, **session), this, router, 0), router


def where(*args, **named):
    """As `begin`, with the name of the node in place of an `AtNode`."""
    start, _ = begin(*args, **named)
    return start.answer.node if isinstance(start, AtNode) else start


@pytest.mark.parametrize(
    ("way", "viewers", "named", "expected"),
    [
        (Way.DIRECT, (10, 0, 0), {}, Here(Reason.ROOM, 1)),
        (Way.DIRECT, (99, 0, 0), {}, Here(Reason.ROOM, 0)),
        (Way.DIRECT, (100, 50, 0), {}, "pune-1"),
        (Way.DIRECT, (100, 100, 0), {}, "delhi-0"),
        (Way.DIRECT, (100, 100, 100), {}, Refused(Reason.FULL)),
        (Way.DIRECT, (100, 0, 0), {"was_just_moved": True}, Refused(Reason.FULL)),
        (Way.DIRECT, (90, 90, 90), {"priority": Priority.VOD}, Refused(Reason.FULL)),
        (Way.DIRECT, (100, 50, 0), {"zone_url": ZONE_URL}, AtZone("pune-1")),
        (Way.DIRECT, (100, 50, 0), {"zone_url": ZONE_URL, "is_proxied": False}, "delhi-0"),
        (Way.DIRECT, (200, 0, 0), {"enabled": False}, Here(Reason.UNCHECKED)),
        (Way.TURNED_AWAY, (0, 50, 0), {}, "pune-1"),
        (Way.TURNED_AWAY, (0, 50, 0), {"cdns": frozenset({Need.SHARE})}, "pune-1"),
        (Way.ROUTED, (100, 50, 0), {}, "pune-1"),
        (Way.ROUTED, (100, 100, 100), {}, Refused(Reason.FULL)),
        (Way.ROUTED, (100, 50, 0), {"zone_url": ZONE_URL, "is_proxied": False}, "delhi-0"),
        (Way.ROUTED, (0, 0, 0), {"health": 0}, Refused(Reason.NO_NODE)),
        (Way.ROUTED, (0, 0, 0), {"health": 0, "cdns": OVERFLOW}, AtCdn(Need.FAILOVER)),
        (Way.ROUTED, (0, 0, 0), {"cdns": frozenset({Need.SHARE})}, AtCdn(Need.SHARE)),
        (Way.DIRECT, (100, 100, 100), {"cdns": OVERFLOW}, AtCdn(Need.OVERFLOW)),
        (Way.DIRECT, (98, 100, 100), {"cdns": OVERFLOW}, Here(Reason.ROOM, 0)),
        (Way.DIRECT, (98, 100, 100), {"cdns": OVERFLOW, "overflowing": {1.0}}, AtCdn(Need.OVERFLOW)),
    ],
)
def test_where_a_new_session_begins(way, viewers, named, expected):
    found = where(way, *viewers, **named)
    assert (type(found), found) == (type(expected), expected)


VIEWERS = st.tuples(*[st.integers(0, 200)] * 3)


@given(
    VIEWERS,
    st.sampled_from([Way.DIRECT, Way.ROUTED]),
    st.sampled_from(Priority),
    st.frozensets(st.sampled_from(Need)),
)
def test_a_running_session_is_never_refused_or_sent_to_another_cdn(viewers, way, priority, cdns):
    start, _ = begin(way, *viewers, is_new=False, priority=priority, cdns=cdns)
    assert start.reason is Reason.RUNNING


@given(VIEWERS, st.sampled_from([Way.DIRECT, Way.ROUTED]))
def test_a_new_session_is_refused_only_if_all_nodes_are_full(viewers, way):
    assert (where(way, *viewers) == Refused(Reason.FULL)) == (min(viewers) >= 100)


@pytest.mark.parametrize("way", Way)
def test_deciding_counts_no_viewer(way):
    _, router = begin(way, 100, 50, 0, zone_url=ZONE_URL, is_proxied=False)
    router.refresh()
    assert router.table(0).pending == {}
