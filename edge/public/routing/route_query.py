"""What the query of a request says to routing: the fields of `/v1/route`, a viewer's place, and a recent redirect."""

import re
import time
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import quote, unquote_plus

from edge.decide.routing.query import RouteQuery
from edge.http.keys import Kind, kind_of
from edge.http.marks import ROUTE_PATH
from edge.http.request import Request
from edge.http.services import ServiceIndex
from edge.state.places import Place

MOVED = "edge-moved"  # query field: Unix time at which a draining or full node redirected the viewer
# For this long, no other node redirects the viewer again: until all know which nodes are draining or full. In a rolling
# update, the next node may drain some ten seconds later.
MOVED_S = 5
_PATH_MAX = 2048
_CACHED_QUERY_MAX = 256  # characters of a query whose fields are cached
_CACHED_QUERIES = 4096
_URL_PATH = re.compile(r"/[A-Za-z0-9/._~!$&'()*+,;=:@%?-]*")
_SAFE = "/._~!$&'()*+,;=:@%?-"
_CONTROL = re.compile(r"[\x00-\x1f\x7f\ud800-\udfff]")  # surrogates stand for bytes that are not UTF-8
_NAME = re.compile(r"[^\x00-\x1f\x7f\ud800-\udfff]{0,63}")
_MOVED = re.compile(rf"(?:^|&){MOVED}=(\d{{1,12}})(?=&|$)")
_PLACE_FIELD = re.compile(r"(?:^|&)(zone|region|isp)=([^&]*)")
_FIELDS = frozenset(("path", "zone", "region", "isp", "node", "format"))
_EXAMPLE = f"{ROUTE_PATH}?path=/live/main.m3u8&zone=mumbai"


class RouteRequest(NamedTuple):
    """The parsed query of a request."""

    path: str  # percent-encoded
    place: Place  # as far as the query gives it
    node: str
    format: str
    rest: str  # all other fields, raw


class BadRouteRequestError(ValueError):
    """A query that cannot be answered; the message says what is expected."""


def redirect_target(request: Request, services: ServiceIndex, *, is_moved: bool) -> str:
    """The path and query that a request is redirected to at another node; with the field `MOVED` if it `is_moved`.

    Raises:
        BadRouteRequestError: it is for `ROUTE_PATH`, and cannot be answered.
    """
    if request.raw_path == ROUTE_PATH:
        fields = parse_route_request(request.query)
        return with_query(inside_target(services, request.host, fields.path), fields.rest)
    marked = mark_as_moved(request.query) if is_moved else None
    return with_query(request.path_at_nodes, marked or request.query)


def place_in_query(raw_query: str) -> Place:
    """What the query of a request at `ROUTE_PATH`/<path> says about the viewer's place. Invalid names do not count."""
    given = {name: unquote_plus(value) for name, value in _PLACE_FIELD.findall(raw_query)}
    return Place(**{name: value for name, value in given.items() if _NAME.fullmatch(value)})


def wants_json(request: Request, fields: RouteRequest) -> bool:
    """Whether a request for `ROUTE_PATH` is answered in JSON."""
    return fields.format == "json" or "application/json" in request.headers.get("Accept", "")


def inside_target(services: ServiceIndex, host: str, target: str) -> str:
    """A viewer's raw path and query, with the path as it is inside the cluster."""
    path, mark, query = target.partition("?")
    return services.inside(host, path) + mark + query


def parse_route_request(raw_query: str) -> RouteRequest:
    """Parse a raw query. Results for short queries are cached, as many viewers send the same.

    Raises:
        BadRouteRequestError: a field cannot be used.
    """
    return _parse_cached(raw_query) if len(raw_query) <= _CACHED_QUERY_MAX else _parse(raw_query)


def _parse(raw_query: str) -> RouteRequest:
    """Split a query into the fields that routing reads and the rest, and check the former.

    The path ends up in a redirect, so it is percent-encoded again if it has characters that a URL must not have.
    """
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


def route_query(path: str, place: Place, node: str, viewer: str = "") -> RouteQuery:
    """The question to the router, for a target and a viewer whose current `node` may be known."""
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


def with_query(path: str, query: str) -> str:
    """A path, which may have a query already, with further fields."""
    if not query:
        return path
    return f"{path}{'&' if '?' in path else '?'}{query}"
