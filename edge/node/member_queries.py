"""Questions to the admin ports of other members. The cluster's keys authenticate each question and its answer."""

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import TypeVar

import aiohttp
import msgspec

from edge.http_client import ClientTls, create_client
from edge.model import PROTOCOL_TAG, Member
from edge.public.peers import PeerAuth
from edge.state.view import ClusterView
from edge.wire.peer_auth import HEADER

log = logging.getLogger(__name__)

_AT_ONCE = 32
_ANSWER_MAX_BYTES = 64 * 1024 * 1024

Answer = TypeVar("Answer")


class MemberQueries:
    """Asks other members.

    Args:
        view: the current state of the cluster.
        auth: has the cluster's keys.
        tls: how the certificates of other admin ports are verified.
    """

    def __init__(self, view: Callable[[], ClusterView], auth: PeerAuth, tls: ClientTls) -> None:
        self._view, self._auth, self._tls = view, auth, tls
        self.failures = 0

    @property
    def knows_others(self) -> bool:
        """Whether this node knows of another one that runs."""
        return len(self._view().alive) > 1

    def members(self) -> list[Member]:
        """The other members that can answer, those that have run for longest first."""
        view = self._view()
        others = (one.member for one in view.alive if one.name != view.self_name)
        able = (one for one in others if one.admin and PROTOCOL_TAG in one.tags)
        return sorted(able, key=lambda one: one.incarnation)

    async def ask(
        self, members: Sequence[Member], target: str, kind: type[Answer], timeout_s: float
    ) -> dict[str, Answer]:
        """The answers to a GET request that arrive in time, by name of the member."""
        answers: dict[str, Answer] = {}

        async def ask_one(http: aiohttp.ClientSession, member: Member) -> None:
            try:
                answers[member.name] = msgspec.json.decode(await self._get(http, member, target), type=kind)
            except (aiohttp.ClientError, TimeoutError, ValueError, msgspec.DecodeError) as error:
                self.failures += 1
                log.info("%s gives no answer at %s: %s", member.name, member.admin, str(error) or "timed out")

        timeout, connector = aiohttp.ClientTimeout(total=timeout_s), aiohttp.TCPConnector(limit=_AT_ONCE)
        async with create_client(timeout=timeout, connector=connector, auto_decompress=False) as http:
            await asyncio.gather(*(ask_one(http, member) for member in members))
        return answers

    async def _get(self, http: aiohttp.ClientSession, member: Member, target: str) -> bytes:
        question = self._auth.header_for(member.name)
        async with http.get(
            member.admin + target,
            headers={HEADER: question},
            allow_redirects=False,
            ssl=self._tls.context,
            server_hostname=self._tls.name if member.admin.startswith("https:") else None,
        ) as response:
            if response.status != 200:
                raise ValueError(f"status {response.status}")
            if response.content_length is None or response.content_length > _ANSWER_MAX_BYTES:
                raise ValueError("the answer has no length, or is too long")
            body = await response.read()
        if not self._auth.is_answer(response.headers.get(HEADER, ""), question, target, body):
            raise ValueError("the answer is not signed with a key of this cluster")
        return body
