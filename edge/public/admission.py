"""The phase `admit`: whether a viewer gets the playlist that begins a session, and how it is edited for them.

A session begins with a multivariant playlist or an MPD. `edge.decide.routing.sessions` says where it plays. If that is
elsewhere, the viewer gets there in one of three ways: by content steering after a start at this node, by a redirect,
or by a mark in the URIs of the media.

Requests for media playlists and segments belong to sessions that were admitted already, and do not come here.
"""

import time
from dataclasses import dataclass
from typing import Any

from edge.decide.routing.cdns import Need
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.decide.routing.sessions import AtNode, AtZone, Here, Reason, Refused, Session, Way, room_for_start
from edge.http.keys import without_directives
from edge.http.request import Request, client_name
from edge.http.response import FULL, Lease, Response, count, text_response
from edge.net.text import printable
from edge.public.overload.caps import CapEnforcer
from edge.public.overload.protection import Overload
from edge.public.playlists.session_start import Admission, SessionStart
from edge.public.routing.cdns import CdnAnswer
from edge.public.routing.redirects import Routes
from edge.public.routing.route_query import mark_as_moved, place_in_query, was_just_moved
from edge.public.routing.shards import is_reload
from edge.public.routing.steering import SteeringApi
from edge.state.places import UNKNOWN_PLACE

_FIRST_FOLLOWERS_MAX = 10


@dataclass(slots=True)
class Sessions:
    """Admission of sessions on one node."""

    overload: Overload
    enforcer: CapEnforcer
    routes: Routes
    steering: SteeringApi
    redirected: int = 0  # new sessions that this full node has sent to another one

    async def admit(self, request: Request, start: SessionStart) -> Admission | Response:
        """How a multivariant playlist or an MPD is to be edited, or a redirect or refusal in its place.

        Conditional requests need admission too: the player has the playlist from an earlier session.
        """
        target = without_directives(request.key.target)
        if start.ladder:
            self.overload.ladders.learn(target, start.ladder)
        has_share = Need.SHARE in self.routes.cdn_needs
        found: Admission | Response = Admission()
        if request.method == "GET":
            is_new = not self.is_watching(request)
            admit = self._admit_routed if request.is_routed else self._admit_direct
            found = admit(request, start, is_new=is_new)
            if has_share and not (
                is_new or is_reload(request) or (request.relay and request.relay.is_watching)
            ):
                found.lease = None  # a worker would give it to new viewers, who may belong to another CDN
            if start.is_shared and (is_new or not start.is_reloaded):
                self._count_start(request, target, found.lease)
            if is_new and start.range_kbps and isinstance(found, Admission):
                self._count_renditions(request, target, start.range_kbps, found.lease)
            if self.routes.cdns:
                self.routes.cdns.limit_lease(request, found.lease)
        if isinstance(found, Admission):
            found.is_personal = has_share
            if start.ladder:
                found.listed_kbps = self.enforcer.listed_kbps(request)
            if start.is_steerable and not found.steering:
                found.steering = self.steering.plan(request, start.format, chosen=found.node)
        return found

    def send_elsewhere(self, request: Request) -> Response:
        """A redirect to a node or CDN with room, or else the refusal, for a session that this node has no time for."""
        found = self.routes.begin(request, self._session(request, Way.TURNED_AWAY))
        if isinstance(found, AtNode):
            return self._redirect(request, found.answer)
        assert isinstance(found, CdnAnswer | Refused)
        return self._not_at_a_node(found)

    def is_watching(self, request: Request) -> bool:
        """Whether the viewer of a request has a session here, or has been admitted by another node."""
        if (request.relay and request.relay.is_watching) or is_reload(request):
            return True
        return self.overload.traffic.is_watching(request.viewer, time.monotonic())

    def refusals(self) -> dict[str, int]:
        """How many requests were refused: for a new session (`full`), and for a bitrate (`capped`)."""
        return {FULL: self.routes.refused, "capped": self.enforcer.refused}

    def status(self) -> dict[str, Any]:
        """The load of this node, for `/v1/quality`."""
        judge = self.overload.judge
        return {
            "viewers": self.overload.traffic.viewer_count(time.monotonic()),
            "capacity": judge.capacity.viewers,
            "binding": judge.capacity.limit.value,
            "capacity_max": judge.capacity_max.viewers,
            "binding_max": judge.capacity_max.limit.value,
            "refused": self.refusals(),
            "sent_on": self.redirected,
        }

    def _admit_direct(self, request: Request, start: SessionStart, *, is_new: bool) -> Admission | Response:
        """For a playlist that is requested from this node, which keeps the viewer if it has room."""
        match found := self.routes.begin(request, self._session(request, Way.DIRECT, is_new=is_new)):
            case Here(Reason.ROOM, followers_max):
                self._count_viewer(request)
                return Admission(Lease(viewers_max=followers_max, starts_session=True))
            case Here(reason):
                if reason is Reason.RUNNING and not request.relay:  # otherwise a worker counts them
                    self._count_viewer(request)
                return Admission(Lease())
            case AtZone(node):
                return Admission(self.routes.lease_for(node))
            case AtNode(answer):
                return self._start_before_move(request, start, answer) or self._redirect(request, answer)
            case _:
                return self._not_at_a_node(found)

    def _admit_routed(self, request: Request, start: SessionStart, *, is_new: bool) -> Admission | Response:
        """For a playlist at `/v1/route/<path>`, where routing chooses the node."""
        routes = self.routes
        has_node = request.marks and request.marks.node
        if has_node or not (is_new or self._may_be_routed_again(request, start)):
            return Admission(Lease())
        match found := routes.begin_routed(request, is_new=is_new):
            case Refused(Reason.NO_NODE):  # this node has the playlist, so it is better than none
                return Admission(Lease())
            case CdnAnswer() | Refused():
                return self._not_at_a_node(found)
        if started := self._start_before_move(request, start, found):
            return started
        if redirect := routes.move_session(request, found, is_markable=start.is_markable):
            return redirect
        needs_mark = start.is_markable and found.url != routes.zone_url
        return Admission(routes.lease_for(found.node), found.node if needs_mark else "")

    def _may_be_routed_again(self, request: Request, start: SessionStart) -> bool:
        """Whether a viewer who is watching already gets a node again, when they reload the playlist.

        At a zone address they stay, unless their query names a place or they live in another zone. Such a guest may be
        known here only because of an earlier start.
        """
        if not start.is_markable:
            return False
        if not self.routes.zone_url or place_in_query(request.query) != UNKNOWN_PLACE:
            return True
        return start.can_move and self.steering.enabled and self._is_guest(request)

    def _session(self, request: Request, way: Way, *, is_new: bool = True) -> Session:
        zone, _ = self.enforcer.place_of(request)
        return Session(
            way,
            RouteQuery(request.path, zone, viewer=request.viewer),
            is_new,
            self.overload.priority_of(without_directives(request.key.target)),
            is_proxied=request.is_proxied,
            was_just_moved=was_just_moved(request.query),
            cdns=self.routes.cdn_needs,
        )

    def _start_before_move(
        self, request: Request, start: SessionStart, chosen: RouteAnswer
    ) -> Admission | None:
        """Admit a viewer until they are steered to the `chosen` zone address; None if that is not possible."""
        routes = self.routes
        if not start.can_move or chosen.url == routes.zone_url or routes.is_at_own_url(request):
            return None
        now = time.monotonic()
        view = routes.router.table(now).view
        priority = self.overload.priority_of(without_directives(request.key.target))
        here = room_for_start(
            routes.this_node(now), view, chosen.node, priority, is_guest=self._is_guest(request)
        )
        other = view.node(chosen.node)
        if here is None or other is None:
            return None
        if (steering := self.steering.plan(request, start.format, other.member)) is None:
            return None
        self._count_viewer(request)
        if lease := routes.lease_for(chosen.node):
            lease.viewers_max = min(lease.viewers_max, here.followers_max)
            lease.starts_session = True
        return Admission(lease, steering=steering)

    def _is_guest(self, request: Request) -> bool:
        """Whether the viewer lives in another zone, and that has nodes."""
        table = self.routes.router.table(time.monotonic())
        me = table.view.me
        zone = self.routes.locator.place(request, place_in_query(request.query)).zone
        return me is not None and zone != me.member.zone and table.has_nodes(zone)

    def _not_at_a_node(self, found: CdnAnswer | Refused) -> Response:
        return self.routes.refuse(found) if isinstance(found, Refused) else found.redirect()

    def _redirect(self, request: Request, chosen: RouteAnswer) -> Response:
        """Away from this full node. The mark in the query keeps the next node from redirecting the viewer again."""
        query = mark_as_moved(request.query) or request.query
        headers = {
            "Location": f"{chosen.url}{request.path_at_nodes}?{query}",
            "Edge-Route": printable(f"{chosen.node}; this node is full; {chosen.reason}"),
        }
        redirect = text_response(302, "", headers)
        redirect.lease = self.routes.lease_for(chosen.node, node_url=chosen.url)
        count(redirect, self._count_redirected)
        return redirect

    def _count_redirected(self, sessions: int) -> None:
        self.redirected += sessions

    def _count_viewer(self, request: Request) -> None:
        self.overload.traffic.add_viewer(request.viewer, request.address, time.monotonic())

    def _count_start(self, request: Request, target: str, lease: Lease | None) -> None:
        """Count a session for the popularity of its stream. One that is sent elsewhere counts too."""
        # A query may be a token, which one client sends with many session ids.
        client = client_name(request.address, request.user_agent) if "?" in target else request.viewer

        def add(sessions: int) -> None:
            self.overload.traffic.record_starts(target, time.monotonic(), sessions, client)

        lacks_clients = self.overload.traffic.record_starts(target, time.monotonic(), 1, client)
        if lease:
            lease.counters += (add,)
            if lacks_clients:  # followers have no names here, so further leaders must show that they differ
                lease.viewers_max = min(lease.viewers_max, _FIRST_FOLLOWERS_MAX)

    def _count_renditions(
        self, request: Request, target: str, range_kbps: tuple[int, int], lease: Lease | None
    ) -> None:
        start = self.overload.session_bitrates.add(request.address, range_kbps, time.monotonic(), target)
        if lease:
            lease.counters += (start.add_followers,)
