"""`/v1/route` of the public port: which node should a viewer use?

GET /v1/route?path=/live/main.m3u8[&zone=Z][&region=R][&isp=I][&node=N][&format=json]

The response is a 302 to the chosen node, or a 200 with JSON if `format` or Accept asks for it; 503 if no node accepts
viewers. `node` names the viewer's current node, which is kept unless another one is clearly better. All other fields of
the query, such as tokens and CMCD, are passed on to the node.
"""

import random
import time
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any
from urllib.parse import unquote_plus

import orjson

from edge.config import AdmissionConfig, RoutingConfig
from edge.decide.overload.admission import Priority, followers_max, retry_after_s
from edge.decide.overload.fair_share import LOWEST_KBPS, Offer
from edge.decide.routing.cdns import Need
from edge.decide.routing.explain import NO_NODE_AVAILABLE
from edge.decide.routing.query import RouteAnswer, RouteQuery, policy_from_config
from edge.decide.routing.reroutes import Reroutes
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
    session_limit,
    where_to_begin,
)
from edge.decide.routing.steering import SteeringPolicy
from edge.http.cors import CORS, EXPOSE_HEADERS
from edge.http.node_urls import is_host_of
from edge.http.observer import NO_OBSERVER, Observer
from edge.http.request import Request
from edge.http.response import FULL, Lease, Response, Vary, count, text_response
from edge.http.services import ServiceIndex
from edge.model import Load, Member
from edge.net.text import printable
from edge.public.overload.protection import Overload
from edge.public.routing.cdns import CdnAnswer, CdnRedirects
from edge.public.routing.route_query import (
    BadRouteRequestError,
    inside_target,
    mark_as_moved,
    parse_route_request,
    place_in_query,
    route_query,
    wants_json,
    with_query,
)
from edge.public.routing.shards import STORED_S, Shards
from edge.public.routing.sticky import StickyNodes
from edge.public.viewers.geo import Locator
from edge.state.histogram import Histogram
from edge.state.places import Place
from edge.state.view import ClusterView

RETRY_AFTER_S = (1, 5)  # random, so that viewers for whom no node is available do not all return at once
_FULL = "no node has capacity for another viewer; please try again later\n"
_UNCHECKED = ThisNode(AdmissionConfig(enabled=False), Load(0, 0, 0, 0, 0, 0))
_CORS = {"Access-Control-Allow-Origin": "*", "Access-Control-Expose-Headers": "Edge-Route, Retry-After"}
_NO_STORE = {"Cache-Control": "no-store", **_CORS}
_SECONDS = (1e-05, 2.5e-05, 5e-05, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1)

Routed = RouteAnswer | CdnAnswer | Refused


@dataclass(eq=False, repr=False)
class Routes:
    """Sends viewers to nodes."""

    view: Callable[[], ClusterView]  # the current state of the cluster
    config: RoutingConfig  # how to distribute viewers
    services: ServiceIndex
    rng: random.Random  # spreads the retries of refused viewers over time
    _: KW_ONLY
    locator: Locator  # finds the places of viewers
    overload: Overload | None = None  # knows how much room this node has; None: all sessions are admitted
    steering: SteeringPolicy | None = None  # how to distribute shards of viewers
    cdns: CdnRedirects | None = None  # other CDNs, for viewers that no node takes
    observer: Observer = NO_OBSERVER  # of the choices
    zone_url: str = ""  # the zone address of this node, if it has one
    # Whether this zone keeps a viewer of a place whom DNS has led here.
    keeps: Callable[[Place], bool] = lambda _: False
    reroutes: Reroutes = field(default_factory=dict)
    # Gets node, viewer and monotonic time, when a viewer is sent to one certain node.
    on_redirect: Callable[[str, str, float], None] = lambda *_: None

    def __post_init__(self) -> None:
        self.router = Router(self.view, policy_from_config(self.config))
        self.shards = Shards(self.view, self.steering or SteeringPolicy())
        self._sticky = StickyNodes(self.shards, self.locator)
        self.redirects: dict[str, int] = {}  # viewers, by the node they were sent to
        self.last_paths: dict[str, str] = {}  # for which a viewer was last sent to a node, by node
        self.unroutable = 0  # viewers who were refused because no node takes any
        self.refused = 0  # viewers who were refused because no node has room
        self.answer_seconds = Histogram(_SECONDS)

    @property
    def cdn_needs(self) -> frozenset[Need]:
        """The needs for which there is another CDN."""
        return self.cdns.selector.needs if self.cdns else frozenset()

    def this_node(self, now: float) -> ThisNode:
        """The room that this node has now."""
        if (overload := self.overload) is None:
            return _UNCHECKED
        return ThisNode(
            overload.config.admission,
            overload.judge.load,
            overload.traffic.viewer_count(now),
            overload.policy.level,
            overload.fair_kbps,
            self.zone_url,
            self.cdns.selector.overflowing if self.cdns else (),
        )

    def begin(self, request: Request, session: Session) -> Here | AtZone | AtNode | CdnAnswer | Refused:
        """Decide where a session begins, and count its viewer as being on the way there.

        Whether another CDN takes a viewer depends on their token and on the CDN's bound. So a CDN is asked only once
        the decision has fallen on it.
        """
        now = time.monotonic()
        node = self.this_node(now)
        start = where_to_begin(session, node, self.router, now)
        while self.cdns:
            # The selector remembers whether sessions overflow, for the hysteresis of the next decision.
            if Need.OVERFLOW in session.cdns and start.reason in (Reason.ROOM, Need.OVERFLOW):
                self.cdns.selector.on_room(session_limit(session, node), found=start.reason is Reason.ROOM)
            if not isinstance(start, AtCdn):
                break
            if answer := self.cdns.find(start.reason, request):
                return answer
            # No CDN takes this viewer for that need, so the decision is made again without it.
            session = session._replace(cdns=session.cdns - {start.reason})
            start = where_to_begin(session, node, self.router, now)
        assert not isinstance(start, AtCdn)
        is_only_asking = session.way is Way.ROUTED and request.method == "HEAD"  # no viewer follows it
        if isinstance(start, AtZone):
            self.router.add(start.node, now, 1)
        elif isinstance(start, AtNode) and not is_only_asking:
            start.router.on_sent(session.query, start.answer, now)
        return start

    def answer(self, request: Request) -> Response:
        """The response to a request for `ROUTE_PATH`."""
        started_at = time.perf_counter()
        try:
            fields = parse_route_request(request.query)
        except BadRouteRequestError as error:
            response = text_response(400, f"{error}\n", _CORS)
        else:
            path = inside_target(self.services, request.host, fields.path)
            query = route_query(path, self.locator.place(request, fields.place), fields.node, request.viewer)
            is_json = wants_json(request, fields)
            # Reroutes divide viewers by address. JSON may be for a program that asks on behalf of many viewers.
            client = str(self.rng.random()) if is_json else request.address
            query = self._rerouted(query, client)
            target = with_query(path, fields.rest)
            # A viewer who names their previous node has been admitted there.
            found = self._route(request, query, is_new=query.new and not query.previous)
            response = self._json(found, target) if is_json else self._redirect(request, found, target)
        self.answer_seconds.observe(time.perf_counter() - started_at)
        return response

    def begin_routed(self, request: Request, *, is_new: bool) -> Routed:
        """Choose the node for a viewer who requests a playlist at `ROUTE_PATH`/<path>."""
        given = place_in_query(request.query)
        place = self.locator.place(request, given)
        query = RouteQuery(request.path, viewer=request.viewer, prefers_asked=True, **place._asdict())
        if self._was_led_here(place, given) and (me := self._member()):
            query = query._replace(zone=me.zone)
        else:
            query = self._rerouted(query, request.address)
        return self._route(request, query, is_new=is_new, is_proxied=request.is_proxied)

    def move_session(self, request: Request, chosen: RouteAnswer, *, is_markable: bool) -> Response | None:
        """A redirect for the first request of a session; None if this node is to answer it.

        A zone address takes the whole session. A node without one gets only the media, by a mark in their URIs, if
        the playlist `is_markable`.
        """
        if chosen.url == self.zone_url:
            # The session stays in this zone. It must leave this node's own URL, which fails with this machine.
            must_redirect = self.is_at_own_url(request)
        else:
            must_redirect = self._has_zone_address(chosen.node) or bool(self.zone_url and not is_markable)
        if not must_redirect:
            return None
        return self._redirect(request, chosen, with_query(request.path_at_nodes, request.query))

    def redirect_object(self, request: Request) -> Response | None:
        """A redirect to the viewer's node, for an object at `ROUTE_PATH`/<path>; None if this node serves it.

        The path may have a mark, which names the node that the session was given, or the viewer's shard.
        """
        chosen, by_place = self._sticky.find(request)
        target = with_query(request.path_at_nodes, request.query)
        if chosen is None:
            at_cdn = self.cdns.find(Need.FAILOVER, request) if self.cdns else None
            response = self._redirect(request, at_cdn or Refused(Reason.NO_NODE), target)
            response.lease = None  # workers know the traits of viewers only for playlists
            return response
        is_marked_node = request.marks is not None and request.marks.node == chosen.node
        has_shard = request.shard is not None
        if is_marked_node and not has_shard and chosen.node == self.shards.table.view.self_name:
            return None
        response = _redirect_response(chosen.node, chosen.url + target, chosen.reason)
        # In these cases the choice does not depend on the viewer, so a cache in front may store it.
        if is_marked_node or has_shard:
            vary = Vary.PLACE if by_place else Vary.NOTHING
            response.lease = Lease(vary=vary, for_s=STORED_S, node_url=chosen.url)
        return response

    def redirect_when_draining(self, request: Request) -> Response | None:
        """A redirect away from this draining node; None if there is no other one, or the viewer was just moved.

        A viewer that uses the name of a Service or a zone address is served as well: it may be unable to reach single
        nodes, and its next connection will lead to another one.
        """
        me = self._member()
        marked = mark_as_moved(request.query)
        if me is None or marked is None or not self.is_at_own_url(request):
            return None
        query = route_query(request.path, Place(me.zone, me.region, me.isp), "", request.viewer)
        target = with_query(request.path_at_nodes, marked)
        found = self._route(request, query, is_new=False)
        return None if isinstance(found, Refused) else self._redirect(request, found, target)

    def refuse(self, refused: Refused) -> Response:
        """The 503 for a viewer who finds no node: because none takes viewers at all, or because all are full."""
        if refused.reason is Reason.NO_NODE or self.overload is None:
            self.unroutable += 1
            headers = {"Retry-After": str(self.rng.randint(*RETRY_AFTER_S)), **_NO_STORE}
            response = text_response(503, f"{NO_NODE_AVAILABLE}\n", headers)
        else:
            self.overload.warn_of_refusal()
            wait_s = self.overload.config.admission.retry_after_s
            headers = {
                EXPOSE_HEADERS: f"{CORS[EXPOSE_HEADERS]}, Retry-After",
                "Retry-After": str(retry_after_s(wait_s, self.rng)),
            }
            response = text_response(503, _FULL, headers)
            response.lease = Lease(retry_after_s=wait_s)
            count(response, self._count_refused)
        response.refusal = FULL
        return response

    def lease_for(self, name: str, *, node_url: str = "") -> Lease | None:
        """A lease, with which a worker process may give the node `name` to some more viewers without asking again.

        The worker reports these followers later, and they then count as being on their way to the node. None if its
        load is not known. `node_url` is where followers are redirected to; empty if the response is no redirect.
        """
        table = self.router.table(time.monotonic())
        node = table.view.node(name)
        if node is None or node.load is None:
            return None
        load = node.load.value
        viewers = node.viewers + table.pending.get(name, 0)
        capacity = load.capacity  # at the bitrates that viewers want
        if viewers >= capacity:  # it may still have room at the lowest bitrate
            capacity = Offer(LOWEST_KBPS).capacity(load)
        followers = followers_max(viewers, capacity, limit=self.router.policy.full_load)
        return Lease(viewers_max=followers, node_url=node_url, counters=(partial(self._add_followers, name),))

    def update(self) -> bool:
        """Whether the node of a shard, or of the viewers who stay with one, has changed since the last call."""
        shards_changed = len(self.shards) > 0 and self.shards.update()
        return self._sticky.update() or shards_changed

    def explain(self, raw_query: str) -> dict[str, Any]:
        """How a request would be answered, and why; no viewer is sent. `address` may replace the place.

        Raises:
            BadRouteRequestError: the query cannot be answered.
        """
        fields = parse_route_request(raw_query)
        address_field = next((part for part in fields.rest.split("&") if part.startswith("address=")), "")
        address = unquote_plus(address_field.removeprefix("address="))
        place = self.locator.place_of_address(address, fields.place)
        query = route_query(fields.path, place, fields.node)
        explanation = self.router.explain(self._rerouted(query, address), time.monotonic())
        reroute = self.reroutes.get((place.zone, place.isp))
        return {
            "query": {**query._asdict(), "path": fields.path},
            "answer": explanation.answer._asdict() if explanation.answer else None,
            "reason": explanation.reason,
            "candidates": [candidate._asdict() for candidate in explanation.candidates],
            "reroute": reroute.describe() if reroute else "",
        }

    def is_at_own_url(self, request: Request) -> bool:
        """Whether the viewer has used a host that leads only to this node."""
        me = self._member()
        host = request.host
        is_of_zone = bool(self.zone_url) and is_host_of(self.zone_url, host)
        return me is not None and is_host_of(me.public, host) and not is_of_zone

    def _route(self, request: Request, query: RouteQuery, *, is_new: bool, is_proxied: bool = True) -> Routed:
        """Let routing choose a node, and count the redirect. If that has no room, a new session goes elsewhere."""
        now = time.monotonic()
        with self.observer.route(query.zone) as on_chosen:
            chosen = self.router.table(now).route(query)
            on_chosen(chosen)
        priority = self.overload.priority_of(query.path) if is_new and self.overload else Priority.LIVE
        session = Session(Way.ROUTED, query, is_new, priority, chosen, is_proxied, cdns=self.cdn_needs)
        found = self.begin(request, session)
        if isinstance(found, CdnAnswer | Refused):
            return found
        assert isinstance(found, AtNode)  # a routed session gets a node by name, even if it is this one
        node = found.answer.node
        if request.method != "HEAD":  # which no viewer follows
            self.redirects[node] = self.redirects.get(node, 0) + 1
            if not self._has_zone_address(node):  # else the viewer may arrive at another node
                self.last_paths[node] = query.path
                self.on_redirect(node, query.viewer, now)
        return found.answer

    def _was_led_here(self, place: Place, given: Place) -> bool:
        """Whether a new viewer counts as one of this zone, because DNS or a reroute has led them here on purpose.

        So does a viewer at a zone address whose place is unknown. `given` is what their query says of their place.
        """
        reroute = self.reroutes.get((place.zone, place.isp))
        if reroute and reroute.used and (me := self._member()):
            return any(target.source == me.zone for target in reroute.used)
        if self.zone_url and not (place.zone or place.region):
            return True
        return not (given.zone or given.region) and self.keeps(place)

    def _rerouted(self, query: RouteQuery, client: str) -> RouteQuery:
        """The query with the zone to which the viewer is rerouted, if they would else use a bad network path.

        A reroute moves the viewers of one place in groups, and `client` selects the group.
        """
        reroute = self.reroutes.get((query.zone, query.isp))
        if reroute is None:
            return query
        table = self.router.table(time.monotonic())
        usual = table.route(query._replace(previous=""))
        node = table.view.node(usual.node) if usual else None
        if node is None:
            return query
        usual_zone = node.member.zone  # may differ from the zone in which the viewer lives
        new_zone = reroute.zone_for(client, usual_zone)
        return query if new_zone == usual_zone else query._replace(zone=new_zone, region="")

    def _member(self) -> Member | None:
        node = self.view().me
        return node.member if node else None

    def _has_zone_address(self, name: str) -> bool:
        return name in self.router.table(time.monotonic()).with_zone_address

    def _add_followers(self, node: str, viewers: int) -> None:
        self.redirects[node] = self.redirects.get(node, 0) + viewers
        self.router.add(node, time.monotonic(), viewers)

    def _count_refused(self, viewers: int) -> None:
        self.refused += viewers

    def _redirect(self, request: Request, found: Routed, target: str) -> Response:
        if isinstance(found, Refused):
            return self.refuse(found)
        if isinstance(found, CdnAnswer):
            return found.redirect()
        response = _redirect_response(found.node, found.url + target, found.reason)
        if request.relay and request.method == "GET":
            response.lease = self.lease_for(found.node, node_url=found.url)
        return response

    def _json(self, found: Routed, target: str) -> Response:
        """The answer in JSON. A refusal has the status and the headers of `refuse`, but is not stored."""
        answer: dict[str, Any]
        if isinstance(found, Refused):
            response = self.refuse(found)
            assert isinstance(response.body, bytes)
            answer = {
                "reason": response.body.decode().strip(),
                "retry_after_s": int(response.headers["Retry-After"]),
            }
        else:
            response = Response(200, dict(_NO_STORE))
            node, url, reason = found
            if isinstance(found, RouteAnswer):
                url += target
            ttl_s = self.config.answer_ttl_s
            expires = datetime.now(UTC) + timedelta(seconds=ttl_s)
            answer = {"node": node, "url": url, "reason": reason, "ttl_s": ttl_s}
            answer["expires"] = expires.isoformat(timespec="seconds").replace("+00:00", "Z")
        response.headers["Content-Type"] = "application/json"
        response.body = orjson.dumps(answer)
        response.lease = None
        return response


def _redirect_response(name: str, url: str, reason: str) -> Response:
    headers = {
        "Location": url,
        "Edge-Route": printable(f"{name}; {reason}"),
        "Cache-Control": "no-store",
        "Access-Control-Allow-Origin": "*",  # scripts cannot read the headers of a redirect, so none is exposed
    }
    return Response(302, headers)
