"""This node's public port, for the player of the live page. The admin token is never sent on.

GET /v1/play/<path>      as an anonymous viewer, for a page that reaches only the admin port
GET /v1/preview/<path>   without a signed URL, and not counted as a viewer; needs an operator's login
"""

import asyncio
import re
from collections.abc import Iterable, Mapping
from typing import Any

import aiohttp
from aiohttp import web
from yarl import URL

from edge.admin.auth import has_logged_in
from edge.http.keys import Kind, kind_of
from edge.http.marks import route_of
from edge.http.services import ServiceIndex
from edge.http_client import create_client
from edge.public.authorization import Authorizer
from edge.wire.peer_auth import HEADER as PEER_HEADER

PLAY_PATH = "/v1/play"
PREVIEW_PATH = "/v1/preview"
_PAGE_STREAM = "/live/main.m3u8"  # as in player.js
REQUESTS_MAX = 16  # at a time; a player has up to four
TIMEOUT_S = 20.0  # for a whole response
_USER_AGENT = "edge-live-page"
_RESPONSE_FIELDS = ("Content-Length", "Content-Range", "Content-Encoding", "Retry-After")
# A browser must not run an origin's HTML, SVG or scripts with the rights of the live page.
_HARMLESS_TYPE = re.compile(
    r"(audio|video)/[a-z0-9.-]+|application/(vnd\.apple\.|x-)mpegurl|text/(plain|vtt)"
)


class PlayRelay:
    """Forwards requests to the public port of this node, and nowhere else.

    Args:
        url: of that port on this machine. Its certificate, which is for another host, is not checked.
        node_name: of this node.
        own_field: see `PeerAuth`.
    """

    def __init__(self, url: str, node_name: str, own_field: str) -> None:
        self._own_field = own_field
        self._url = url
        self._route = route_of(node_name)
        self._requests = 0

    async def respond(self, request: web.Request, headers: Mapping[str, str]) -> web.StreamResponse:
        """Send what a viewer gets at the public port, with these headers added."""
        path = _public_path(request)
        # A viewer who stays with this node gets playlists that name no other one.
        route = self._route if kind_of(path) is Kind.PLAYLIST else ""
        return await self._relay(request, route + path, {}, headers)

    async def preview(self, request: web.Request, headers: Mapping[str, str]) -> web.StreamResponse:
        """Send an object as it is stored, even if it is protected. No token is created for that."""
        if not has_logged_in(request):
            return web.Response(status=403, text="this admin port has no login; set admin.token_file\n")
        path = _public_path(request)
        if path.startswith("/v1/"):  # nodes answer each other's questions there
            return web.Response(status=404, text="only objects have a preview\n")
        headers = {**headers, "Cache-Control": "no-store"}
        return await self._relay(request, path, {PEER_HEADER: self._own_field}, headers)

    async def _relay(
        self, request: web.Request, path: str, credentials: dict[str, str], headers: Mapping[str, str]
    ) -> web.StreamResponse:
        if self._requests >= REQUESTS_MAX:
            text = f"this node already forwards {REQUESTS_MAX} requests\n"
            return web.Response(status=503, text=text, headers={"Retry-After": "1"})
        response = web.StreamResponse(headers=headers)
        self._requests += 1
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await self._forward(request, path, credentials, response)
        except (aiohttp.ClientError, ConnectionError, TimeoutError) as error:
            if not response.prepared:
                status = 504 if isinstance(error, TimeoutError) else 502
                return web.Response(status=status, text="the public port of this node does not respond\n")
            if request.transport:
                request.transport.abort()  # or the client would take a part of the body for all of it
            return response
        finally:
            self._requests -= 1

    async def _forward(
        self, request: web.Request, path: str, credentials: dict[str, str], response: web.StreamResponse
    ) -> web.StreamResponse:
        query = request.rel_url.raw_query_string
        target = URL(self._url + path + (f"?{query}" if query else ""), encoded=True)
        headers = {"User-Agent": _USER_AGENT, "Accept-Encoding": "identity"} | credentials
        if (wanted := request.headers.get("Range", "")) and wanted.isascii():
            headers["Range"] = wanted
        async with (
            create_client(auto_decompress=False) as http,
            http.get(target, headers=headers, allow_redirects=False, ssl=False) as got,
        ):
            if 300 <= got.status < 400:
                return web.Response(status=502, text="this node redirects its viewers elsewhere\n")
            response.set_status(got.status)
            is_harmless = _HARMLESS_TYPE.fullmatch(got.content_type)
            response.content_type = got.content_type if is_harmless else "application/octet-stream"
            response.headers.update(
                {name: got.headers[name] for name in _RESPONSE_FIELDS if name in got.headers}
            )
            await response.prepare(request)
            async for chunk in got.content.iter_any():
                await response.write(chunk)
            await response.write_eof()
        return response


def previews_json(
    authorizer: Authorizer, services: ServiceIndex, viewer_url: str, streams: Iterable[str]
) -> dict[str, Any]:
    """What the page has to play as a preview, because the public port might refuse its player.

    `preview` is the path there for its usual stream, or empty. `protected` lists those of `streams`.
    """
    path = services.inside(URL(viewer_url).raw_authority, _PAGE_STREAM)
    return {
        "preview": PREVIEW_PATH + path if authorizer.is_guarded(path) else "",
        "protected": sorted(stream for stream in streams if stream and authorizer.is_guarded(stream)),
    }


def _public_path(request: web.Request) -> str:
    """The raw path after `PLAY_PATH` or `PREVIEW_PATH`."""
    return "/" + request.rel_url.raw_path.split("/", PLAY_PATH.count("/") + 1)[-1]
