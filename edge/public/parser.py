"""The phase `parse`: the only reader of aiohttp's request. Service, key and viewer are determined here, once."""

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from edge.cache.counters import CacheCounters
from edge.http.cmcd import cmcd_argument, session_id
from edge.http.fields import joined_field
from edge.http.keys import BadTargetError, object_query
from edge.http.marks import (
    ROUTE_PATH,
    TOKEN_PARAMETER,
    TokenParameterError,
    before_token,
    split_marks,
    token_parameter_error,
)
from edge.http.request import READ_METHODS, Client, Forwarded, Request, client_name
from edge.http.response import Response, text_response
from edge.http.services import ServiceIndex
from edge.public.delivery import set_cors
from edge.public.port.front import Forwarding
from edge.public.viewers.proxies import Proxies
from edge.wire.peer_auth import HEADER as PEER_HEADER

if TYPE_CHECKING:
    from aiohttp import web

NOT_UTF8 = "the request target must be ASCII; percent-encode other characters"
_NOTHING: Forwarded = {}
_WITH_MARKS = (*READ_METHODS, "OPTIONS", "PURGE")


@dataclass(eq=False, repr=False)
class RequestParser:
    """Creates requests."""

    services: ServiceIndex  # the current ones
    proxies: Proxies  # whose headers are trusted
    scheme: str = "http"  # of the public port
    # Whether another node has sent a request, by its `PEER_HEADER` and its address.
    is_peer: Callable[[str, str], bool] = lambda *_: False
    # Reads the headers of the cache in front of this process, if there is one.
    identify: Callable[[Mapping[str, str]], Forwarding] | None = None

    def parse(self, received: web.BaseRequest, address: str) -> Request:
        """Parse a request from the connection with an address.

        Raises:
            BadTargetError: its target is invalid.
        """
        url = received.rel_url
        return self.parse_head(
            received.method, url.raw_path, url.raw_query_string, received.headers, address,
            accepts_chunks=received.version >= (1, 1),
        )  # fmt: skip

    def without_target(
        self, method: str, raw_path: str, headers: Mapping[str, str], address: str = ""
    ) -> Request:
        """For CORS and the log: a request whose target is invalid, as if it ended before its token or were for `/`."""
        with suppress(BadTargetError):
            return self.parse_head(method, before_token(raw_path), "", headers, address)
        return self.parse_head(method, "/", "", headers, address)

    def parse_head(
        self,
        method: str,
        raw_path: str,
        query: str,
        headers: Mapping[str, str],
        address: str = "",
        *,
        accepts_chunks: bool = True,
    ) -> Request:
        """As `parse`, from the parts of a request."""
        if not (query.isascii() or is_utf8(query)):
            raise BadTargetError(400, NOT_UTF8)
        if TOKEN_PARAMETER in raw_path:
            raise token_parameter_error(raw_path, query)
        marks = split_marks(raw_path) if method in _WITH_MARKS else None
        path, key, is_published = self.services.locate(
            headers.get("Host", ""),
            marks.path if marks else raw_path,
            "" if raw_path == ROUTE_PATH else object_query(query),
        )
        client = Client.VIEWER
        scheme = self.scheme
        is_prefetch = False
        shard = None
        if self.identify:
            address, is_fill, is_prefetch, shard = self.identify(headers)
            client = Client.FRONT if is_fill else client
        if is_proxied := self.proxies.exist and self.proxies.is_trusted(address):
            address = self.proxies.viewer_address(address, joined_field(headers, self.proxies.header))
            scheme = self.proxies.scheme(headers) or scheme
        if PEER_HEADER in headers and self.is_peer(headers[PEER_HEADER], address):
            client = Client.PEER
        cmcd = cmcd_argument(query)
        session_field = headers.get("CMCD-Session", "")
        session = session_id(cmcd, session_field) if cmcd or session_field else ""
        viewer = session or client_name(address, headers.get("User-Agent", ""))
        forwarded = _forwarded(names, headers) if (names := key.service.forward_headers) else _NOTHING
        is_routed = marks is not None and marks.route != ""
        return Request(  # by position, which takes a third of the time
            method, key, path, raw_path, query, headers, forwarded, client, address, scheme, viewer, session, cmcd,
            is_proxied, is_prefetch, is_routed, is_published, accepts_chunks, time.monotonic(), marks, shard,
        )  # fmt: skip


def refuse_target(request: Request, error: BadTargetError, counters: CacheCounters) -> Response:
    """The response to a request from `RequestParser.without_target`."""
    if isinstance(error, TokenParameterError):
        response = text_response(error.status, "", {"Location": error.location})
    else:
        counters.requests += 1
        counters.refused += 1
        response = text_response(error.status, f"{error}\n")
    set_cors(request, response)
    return response


def is_utf8(target: str) -> bool:
    """Whether all bytes of a target are UTF-8. Otherwise it could not be used in a URL or a response."""
    return not any("\ud800" <= letter <= "\udfff" for letter in target)


def _forwarded(names: tuple[str, ...], headers: Mapping[str, str]) -> Forwarded:
    """The values of these fields, without bytes that are not UTF-8, which could not be sent."""
    return {
        name.title(): headers[name].encode(errors="ignore").decode() if name in headers else None
        for name in names
    }
