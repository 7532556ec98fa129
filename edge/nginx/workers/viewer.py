"""A request of nginx, as a worker sees it: which other requests are like it, and what its response needs of its own."""

import random
from collections.abc import Hashable
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from edge.http.keys import MEDIA, without_directives
from edge.http.marks import ROUTE_PATH
from edge.http.request import QUESTION_PREFIX, READY_PATH, STEERING_PREFIX, Request
from edge.http.response import Vary
from edge.http.services import ServiceIndex
from edge.http.variants import preferred_languages
from edge.nginx.protocol import CACHE_FILL
from edge.nginx.workers.replies import Reply, with_field
from edge.playlists.variables import passed_values
from edge.public.compression import choose_encoding, compressed
from edge.public.echo import ECHO_PATH
from edge.public.geo import Locator
from edge.public.redirects import (
    BadRouteRequestError,
    mark_as_moved,
    parse_route_request,
    place_in_query,
    redirect_target,
    wants_json,
)
from edge.public.shards import is_reload

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.accepted import AcceptedToken

_OWN_PATHS, _OWN_PREFIXES = (ROUTE_PATH, READY_PATH, ECHO_PATH), (STEERING_PREFIX, QUESTION_PREFIX)


@dataclass(slots=True)
class Viewer:
    """One request with its valid token."""

    head: bytes  # as nginx has sent it
    request: Request
    token: "AcceptedToken | None"
    is_watching: bool
    shard: int
    locator: Locator

    @property
    def subject(self) -> Hashable:
        """The same for all requests for one object, and all versions of one playlist."""
        return self.request.method, without_directives(self.request.key.target), self.request.is_routed

    @property
    def is_for_object(self) -> bool:
        """Whether it is no question for the main process, such as where the viewer is to go."""
        request = self.request
        path = request.raw_path
        return request.shard is None and not (path in _OWN_PATHS or path.startswith(_OWN_PREFIXES))

    def group(self, vary: Vary) -> Hashable:
        """The same for all requests that get the same response, if it depends on `vary`."""
        request, headers = self.request, self.request.headers
        marks = request.marks
        group: tuple[Hashable, ...] = (
            request.method,
            request.key.target,
            (marks.path, marks.route, marks.folder) if marks else request.raw_path,
            request.scheme,
            *map(headers.get, (CACHE_FILL, "Host", "Range", "If-Range", "CDN-Loop")),
            self._kind_of_token() if self.token else None,
            self._route_query() if request.raw_path == ROUTE_PATH else None,
        )
        if not vary:
            return group
        if Vary.PLACE in vary:
            group += (self.locator.place(request), self.is_watching, mark_as_moved(request.query) is None)
            group += (request.is_routed and place_in_query(request.query), is_reload(request))
        if Vary.SHARD in vary:
            group += (self.shard,)
        if Vary.FIELDS in vary:
            group += (preferred_languages(headers.get("Accept-Language", "")), *request.forwarded.items())
            group += (headers.get("Origin") if request.key.service.cors_sites else "",)
        return vary, group

    async def own_response(
        self, head: bytes, reply: Reply, services: ServiceIndex, placeholder: str
    ) -> bytes | None:
        """A whole response with what this viewer needs of its own; None if that cannot be made."""
        sharing, body, request = reply.sharing, reply.body, self.request
        if sharing.node_url:
            head = with_field(head, "Location", sharing.node_url + redirect_target(request, services))
        if sharing.retry_after_s:
            head = with_field(
                head, "Retry-After", str(random.randint(sharing.retry_after_s, 2 * sharing.retry_after_s))
            )
        if not isinstance(body, bytes):
            return None
        if not sharing.has_token:
            return head + body
        if not (token := self.token):
            return None
        for end, write in (
            ("-path", token.for_path),
            ("-segments", token.for_segments),
            ("", token.for_uris),
        ):
            if (mark := f"{placeholder}{end}".encode()) in head or mark in body:
                if not (own := write(request).encode()):
                    return None
                head, body = head.replace(mark, own), body.replace(mark, own)
        if not body:
            return head
        if smaller := await compressed(
            choose_encoding("gzip" if CACHE_FILL in request.headers else ""), body
        ):
            head, body = with_field(head, "Content-Encoding", "gzip"), smaller
        return with_field(head, "Content-Length", str(len(body))) + body

    def _kind_of_token(self) -> Hashable:
        """What `Editor` asks of a token."""
        token, request = self.token, self.request
        assert token
        kind = (
            token.for_uris(request) != "",
            token.for_segments(request) != "",
            passed_values(request.query),
        )
        is_media = request.key.kind in MEDIA and not request.has_path_token
        return kind if is_media else (*kind, token.folder_for_path(request))

    def _route_query(self) -> Hashable:
        with suppress(BadRouteRequestError):
            fields = parse_route_request(self.request.query)
            return fields.path, fields.place, fields.node, wants_json(self.request, fields)
        return self.request.query
