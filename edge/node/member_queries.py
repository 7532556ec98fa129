"""Questions that nodes ask each other at their public ports, which they must reach in any case, for fills.

The cluster's keys authenticate each question and its answer.
"""

import asyncio
import logging
import random
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import aiohttp
import msgspec
from yarl import URL

from edge.http.request import QUESTION_PREFIX, Request
from edge.http.response import NO_STORE, Response, text_response
from edge.http_client import ClientTls, create_client
from edge.model import Member
from edge.public.origins.peers import PeerAuth
from edge.state.bounded import BoundedDict
from edge.state.view import ClusterView, NodeView
from edge.wire.peer_auth import HEADER

log = logging.getLogger(__name__)

_AT_ONCE = 32
_SOME_MAX = 8
_SOME_ANSWER_S = 1.5
_SILENT_MAX = 1024
_CONNECT_S = 1.0
_IDLE_S = 5.0  # of a connection; longer than from one census to the next
_KEEP_ALIVE_MEMBERS_MAX = 64  # a larger cluster would have too many idle connections, and is counted seldom
_ANSWER_MAX_BYTES = 64 * 1024 * 1024

Handler = Callable[[str], Awaitable[object]]  # from the argument of a question to what is sent as JSON


class MemberQueries:
    """Asks other members, and answers them."""

    def __init__(self, view: Callable[[], ClusterView], auth: PeerAuth, tls: ClientTls) -> None:
        self._view = view
        self._auth = auth
        self._tls = tls
        self.handlers: dict[str, Handler] = {}  # by name of the question
        self.failures = 0
        self._silent = BoundedDict[str, None](_SILENT_MAX)  # members whose last failure is logged
        self._http: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        """Close all connections."""
        if self._http:
            await self._http.close()

    def others(self) -> list[NodeView]:
        """The other members that run: healthy ones first, and of these the oldest."""
        view = self._view()
        others = (node for node in view.alive if node.name != view.self_name)
        return sorted(others, key=lambda node: (not is_serving(node), node.member.incarnation))

    async def ask[Answer](
        self, nodes: Sequence[NodeView], question: str, argument: str, kind: type[Answer], timeout_s: float
    ) -> dict[str, Answer]:
        """The answers that arrive in time, by name of the member."""
        answers: dict[str, Answer] = {}
        members = [node.member for node in nodes if node.member.public]
        slots = asyncio.Semaphore(_AT_ONCE)

        async def ask_one(member: Member) -> None:
            try:
                async with asyncio.timeout(timeout_s), slots:
                    body = await self._ask_at_either_url(member, f"{QUESTION_PREFIX}{question}?{argument}")
                answers[member.name] = msgspec.json.decode(body, type=kind)
            except (aiohttp.ClientError, TimeoutError, ValueError, msgspec.DecodeError) as error:
                self.failures += 1
                log.log(
                    logging.DEBUG if member.name in self._silent else logging.INFO,
                    "%s gives no answer about %s: %s",
                    member.name,
                    question,
                    str(error) or "timed out",
                )
                self._silent.put(member.name, None)
            else:
                self._silent.pop(member.name, None)

        await asyncio.gather(*map(ask_one, members))
        return answers

    async def ask_some[Answer](self, question: str, argument: str, kind: type[Answer]) -> list[Answer]:
        """The answers of a few random members that serve viewers."""
        serving = list(filter(is_serving, self.others()))
        asked = random.sample(serving, min(len(serving), _SOME_MAX))
        return list((await self.ask(asked, question, argument, kind, _SOME_ANSWER_S)).values())

    async def answer(self, request: Request) -> Response:
        """The response to another node's request below `QUESTION_PREFIX`."""
        if (handler := self.handlers.get(request.raw_path.removeprefix(QUESTION_PREFIX))) is None:
            return text_response(404, "this node does not know the question\n")
        body = msgspec.json.encode(await handler(request.query))
        proof = self._auth.sign_answer(request.headers[HEADER], f"{request.raw_path}?{request.query}", body)
        return Response(200, {"Content-Type": "application/json", HEADER: proof, **NO_STORE}, body)

    async def _ask_at_either_url(self, member: Member, target: str) -> bytes:
        if member.peer_url:
            with suppress(aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError):
                return await self._get(member.name, member.peer_url, target)
        return await self._get(member.name, member.public, target)

    async def _get(self, name: str, server: str, target: str) -> bytes:
        credential = self._auth.header_for(name)
        url = URL(server + target, encoded=True)
        headers = {HEADER: credential}
        if len(self._view().nodes) > _KEEP_ALIVE_MEMBERS_MAX:
            headers["Connection"] = "close"
        body = bytearray()
        async with self._client().get(
            url,
            headers=headers,
            allow_redirects=False,
            ssl=self._tls.context,
            server_hostname=self._tls.name if url.scheme == "https" else None,
        ) as response:
            if response.status != 200:
                raise ValueError(f"status {response.status}")
            async for piece in response.content.iter_any():
                body += piece
                if len(body) > _ANSWER_MAX_BYTES:
                    raise ValueError("the answer is too long")
        if not self._auth.is_answer(response.headers.get(HEADER, ""), credential, target, bytes(body)):
            raise ValueError("the answer is not signed with a key of this cluster")
        return bytes(body)

    def _client(self) -> aiohttp.ClientSession:
        """One client for all questions, because a TLS handshake costs more than most answers."""
        if self._http is None:
            self._http = create_client(
                timeout=aiohttp.ClientTimeout(sock_connect=_CONNECT_S),
                connector=aiohttp.TCPConnector(limit=0, keepalive_timeout=_IDLE_S),
            )
        return self._http


def is_serving(node: NodeView) -> bool:
    """Whether a member is known to have opened its public port."""
    return node.load is not None and node.load.value.health > 0
