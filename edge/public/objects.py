"""The phases of a request from `lookup` to `deliver`. They run in the process that has the object."""

import logging
from collections.abc import Callable
from dataclasses import dataclass, field

from edge.cache.cache import EdgeCache
from edge.cache.upstream import peer
from edge.http import ranges
from edge.http.body import Body
from edge.http.keys import Kind
from edge.http.marks import without_tokens
from edge.http.observer import Observer
from edge.http.request import Client, Request
from edge.http.response import Response
from edge.public.authorization import Authorizer
from edge.public.delivery import PlaylistCompressor, make_private, set_cors, set_response_headers
from edge.public.editor import Editor
from edge.public.gate import PlaylistRole
from edge.public.overload.caps import CapEnforcer
from edge.public.playlists.session_start import BEGIN_SESSIONS, Admission, Admit
from edge.public.playlists.uri_tokens import UriTokens

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectPhases:
    """Answers requests that may get an object. Without one of the optional parts, its feature is off."""

    cache: EdgeCache
    authorizer: Authorizer | None
    enforcer: CapEnforcer | None
    editor: Editor | None
    admit: Admit | None
    observer: Observer
    accepted_encodings: Callable[[Request], str] = lambda request: request.headers.get("Accept-Encoding", "")
    compressor: PlaylistCompressor = field(default_factory=PlaylistCompressor)

    async def answer(
        self, request: Request, tokens_of: Callable[[Request], UriTokens | None] | None
    ) -> Response:
        """The response. A hit in memory passes all phases without waiting, and media need no `tokens_of`."""
        cache = self.cache
        is_for_viewer = request.client is not Client.PEER  # other nodes get objects as they are stored
        # Phases `lookup` and `fill`
        with self.observer.lookup() as on_found:
            response = cache.lookup(request) or await cache.fill(request)
            on_found(response)
        form = response.stored.format if response.stored else None
        # Phases `admit` and `edit`
        tokens = None
        if is_for_viewer and (form or "Location" in response.headers) and self.editor:
            start = self.editor.session_start(request, response)
            admission = await self.admit(request, start) if start and self.admit else Admission()
            if isinstance(admission, Response):
                self.count(request, 0)
                set_cors(request, admission)
                return admission
            response.lease = admission.lease
            tokens = tokens_of(request) if tokens_of else None
            await self.editor.edit(request, response, tokens, admission)
        # Phase `deliver`
        is_final = not (response.has_token and tokens and tokens.are_placeholders)
        if is_final:
            ranges.select(request, response)
        if is_for_viewer and (form or request.key.kind is Kind.PLAYLIST):
            await self.compressor.compress(self.accepted_encodings(request) if is_final else "", response)
        self._set_headers(request, response)
        self.count(request, bytes_at_once(request, response))
        return response

    def role_of(self, request: Request, response: Response) -> PlaylistRole | None:
        """For `Gate.learn`; None unless the response is a playlist."""
        stored = response.stored
        if not (stored and stored.format and stored.status == 200):
            return None
        return PlaylistRole(stored.format in BEGIN_SESSIONS, self.cache.live.is_live(request.key))

    def count(self, request: Request, size_bytes: int, requests: int = 1) -> None:
        """Add to the counters of the cache and of the service."""
        totals = self.cache.counters
        totals.requests += requests
        totals.served_bytes += size_bytes
        if request.client is not Client.PEER:
            service = self.cache.services.counters_of(request.key.service)
            service.requests += requests
            service.served_bytes += size_bytes

    def _set_headers(self, request: Request, response: Response) -> None:
        """Set the fields of an object that depend on who gets it."""
        is_for_peer = request.client is Client.PEER
        if is_for_peer and peer.PRIVATE_HEADER in request.headers:
            peer.hide_lifetime(response.headers)
        elif self.authorizer and self.authorizer.is_guarded(request.path):
            make_private(request, response)
        if is_for_peer:
            return
        if self.enforcer:
            self.enforcer.apply(request, response)
        set_response_headers(request, response)
        set_cors(request, response)


def bytes_at_once(request: Request, response: Response) -> int:
    """The size of a body in memory. A `Body` is counted while it is sent."""
    return 0 if request.method == "HEAD" or isinstance(response.body, Body) else len(response.body)


def log_response(request: Request, response: Response) -> None:
    """A line for debugging, without the query, which may have a token."""
    if log.isEnabledFor(logging.DEBUG):
        log.debug("%s %s: %d", request.method, without_tokens(request.raw_path), response.status)
