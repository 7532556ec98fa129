"""Keeps scheduled events, origins, CDNs, overrides and revocations in a ConfigMap, which outlives all pods.

Every access is the same: read the ConfigMap, merge it into the node's events, and write it back if the node knows more.
The API server refuses the write if another pod has written since the read, and the access then starts again.
"""

import asyncio
import logging
import math
import random
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from typing import NamedTuple, Protocol

from edge.decide.orders.table import is_saved_in_kubernetes
from edge.gossip import GossipNode
from edge.kubernetes.orders_format import (
    BOTH_MAX_BYTES,
    DATA_KEY,
    ORDERS_MAX,
    REVOCATIONS_KEY,
    ContentError,
    decode_orders,
    decode_revocations,
    encode_orders,
    encode_revocations,
    newest_orders,
    within_limits,
)
from edge.kubernetes.resources import ApiError, ConfigMap
from edge.model import Durable
from edge.net.backoff import Backoff
from edge.state.orders.events import AHEAD_MAX_MS
from edge.state.orders.revocations import Revocations

log = logging.getLogger(__name__)

SAVE_S = 2.5  # an operator's command waits this long for the write
CHECK_S = 15.0  # ± 20 %; the first live member reads this often, other pods if they have new orders
READ_S = 600.0  # every pod reads at least this often, because the first live member may not be one of them
PAUSE_S = 2.0  # between two writes of revocations, which may come many times a second; other pods wait longer
RETRY_S = (0.5, 30.0)  # shortest and longest pause after a failure
WRITES_MAX = 8  # attempts while other pods write at the same time
REASONS = ("damaged", "denied", "failed", "full", "missing", "newer")  # of errors
_CONFLICT_PAUSE_S = (0.02, 0.4)
_AHEAD_MAX_S = AHEAD_MAX_MS / 1000


class ConfigMapApi(Protocol):
    """The part of `edge.kubernetes.api.Api` that is used here."""

    async def config_map(self, name: str) -> ConfigMap:
        """Read a ConfigMap."""

    async def update_config_map(self, name: str, read: ConfigMap, data: dict[str, str]) -> None:
        """Set keys of a ConfigMap, unless it has changed since it was read."""


class _Compared(NamedTuple):
    """The revocations in the ConfigMap. They are encoded again only if one of these has changed."""

    text: str = ""
    version: int = 0  # of the node's table
    room_bytes: int = 0  # that the other orders leave


class _Problem(NamedTuple):
    reason: str  # one of `REASONS`
    text: str  # what is wrong, and what to do


@dataclass(eq=False, repr=False)
class OrdersConfigMap:
    """The ConfigMap with the orders, as one pod uses it."""

    api: ConfigMapApi  # the API server
    name: str  # of the ConfigMap, which must exist
    gossip: GossipNode  # has the node's durable events
    revocations: Revocations  # those of the node
    _: KW_ONLY
    pump: Callable[[], None]  # must be called after a change of `gossip`
    errors: Counter[str]  # counts failed accesses, by one of `REASONS`

    def __post_init__(self) -> None:
        self._compared = _Compared()
        self._all_fit = True
        self._lock = asyncio.Lock()
        self._has_work = asyncio.Event()  # a command's write has failed, or a revocation has come
        self._merged: set[Durable] = set()  # the events of the last successful access
        self._dropped: set[Durable] = set()  # those of them that did not fit
        self._merged_at = -math.inf
        # Kept even after they expire: otherwise a withdrawn order that is still in the ConfigMap would return.
        self._unsaved: list[Durable] = []
        self._last_reason = ""
        self.revocations.subscribe(lambda _: self._has_work.set())

    @property
    def is_read(self) -> bool:
        """Whether the node has all orders that were in it at some time."""
        return self._merged_at > -math.inf

    @property
    def is_pending(self) -> bool:
        """Whether it has not been read yet, and only for a reason that passes."""
        return not self.is_read and self._last_reason in ("", "failed")

    async def save(self, event: Durable) -> str:
        """Write an event within `SAVE_S`. Return "" if it is saved or need not be, else what the operator must know."""
        if not is_saved_in_kubernetes(event):
            return ""
        self._note_unsaved(event)
        try:
            async with asyncio.timeout(SAVE_S), self._lock:
                problem = None if event in self._merged else await self._reconcile()
        except TimeoutError:
            problem = self._report(self._problem_of(ApiError(0, f"no response within {SAVE_S:g} s")))
        if problem:
            self._has_work.set()
        elif event in self._dropped:
            problem = self._full()
        if problem is None:
            return ""
        return f"the change is in effect, but may be lost if all pods are replaced: {problem.text}"

    async def run(self) -> None:
        """Restore the orders, then save those that no command has saved, such as renewed ones; until cancelled."""
        backoff = Backoff(*RETRY_S)
        while True:
            self._has_work.clear()
            self._note_unsaved()
            async with self._lock:
                problem = await self._reconcile() if self._is_due() else None
            if problem:
                await asyncio.sleep(backoff.pause_s())
                continue
            backoff.reset()
            with suppress(TimeoutError):
                async with asyncio.timeout(CHECK_S * random.uniform(0.8, 1.2)):
                    await asyncio.sleep(PAUSE_S if self._is_first() else 4 * PAUSE_S)
                    await self._has_work.wait()

    def _is_due(self) -> bool:
        return (
            bool(self._last_reason or self._unsaved)
            or time.monotonic() - self._merged_at > READ_S
            or self._compared.version != self.revocations.version
            or self._is_first()
        )

    def _is_first(self) -> bool:
        view = self.gossip.view()
        return min((node.name for node in view.alive), default="") == view.self_name

    def _note_unsaved(self, *more: Durable) -> None:
        current = [event for event in self.gossip.durables() if event not in self._merged]
        events = filter(is_saved_in_kubernetes, [*self._unsaved, *current, *more])
        self._unsaved = newest_orders(events, self._wall_s() + _AHEAD_MAX_S)[:ORDERS_MAX]

    def _wall_s(self) -> float:
        return self.gossip.wall_s(time.monotonic())

    async def _reconcile(self) -> _Problem | None:
        """Merge in both directions, again if another pod writes first. Return what prevented it."""
        backoff = Backoff(*_CONFLICT_PAUSE_S)
        attempts = 0
        while True:
            try:
                await self._merge()
            except (ApiError, ContentError) as error:
                attempts += 1
                if not (isinstance(error, ApiError) and error.is_conflict and attempts < WRITES_MAX):
                    return self._report(self._problem_of(error))
                await asyncio.sleep(backoff.pause_s())
            else:
                self._report_success()
                return None

    async def _merge(self) -> None:
        config_map = await self.api.config_map(self.name)
        stored = decode_orders(config_map.data.get(DATA_KEY, ""))
        own = [*filter(is_saved_in_kubernetes, self.gossip.durables()), *self._unsaved]
        wall_s = self._wall_s()
        # By two clocks, so that a single wrong one cannot replace newer events by older ones.
        future_s = max(wall_s, config_map.server_time_s) + _AHEAD_MAX_S
        newest = newest_orders([*stored, *own], future_s)
        self._restore(set(newest).intersection(stored))
        kept = within_limits(newest)
        text = encode_orders(kept)
        data = {DATA_KEY: text} if set(kept) != set(stored) else {}
        revoked = config_map.data.get(REVOCATIONS_KEY, "")
        compared = await self._merge_revocations(revoked, BOTH_MAX_BYTES - len(text.encode()))
        if compared.text != revoked:
            data[REVOCATIONS_KEY] = compared.text
        if data:
            await self.api.update_config_map(self.name, config_map, data)
        self._compared = compared
        self._merged = {*stored, *own}
        self._merged_at = time.monotonic()
        self._dropped = {event for event in newest[len(kept) :] if event.expires_ms > 1000 * wall_s}
        self._unsaved = [event for event in self._unsaved if event not in self._merged]

    async def _merge_revocations(self, text: str, room_bytes: int) -> _Compared:
        """Take over the revocations in the ConfigMap, and return what it should have now."""
        table = self.revocations
        if _Compared(text, table.version, room_bytes) == self._compared:
            return self._compared
        if text != self._compared.text:
            for _ in table.merge_all(await asyncio.to_thread(decode_revocations, text), self._wall_s()):
                await asyncio.sleep(0)
        version = table.version
        text, all_fit = await asyncio.to_thread(encode_revocations, dict(table.entries), room_bytes)
        if self._all_fit and not all_fit:
            log.warning(
                "kubernetes: ConfigMap %s has no room for older revocations; only volumes keep them",
                self.name,
            )
        self._all_fit = all_fit
        return _Compared(text, version, room_bytes)

    def _restore(self, stored: set[Durable]) -> None:
        before = set(self.gossip.durables())
        orders = sorted(filter(is_saved_in_kubernetes, stored), key=lambda event: event.rank)
        self.gossip.restore_events(orders, time.monotonic())
        if restored := set(self.gossip.durables()) - before:
            log.info("kubernetes: %d orders restored from ConfigMap %s", len(restored), self.name)
        self.pump()

    def _report(self, problem: _Problem) -> _Problem:
        """Count a problem, and log it unless it is the same as before."""
        self.errors[problem.reason] += 1
        if problem.reason != self._last_reason:
            log.warning("kubernetes: orders may be lost if all pods are replaced: %s", problem.text)
            self._last_reason = problem.reason
        return problem

    def _report_success(self) -> None:
        if self._dropped:
            self._report(self._full())
        elif self._last_reason:
            log.info("kubernetes: orders are saved in ConfigMap %s again", self.name)
            self._last_reason = ""

    def _full(self) -> _Problem:
        return _Problem("full", f"ConfigMap {self.name} is full; move origins and CDNs to the configuration")

    def _problem_of(self, error: ApiError | ContentError) -> _Problem:
        what = f"ConfigMap {self.name}"
        if isinstance(error, ContentError) and error.is_newer:
            hint = f"update edge, or remove the key {error.key} from it"
            return _Problem("newer", f"a newer version has written {what} ({error}); {hint}")
        if isinstance(error, ContentError):
            hint = f"correct or remove its key {error.key}, and the pods write their orders again"
            return _Problem("damaged", f"{what} is damaged ({error}); {hint}")
        if error.is_denied:
            hint = "grant it `get` and `update` on that ConfigMap"
            return _Problem("denied", f"the service account may not use {what} ({error}); {hint}")
        if error.status == 404:
            return _Problem("missing", f"{what} does not exist; create it empty, or run `helm upgrade`")
        hint = "the pod keeps trying, so check the API server"
        return _Problem("failed", f"{what} cannot be read or written ({error}); {hint}")
