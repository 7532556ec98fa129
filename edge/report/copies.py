"""Keeps copies of each node's records at a few members, its keepers, so that reports outlive that node.

A node offers every record that it has, also a copy, to the keepers of the node that has recorded it. A keeper fetches
those of which it has no version or an older one. So copies follow the members as these come and go.
"""

import asyncio
import base64
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from itertools import batched
from typing import NamedTuple

from msgspec.structs import replace

from edge.decide.rendezvous import rank_nodes
from edge.gossip import GossipNode
from edge.model import generation_of
from edge.node.member_queries import MemberQueries, is_serving
from edge.report.recorder import Recorder
from edge.report.records import Key, Notes, Row, Sums, decode, encode
from edge.report.store import RecordStore
from edge.state.bounded import BoundedDict
from edge.state.view import NodeView

EVERY_S = 20.0
HAND_OVER_S = 3.0  # by which a shutdown may get longer
AT_ONCE = 48  # records, whose keys must fit into the URL of a question
_TIMEOUT_S = 10.0
_GIVEN_MAX = 4096
_OFFER = "report-offer"
_FETCH = "report-records"

_Version = tuple[Key, int]  # with the serial


class _Duty(NamedTuple):
    """A process keeps the records of a node."""

    node: str
    keeper: str
    generation: int


def to_argument(value: object) -> str:
    """A value as a part of a URL."""
    return base64.urlsafe_b64encode(encode(value)).decode()


def from_argument[Value](text: str, kind: type[Value]) -> Value | None:
    """What `to_argument` was given; None if the text is not valid."""
    with suppress(ValueError):
        return decode(base64.urlsafe_b64decode(text), kind)
    return None


def choose_keepers(node: str, members: Sequence[NodeView]) -> list[NodeView]:
    """Three members, in two zones if there are two. Those that start or leave come last."""
    ranked = sorted(rank_nodes(node, members), key=lambda member: not is_serving(member))
    others = sorted(
        ranked[2:], key=lambda one: (not is_serving(one), one.member.zone == ranked[0].member.zone)
    )
    return ranked[:2] + others[:1]


@dataclass(eq=False, repr=False)
class Copier:
    """Offers the records that this node has, and takes those that others offer."""

    gossip: GossipNode
    queries: MemberQueries
    recorder: Recorder

    def __post_init__(self) -> None:
        self._name = self.gossip.member.name
        # `RecordStore.changes` up to which the keeper has all
        self._given = BoundedDict[_Duty, int](_GIVEN_MAX)
        self._failing: set[str] = set()  # members that took no offer; others are keepers in their place
        self.queries.handlers[_OFFER] = self._take
        self.queries.handlers[_FETCH] = self._give

    async def run(self, is_leaving: Callable[[], bool]) -> None:
        """Make offers until cancelled; each second while the node drains."""
        due_at = time.monotonic() + EVERY_S
        while True:
            await asyncio.sleep(1)
            if is_leaving() or time.monotonic() >= due_at:
                failing = [node for node in self.queries.others() if node.name in self._failing]
                is_back = await asyncio.gather(*(self._offer(node.name, ()) for node in failing))
                self._failing = {node.name for node, is_up in zip(failing, is_back, strict=True) if not is_up}
                await self._spread()
                due_at = time.monotonic() + EVERY_S

    async def hand_over(self) -> None:
        """Make the last offers, before the node leaves."""
        self._failing.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(HAND_OVER_S):
                await self._spread()

    async def _spread(self) -> None:
        """Offer all that keepers may lack. If one fails, the next member takes its place."""
        while True:
            members = [node for node in self.gossip.view().alive if node.name not in self._failing]
            find = partial(_find_due, members=members, given=dict(self._given))
            if len(members) < 2 or (found := await self.recorder.read(find)) is None:
                return
            changes, due = found
            if all(await asyncio.gather(*(self._offer_all(*offer, changes) for offer in due.items()))):
                return

    async def _offer_all(self, duty: _Duty, versions: Sequence[_Version], changes: int) -> bool:
        for some in batched(versions, AT_ONCE, strict=False):
            if duty.keeper != self._name and not await self._offer(duty.keeper, some):
                self._failing.add(duty.keeper)
                return False
        self._given.put(duty, changes)
        return True

    async def _offer(self, keeper: str, versions: Sequence[_Version]) -> bool:
        return bool(await self._ask(keeper, _OFFER, (self._name, versions), bool))

    async def _ask[Answer](
        self, name: str, question: str, value: object, kind: type[Answer]
    ) -> Answer | None:
        nodes = list(filter(None, [self.gossip.view().node(name)]))
        return (await self.queries.ask(nodes, question, to_argument(value), kind, _TIMEOUT_S)).get(name)

    async def _take(self, argument: str) -> bool:
        """Fetch what this node lacks of an offer. Return whether it now has all that the other node could give."""
        if (offer := from_argument(argument, tuple[str, list[_Version]])) is None:
            return False
        giver, versions = offer
        if not (keys := await self.recorder.read(partial(_find_lacking, offered=dict(versions)))):
            return keys is not None
        rows = await self._ask(giver, _FETCH, keys, list[Row])
        return rows is not None and bool(await self.recorder.read(partial(_keep, rows=rows, keys=keys)))

    async def _give(self, argument: str) -> list[Row] | None:
        keys = from_argument(argument, set[Key]) or set()
        return await self.recorder.read(partial(_copy, keys=keys, zone=self.gossip.member.zone))


def _find_due(
    store: RecordStore, members: Sequence[NodeView], given: Mapping[_Duty, int]
) -> tuple[int, dict[_Duty, list[_Version]]]:
    """The store's count of changes, and what has changed since each keeper's last offer, the newest first."""

    @cache
    def duties_for(node: str) -> list[_Duty]:
        keepers = choose_keepers(node, members)
        return [_Duty(node, one.name, generation_of(one.member.incarnation)) for one in keepers]

    by_block = {
        block: [duty for node, at in changed.items() for duty in duties_for(node) if at > given.get(duty, -1)]
        for block, changed in store.changed_at().items()
    }
    due: dict[_Duty, list[_Version]] = {duty: [] for duties in by_block.values() for duty in duties}
    for row, notes in store.records(sorted(filter(by_block.get, by_block), reverse=True)):
        for duty in by_block[row.block]:
            if duty.node == notes.node:
                due[duty].append((row.key, notes.serial))
    return store.changes, due


def _find_lacking(store: RecordStore, offered: Mapping[Key, int]) -> set[Key]:
    return offered.keys() - {
        row.key for row, notes in store.find(offered) if notes.serial >= offered[row.key]
    }


def _copy(store: RecordStore, keys: set[Key], zone: str) -> list[Row]:
    return [
        row if row.is_copy else row._replace(notes=encode(replace(notes, zone=zone)))
        for row, notes in store.find(keys)
        if decode(row.sums, Sums) is not None
    ]


def _keep(store: RecordStore, rows: Sequence[Row], keys: set[Key]) -> bool:
    """Another member may have given a newer version meanwhile."""
    known = {row.key: notes.serial for row, notes in store.find(keys)}
    for row in rows:
        if row.key in keys and (notes := decode(row.notes, Notes)) and notes.serial > known.get(row.key, -1):
            store.put(notes.node, row._replace(is_copy=True))
    store.write()
    return True
