"""A request that has passed the gate, and which other requests may get the same response."""

from collections.abc import Hashable
from contextlib import suppress

from msgspec import Struct

from edge.http.cors import page_of
from edge.http.keys import without_directives
from edge.http.marks import ROUTE_PATH
from edge.http.request import Request
from edge.http.response import Vary
from edge.http.variants import preferred_languages
from edge.nginx.protocol import CACHE_FILL
from edge.playlists.variables import passed_values
from edge.public.gate import Decision
from edge.public.playlists.uri_tokens import UriTokens
from edge.public.routing.cdns import CdnOptions
from edge.public.routing.route_query import (
    BadRouteRequestError,
    parse_route_request,
    place_in_query,
    wants_json,
    was_just_moved,
)
from edge.public.routing.shards import is_reload
from edge.public.viewers.geo import Locator

_KEY_FIELDS = (CACHE_FILL, "Host", "Range", "If-Range", "CDN-Loop")


class Transaction(Struct):
    """One request in the viewer's worker."""

    request: Request  # with its `Relay`
    decision: Decision
    epoch: int  # in which it was parsed
    rules_version: int  # with which it was parsed
    tokens: UriTokens | None  # of the viewer
    placeholders: UriTokens | None  # which the folder's worker gets for them
    cdn_options: CdnOptions | None = None  # None: it follows no decision that has considered other CDNs
    has_reached_cache: bool = False  # itself, not as a follower

    @property
    def cdn_traits(self) -> Hashable:
        """See `Lease.cdn_traits`."""
        return self.cdn_options.traits if self.cdn_options else None

    @property
    def subject(self) -> Hashable:
        """The same for all requests for one object, and all versions of one playlist."""
        request = self.request
        return (
            request.method,
            without_directives(request.key.target),
            request.is_routed,
            self.decision.questions,
            self.cdn_traits,
        )

    def collapse_key(self, vary: Vary, locator: Locator) -> Hashable:
        """The same for all requests that get the same response, if that depends on `vary`."""
        request = self.request
        headers = request.headers
        marks = request.marks
        key: tuple[Hashable, ...] = (
            self.epoch,
            self.decision.questions,
            self.decision.refusal is None,
            request.method,
            request.key.target,
            (marks.path, marks.route, marks.folder) if marks else request.raw_path,
            request.scheme,
            *map(headers.get, _KEY_FIELDS),
            (self.placeholders, passed_values(request.query)) if self.placeholders else None,
            _route_query(request) if request.raw_path == ROUTE_PATH else None,
        )
        if vary is Vary.NOTHING:
            return key
        assert request.relay
        if Vary.PLACE in vary:
            key += (locator.place(request), request.relay.is_watching, was_just_moved(request.query))
            key += (request.is_routed and place_in_query(request.query), is_reload(request), request.way_here)
            key += (self.cdn_traits,)
        if Vary.SHARD in vary:
            key += (request.relay.shard,)
        if Vary.FIELDS in vary:
            key += (preferred_languages(headers.get("Accept-Language", "")), *request.forwarded.items())
            key += (headers.get("Origin"), page_of(headers))
        return vary, key


def _route_query(request: Request) -> Hashable:
    with suppress(BadRouteRequestError):
        fields = parse_route_request(request.query)
        return fields.path, fields.place, fields.node, wants_json(request, fields)
    return request.query
