"""The signing keys of this node: which it has, how many sessions use each, and how they change.

A key verifies viewers' tokens. It is in a keys file, and its fingerprint identifies it on all nodes. A secret is
derived from a key, one for each service. With it, nodes seal a token that they have verified, so that nginx can accept
the token by itself. An order is a durable event with which `edge signing-keys` adds or removes a key.
"""

import asyncio
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from edge.config.signing import RFC_9246, KeysFile
from edge.decide.orders.table import SIGNING_KEYS
from edge.gossip import GossipNode
from edge.model import Durable, GossipEvent, UrgentEvent
from edge.net.tasks import wait_at_most
from edge.node.orders.events import DurableEvents
from edge.node.orders.signing_key_orders import (
    WITHDRAWN,
    apply_orders,
    key_id_of,
    key_order,
    service_of,
    why_read_only,
)
from edge.public.port.front import FrontCache
from edge.state.bounded import BoundedDict
from edge.state.viewers.token_use import WINDOW_S, TokenUse

if TYPE_CHECKING:
    from edge.public.signing.guard import TokenGuard
    from edge.public.signing.verifier import TokenVerifier

CHECK_EVERY_S = 1.0
KEYS_QUESTION = "signing-keys"  # members answer with `NodeKeys`
_ACKS_S = 2.0  # a removal does not wait longer for a member that is cut off
_ACKS_POLL_S = 0.05
_SECRETS_MAX = 65_536


class HeldKey(Struct, frozen=True, order=True):
    """A key in a file."""

    service: str  # empty: it is in `signing.keys_file`
    id: str
    fingerprint: str


class NodeKeys(Struct, frozen=True):
    """What a node says about its keys."""

    keys: list[HeldKey] = []
    sessions: dict[str, int] = {}  # by fingerprint
    doubt: str = ""  # why there may be more sessions
    read_only: dict[str, str] = {}  # by service: why orders cannot change its file
    problem: str = ""  # why an order is not applied


@dataclass(eq=False, repr=False)
class SigningKeys:
    """Applies the orders among `events` to the keys of `guard`. Operators are warned through `on_event`."""

    gossip: GossipNode
    events: DurableEvents
    on_event: Callable[[GossipEvent], None]
    _: KW_ONLY
    guard: TokenGuard | None  # None: no path needs a token
    front: FrontCache | None  # nginx and its worker processes; None: this process answers all requests
    tokens: TokenUse  # counts the sessions of each key in the requests that this process answers

    def __post_init__(self) -> None:
        self._started_at = time.monotonic()
        # Secret id → fingerprint of the key that it is derived from. It keeps secrets that are no longer in use.
        self._fingerprints = BoundedDict[str, str](_SECRETS_MAX)
        # The guard's dict of secrets that was last copied into `_fingerprints`. The guard creates a new dict when keys
        # change, so `is` tells whether there is anything new to copy.
        self._noted_secrets: Mapping[str, object] | None = None
        self._has_orders = asyncio.Event()  # set while orders wait to be applied
        self._applying = asyncio.Lock()  # both `run` and `describe` apply orders
        self._problem = ""  # why the last attempt to apply orders has failed; empty if it has not
        self.events.subscribe(SIGNING_KEYS, lambda _: self._has_orders.set())

    async def describe(self) -> NodeKeys:
        """This node's keys, and the sessions that use each. It first writes any waiting orders into the keys files."""
        if not (verifiers := self._verifiers()):
            return NodeKeys()
        sessions, doubt = await self._count_sessions()
        await asyncio.shield(self._apply_new_orders())
        read_only = {
            service: why_read_only(Path(verifier.file.path))
            if verifier.file.format == RFC_9246
            else f"the keys have the format {verifier.file.format}"
            for service, verifier in verifiers.items()
        }
        return NodeKeys(sorted(self._held()), dict(sessions), doubt, read_only, self._problem)

    async def run(self) -> None:
        """Apply orders, and warn of removed keys that were in use, until cancelled."""
        held = self._held()
        while True:
            self._note_secrets()
            await wait_at_most(CHECK_EVERY_S, self._has_orders.wait())
            if self._problem:  # try again
                self._has_orders.set()
            await self._apply_new_orders()
            before, held = held, self._held()
            # A service that needs no tokens any more has lost its keys too, but refuses nobody.
            services = {key.service for key in held}
            if removed := [key for key in before - held if key.service in services]:
                await self._warn_if_used(removed)

    def _verifiers(self) -> dict[str, TokenVerifier]:
        """Those of `signing.keys_file` and of the services with their own keys, by `HeldKey.service`."""
        if not (guard := self.guard):
            return {}
        files = {"": KeysFile()} if guard.verifiers.config.keys_file else {}
        for service in guard.protection.table.services:
            if service.signing and service.signing_keys_file:
                files[service.name] = service.keys_file
        return {name: guard.verifiers.of(file) for name, file in files.items()}

    def _held(self) -> set[HeldKey]:
        return {
            HeldKey(service, key.ident, key.fingerprint)
            for service, verifier in self._verifiers().items()
            for key in verifier.keys
        }

    def _note_secrets(self) -> None:
        """Remember from which key each secret is derived.

        Sessions with a sealed token are counted by the id of their secret. They must still be attributed to their key
        after it has been removed, and its secrets with it.
        """
        if (guard := self.guard) and guard.seals.secrets is not self._noted_secrets:
            self._noted_secrets = guard.seals.secrets
            for secret in guard.seals.secrets.values():
                self._fingerprints.put(secret.ident, secret.fingerprint)

    async def _count_sessions(self) -> tuple[Counter[str], str]:
        """Count the sessions of all processes, by the fingerprint of their key.

        Also return why the count may be too low; that text is empty if the count is complete.
        """
        front = self.front
        of_workers = await front.key_sessions() if front else []
        now = time.monotonic()
        self._note_secrets()
        sessions = Counter[str]()
        for older, newer in (self.tokens.sessions(now), *(of_workers or ())):
            # Each process counts in two halves of a time window. A session may be in both, so the larger one counts.
            sessions += self._by_fingerprint(older) | self._by_fingerprint(newer)
        if of_workers is None:
            return sessions, "a worker process gives no answer"
        if now < self._started_at + WINDOW_S / 2:
            return sessions, f"it has run for less than {WINDOW_S / 2:g} s"
        return sessions, ""

    def _by_fingerprint(self, sessions: Mapping[str, int]) -> Counter[str]:
        """Add up counts whose keys are fingerprints, or ids of the secrets that are derived from those keys."""
        counts = Counter[str]()
        for reference, count in sessions.items():
            counts[self._fingerprints.get(reference, reference)] += count
        return counts

    async def _apply_new_orders(self) -> None:
        async with self._applying:
            while self._has_orders.is_set():
                await self._wait_for_earlier_removals()
                self._has_orders.clear()
                await self._apply_orders()

    def _orders(self) -> list[Durable]:
        return [
            event for event in self.gossip.durables() if SIGNING_KEYS.holds(event) and event.body != WITHDRAWN
        ]

    async def _wait_for_earlier_removals(self) -> None:
        """Wait a moment until all members have acknowledged each removal of a key.

        Operators may remove different keys at different nodes at once. After the wait, this node has all earlier
        removals too. So if together they would leave no key, all nodes refuse the same removal.
        """

        def is_settled(order: Durable) -> bool:
            is_addition = bool(order.body)
            return is_addition or len(self.gossip.reached(order)) >= len(self.gossip.audience())

        deadline = time.monotonic() + _ACKS_S
        while time.monotonic() < deadline and not all(map(is_settled, self._orders())):  # noqa: ASYNC110  (no event says it)
            await asyncio.sleep(_ACKS_POLL_S)

    async def _apply_orders(self) -> None:
        """Write the orders into their keys files, reload these, and warn if an order has failed.

        The removal of a file's last key is refused. If this node has accepted that order, it withdraws it.
        """
        verifiers = self._verifiers()
        by_file = defaultdict[Path, list[Durable]](list)
        for order in self._orders():
            if verifier := verifiers.get(service_of(order)):
                by_file[Path(verifier.file.path)].append(order)
        results = [await asyncio.to_thread(apply_orders, path, orders) for path, orders in by_file.items()]
        assert self.guard
        await asyncio.to_thread(self.guard.verifiers.files.reload_changed)
        for removal in (order for _, refused in results for order in refused):
            # A refused removal would take effect when the next key is added, so the node that accepted it withdraws
            # it. Other nodes may have refused it only because they still lack an addition.
            if removal.origin == self.gossip.member.name and removal in self._orders():
                withdrawal = key_order(service_of(removal), key_id_of(removal), WITHDRAWN)
                self.events.create(SIGNING_KEYS, withdrawal)
        problem = "; ".join(problem for problem, _ in results if problem)
        if not problem and self.front:
            self.front.end_leases()  # workers get the keys at once
        elif problem and problem != self._problem:
            self._warn(f"an order of `edge signing-keys` is not applied: {problem}")
        self._problem = problem

    async def _warn_if_used(self, removed: list[HeldKey]) -> None:
        sessions, _ = await self._count_sessions()
        for key in removed:
            if count := sessions[key.fingerprint]:
                self._warn(
                    f"signing key {key.id} was removed while in use (sessions: {count}), so its viewers are refused; "
                    "if that is a mistake, add the key again"
                )

    def _warn(self, text: str) -> None:
        name = self.gossip.member.name
        self.on_event(UrgentEvent("keys", name, f"{name}: {text}", time.monotonic()))
