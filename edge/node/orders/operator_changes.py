"""Changes of operators that last: durable events that are renewed before they expire."""

import asyncio
import random
from collections.abc import Callable
from typing import Any, Protocol

from edge.decide.orders.origin_changes import Action
from edge.gossip import GossipNode
from edge.gossip.events import EventRejectedError
from edge.model import BODY_MAX_BYTES, ConfigError, Durable
from edge.node.orders.events import TTL_MAX_S, DurableEvents

ACTIONS: tuple[Action, ...] = ("add", "drain", "remove", "reset")
CHANGES_MAX = 128  # of each kind
_RENEW_EVERY_S = 600.0
_RENEW_BELOW_S = TTL_MAX_S / 2


class Change(Protocol):
    """What an operator has changed."""

    @property
    def key(self) -> str:
        """Key of its durable event."""

    @property
    def body(self) -> str:
        """Body of its durable event."""


def stored_changes[AnyChange: Change](
    node: GossipNode, parse: Callable[[Durable], AnyChange | None]
) -> list[AnyChange]:
    """The changes of one kind among the events of a node, the oldest first."""
    return [change for event in node.durables() if (change := parse(event))]


class OperatorChanges[AnyChange: Change]:
    """All changes of one kind, as this node knows them.

    The first live member renews them, so they last unless no node runs for half a week.

    Args:
        node: stores and distributes the events.
        events: creates them.
        parse: the change in an event; None if it holds none of this kind.
        lasts: whether a change still has an effect, so that it has to be renewed.
    """

    def __init__(
        self,
        node: GossipNode,
        events: DurableEvents,
        parse: Callable[[Durable], AnyChange | None],
        lasts: Callable[[AnyChange], bool],
    ) -> None:
        self._node = node
        self._events = events
        self._parse = parse
        self._lasts = lasts

    def all(self) -> list[AnyChange]:
        """The latest change of each key, the oldest first."""
        return stored_changes(self._node, self._parse)

    def add(self, change: AnyChange) -> dict[str, Any]:
        """Send a change to all nodes, and describe its event.

        Raises:
            ConfigError: it is too long.
            EventRejectedError: there are too many changes or events.
        """
        if len(change.body.encode()) > BODY_MAX_BYTES:
            raise ConfigError("settings", f"have more than {BODY_MAX_BYTES} bytes", "use shorter ones")
        keys = {stored.key for stored in self.all()}
        if len(keys) >= CHANGES_MAX and change.key not in keys:
            text = f"{len(keys)} changes are stored already; put them into the configuration"
            raise EventRejectedError(f"{text}, and wait until some expire")
        return self._events.create_override(change.key, change.body, TTL_MAX_S)

    async def run(self) -> None:
        """Renew changes until cancelled."""
        while True:
            await asyncio.sleep(_RENEW_EVERY_S * random.uniform(0.9, 1.1))
            self.renew(self._events.wall_s())

    def renew(self, now: float) -> None:
        """Renew the changes that would expire soon, if this is the first live member; `now` is the Unix time."""
        alive = (node.name for node in self._node.view().alive)
        if min(alive, default="") != self._events.node_name:
            return
        for event in self._node.durables():
            change = self._parse(event)
            if change and event.expires_ms / 1000 - now < _RENEW_BELOW_S and self._lasts(change):
                try:
                    self._events.renew(event)
                except EventRejectedError:  # it will be tried again
                    return
