"""Answers the requests for a worker's own objects."""

from functools import partial
from typing import TYPE_CHECKING

from edge.decide.degradation import refusal_reason
from edge.http.body import Body
from edge.http.keys import Kind
from edge.http.marks import Marks
from edge.http.observer import Observer
from edge.http.request import Client, Request
from edge.http.response import Response, failure_response
from edge.nginx.cache_state import Write
from edge.nginx.headers import accepted_encodings
from edge.nginx.protocol import FOR_NODE
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.fill_responder import FillResponder
from edge.nginx.workers.leases import sharing_of
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.workers.messages import BeginSession, Setup
from edge.nginx.workers.playlists import PlaylistExchange
from edge.nginx.workers.replies import Reply
from edge.public.authorization import Authorizer
from edge.public.editor import Editor
from edge.public.load_shedding import request_info
from edge.public.node_urls import NodeUrls
from edge.public.objects import ObjectPhases, bytes_at_once, log_response
from edge.public.session_start import Admission, SessionStart
from edge.public.sticky import keeps_viewers

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.accepted import AcceptedToken


class Owner:
    """Takes requests through the phases from `lookup` on.

    Args:
        setup: of the worker.
        part: its cache.
        main: the main process.
    """

    def __init__(
        self,
        setup: Setup,
        part: WorkerCache,
        main: MainProcess,
        *,
        authorizer: Authorizer,
        playlists: PlaylistExchange,
        responder: FillResponder,
        counter: LogCounter,
        observer: Observer,
    ) -> None:
        self._member, self._part, self._main = setup.member, part, main
        self._playlists, self._responder, self._counter = playlists, responder, counter
        self.editor = Editor(setup.member, NodeUrls(part.view, *setup.entry_urls))
        self._phases = ObjectPhases(
            cache=part.cache,
            authorizer=authorizer,
            caps=part.caps,
            editor=self.editor,
            admit=self._admit,
            observer=observer,
            accepted_encodings=accepted_encodings,
        )

    def must_ask_first(self, request: Request) -> bool:
        """Whether the phase `route` or `shed` might end a request. These are for the main process to decide."""
        part, key = self._part, request.key
        if part.snapshot.asks_first or self._main.is_silent or not request.is_published:
            return True
        if (
            request.marks
            and request.is_routed
            and key.kind is not Kind.PLAYLIST
            and not self._keeps(request.marks)
        ):
            return True
        if request.client is Client.PEER:
            return False
        if part.caps.is_withheld(request):
            return True
        policy, cache = part.snapshot.policy, part.cache
        if policy.admits_all:
            return False
        is_watching = request.relay is not None and request.relay.is_watching
        info = request_info(key, cache.live, is_cached=cache.holds(key.target), is_watching=is_watching)
        return refusal_reason(policy, info) != ""

    async def reply(self, request: Request, token: "AcceptedToken | None") -> Reply:
        """The response to a request that may get its object."""
        with self._phases.observer.request(request) as on_response:
            response = await self._phases.answer(request, token)
            on_response(response)
        log_response(request, response)
        if response.stored and response.stored.playlist:
            await self._playlists.wait(request.key.target)
        sent: Response | None = response
        write = None
        if request.client is Client.FRONT:
            sent, write = await self._responder.prepare(request, response)
        elif request.client is Client.PEER:
            response.headers[FOR_NODE] = "1"
        sharing = sharing_of(request, sent, self._member.name)
        if sent and isinstance(sent.body, Body):
            sharing.is_live = self._part.cache.live.is_live(request.key)
        reply = Reply.of(request, sent or Response(502, {}), sharing)
        reply.on_sent = partial(self._on_sent, request, response, write)
        return reply

    def _keeps(self, marks: Marks) -> bool:
        """Whether this node serves the media at `/v1/route/<path>` with these marks."""
        if not marks.node:
            return self._member.zone_url != ""
        me = self._part.view().node(marks.node) if marks.node == self._member.name else None
        return me is not None and keeps_viewers(me)

    def _on_sent(
        self, request: Request, response: Response, write: Write | None, streamed_bytes: int
    ) -> None:
        if streamed_bytes:
            self._phases.count(request, streamed_bytes, requests=0)
        if write:
            self._responder.on_sent(write, streamed_bytes)
        if request.client is not Client.FRONT:
            self._counter.count_unlogged(request, response, streamed_bytes + bytes_at_once(request, response))

    async def _admit(self, request: Request, start: SessionStart) -> Admission | Response:
        """Only the main process knows where there is room for a viewer."""
        result = await self._main.call(BeginSession(request, start))
        return result or failure_response(503, "this node is too busy to begin a session\n")
