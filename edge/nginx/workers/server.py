"""Answers the requests of nginx and of the node's other processes in a worker.

nginx has checked their syntax, and sends neither bodies nor several at once. So this needs no general HTTP server, with
which a request would cost three times as much.
"""

import asyncio
import logging
import random
import time
from collections import Counter
from contextlib import aclosing, suppress
from hmac import compare_digest
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from multidict import CIMultiDict

from edge.http.body import Body
from edge.http.cmcd import cmcd_argument, session_id
from edge.http.keys import MEDIA, BadTargetError
from edge.http.observer import Observer
from edge.http.request import Client, Relay, Request
from edge.http.response import Response
from edge.nginx.addresses import AllowedAddresses
from edge.nginx.headers import identify
from edge.nginx.protocol import ADDRESS_FILE, ASK_NODE, AUTHORIZE_PATH, RELAY, SHARING, URI
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers import playlists
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.client import Clients
from edge.nginx.workers.collapsing import Answer, Collapser
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.fill_responder import FillResponder
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.workers.messages import Report, Rules, Setup, Sharing, parse_relay
from edge.nginx.workers.owner import Owner
from edge.nginx.workers.playlists import PlaylistExchange
from edge.nginx.workers.replies import (
    CHUNKED,
    HEAD_END,
    INVALID_HEAD,
    RelayedBody,
    Reply,
    head_of,
    with_field,
)
from edge.nginx.workers.viewer import Viewer
from edge.public.authorization import Authorizer
from edge.public.geo import Locator
from edge.public.parser import RequestParser
from edge.public.proxies import Proxies
from edge.public.restrictions import PlaceGuard
from edge.public.service_headers import set_cors
from edge.public.shards import shard_number

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.nginx.workers.tokens import WorkerTokens
    from edge.public.signing.accepted import AcceptedToken


log = logging.getLogger(__name__)


class WorkerServer:
    """The HTTP server of one worker.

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
        responder: FillResponder,
        counter: LogCounter,
        locator: Locator,
        observer: Observer,
    ) -> None:
        config, rules = setup.config, part.rules
        self._setup, self._part, self._main = setup, part, main
        self._counter, self._locator = counter, locator
        self._services, self._rng = part.cache.services, random.Random()
        self._parser = RequestParser(
            self._services,
            Proxies(config.routing),
            config.public.scheme,
            part.peer_auth.is_peer,
            lambda headers: identify(headers, setup.own_user_agent),
        )
        self._clients = Clients(config)
        self._playlists = PlaylistExchange(part, self._clients, main.channel)
        self._replies = Collapser(self._forward, main.epoch)
        self._tokens: WorkerTokens | None = None
        if config.may_need_tokens:
            from edge.nginx.workers import tokens  # noqa: PLC0415

            self._tokens = tokens.WorkerTokens(setup, rules, self._services)
        self._places = PlaceGuard(locator, rules.protection.restricted)
        self._authorizer = Authorizer(self._places, self._tokens.guard if self._tokens else None)
        self._owner = Owner(
            setup, part, main,
            authorizer=self._authorizer, playlists=self._playlists, responder=responder, counter=counter,
            observer=observer,
        )  # fmt: skip
        self._allowed = AllowedAddresses(
            SharedFolder(Path(config.nginx.folder)), setup.number, config.node.capacity
        )
        self._counts = Counter[tuple[str, str]]()  # as in a report
        self._connections: dict[asyncio.StreamWriter, bool] = {}  # whether each has a request
        self._is_closing = False

    def update(self, rules: Rules) -> None:
        """Use a new rules of the main process."""
        self._places.update(rules.protection.restricted)
        if self._tokens:
            self._tokens.update(rules)

    def add_to(self, report: Report) -> None:
        """Enter what has happened since the last report."""
        replies, counts, self._counts = self._replies, self._counts, Counter()
        counts.update({("worker_requests", result): count for result, count in replies.counts.items()})
        replies.counts.clear()
        counts.update({("edits", name): count for name, count in self._owner.editor.counts.items()})
        self._owner.editor.counts.clear()
        counts["cache_collapsed", ""], replies.collapsed = replies.collapsed, 0
        counts["worker_playlist_errors", ""], self._playlists.errors = self._playlists.errors, 0
        counts["signing_verified", ""] = self._tokens.take_verified() if self._tokens else 0
        report.counts += counts
        report.uses, replies.uses = replies.uses, {}

    def forget_outdated(self) -> None:
        """Remove responses and allowed addresses that no longer count."""
        self._replies.forget_closed()
        self._allowed.remove_outdated(self._places.rules, time.monotonic())

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer the requests of a connection. nginx has the timeouts, and closes it."""
        connections, is_open, is_unanswered = self._connections, True, False
        try:
            while is_open and not self._is_closing:
                connections[writer] = False
                head = await reader.readuntil(HEAD_END)
                connections[writer] = is_unanswered = True
                await self._main.catch_up()
                if head.startswith(playlists.METHOD):
                    await self._playlists.receive(await reader.readexactly(int(head.split()[1])))
                    answer, viewer = _answer_of(Reply(head_of(204, ()), b"", Sharing())), None
                else:
                    answer, viewer = await self._answer(head)
                is_unanswered = False
                is_open = await self._send(answer, viewer, writer)
        except (OSError, EOFError, asyncio.LimitOverrunError, asyncio.CancelledError) as error:
            error.__traceback__ = None  # the stream keeps its error, which would keep the body
        except Exception:
            log.exception("a request to worker process %d has failed", self._setup.number)
        finally:
            if is_unanswered:
                _fail(writer)
            del connections[writer]
            writer.close()

    async def close(self, within_s: float) -> None:
        """Let responses end for some time, and close all connections. New requests fail at once."""
        self._is_closing, end = True, time.monotonic() + within_s
        while self._connections and time.monotonic() < end:
            for writer in [one for one, is_busy in self._connections.items() if not is_busy]:
                writer.close()
            await asyncio.sleep(0.005)
        for writer in self._connections:
            writer.transport.abort()
        self._playlists.close()
        self._clients.close()

    async def _answer(self, head: bytes) -> tuple[Answer | None, Viewer | None]:
        """The response to a request, and its viewer if this is the viewer's worker."""
        first, *lines = head[:-4].decode(errors="surrogateescape").split("\r\n")
        method, target, *_ = first.split(" ")
        path, _, query = target.partition("#")[0].partition("?")
        headers = CIMultiDict([(name, value) for name, _, value in (line.partition(": ") for line in lines)])
        with suppress(BadTargetError):
            request = self._parser.parse_head(method, path, query, headers)
            if self._tokens and path == AUTHORIZE_PATH:
                return _answer_of(self._answer_question(self._tokens, request)), None
            token = None if request.client is Client.PEER else self._authorizer.authorize(request)
            if RELAY in request.headers:
                return await self._answer_process(head, request, token), None
            if not isinstance(token, Response):
                steering = self._setup.config.steering
                shard = shard_number(request, steering.shards, self._rng) if steering.enabled else 0
                viewer = Viewer(
                    head, request, token, self._counter.is_watching(request.viewer), shard, self._locator
                )
                return await self._answer_viewer(viewer), viewer
        self._replies.counts["forwarded"] += 1
        return _answer_of(await self._clients.main.request(head)), None  # which refuses and counts it

    async def _answer_viewer(self, viewer: Viewer) -> Answer | None:
        request = viewer.request
        if request.client is not Client.FRONT and viewer.is_for_object:  # it still has its conditions
            return _answer_of(await self._forward(viewer))
        answer = await self._replies.get(viewer)
        if answer and not answer.is_first and request.key.kind in MEDIA:
            self._counts["shared_media", ""] += 1
        return answer

    async def _answer_process(
        self, head: bytes, request: Request, token: "AcceptedToken | Response | None"
    ) -> Answer | None:
        """The response to a viewer's worker, or to the main process. The request is never passed to a third worker."""
        reply: Reply | None
        if isinstance(token, Response):  # it has just expired, or was just revoked
            set_cors(request, token)
            refusal = Response(200, dict(ASK_NODE)) if request.client is Client.FRONT else token
            reply = Reply.of(request, refusal, Sharing(is_whole=True))
        elif relay := parse_relay(request.headers, self._setup.secret, self._part.rules.version):
            reply = await self._reply(head, msgspec.structs.replace(request, relay=relay), token)
        elif compare_digest(request.headers[RELAY].encode(errors="replace"), self._setup.secret.encode()):
            reply = await self._owner.reply(request, token)
        else:
            reply = None
        if reply is None:
            return None
        with_sharing = with_field(reply.head, SHARING, msgspec.json.encode(reply.sharing).decode())
        return Answer(with_sharing, reply)

    async def _forward(self, viewer: Viewer) -> Reply | None:
        """The response of the main process, or of the object's owner."""
        request, secret = viewer.request, self._setup.secret
        line = f"{RELAY}: {secret} {self._part.rules.version} {viewer.is_watching:d} {viewer.shard}\r\n\r\n"
        head = viewer.head[:-2] + line.encode()
        if not viewer.is_for_object:
            reply = await self._clients.main.request(head)
            if not (reply and reply.sharing.is_left_to_owner):
                return reply
        if (owner := self._part.worker_of(request.key.path)) == self._part.number:
            relay = Relay(viewer.is_watching, viewer.shard, secret, is_current=True)
            return await self._reply(head, msgspec.structs.replace(request, relay=relay), viewer.token)
        self._counts["worker_relayed", ""] += 1
        client = self._clients.worker(owner)
        return await client.request(head) or await client.request(head)  # its successor, if it has just died

    async def _reply(self, head: bytes, request: Request, token: "AcceptedToken | None") -> Reply | None:
        """The response for an object of this worker."""
        if self._owner.must_ask_first(request):
            reply = await self._clients.main.request(head)
            if not (reply and reply.sharing.is_left_to_owner):
                return reply
            await self._main.catch_up()
        return await self._owner.reply(request, token)

    async def _send(self, answer: Answer | None, viewer: Viewer | None, writer: asyncio.StreamWriter) -> bool:
        """Send a response; return whether the connection can stay open."""
        if answer is None:
            return _fail(writer)
        head, reply, is_first = answer
        sharing, body, streamed_bytes = reply.sharing, reply.body, 0
        try:
            if (viewer and sharing.is_dropped) or writer.is_closing():
                if isinstance(body, RelayedBody) and not body.is_kept and not body.is_read:
                    body.cancel()
                return _fail(writer)
            if viewer and sharing.refusal:
                self._counter.on_refused(viewer.request.viewer, viewer.request.address, sharing.refusal)
            if viewer and sharing.starts_session:
                self._counter.add_viewer(viewer.request.viewer, viewer.request.address)
            if viewer and (sharing.has_token or sharing.node_url or sharing.retry_after_s):
                whole = await viewer.own_response(head, reply, self._services, self._setup.secret)
                return _fail(writer) if whole is None else await _write(writer, whole)
            if not isinstance(body, Body):
                return await _write(writer, head, body)
            is_chunked = CHUNKED in head
            writer.write(head)
            async with aclosing(body.pieces()) as pieces:
                async for piece in pieces:
                    framed = (b"%x\r\n" % len(piece), piece, b"\r\n") if is_chunked else (piece,)
                    if piece and not await _write(writer, *framed):
                        return False
                    streamed_bytes += len(piece)
            return not is_chunked or await _write(writer, b"0\r\n\r\n")
        finally:
            if is_first and reply.on_sent:
                reply.on_sent(streamed_bytes)

    def _answer_question(self, tokens: "WorkerTokens", question: Request) -> Reply:
        rules = self._places.rules  # a thread may read a new database meanwhile
        response, allows_address = tokens.answer(
            self._authorizer, question, may_store=not self._part.rules.is_volume_full
        )
        if allows_address:
            self._allowed.add(question.headers.get(ADDRESS_FILE, ""), rules, time.monotonic())
        self._replies.counts["authorized"] += 1
        if response.refusal:
            self._counts["refused", response.refusal] += 1
            session = session_id(cmcd_argument(question.headers.get(URI, "").partition("?")[2]), "")
            self._counter.on_refused(session or question.viewer, question.address, response.refusal)
        return Reply(
            head_of(response.status, (response.headers | {"Content-Length": "0"}).items()), b"", Sharing()
        )


def _answer_of(reply: Reply | None) -> Answer | None:
    return Answer(reply.head, reply) if reply else None


def _fail(writer: asyncio.StreamWriter) -> bool:
    """Say that there is no response, so that nginx does not try again. False: the connection cannot stay open."""
    if not writer.is_closing():
        writer.write(INVALID_HEAD)
    return False


async def _write(writer: asyncio.StreamWriter, *pieces: bytes | memoryview) -> bool:
    """Send some bytes, and wait while the other end is behind. False if it has closed the connection."""
    if writer.is_closing():
        return False
    writer.writelines(pieces)
    await writer.drain()
    return True
