"""The phase `admit`: which new sessions start on this node or elsewhere.

A session starts with a multivariant playlist or an MPD. A full node redirects the viewer to a node with capacity, and
refuses only if there is none at any bitrate (`fair_share`). A redirect to another zone costs four round
trips, so a zone address with room for the start serves it, and steers the viewer there afterwards.

Requests for media playlists and segments belong to sessions that were admitted already; they are never refused for lack
of capacity. Behind the proxy of a zone address, a session is admitted if any node of that address has room: the proxy
decides which of them get its requests.
"""

import random
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.config import AdmissionConfig
from edge.decide.overload.admission import (
    Priority,
    Session,
    admits,
    followers_max,
    has_capacity,
    load_limit,
    node_has_capacity,
    others_with_capacity,
    retry_after_s,
    start_capacity,
    with_capacity,
)
from edge.decide.overload.fair_share import LOWEST_KBPS, WANTED_KBPS, Offer
from edge.decide.overload.policy import is_last_resort
from edge.decide.routing.cdns import Need
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.decide.routing.router import Router
from edge.decide.routing.zone_address import sharing_address
from edge.http.cors import CORS, EXPOSE_HEADERS
from edge.http.keys import without_directives
from edge.http.request import Request, client_name
from edge.http.response import FULL, Lease, Response, add_to, count, text_response
from edge.net.text import printable
from edge.public.overload.caps import CapEnforcer
from edge.public.overload.protection import Audience
from edge.public.playlists.session_start import Admission, SessionStart
from edge.public.routing.cdns import CdnAnswer, CdnRedirects
from edge.public.routing.redirects import FindCdn, Routes, mark_as_moved, place_in_query, was_just_moved
from edge.public.routing.shards import is_reload
from edge.public.routing.steering import SteeringApi
from edge.state.bounded import BoundedDict
from edge.state.overload.traffic import Traffic
from edge.state.places import UNKNOWN_PLACE
from edge.state.view import ClusterView

_REFUSAL = "no node has capacity for another viewer; please try again later\n"
_PRIORITIES = {Content.LIVE: Priority.LIVE, Content.DVR: Priority.DVR, Content.VOD: Priority.VOD}
_ROUTERS_MAX = 64


class Sessions:
    """Admission of sessions on one node.

    Args:
        config: limits.
        rng: spreads the retries of refused viewers over time.
    """

    def __init__(
        self,
        config: AdmissionConfig,
        rng: random.Random,
        *,
        audience: Audience,
        caps: CapEnforcer,
        traffic: Traffic,
        routes: Routes,
        live: LiveStreams,
        cdns: CdnRedirects,
        steering: SteeringApi,
    ) -> None:
        self.audience = audience
        self.caps = caps
        self._traffic = traffic
        self._routes = routes
        self._live = live
        self._cdns = cdns
        self._steering = steering
        self._config = config
        self._rng = rng
        # Routers among the nodes with room, by the arguments of `_find_node`.
        self._routers = BoundedDict[tuple[bool, float, Offer], Router](_ROUTERS_MAX)
        self.ladders = caps.ladders
        self.refused = {FULL: 0}
        self.redirected = 0  # new sessions that this full node sent to another one

    async def admit(self, request: Request, start: SessionStart) -> Admission | Response:
        """How a multivariant playlist or an MPD is to be edited, or a redirect or refusal in its place.

        Conditional requests need admission too: the player has the playlist from an earlier session.
        """
        target = without_directives(request.key.target)
        if start.ladder:
            self.ladders.learn(target, start.ladder)
        found: Admission | Response = Admission()
        is_watching = self.is_watching(request)
        if request.method == "GET":
            found = self._admit(request, target, start, is_watching=is_watching)
            if start.is_shared and not (is_watching and start.is_reloaded):
                self._count_start(request, target, found)
        if isinstance(found, Admission):
            if start.range_kbps and request.method == "GET" and not is_watching:
                self._count_renditions(request, start.range_kbps, found.lease)
            if start.ladder:
                found.listed_kbps = self.caps.below_withdrawn(request, self.audience.listed_kbps(request))
            if start.is_steerable and not (found.node or found.steering):
                found.steering = self._steering.plan(request, start.format)
        return found

    def send_elsewhere(self, request: Request) -> Response:
        """A redirect to a node or CDN with room, or else the refusal, for a session that this node has no time for."""
        limit = load_limit(self._priority(without_directives(request.key.target)), self._config.safe_load)
        found = self._find_room(
            limit,
            self._zone_of(request),
            partial(self._find_other, request),
            partial(self._cdns.find, request=request),
        )
        if isinstance(found, RouteAnswer):
            return self._redirect(request, found)
        return text_response(302, "", found.headers) if isinstance(found, CdnAnswer) else found

    def is_watching(self, request: Request) -> bool:
        """Whether the viewer of a request has a session here, or has been admitted by another node."""
        if (request.relay and request.relay.is_watching) or is_reload(request):
            return True
        return self._traffic.is_watching(request.viewer, time.monotonic())

    def place(
        self, query: RouteQuery, chosen: RouteAnswer, find_cdn: FindCdn, *, is_proxied: bool = True
    ) -> RouteAnswer | CdnAnswer | Response:
        """Admission at `/v1/route`: the `chosen` node, another node or CDN, or a 503 if there is no room.

        A query that names the viewer's previous node does not start a session. Unless the request `is_proxied`, a
        viewer who is kept at the zone address stays with this very node, which then needs room itself.
        """
        if not query.new or query.previous:
            return chosen
        if (shared := find_cdn(Need.SHARE)) or not self._config.enabled:
            return shared or chosen
        limit = load_limit(self._priority(query.path), self._config.safe_load)
        return self._find_room(
            limit, query.zone, partial(self._chosen_or_other, query, chosen, is_proxied), find_cdn
        )

    def refusals(self) -> dict[str, int]:
        """How many requests were refused: for a new session (`full`), and for a bitrate (`capped`)."""
        return self.refused | {"capped": self.caps.refused}

    def status(self) -> dict[str, Any]:
        """Playback quality by place, and the load of this node, for `/v1/quality`."""
        room = {
            "viewers": self._traffic.viewer_count(time.monotonic()),
            "capacity": self.audience.safe_load.capacity,
            "binding": self.audience.safe_load.limited_by,
            "capacity_max": self.audience.safe_load_max.capacity,
            "binding_max": self.audience.safe_load_max.limited_by,
            "refused": self.refusals(),
            "sent_on": self.redirected,
        }
        return self.audience.quality.status() | {"room": room}

    def _find_room[Room](
        self, limit: float, zone: str, node_below: Callable[[float, Offer], Room | None], find_cdn: FindCdn
    ) -> Room | CdnAnswer | Response:
        """For a viewer of a zone: a node below a load limit at the fair share, else at any bitrate, else the refusal.

        A CDN for overflow comes before lower bitrates.
        """
        now = time.monotonic()
        zone = zone if self._routes.router.table(now).has_nodes(zone) else ""
        selector = self._cdns.selector
        if selector.has_overflow:
            node = node_below(selector.room_limit(limit), Offer(WANTED_KBPS, zone))
            selector.on_room(limit, found=node is not None)
            if found := node or find_cdn(Need.OVERFLOW):
                return found
        for kbps in dict.fromkeys((self.audience.fair_kbps * limit, LOWEST_KBPS)):
            if node := node_below(limit, Offer(kbps, zone)):
                return node
        self.audience.on_refused(self._traffic.viewer_count(now))
        headers = {
            EXPOSE_HEADERS: f"{CORS[EXPOSE_HEADERS]}, Retry-After",
            "Retry-After": str(retry_after_s(self._config.retry_after_s, self._rng)),
        }
        response = text_response(503, _REFUSAL, headers)
        response.refusal = FULL
        if not selector.states:  # whether another CDN takes a viewer depends on the viewer's token
            response.lease = Lease(retry_after_s=self._config.retry_after_s)
        count(response, partial(add_to, self.refused, FULL))
        return response

    def _admit(
        self, request: Request, target: str, start: SessionStart, *, is_watching: bool
    ) -> Admission | Response:
        here = Admission(Lease())
        if request.is_routed:
            return self._admit_routed(request, start, is_watching=is_watching) or here
        if is_watching:
            if not request.relay:
                self._traffic.add_viewer(request.viewer, request.address, time.monotonic())
            return here
        find_cdn = partial(self._cdns.find, request=request)
        found: Admission | Response | CdnAnswer | None = find_cdn(Need.SHARE)
        if found is None and self._config.enabled:
            session = Session(watching=False, priority=self._priority(target))
            limit = load_limit(session.priority, self._config.safe_load, self.audience.policy.level)
            found = self._find_room(
                limit,
                self._zone_of(request),
                partial(self._here_or_redirect, request, start, session),
                find_cdn,
            )
        if isinstance(found, CdnAnswer):
            return text_response(302, "", found.headers)
        found = found or here
        if self._cdns.have_share:
            found.lease = None
        return found

    def _admit_routed(
        self, request: Request, start: SessionStart, *, is_watching: bool
    ) -> Admission | Response | None:
        """At `/v1/route/<path>`, the load of the chosen node counts. None if no node is chosen."""
        if request.marks and request.marks.node:
            return None
        routes = self._routes
        is_markable = start.is_markable
        # A viewer of another zone may be known here only because of an earlier start.
        is_guest = start.can_move and self._steering.enabled and self._is_of_other_zone(request)
        if (
            is_watching
            and routes.zone_url
            and place_in_query(request.query) == UNKNOWN_PLACE
            and not is_guest
        ):
            return None
        if is_watching and not is_markable:
            return None
        admit = None if is_watching else partial(self.place, is_proxied=request.is_proxied)
        found = routes.begin_session(request, admit)
        if not isinstance(found, RouteAnswer):
            return found
        if started := self._start_before_move(request, start, found):
            return started
        if redirect := routes.move_session(request, found, is_markable=is_markable):
            return redirect
        node = found.node if is_markable and found.url != routes.zone_url else ""
        return Admission(routes.lease_for(found), node)

    def _count_redirected(self, number: int) -> None:
        self.redirected += number

    def _count_start(self, request: Request, target: str, found: Admission | Response) -> None:
        """Also if the viewer is sent elsewhere, since that is where the stream has to be ready."""
        # A query may be a token, which one client sends with many session ids.
        client = client_name(request.address, request.user_agent) if "?" in target else request.viewer

        def add(sessions: int) -> None:
            self._traffic.record_starts(target, time.monotonic(), sessions, client)

        add(1)
        if found.lease:
            found.lease.counters += (add,)

    def _count_renditions(self, request: Request, range_kbps: tuple[int, int], lease: Lease | None) -> None:
        start = self.audience.session_bitrates.add(request.address, range_kbps, time.monotonic())
        if lease:
            lease.counters += (start.add_followers,)

    def _chosen_or_other(
        self, query: RouteQuery, chosen: RouteAnswer, is_proxied: bool, limit: float, offer: Offer
    ) -> RouteAnswer | None:
        """The chosen node if it has room at the wanted bitrates, for which it was chosen; or else the nearest one."""
        is_kept = self._has_room(chosen.node, limit, Offer(WANTED_KBPS, offer.zone))
        found = chosen if is_kept else self._find_node(query, limit, offer, or_this=True)
        stays_here = found and found.url == self._routes.zone_url and not is_proxied
        if stays_here and not self._has_room(self._view().self_name, limit, offer):
            return self._find_node(query, limit, offer, or_this=False)
        return found

    def _zone_of(self, request: Request) -> str:
        return self.audience.quality.place(request)[0]

    def _view(self) -> ClusterView:
        return self._routes.router.table(time.monotonic()).view

    def _has_room(self, name: str, limit: float, offer: Offer) -> bool:
        """Whether a node is below a load limit, with the viewers who are on their way there."""
        table = self._routes.router.table(time.monotonic())
        node = table.view.node(name)
        return node is None or node_has_capacity(offer.applied_to(node), table.pending.get(name, 0), limit)

    def _room_behind_proxy(self, request: Request, limit: float, offer: Offer) -> str:
        """Another node of this zone address that has room, if a proxy can give it the viewer's requests; else ""."""
        others = sharing_address(self._view()) if request.is_proxied else ()
        usable = (node.name for node in others if node.takes_viewers and not is_last_resort(node))
        return next((name for name in usable if self._has_room(name, limit, offer)), "")

    def _here_or_redirect(
        self, request: Request, start: SessionStart, session: Session, limit: float, offer: Offer
    ) -> Admission | Response | None:
        """Admit and count the viewer if this node is below a load limit; else redirect them to one that is."""
        now = time.monotonic()
        view = self._view()
        me = view.node(view.self_name)
        capacity = offer.capacity(self.audience.load, me.member.zone if me else "", has_arrived=True)
        if admits(session, viewers := self._traffic.viewer_count(now), capacity, limit):
            self._traffic.add_viewer(request.viewer, request.address, now)
            return Admission(Lease(viewers_max=followers_max(viewers, capacity, limit), starts_session=True))
        if other := self._room_behind_proxy(request, limit, offer):
            self._routes.router.add(other, now, 1)
            return Admission(self._routes.lease_for(RouteAnswer(other, self._routes.zone_url, "")))
        chosen = self._find_other(request, limit, offer)
        return chosen and (self._start_before_move(request, start, chosen) or self._redirect(request, chosen))

    def _start_before_move(
        self, request: Request, start: SessionStart, chosen: RouteAnswer
    ) -> Admission | None:
        """Admit a viewer until they are steered to the `chosen` zone address; None if that is not possible."""
        routes = self._routes
        if not start.can_move or chosen.url == routes.zone_url or routes.is_at_own_url(request):
            return None
        now = time.monotonic()
        view = self._view()
        capacity = start_capacity(
            view, chosen.node, self.audience.fair_kbps, is_guest=self._is_of_other_zone(request)
        )
        limit = load_limit(self._priority(without_directives(request.key.target)), self._config.safe_load)
        viewers = self._traffic.viewer_count(now)
        if not (has_capacity(viewers, capacity, limit) and (other := view.node(chosen.node))):
            return None
        if (steering := self._steering.plan(request, start.format, other.member)) is None:
            return None
        self._traffic.add_viewer(request.viewer, request.address, now)
        if lease := routes.lease_for(chosen):
            lease.viewers_max = min(lease.viewers_max, followers_max(viewers, capacity, limit))
            lease.starts_session = True
        return Admission(lease, steering=steering)

    def _is_of_other_zone(self, request: Request) -> bool:
        """Whether the viewer's zone has nodes, and is not that of this one."""
        table = self._routes.router.table(time.monotonic())
        me = table.view.node(table.view.self_name)
        zone = self._routes.locator.place(request, place_in_query(request.query)).zone
        return me is not None and zone != me.member.zone and table.has_nodes(zone)

    def _find_other(self, request: Request, limit: float, offer: Offer) -> RouteAnswer | None:
        """Another node below a load limit; None if there is none, or the viewer was just redirected."""
        route = RouteQuery(request.path, self._zone_of(request), viewer=request.viewer)
        return None if was_just_moved(request.query) else self._find_node(route, limit, offer, or_this=False)

    def _redirect(self, request: Request, chosen: RouteAnswer) -> Response:
        query = mark_as_moved(request.query) or request.query
        headers = {
            "Location": f"{chosen.url}{request.path_at_nodes}?{query}",
            "Edge-Route": printable(f"{chosen.node}; this node is full; {chosen.reason}"),
        }
        redirect = text_response(302, "", headers)
        redirect.lease = self._routes.lease_for(chosen, node_url=chosen.url)
        count(redirect, self._count_redirected)
        return redirect

    def _find_node(
        self, query: RouteQuery, limit: float, offer: Offer, *, or_this: bool
    ) -> RouteAnswer | None:
        """A node below the load limit; this node only if `or_this`."""
        router = self._routes.router
        select = with_capacity if or_this else others_with_capacity

        def select_nodes(view: ClusterView) -> ClusterView:
            view = replace(view, nodes=tuple(map(offer.applied_to, view.nodes)))
            return select(view, router.table(time.monotonic()).pending, limit)

        key = (or_this, limit, offer)
        selected = self._routers.get(key) or router.restricted_to(select_nodes)
        self._routers.put(key, selected)
        return selected.route(query, time.monotonic())

    def _priority(self, target: str) -> Priority:
        """Live sessions first. A multivariant playlist counts as what its first media playlist is."""
        return _PRIORITIES[self._live.content(self.ladders.first_variant(target) or target)]
