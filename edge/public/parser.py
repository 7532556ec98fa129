"""The phase `parse`: the only reader of aiohttp's request. Service, key and viewer are determined here, once."""

import time
from collections.abc import Callable, Mapping

from aiohttp import HttpVersion11, web

from edge.http.cmcd import cmcd_argument, session_id
from edge.http.fields import joined_field
from edge.http.keys import BadTargetError, object_query
from edge.http.request import READ_METHODS, ROUTE_PATH, Client, Forwarded, Request, client_name
from edge.http.services import ServiceIndex
from edge.public.front import FrontCache
from edge.public.proxies import Proxies
from edge.wire.peer_auth import HEADER as PEER_HEADER

NOT_UTF8 = "the request target must be ASCII; percent-encode other characters"
_ROUTED = f"{ROUTE_PATH}/"
_NOTHING: Forwarded = {}


class RequestParser:
    """Creates requests.

    Args:
        services: the current ones.
        proxies: whose headers are trusted.
        scheme: of the public port.
        is_peer: whether a request with these headers was sent by another node.
        front: the cache in front of this process, if there is one.
    """

    def __init__(
        self,
        services: ServiceIndex,
        proxies: Proxies,
        scheme: str = "http",
        is_peer: Callable[[Mapping[str, str]], bool] = lambda _: False,
        front: FrontCache | None = None,
    ) -> None:
        self._services = services
        self._proxies = proxies
        self._scheme = scheme
        self._is_peer = is_peer
        self._front = front

    def parse(self, received: web.BaseRequest, address: str) -> Request:
        """Parse a request from the connection with an address.

        Raises:
            BadTargetError: its target is invalid.
        """
        method, headers, url = received.method, received.headers, received.rel_url
        raw_path, query = url.raw_path, url.raw_query_string
        if not (query.isascii() or is_utf8(query)):
            raise BadTargetError(400, NOT_UTF8)
        is_routed = raw_path.startswith(_ROUTED) and method in READ_METHODS
        path, key, is_published = self._services.locate(
            headers.get("Host", ""),
            raw_path.removeprefix(ROUTE_PATH) if is_routed else raw_path,
            "" if raw_path == ROUTE_PATH else object_query(query),
        )
        client, scheme, is_prefetch = Client.VIEWER, self._scheme, False
        if self._front:
            address, is_fill, is_prefetch = self._front.identify(headers)
            client = Client.FRONT if is_fill else client
        if PEER_HEADER in headers and self._is_peer(headers):
            client = Client.PEER
        if is_proxied := self._proxies.exist and self._proxies.is_trusted(address):
            address = self._proxies.viewer_address(address, joined_field(headers, self._proxies.header))
            scheme = self._proxies.scheme(headers) or scheme
        cmcd, session_field = cmcd_argument(query), headers.get("CMCD-Session", "")
        session = session_id(cmcd, session_field) if cmcd or session_field else ""
        viewer = session or client_name(address, headers.get("User-Agent", ""))
        forwarded = _forwarded(names, headers) if (names := key.service.forward_headers) else _NOTHING
        accepts_chunks, received_at = received.version >= HttpVersion11, time.monotonic()
        return Request(  # by position, which takes a third of the time
            method, key, path, raw_path, query, headers, forwarded, client, address, scheme, viewer, session, cmcd,
            is_proxied, is_prefetch, is_routed, is_published, accepts_chunks, received_at,
        )  # fmt: skip


def is_utf8(target: str) -> bool:
    """Whether all bytes of a target are UTF-8. Otherwise it could not be used in a URL or a response."""
    return not any("\ud800" <= letter <= "\udfff" for letter in target)


def _forwarded(names: tuple[str, ...], headers: Mapping[str, str]) -> Forwarded:
    """The values of these fields, without bytes that are not UTF-8, which could not be sent."""
    return {
        name.title(): headers[name].encode(errors="ignore").decode() if name in headers else None
        for name in names
    }
