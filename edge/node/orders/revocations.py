"""Revocations at this node: takes operators' orders, ends them in time, and fetches what the streams no longer have.

A revocation makes all nodes refuse a token, or all tokens of a subscriber. It names them by ids, which are hashes. It
travels in the purge streams, the numbered logs that gossip copies to all nodes. Those keep only their latest records,
so a node that has missed some (a gap) fetches the whole table of revocations from other members.
"""

import asyncio
import heapq
import logging
import math
import re
import unicodedata
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from edge.config.services import ServiceTable
from edge.config.signing import NO_OPTIONS, AkamaiOptions
from edge.gossip.events import EventRejectedError
from edge.gossip.purges import Order
from edge.model import ConfigError
from edge.net.backoff import Backoff
from edge.net.tasks import wait_at_most
from edge.node.member_queries import MemberQueries
from edge.node.orders.events import DurableEvents
from edge.state.orders.revocations import (
    ID_PATTERN,
    NO_END,
    REVOCATIONS_MAX,
    Id,
    Revocation,
    Revocations,
    record_keys,
    subscriber_id,
)
from edge.state.view import NodeView

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.token import Summary

log = logging.getLogger(__name__)

_QUESTION = "revocations"
CHECK_EVERY_S = 60.0  # for revocations that have ended, and for those that another node has
LISTED_MAX = 1000
_ASKED_AT_ONCE = 3
_FETCH_S = 3.0
_RETRY_S = 1.0
_OUTLASTS_MAX_S = 86_700  # a token works after its expiry, for `signing_session_s` and `signing.leeway_s`
_TOKEN_MIN = 48  # characters
_ID = re.compile(ID_PATTERN)

Table = dict[Id, Revocation]


@dataclass(eq=False, repr=False)
class Revoker:
    """Keeps the table of this node equal to those of the others."""

    table: Revocations  # of this node
    events: DurableEvents  # takes the orders
    queries: MemberQueries  # asks other members
    services: Callable[[], ServiceTable]  # returns the current ones

    def __post_init__(self) -> None:
        self._has_gap = self.events.purges.has_gap  # stays set until a member has sent its table
        self.queries.handlers[_QUESTION] = self._table_for

    async def order(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Revoke `tokens` or `subscribers` on all nodes; or `undo` that.

        Without `ttl_s`, it lasts as long as any of their tokens can be valid. Only a whole token says how long that is.

        Raises:
            ConfigError: a token is malformed.
            EventRejectedError: too many are revoked, or this node cannot take the order now.
        """
        now_s = self.events.wall_s()
        expiries = self._read_ids(fields)
        if fields.get("undo"):
            until_s = 0
        elif "ttl_s" in fields:
            until_s = math.ceil(now_s + fields["ttl_s"])
        else:
            last_expiry_s = max(now_s, *expiries.values())
            until_s = math.ceil(min(last_expiry_s + _OUTLASTS_MAX_S, NO_END))
        # The table also keeps entries for revocations that were undone, so it has two limits.
        newly_revoked = sum(ident not in self.table for ident in expiries) if until_s else 0
        new_entries = sum(ident not in self.table.entries for ident in expiries)
        revokes_too_many = newly_revoked > 0 and self.table.revoked + newly_revoked > REVOCATIONS_MAX
        if revokes_too_many or len(self.table.entries) + new_entries > 2 * REVOCATIONS_MAX:
            raise EventRejectedError(
                f"at most {REVOCATIONS_MAX:,} ids can be revoked; undo those that are no longer needed"
            )
        ids = list(expiries)
        orders = [Order(key, str(until_s)) for key in record_keys(ids)]
        return await self.events.append(orders) | {"ids": ids, "until": until_s}

    def _read_ids(self, fields: dict[str, Any]) -> dict[str, float]:
        """The ids that an order names, each with the time at which its token expires; infinite if that is unknown."""
        # A token does not tell its service, so the option counts if any service has it.
        ignores_data = any(service.signing_ignore_data for service in self.services().services)
        options = AkamaiOptions(ignores_data=ignores_data)
        expiries: dict[str, float] = {}
        for index, text in enumerate(fields.get("subscribers", ())):
            expiries |= dict.fromkeys(read_subscriber(text, f"subscribers[{index}]", options), math.inf)
        for index, text in enumerate(fields.get("tokens", ())):
            ident, expires_s = read_token(text, f"tokens[{index}]")
            expiries[ident] = expires_s
        return expiries

    def status(self, ident: str = "") -> dict[str, Any]:
        """The latest `LISTED_MAX` revocations that are in effect; with `ident`, only that of this id."""
        entries = self.table.entries
        wanted = (ident,) if ident else entries
        current = (revoked_id for revoked_id in wanted if revoked_id in self.table)
        latest = heapq.nlargest(LISTED_MAX, current, key=lambda revoked_id: entries[revoked_id].rank)
        listed = [{"id": revoked_id, "until": entries[revoked_id].until_s} for revoked_id in latest]
        return {"self": self.events.node_name, "count": self.table.revoked, "revocations": listed}

    async def run(self) -> None:
        """End revocations in time, and merge the tables of other members, until cancelled.

        Usually it asks one member every `CHECK_EVERY_S`, each in turn. After a gap in the purge streams, orders may be
        missing. Then it asks several members at once, and tries again until one answers.
        """
        backoff = Backoff(_RETRY_S, CHECK_EVERY_S)
        turn = 0
        while True:
            self.table.expire(self.events.wall_s())
            await wait_at_most(CHECK_EVERY_S, self._has_gap.wait())
            members = self.queries.others()
            has_gap = self._has_gap.is_set()
            self._has_gap.clear()
            turn += 1
            in_turn = [members[turn % len(members)]] if members else []
            has_answer = await self.fetch(members[:_ASKED_AT_ONCE] if has_gap else in_turn)
            if has_gap and not has_answer:
                self._has_gap.set()
                await asyncio.sleep(backoff.pause_s() if members else _RETRY_S)
            else:
                backoff.reset()

    async def _table_for(self, digest: str) -> Table:
        """The answer to a member whose table has this digest."""
        return {} if digest == str(self.table.digest) else self.table.entries

    async def fetch(self, members: list[NodeView]) -> bool:
        """Merge the tables of some members; return whether any has answered."""
        version = self.table.version
        tables = await self.queries.ask(members, _QUESTION, str(self.table.digest), Table, _FETCH_S)
        for table in tables.values():
            for _ in self.table.merge_all(table, self.events.wall_s()):
                await asyncio.sleep(0)  # a large table must not block the event loop
        if self.table.version != version:
            log.info("fetched revocations from other nodes; %d ids are revoked", self.table.revoked)
        return bool(tables)


def read_token(text: str, where: str) -> tuple[str, float]:
    """The id of a token that is given whole, in a URL or by its id; and when it expires at the latest.

    Raises:
        ConfigError: the text is none of these. The message does not repeat it, because it may be a secret.
    """
    if _ID.fullmatch(text.lower()):
        return text.lower(), math.inf
    if found := _find_token(text):
        return found.holder.token_id, found.expires
    raise ConfigError(where, "is no token", "give a token, a signed URL, or an id of 16 hexadecimal digits")


def read_subscriber(text: str, where: str, options: AkamaiOptions = NO_OPTIONS) -> list[str]:
    """The ids to revoke for a subscriber's name, id or token. 16 hexadecimal digits count as both name and id.

    Raises:
        ConfigError: it is a token that names no subscriber.
    """
    if len(text) >= _TOKEN_MIN and (found := _find_token(text, options)):
        if not found.holder.subscriber_id:
            raise ConfigError(where, "is a token that names no subscriber", "revoke it as a token")
        return [found.holder.subscriber_id]
    if _ID.fullmatch(text.lower()):
        return [subscriber_id(text), text.lower()]
    # Some programs split letters from their accents when they save a list.
    return list(map(subscriber_id, dict.fromkeys((text, unicodedata.normalize("NFC", text)))))


def _find_token(text: str, options: AkamaiOptions = NO_OPTIONS) -> Summary | None:
    from edge.public.signing.formats import find_token  # noqa: PLC0415

    return find_token(text, options)
