"""`/v1/route` of the public port: which node should a viewer use?

GET /v1/route?path=/live/main.m3u8[&zone=Z][&region=R][&isp=I][&node=N][&format=json]

The response is a 302 to the chosen node, or a 200 with JSON if `format` or Accept asks for it; 503 if no node accepts
viewers. `node` names the viewer's current node, which is kept unless another one is clearly better. All other fields of
the query, such as tokens and CMCD, are passed on to the node.
"""

import random
import re
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from typing import Any, NamedTuple
from urllib.parse import quote, unquote_plus

import orjson

from edge.config import RoutingConfig
from edge.decide.overload.admission import followers_max
from edge.decide.overload.fair_share import LOWEST_KBPS, WANTED_KBPS, Offer
from edge.decide.routing.cdns import Need
from edge.decide.routing.explain import NO_NODE_AVAILABLE
from edge.decide.routing.policy import policy_from_config
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.decide.routing.reroutes import Reroutes
from edge.decide.routing.router import Router
from edge.decide.routing.steering import SteeringPolicy
from edge.http.keys import Kind, kind_of
from edge.http.marks import ROUTE_PATH
from edge.http.node_urls import is_host_of
from edge.http.observer import NO_OBSERVER, Observer
from edge.http.request import Request
from edge.http.response import FULL, Lease, Response, Vary, text_response
from edge.http.services import ServiceIndex
from edge.model import Member
from edge.net.text import printable
from edge.public.routing.cdns import CdnAnswer, CdnRedirects
from edge.public.routing.shards import STORED_S, Shards
from edge.public.routing.sticky import StickyNodes
from edge.public.viewers.geo import Locator
from edge.state.histogram import Histogram
from edge.state.places import Place
from edge.state.view import ClusterView

RETRY_AFTER_S = (1, 5)  # random, so that refused viewers do not all return at once
MOVED = "edge-moved"  # query field: Unix time at which a draining or full node redirected the viewer
# For this long, no other node redirects the viewer again: until all know which nodes are draining or full. In a rolling
# update, the next node may drain some ten seconds later.
MOVED_S = 5
_CORS = {"Access-Control-Allow-Origin": "*", "Access-Control-Expose-Headers": "Edge-Route, Retry-After"}
_NO_STORE = {"Cache-Control": "no-store", **_CORS}
_PATH_MAX = 2048
_CACHED_QUERY_MAX = 256  # characters of a query whose fields are cached
_CACHED_QUERIES = 4096
_URL_PATH = re.compile(r"/[A-Za-z0-9/._~!$&'()*+,;=:@%?-]*")
_SAFE = "/._~!$&'()*+,;=:@%?-"
_CONTROL = re.compile(r"[\x00-\x1f\x7f\ud800-\udfff]")  # surrogates stand for bytes that are not UTF-8
_NAME = re.compile(r"[^\x00-\x1f\x7f\ud800-\udfff]{0,63}")
_MOVED = re.compile(rf"(?:^|&){MOVED}=(\d{{1,12}})(?=&|$)")
_PLACE_FIELD = re.compile(r"(?:^|&)(zone|region|isp)=([^&]*)")
_SECONDS = (1e-05, 2.5e-05, 5e-05, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1)
_FIELDS = frozenset(("path", "zone", "region", "isp", "node", "format"))
_EXAMPLE = f"{ROUTE_PATH}?path=/live/main.m3u8&zone=mumbai"


class RouteRequest(NamedTuple):
    """The parsed query of a request."""

    path: str  # percent-encoded
    place: Place  # as far as the query gives it
    node: str
    format: str
    rest: str  # all other fields, raw


FindCdn = Callable[[Need], CdnAnswer | None]  # the other CDN for a viewer
Admit = Callable[[RouteQuery, RouteAnswer, FindCdn], RouteAnswer | CdnAnswer | Response]
OnRedirect = Callable[[str, str, float], None]  # node, viewer, monotonic time


class BadRouteRequestError(ValueError):
    """A query that cannot be answered; the message says what is expected."""


class Routes:
    """Sends viewers to nodes.

    Args:
        view: the current state of the cluster.
        config: how to distribute viewers, and how to find their places.
        services: the current ones.
        rng: spreads the retries of refused viewers over time.
        locator: finds the places of viewers; by default, from the files of `config`.
        steering: how to distribute shards of viewers.
        cdns: other CDNs, for viewers that no node takes.
        observer: of the choices.
        zone_url: the zone address of this node, if it has one.
        keeps: whether this zone keeps a viewer of a place whom DNS has led here.
        reroutes: the current ones.

    Raises:
        ConfigError: a file that the settings name cannot be used.
    """

    def __init__(
        self,
        view: Callable[[], ClusterView],
        config: RoutingConfig,
        services: ServiceIndex,
        rng: random.Random,
        *,
        locator: Locator | None = None,
        steering: SteeringPolicy | None = None,
        cdns: CdnRedirects | None = None,
        observer: Observer = NO_OBSERVER,
        zone_url: str = "",
        keeps: Callable[[Place], bool] = lambda _: False,
        reroutes: Reroutes | None = None,
    ) -> None:
        self._reroutes = {} if reroutes is None else reroutes
        self._keeps = keeps
        self.zone_url = zone_url
        self.router = Router(view, policy_from_config(config))
        self.locator = locator or Locator(config)
        self.shards = Shards(view, steering or SteeringPolicy())
        self._sticky = StickyNodes(self.shards, self.locator)
        self._services = services
        self._cdns = cdns
        self._observer = observer
        self.redirects: dict[str, int] = {}  # viewers, by the node they were sent to
        self.last_paths: dict[str, str] = {}  # for which a viewer was last sent to a node, by node
        self.unroutable = 0
        self.answer_seconds = Histogram(_SECONDS)
        self._view = view
        self._ttl_s = config.answer_ttl_s
        self._rng = rng
        self._subscribers: list[OnRedirect] = []

    def subscribe(self, on_redirect: OnRedirect) -> None:
        """Call `on_redirect` for each viewer who is sent to a node."""
        self._subscribers.append(on_redirect)

    def answer(self, request: Request, admit: Admit | None = None) -> Response:
        """The response to a request for `ROUTE_PATH`. `admit` may send a new session elsewhere, or refuse it."""
        started_at = time.perf_counter()
        try:
            fields = parse_route_request(request.query)
        except BadRouteRequestError as error:
            response = text_response(400, f"{error}\n", _CORS)
        else:
            path = _inside(self._services, request.host, fields.path)
            route = _route_query(path, self.locator.place(request, fields.place), fields.node, request.viewer)
            is_json = wants_json(request, fields)
            # A program that asks for all viewers must not put them into one group.
            route = self._rerouted(route, str(self._rng.random()) if is_json else request.address)
            target = _with_query(path, fields.rest)
            found = self._find(request, route, target, admit)
            response = self._json(found, target) if is_json else self._redirect(request, found, target)
        self.answer_seconds.observe(time.perf_counter() - started_at)
        return response

    def begin_session(self, request: Request, admit: Admit | None) -> RouteAnswer | Response | None:
        """Choose the node for a viewer at `ROUTE_PATH`/<path>; else a redirect to another CDN, or a refusal."""
        place = self.locator.place(request, given := place_in_query(request.query))
        route = RouteQuery(request.path, viewer=request.viewer, prefers_asked=True, **place._asdict())
        if self._was_led_here(place, given) and (me := self._member()):
            route = route._replace(zone=me.zone)
        else:
            route = self._rerouted(route, request.address)
        found = self._find(request, route, _with_query(request.path_at_nodes, request.query), admit)
        return text_response(302, "", found.headers) if isinstance(found, CdnAnswer) else found

    def move_session(self, request: Request, chosen: RouteAnswer, *, is_markable: bool) -> Response | None:
        """A redirect for the first request of a session; None if this node is to answer it.

        A zone address takes the whole session. A node without one gets only the media, by a mark in their URIs.
        """
        if chosen.url == self.zone_url:
            is_moved = self.is_at_own_url(request)  # which ends with this machine
        else:
            is_moved = self._has_zone_address(chosen.node) or bool(self.zone_url and not is_markable)
        target = _with_query(request.path_at_nodes, request.query)
        return self._redirect(request, chosen, target) if is_moved else None

    def redirect_object(self, request: Request) -> Response | None:
        """A redirect to the viewer's node, for an object at `ROUTE_PATH`/<path>; None if this node serves it."""
        chosen, by_place = self._sticky.find(request)
        target = _with_query(request.path_at_nodes, request.query)
        if chosen is None:
            return self._redirect(request, self._find_cdn(request, target, Need.FAILOVER), target)
        is_named = request.marks is not None and request.marks.node == chosen.node
        if is_named and request.shard is None and chosen.node == self.shards.table.view.self_name:
            return None
        response = _redirect_response(chosen.node, chosen.url + target, chosen.reason)
        if is_named or request.shard is not None:
            vary = Vary.PLACE if by_place else Vary.NOTHING
            response.lease = Lease(vary=vary, for_s=STORED_S, node_url=chosen.url)
        return response

    def lease_for(self, chosen: RouteAnswer, *, node_url: str = "") -> Lease | None:
        """For how many more viewers the choice of a node holds. They are counted as being on their way there."""
        if self._cdns and self._cdns.have_share:
            return None
        table = self.router.table(time.monotonic())
        node = table.view.node(chosen.node)
        if node is None or node.load is None:
            return None
        load = node.load.value
        viewers = load.streams + table.pending.get(chosen.node, 0)
        capacity = Offer(WANTED_KBPS if viewers < load.capacity else LOWEST_KBPS).capacity(load)
        viewers_max = followers_max(viewers, capacity, self.router.policy.full_load)
        return Lease(
            viewers_max=viewers_max, node_url=node_url, counters=(partial(self._add_followers, chosen.node),)
        )

    def update(self) -> bool:
        """Whether the node of a shard, or of the viewers who stay with one, has changed since the last call."""
        return bool(len(self.shards) and self.shards.update()) | self._sticky.update()

    def redirect_when_draining(self, request: Request) -> Response | None:
        """A redirect away from this draining node; None if there is no other one, or the viewer was just moved.

        A viewer that uses the name of a Service or a zone address is served as well: it may be unable to reach single
        nodes, and its next connection will lead to another one.
        """
        me = self._member()
        query = mark_as_moved(request.query)
        if me is None or query is None or not self.is_at_own_url(request):
            return None
        place = Place(me.zone, me.region, me.isp)
        route = _route_query(request.path, place, "", request.viewer)
        target = _with_query(request.path_at_nodes, query)
        found = self._find(request, route, target)
        return self._redirect(request, found, target) if found else None

    def explain(self, raw_query: str) -> dict[str, Any]:
        """How a request would be answered, and why; no viewer is sent. `address` may replace the place.

        Raises:
            BadRouteRequestError: the query cannot be answered.
        """
        fields = parse_route_request(raw_query)
        address = next((part[8:] for part in fields.rest.split("&") if part.startswith("address=")), "")
        address = unquote_plus(address)
        place = self.locator.place_of_address(address, fields.place)
        query = _route_query(fields.path, place, fields.node)
        explanation = self.router.explain(self._rerouted(query, address), time.monotonic())
        reroute = self._reroutes.get((place.zone, place.isp))
        return {
            "query": {**query._asdict(), "path": fields.path},
            "answer": explanation.answer._asdict() if explanation.answer else None,
            "reason": explanation.reason,
            "candidates": [candidate._asdict() for candidate in explanation.candidates],
            "reroute": reroute.describe() if reroute else "",
        }

    def _was_led_here(self, place: Place, given: Place) -> bool:
        """Whether a new viewer counts as one of this zone; `given` is what its query says of its place."""
        reroute = self._reroutes.get((place.zone, place.isp))
        if reroute and reroute.used and (me := self._member()):
            return any(target.source == me.zone for target in reroute.used)
        is_unknown = bool(self.zone_url) and not (place.zone or place.region)
        return is_unknown or (not (given.zone or given.region) and self._keeps(place))

    def _rerouted(self, query: RouteQuery, client: str) -> RouteQuery:
        """The query with the zone to which the viewer's group is rerouted, if it would else use the bad path."""
        if not self._reroutes or (reroute := self._reroutes.get((query.zone, query.isp))) is None:
            return query
        table = self.router.table(time.monotonic())
        usual = table.route(query._replace(previous=""))
        node = table.view.node(usual.node) if usual else None
        if node is None or (zone := reroute.zone_for(client, node.member.zone)) == node.member.zone:
            return query
        return query._replace(zone=zone, region="")

    def _find(
        self, request: Request, route: RouteQuery, target: str, admit: Admit | None = None
    ) -> RouteAnswer | CdnAnswer | Response | None:
        """A node, the URL of a target at another CDN, or the refusal of `admit`; None if nobody takes viewers."""
        now = time.monotonic()
        is_followed = request.method != "HEAD"  # HEAD adds no viewer to a node's load
        with self._observer.route(route.zone) as on_chosen:
            chosen = self.router.table(now).route(route)
            on_chosen(chosen)
        find_cdn = partial(self._find_cdn, request, target)
        found = (
            find_cdn(Need.FAILOVER) if chosen is None else admit(route, chosen, find_cdn) if admit else chosen
        )
        if is_followed and isinstance(found, RouteAnswer):
            if found is chosen:  # `admit` counts the viewers that it sends to another node
                self.router.on_sent(route, found, now)
            self.redirects[found.node] = self.redirects.get(found.node, 0) + 1
            if not self._has_zone_address(found.node):  # else the viewer may arrive at another node
                self.last_paths[found.node] = route.path
                for on_redirect in self._subscribers:
                    on_redirect(found.node, route.viewer, now)
        return found

    def _member(self) -> Member | None:
        view = self._view()
        node = view.node(view.self_name)
        return node.member if node else None

    def _has_zone_address(self, name: str) -> bool:
        return name in self.router.table(time.monotonic()).with_zone_address

    def is_at_own_url(self, request: Request) -> bool:
        """Whether the viewer has used a host that leads only to this node."""
        me = self._member()
        host = request.host
        is_of_zone = bool(self.zone_url) and is_host_of(self.zone_url, host)
        return me is not None and is_host_of(me.public, host) and not is_of_zone

    def _find_cdn(self, request: Request, target: str, need: Need) -> CdnAnswer | None:
        return self._cdns.find(need, request, target) if self._cdns else None

    def _add_followers(self, node: str, viewers: int) -> None:
        self.redirects[node] = self.redirects.get(node, 0) + viewers
        self.router.add(node, time.monotonic(), viewers)

    def _redirect(
        self, request: Request, found: RouteAnswer | CdnAnswer | Response | None, target: str
    ) -> Response:
        if isinstance(found, CdnAnswer):
            return _redirect_response(*found)
        if not isinstance(found, RouteAnswer):
            return found or self._refusal()
        response = _redirect_response(found.node, found.url + target, found.reason)
        if request.relay and request.method == "GET":
            response.lease = self.lease_for(found, node_url=found.url)
        return response

    def _json(self, found: RouteAnswer | CdnAnswer | Response | None, target: str) -> Response:
        answer: dict[str, Any]
        if isinstance(found, RouteAnswer | CdnAnswer):
            expires = datetime.now(UTC) + timedelta(seconds=self._ttl_s)
            response = Response(200, dict(_NO_STORE))
            node, url, reason = found
            url += target if isinstance(found, RouteAnswer) else ""
            answer = {"node": node, "url": url, "reason": reason, "ttl_s": self._ttl_s}
            answer["expires"] = expires.isoformat(timespec="seconds").replace("+00:00", "Z")
        else:
            response = found or self._refusal()
            assert isinstance(response.body, bytes)
            answer = {
                "reason": response.body.decode().strip(),
                "retry_after_s": int(response.headers["Retry-After"]),
            }
        response.headers["Content-Type"] = "application/json"
        response.body = orjson.dumps(answer)
        response.lease = None
        return response

    def _refusal(self) -> Response:
        self.unroutable += 1
        headers = {"Retry-After": str(self._rng.randint(*RETRY_AFTER_S)), **_NO_STORE}
        response = text_response(503, f"{NO_NODE_AVAILABLE}\n", headers)
        response.refusal = FULL
        return response


def redirect_target(request: Request, services: ServiceIndex, *, is_moved: bool) -> str:
    """The path and query that a request is redirected to at another node; with the field `MOVED` if it `is_moved`.

    Raises:
        BadRouteRequestError: it is for `ROUTE_PATH`, and cannot be answered.
    """
    if request.raw_path == ROUTE_PATH:
        fields = parse_route_request(request.query)
        return _with_query(_inside(services, request.host, fields.path), fields.rest)
    query = (mark_as_moved(request.query) or request.query) if is_moved else request.query
    return _with_query(request.path_at_nodes, query)


def place_in_query(raw_query: str) -> Place:
    """What the query of a request at `ROUTE_PATH`/<path> says about the viewer's place. Invalid names do not count."""
    given = {name: unquote_plus(value) for name, value in _PLACE_FIELD.findall(raw_query)}
    return Place(**{name: value for name, value in given.items() if _NAME.fullmatch(value)})


def wants_json(request: Request, fields: RouteRequest) -> bool:
    """Whether a request for `ROUTE_PATH` is answered in JSON."""
    return fields.format == "json" or "application/json" in request.headers.get("Accept", "")


def _redirect_response(name: str, url: str, reason: str) -> Response:
    headers = {
        "Location": url,
        "Edge-Route": printable(f"{name}; {reason}"),
        "Cache-Control": "no-store",
        "Access-Control-Allow-Origin": "*",  # scripts cannot read the headers of a redirect, so none is exposed
    }
    return Response(302, headers)


def _inside(services: ServiceIndex, host: str, target: str) -> str:
    path, mark, query = target.partition("?")
    return services.inside(host, path) + mark + query


def parse_route_request(raw_query: str) -> RouteRequest:
    """Parse a raw query. Results for short queries are cached, as many viewers send the same.

    Raises:
        BadRouteRequestError: a field cannot be used.
    """
    return _parse_cached(raw_query) if len(raw_query) <= _CACHED_QUERY_MAX else _parse(raw_query)


def _parse(raw_query: str) -> RouteRequest:
    fields = dict.fromkeys(_FIELDS, "")
    rest = []
    for part in raw_query.split("&"):
        name, _, value = part.partition("=")
        if name in _FIELDS:
            fields[name] = unquote_plus(value) if "%" in value or "+" in value else value
        elif part:
            rest.append(part)
    path = fields["path"]
    if not path.startswith("/") or path.startswith("//") or len(path) > _PATH_MAX or _CONTROL.search(path):
        raise BadRouteRequestError(f"path must be an absolute path, e.g. {_EXAMPLE}")
    if path.startswith(ROUTE_PATH):
        raise BadRouteRequestError(f"path must name a playlist or segment, not {ROUTE_PATH}, e.g. {_EXAMPLE}")
    for name in ("zone", "region", "isp", "node"):
        if fields[name] and not _NAME.fullmatch(fields[name]):
            raise BadRouteRequestError(f"{name} must have at most 63 characters, e.g. {_EXAMPLE}")
    if fields["format"] not in ("", "json"):
        raise BadRouteRequestError("format must be json; leave it out for a redirect")
    if not _URL_PATH.fullmatch(path):
        path = quote(path, safe=_SAFE)
    place = Place(fields["zone"], fields["region"], fields["isp"])
    return RouteRequest(path, place, fields["node"], fields["format"], "&".join(rest))


_parse_cached = lru_cache(maxsize=_CACHED_QUERIES)(_parse)


def _route_query(path: str, place: Place, node: str, viewer: str = "") -> RouteQuery:
    name, starts_session = _path_info(path)
    return RouteQuery(name, place.zone, starts_session, place.region, place.isp, node, viewer)


@lru_cache(maxsize=_CACHED_QUERIES)
def _path_info(path: str) -> tuple[str, bool]:
    """The path without its query, and whether it starts a session, as playlists do."""
    return path.partition("?")[0], kind_of(path) is Kind.PLAYLIST


def was_just_moved(raw_query: str) -> bool:
    """Whether a node has redirected the viewer less than `MOVED_S` ago."""
    earlier = _MOVED.search(raw_query) if MOVED in raw_query else None
    return earlier is not None and abs(int(time.time()) - int(earlier[1])) < MOVED_S


def mark_as_moved(raw_query: str) -> str | None:
    """Add the field `MOVED` with the current time; None if the viewer `was_just_moved`."""
    if was_just_moved(raw_query):
        return None
    return f"{_MOVED.sub('', raw_query)}&{MOVED}={int(time.time())}".lstrip("&")


def _with_query(path: str, query: str) -> str:
    if not query:
        return path
    return f"{path}{'&' if '?' in path else '?'}{query}"
