"""Finds tokens that are used from many addresses, by asking all members (`edge.state.viewers.token_use`)."""

import asyncio
import time
import zlib
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from typing import Any

from edge.node.member_queries import MemberQueries
from edge.state.networks import parse_address
from edge.state.orders.revocations import Id, Revocations
from edge.state.view import ClusterView
from edge.state.viewers.token_use import CANDIDATES_MAX, WINDOW_S, Addresses, merge_addresses

_QUESTION = "tokens"
_ANY_CANDIDATES = ()  # in place of token ids: each node names the tokens that it has seen from several addresses
MANY_ADDRESSES = 5  # a phone that moves between Wi-Fi and a mobile network, with IPv4 and IPv6, has four
ADDRESSES_ASKED_MAX = 1_000_000
_ANSWER_S = 3.0
_RESULT_TTL_S = 1.0  # a result is reused for so long, because a search makes every node work


@dataclass(eq=False, repr=False)
class SharedTokens:
    """Searches the cluster."""

    view: Callable[[], ClusterView]  # the current state of the cluster
    queries: MemberQueries  # asks the other members
    # `TokenUse.addresses` of all processes of this node
    local: Callable[[Collection[str]], Awaitable[Addresses]]
    revocations: Revocations  # of this node

    def __post_init__(self) -> None:
        self._lock = asyncio.Lock()  # one search at a time
        self._found: dict[str, Addresses] = {}  # node → its answer in the last search
        self._found_at = float("-inf")
        self.queries.handlers[_QUESTION] = self._own_use

    async def search(self, addresses_min: int) -> dict[str, Any]:
        """The tokens that were used from at least `addresses_min` addresses lately, those with the most first.

        A node sees only some of a token's viewers, so there are two rounds. First each node names its candidates. Then
        all nodes are asked for all candidates, which adds the nodes that have seen one from a single address. At most
        `CANDIDATES_MAX` tokens are found. `missing` in the result names the live nodes that did not answer.
        """
        async with self._lock:
            if time.monotonic() >= self._found_at + _RESULT_TTL_S:
                found = await self._ask_all(_ANY_CANDIDATES)
                if candidates := merge_addresses(found.values()):
                    found |= await self._ask_all(candidates)
                self._found = found
                self._found_at = time.monotonic()
        found = self._found
        view = self.view()
        tokens = [
            {
                "id": token_id,
                "addresses": len(addresses),
                "nodes": sum(token_id in part for part in found.values()),
                "revoked": token_id in self.revocations,
            }
            for token_id, addresses in merge_addresses(found.values()).items()
            if len(addresses) >= addresses_min
        ]
        missing = sorted(node.name for node in view.alive if node.name not in found)
        return {"self": view.self_name, "window_s": WINDOW_S, "tokens": tokens, "missing": missing}

    async def _ask_all(self, token_ids: Collection[str]) -> dict[str, Addresses]:
        """Ask all nodes for the addresses of some tokens, or of `_ANY_CANDIDATES`. The result is by node."""
        ids = ".".join(("ids", *token_ids))
        own, others = await asyncio.gather(
            self._own_use(ids),
            self.queries.ask(self.queries.others(), _QUESTION, ids, dict[Id, list[str]], _ANSWER_S),
        )
        return others | {self.view().self_name: own}

    async def _own_use(self, ids: str) -> Addresses:
        """This node's answer to "ids.<token id>.<token id>…". It has checksums in place of addresses."""
        found = await self.local(ids.split(".")[1 : CANDIDATES_MAX + 1])
        checksums = {token_id: map(_checksum, addresses) for token_id, addresses in found.items()}
        return merge_addresses([checksums])


def _checksum(address: str) -> str:
    """The same for all addresses of an IPv6 network, because its devices change theirs."""
    version, number = parse_address(address) or (0, 0)
    network = number >> 64 if version == 6 else number
    return format(zlib.crc32(f"{version} {network}".encode()), "x")
