"""Decides when a node that starts knows enough of its cluster to take viewers.

A node that is wrong about that serves revoked viewers and misses purges. It has joined in one of three cases:

1. A member serves viewers. If paths need tokens, this node has its revocations, and signing keys that fit its keys.
2. No member serves, but this node was in the cluster a short time ago. It goes on with what it has stored.
3. No member serves, and the seeds show that no cluster runs elsewhere (`may_begin`).

Once it has joined, a node goes on also when it is cut off.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from edge.gossip import GossipNode
from edge.gossip.joiner import SeedState
from edge.model import Address
from edge.node.build import Serving
from edge.node.contact import describe_silence
from edge.node.member_queries import is_serving
from edge.node.orders.revocations import Revoker
from edge.node.orders.signing_keys import KEYS_QUESTION, NodeKeys, SigningKeys
from edge.node.orders.store import OrderStore
from edge.state.view import NodeView

PATIENCE_S = 3.0  # for an answer of a seed
STARTERS_PATIENCE_S = 10.0  # for the revocations of nodes that start too
KEYS_PATIENCE_S = 10.0  # for the orders of `edge signing-keys`, which arrive by gossip
ABSENCE_MAX_S = 86_400  # by then, the others have forgotten a node, and may have replaced its keys
_JOINING = "joining"
_ASKED_MAX = 3
_ANSWER_S = 3.0
_CHECK_EVERY_S = 0.02
_RETRY_S = 0.25
_RETRY_MAX_S = 5.0


def may_begin(seeds: Counter[SeedState]) -> bool:
    """Whether nodes that have found no serving member may begin the cluster.

    A silent seed may be running with another cluster key, so it is no sign of a new cluster. Either most seeds have
    answered; or this node is a seed itself, and the machines of all others say that no node runs there.
    """
    present = seeds[SeedState.OWN] + seeds[SeedState.ANSWERS]
    return 2 * present > seeds.total() or (seeds[SeedState.OWN] > 0 and seeds[SeedState.SILENT] == 0)


@dataclass(slots=True, kw_only=True)
class Joining:
    """The start of one node."""

    gossip: GossipNode
    serving: Serving
    revoker: Revoker
    signing_keys: SigningKeys
    store: OrderStore
    seeds: Callable[[], Mapping[Address, SeedState]]  # the configured ones
    lacks_orders: Callable[[], bool]  # that the platform keeps
    problem: str = _JOINING  # why it has not joined; empty if it has
    _asked_at: float = field(default=float("inf"), init=False)  # when it first compared signing keys
    _turn: int = field(default=0, init=False)

    async def run(self, *, expects_others: bool) -> None:
        """Wait until the node has joined. `expects_others`: it has seeds, or has had peers."""
        started_at = time.monotonic()
        while expects_others and (problem := await self._check(time.monotonic() - started_at)):
            self.problem = problem
            pause_s = min(_RETRY_S + (time.monotonic() - started_at) / 10, _RETRY_MAX_S)
            await asyncio.sleep(_CHECK_EVERY_S if problem == _JOINING else pause_s)
        self.problem = ""

    async def _check(self, waited_s: float) -> str:
        """Why the node has not joined yet."""
        members = self.serving.queries.others()
        if serving := list(filter(is_serving, members)):
            return await self._learn_from(serving)
        seeds = self.seeds()
        states = Counter(seeds.values())
        knows_all = bool(members) and all(node.load for node in members) and not states[SeedState.SILENT]
        if waited_s < PATIENCE_S and (self.has_tokens or not knows_all):
            return _JOINING
        was_member = abs(self.gossip.wall_s(time.monotonic()) - self.store.contact_s) < ABSENCE_MAX_S
        if self.has_tokens and not was_member and self.lacks_orders():
            return "it lacks the revocations, because it has not read the ConfigMap of orders; check the API server"
        if was_member or may_begin(states):
            # The others may have stored more. But they start as well, so a proxy may not let requests through yet.
            problem = await self._learn_from(members)
            return problem if waited_s < STARTERS_PATIENCE_S else ""
        missing = [seed for seed, state in seeds.items() if state in (SeedState.SILENT, SeedState.ABSENT)]
        return f"it has not reached its seeds {describe_silence(self.gossip, missing)}"

    async def _learn_from(self, members: list[NodeView]) -> str:
        """Fetch the revocations of some members, and compare their signing keys. Return what is wrong."""
        if not (members and self.has_tokens):
            return ""
        asked = (members[self._turn % len(members) :] + members)[: min(len(members), _ASKED_MAX)]
        self._turn += _ASKED_MAX
        serving = [node for node in asked if is_serving(node)]
        has_table, keys = await asyncio.gather(
            self.revoker.fetch(asked),
            self.serving.queries.ask(serving, KEYS_QUESTION, "all", NodeKeys, _ANSWER_S),
        )
        if not has_table or (serving and not keys):
            names = ", ".join(node.name for node in asked)
            return f"it lacks the revocations, because {names} gave no answer; check their public ports and the clocks"
        return await self._compare_keys(keys)

    async def _compare_keys(self, answers: Mapping[str, NodeKeys]) -> str:
        """Keys may differ while they are replaced by file. But this node must have those that viewers need."""
        own = set((await self.signing_keys.describe()).keys)
        if not answers or any(set(other.keys) == own for other in answers.values()):
            return ""
        self._asked_at = min(self._asked_at, time.monotonic())
        if time.monotonic() < self._asked_at + KEYS_PATIENCE_S:
            return "its signing keys differ from those of the others; it waits for their orders"
        services = {key.service for key in own}
        for name, other in answers.items():
            without_common_key = services - {key.service for key in own.intersection(other.keys)}
            for key in sorted(set(other.keys) - own):
                is_in_use = key.service in services and other.sessions.get(key.fingerprint)
                if is_in_use or key.service in without_common_key:
                    return f"its signing keys are outdated: it lacks {key.id}; copy the keys file from {name}"
        return ""

    @property
    def has_tokens(self) -> bool:
        """Whether any path needs a token."""
        guard = self.serving.signing
        return guard is not None and any(any(rules.values()) for rules in guard.protection.rules.values())
