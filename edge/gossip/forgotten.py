"""Removes dead members on an operator's command, on all nodes, by durable events.

The event `forget/NAME` has the incarnation of the dead process. Its record stays in the member table until the usual
time, but hidden: so no older copy can bring the member back, and tables still have equal digests, also on nodes that do
not know these events. A member that returns has a higher incarnation, which is not hidden.
"""

import math

from edge.gossip.core import Core
from edge.gossip.events import Events
from edge.gossip.members import GONE
from edge.model import ConfigError, Durable, EventKind, Member
from edge.state.orders.events import EventLog

PREFIX = "forget/"
_TTL_MAX_S = 7 * 86_400


class ForgottenMembers:
    """Hides the members that operators have removed.

    Args:
        core: shared state.
        log: has the durable events.
        events: creates them, and reports new ones.
    """

    def __init__(self, core: Core, log: EventLog, events: Events) -> None:
        self._core = core
        self._log = log
        self._events = events
        core.members.is_forgotten = self._is_forgotten
        events.on_new.append(self._on_event)

    def forget(self, name: str, now: float) -> Durable:
        """Remove a member that is unreachable or has left. Return the durable event.

        Raises:
            ConfigError: there is no such member, or it is not gone.
            EventRejectedError: the event log is full.
        """
        peer = self._core.members.get(name)
        if peer is None or peer.hidden:
            raise ConfigError("name", f"no member is called {name!r}", "`edge members` lists them")
        member = peer.member
        if member.status not in GONE:
            hint = "only a member that is unreachable or has left can be removed"
            raise ConfigError("name", f"{name} is {member.status.name.lower()}", hint)
        # Other nodes may send the member's record for as long as they keep it.
        ttl_s = min(_TTL_MAX_S, math.ceil(self._core.config.keep_s) + 60)
        return self._events.create(EventKind.OVERRIDE, PREFIX + name, str(member.incarnation), ttl_s, now)

    def _is_forgotten(self, member: Member) -> bool:
        event = self._log.get(EventKind.OVERRIDE, PREFIX + member.name)
        return event is not None and event.body.isdecimal() and member.incarnation <= int(event.body)

    def _on_event(self, event: Durable, _created_here: bool, now: float) -> None:
        if event.kind is not EventKind.OVERRIDE or not event.key.startswith(PREFIX):
            return
        name = event.key.removeprefix(PREFIX)
        if self._core.members.hide_forgotten(name):
            text = f"{name} was removed from the member table, as requested at {event.origin}"
            self._core.emit("forgotten", name, text, now)
