"""Answers nginx's requests in a worker.

nginx has checked their syntax, and sends neither bodies nor several at once. So this needs no general HTTP server, with
which a request would cost three times as much.
"""

import asyncio
import random
import time
from collections import Counter
from collections.abc import Mapping
from contextlib import aclosing, suppress
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING

from edge.cache.settings import BLOCKING_TIMEOUT_S
from edge.http.keys import BadTargetError
from edge.http.request import Request
from edge.http.response import Response
from edge.http.services import ServiceIndex
from edge.model import Address
from edge.nginx.addresses import AllowedAddresses
from edge.nginx.headers import identify
from edge.nginx.protocol import ADDRESS_FILE, AUTHORIZE_PATH, RELAY
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.messages import Epoch, Setup, State
from edge.nginx.workers.node_client import HEAD_END, NodeClient, Reply
from edge.nginx.workers.sharing import Answer, SharedReplies
from edge.nginx.workers.viewer import Headers, Viewer
from edge.public.authorization import Authorizer
from edge.public.geo import Locator
from edge.public.parser import RequestParser
from edge.public.proxies import Proxies
from edge.public.restrictions import PlaceGuard
from edge.public.shards import shard_number

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.nginx.workers.tokens import WorkerTokens


class WorkerServer:
    """The HTTP server of one worker.

    Args:
        setup: of the worker.
        state: the first one.
        epoch: of the main process.
        counter: knows the viewers.
        locator: finds their places.
    """

    def __init__(
        self, setup: Setup, state: State, epoch: Epoch, counter: LogCounter, locator: Locator
    ) -> None:
        config = setup.config
        self._setup, self._counter, self._locator = setup, counter, locator
        self._address_header = config.routing.address_header.lower()
        self._services, self._rng = ServiceIndex(), random.Random()
        self._parser = RequestParser(
            self._services,
            Proxies(config.routing),
            config.public.scheme,
            identify=lambda headers: identify(headers, setup.own_user_agent),
        )
        timeout_s = BLOCKING_TIMEOUT_S + config.cache.fill_timeout_s
        self._client = NodeClient(Address.parse(config.nginx.bind, "nginx.bind"), timeout_s)
        self.replies = SharedReplies(self._ask, epoch)
        self.tokens: WorkerTokens | None = None
        if config.may_need_tokens:
            from edge.nginx.workers import tokens  # noqa: PLC0415

            self.tokens = tokens.WorkerTokens(setup, state, self._services)
        self._places = PlaceGuard(locator, state.protection.restricted)
        self._authorizer = Authorizer(self._places, self.tokens.guard if self.tokens else None)
        self._allowed = AllowedAddresses(
            SharedFolder(Path(config.nginx.folder)), setup.number, config.node.capacity
        )
        self.refused = Counter[str]()  # tokens and addresses, by reason
        self._connections: dict[asyncio.StreamWriter, bool] = {}  # whether each has a request
        self.update(state)

    def update(self, state: State) -> None:
        """Use a new state of the main process."""
        self.version, self._is_volume_full = state.version, state.is_volume_full
        self._services.update(state.protection.table)
        self._places.update(state.protection.restricted)
        if self.tokens:
            self.tokens.update(state)

    def forget_outdated(self) -> None:
        """Remove responses and allowed addresses that no longer count."""
        self.replies.forget_closed()
        self._allowed.remove_outdated(self._places.rules, time.monotonic())

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer the requests of a connection. nginx has the timeouts, and closes it."""
        connections, is_open = self._connections, True
        try:
            with suppress(OSError, EOFError, asyncio.LimitOverrunError, asyncio.CancelledError):
                while is_open:
                    connections[writer] = False
                    head = await reader.readuntil(HEAD_END)
                    connections[writer] = True
                    is_open = await self._answer(head, writer)
        finally:
            del connections[writer]
            writer.close()

    async def close(self, within_s: float) -> None:
        """Let responses end for some time, and close all connections."""
        end = time.monotonic() + within_s
        while self._connections and time.monotonic() < end:
            for writer in [one for one, is_busy in self._connections.items() if not is_busy]:
                writer.close()
            await asyncio.sleep(0.005)
        for writer in self._connections:
            writer.transport.abort()
        self._client.close()

    async def _answer(self, head: bytes, writer: asyncio.StreamWriter) -> bool:
        """Send the response to a request; return whether the connection can stay open."""
        first, *lines = head[:-4].decode(errors="surrogateescape").split("\r\n")
        method, target, *_ = first.split(" ")
        path, _, query = target.partition("#")[0].partition("?")
        viewer = None
        with suppress(BadTargetError):
            request = self._parser.parse_head(method, path, query, Headers.parse(lines, self._address_header))
            if self.tokens and path == AUTHORIZE_PATH:
                writer.write(self._answer_question(self.tokens, request))
                return True
            token = self._authorizer.authorize(request)
            if not isinstance(token, Response):
                steering = self._setup.config.steering
                shard = shard_number(request, steering.shards, self._rng) if steering.enabled else 0
                viewer = Viewer(
                    head, request, token, self._counter.is_watching(request.viewer), shard, self._locator
                )
        if viewer:
            answer = await self.replies.get(viewer)
        else:  # the main process refuses and counts it
            self.replies.counts["forwarded"] += 1
            reply = await self._client.request(head)
            answer = Answer(reply.head, reply) if reply else None
        return answer is not None and await self._send(answer, viewer, writer)

    async def _send(self, answer: Answer, viewer: Viewer | None, writer: asyncio.StreamWriter) -> bool:
        head, reply = answer
        sharing, body = reply.sharing, reply.body
        if sharing.is_dropped or writer.is_closing():
            if not isinstance(body, bytes) and not body.is_kept and not body.is_read:
                body.cancel()
            return False
        if viewer and sharing.starts_session:
            self._counter.add_viewer(viewer.request.viewer, viewer.request.address)
        if viewer and (sharing.has_token or sharing.node_url or sharing.retry_after_s):
            whole = await viewer.own_response(head, reply, self._services, self._setup.secret)
            if whole is None or writer.is_closing():
                return False
            writer.write(whole)
        elif isinstance(body, bytes):
            writer.writelines((head, body))
        else:
            writer.write(head)
            async with aclosing(body.pieces()) as pieces:
                async for piece in pieces:
                    if writer.is_closing():
                        return False
                    writer.write(piece)
                    await writer.drain()
        return True

    async def _ask(self, viewer: Viewer) -> Reply | None:
        relay = f"{RELAY}: {self._setup.secret} {self.version} {viewer.is_watching:d} {viewer.shard}\r\n\r\n"
        return await self._client.request(viewer.head[:-2] + relay.encode())

    def _answer_question(self, tokens: "WorkerTokens", question: Request) -> bytes:
        rules = self._places.rules  # a thread may read a new database meanwhile
        response, allows_address = tokens.answer(
            self._authorizer, question, may_store=not self._is_volume_full
        )
        if allows_address:
            self._allowed.add(question.headers.get(ADDRESS_FILE, ""), rules, time.monotonic())
        self.replies.counts["authorized"] += 1
        if response.refusal:
            self.refused[response.refusal] += 1
        return _head(response.status, response.headers | {"Content-Length": "0"})


def _head(status: int, headers: Mapping[str, str]) -> bytes:
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\n{lines}\r\n".encode()
