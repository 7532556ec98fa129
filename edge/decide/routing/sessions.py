"""Where does this session begin? `where_to_begin` answers: here, at a zone or node, at another CDN, or nowhere.

A new session takes the first of these that is possible:

1. Another CDN, if the viewer belongs to that CDN's fixed share.
2. If there is a CDN for overflow: a node with room at the bitrates that viewers want, and else that CDN.
3. A node with room at the fair share of the cluster's bandwidth.
4. A node with room at the lowest bitrate.
5. Nowhere: it is refused.

Among the nodes with room, the one that the viewer has asked comes first. At `/v1/route`, that is the one that routing
has chosen. A node has room if its viewers, with one more, stay within `admission.safe_load` times its capacity.

Nothing here counts a viewer or builds a response: `edge.public.routing.redirects` acts on the answer. Viewers can also
be refused for their token or country (`edge.public.authorization`), and by monsoon mode (`edge.public.shedding`).
"""

from collections.abc import Container
from enum import Enum, auto
from typing import NamedTuple

from edge.config import AdmissionConfig
from edge.decide.overload import thresholds
from edge.decide.overload.admission import Priority, followers_max, has_room, load_limit, node_has_room
from edge.decide.overload.fair_share import LOWEST_KBPS, WANTED_KBPS, Offer
from edge.decide.overload.policy import is_last_resort
from edge.decide.routing.cdns import HYSTERESIS, Need
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.decide.routing.router import RoomSearch, Router
from edge.decide.routing.table import RoutingTable
from edge.decide.routing.zone_address import sharing_address
from edge.model import Load
from edge.state.view import ClusterView


class Way(Enum):
    """How a viewer has come."""

    DIRECT = auto()
    """They request the playlist from this node."""
    ROUTED = auto()
    """They ask `/v1/route` for a node."""
    TURNED_AWAY = auto()
    """As `DIRECT`, but more sessions arrive than this node has time to begin."""


class Session(NamedTuple):
    """A viewer who wants to play."""

    way: Way
    query: RouteQuery  # their path and place
    is_new: bool = True  # False: they have been admitted before, and are never refused for lack of room
    priority: Priority = Priority.LIVE
    chosen: RouteAnswer | None = None  # by routing, for `Way.ROUTED`; None: no node takes new viewers
    is_proxied: bool = True  # a proxy can give their requests to any node of this zone address
    was_just_moved: bool = False  # by another node; a second redirect could become a loop
    cdns: frozenset[Need] = frozenset()  # the needs for which another CDN may take them


class ThisNode(NamedTuple):
    """What a node knows of itself sooner than its view of the cluster does."""

    admission: AdmissionConfig
    load: Load  # its last report
    viewers: int = 0
    level: int = 0  # of monsoon mode
    fair_kbps: float = LOWEST_KBPS
    zone_url: str = ""  # its zone address, if it has one
    overflowing: Container[float] = ()  # the load limits at which the last session has found no room


class Reason(Enum):
    """Why a session begins where it does, or not at all."""

    RUNNING = auto()
    """It has been admitted before."""
    UNCHECKED = auto()
    """`admission.enabled` is false."""
    ROOM = auto()
    """The node has room."""
    FULL = auto()
    """No node has room at any bitrate, and no other CDN takes it. After a redirect, only this zone address counts."""
    NO_NODE = auto()
    """No node takes viewers at all, and no other CDN takes it."""


class Here(NamedTuple):
    """At this node."""

    reason: Reason
    followers_max: int = 0  # for `Reason.ROOM`: how many more viewers may get the same answer


class AtZone(NamedTuple):
    """At this zone address, without a redirect: its proxy will give the viewer's requests to a node with room."""

    node: str
    reason: Reason = Reason.ROOM


class AtNode(NamedTuple):
    """At the node or zone address of an answer. For `Way.ROUTED`, that may be this one."""

    answer: RouteAnswer
    router: Router  # that has given the answer, and has to count the viewer
    reason: Reason


class AtCdn(NamedTuple):
    """At another CDN. If none takes this viewer, ask again without that need in `Session.cdns`."""

    reason: Need


class Refused(NamedTuple):
    """Nowhere."""

    reason: Reason


Start = Here | AtZone | AtNode | AtCdn | Refused


def where_to_begin(session: Session, node: ThisNode, router: Router, now: float) -> Start:
    """Decide where a session begins, by the list in the module's docstring. Only the arguments count."""
    if session.way is Way.ROUTED and session.chosen is None:
        if Need.FAILOVER in session.cdns:
            return AtCdn(Need.FAILOVER)
        # Routing also chooses none if all nodes are far too full. Then the search for room decides.
        has_nodes = any(other.takes_viewers for other in router.table(now).view.nodes)
        if not (has_nodes and session.is_new and node.admission.enabled):
            return Refused(Reason.NO_NODE)
    if not session.is_new:
        return _as_asked(session, router, Reason.RUNNING)
    if session.way is not Way.TURNED_AWAY:  # one that was turned away must find room elsewhere
        if Need.SHARE in session.cdns:
            return AtCdn(Need.SHARE)
        if not node.admission.enabled:
            return _as_asked(session, router, Reason.UNCHECKED)

    limit = session_limit(session, node)
    # Nodes offer less room to viewers of other zones, unless the viewer's zone has no nodes.
    zone = session.query.zone if router.table(now).has_nodes(session.query.zone) else ""
    if Need.OVERFLOW in session.cdns:
        # Once viewers overflow, nodes need some more room to get them back. Otherwise viewers would alternate.
        lowered = limit * (1 - HYSTERESIS) if limit in node.overflowing else limit
        search = RoomSearch(lowered, Offer(WANTED_KBPS, zone))
        return _find_room(session, node, router, search, now) or AtCdn(Need.OVERFLOW)
    # A node admits viewers up to `limit` times its capacity. With this offer, each of them still gets the fair share.
    fair_kbps = node.fair_kbps * limit
    offers_kbps = (LOWEST_KBPS,) if fair_kbps == LOWEST_KBPS else (fair_kbps, LOWEST_KBPS)
    for kbps in offers_kbps:
        if start := _find_room(session, node, router, RoomSearch(limit, Offer(kbps, zone)), now):
            return start
    return Refused(Reason.FULL)


def session_limit(session: Session, node: ThisNode) -> float:
    """The load up to which nodes admit a session. This node's level lowers it only for a viewer who asks to be here."""
    level = node.level if session.way is Way.DIRECT else 0
    return load_limit(session.priority, node.admission.safe_load, level)


def room_for_start(
    node: ThisNode, view: ClusterView, chosen: str, priority: Priority, *, is_guest: bool
) -> Here | None:
    """Whether this node can serve the first seconds of a session that is to play at the `chosen` node of another zone.

    That saves the four round trips of a redirect. Content steering then moves the player. A viewer `is_guest` if they
    live in another zone; otherwise they are this zone's overflow.
    """
    me = view.me
    other = view.node(chosen)
    if not (me and me.load and other):
        return None
    if not me.takes_viewers or is_last_resort(me) or me.level >= thresholds.RESTRICTED_LEVEL:
        return None
    load = me.load.value
    if not is_guest:
        capacity = min(int(thresholds.START_LOAD * Offer(node.fair_kbps).capacity(load)), load.viewers_max)
    elif other.ratio < thresholds.GUEST_START_LOAD:
        # The chosen node counts these viewers only when they arrive, so it needs room to spare.
        capacity = int(thresholds.GUEST_START_LOAD * load.capacity)
    else:
        return None
    return _here_if_room(node.viewers, capacity, load_limit(priority, node.admission.safe_load))


def _as_asked(session: Session, router: Router, reason: Reason) -> Here | AtNode:
    """Where a session begins if room does not matter."""
    return AtNode(session.chosen, router, reason) if session.chosen else Here(reason)


def _find_room(
    session: Session, node: ThisNode, router: Router, search: RoomSearch, now: float
) -> Here | AtZone | AtNode | None:
    """A node with room on the terms of a search, if there is one."""
    table = router.table(now)
    chosen = session.chosen
    if chosen is None:  # the viewer has requested the playlist from this node, or routing has found none
        if session.way is Way.DIRECT and (start := _without_redirect(session, node, table, search)):
            return start
        return None if session.was_just_moved else _nearest(session, router, search, now)

    # Routing has chosen that node for its capacity at the wanted bitrates, so its choice holds only for these.
    at_wanted = search._replace(offer=Offer(WANTED_KBPS, search.offer.zone))
    if _has_room(table, chosen.node, at_wanted):
        found: AtNode | None = AtNode(chosen, router, Reason.ROOM)
    else:
        found = _nearest(session, router, search._replace(with_this_node=True), now)
    # Without a proxy, a viewer who is kept at the zone address stays with this very node.
    stays_here = found and found.answer.url == node.zone_url and not session.is_proxied
    if stays_here and not _has_room(table, table.view.self_name, search):
        return _nearest(session, router, search, now)
    return found


def _without_redirect(
    session: Session, node: ThisNode, table: RoutingTable, search: RoomSearch
) -> Here | AtZone | None:
    """This node if it has room, or else one with room behind the same proxy."""
    capacity = search.offer.capacity(node.load, table.view.own_zone, has_arrived=True)
    if here := _here_if_room(node.viewers, capacity, search.limit):
        return here
    if not session.is_proxied:
        return None
    for other in sharing_address(table.view):
        if other.takes_viewers and not is_last_resort(other) and _has_room(table, other.name, search):
            return AtZone(other.name)
    return None


def _nearest(session: Session, router: Router, search: RoomSearch, now: float) -> AtNode | None:
    """The node that routing chooses among those with room."""
    restricted = router.restricted_to(search)
    answer = restricted.table(now).route(session.query)
    return AtNode(answer, restricted, Reason.ROOM) if answer else None


def _here_if_room(viewers: int, capacity: int, limit: float) -> Here | None:
    if not has_room(viewers, capacity, limit):
        return None
    return Here(Reason.ROOM, followers_max(viewers, capacity, limit))


def _has_room(table: RoutingTable, name: str, search: RoomSearch) -> bool:
    """Whether a node has room, with the viewers who are on their way there."""
    node = table.view.node(name)
    pending = table.pending.get(name, 0)
    return node is None or node_has_room(search.offer.applied_to(node), pending, search.limit)
