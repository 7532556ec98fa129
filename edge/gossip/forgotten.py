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


def forget_member(core: Core, events: Events, name: str, now: float) -> Durable:
    """Remove a member that is unreachable or has left. Return the durable event.

    Raises:
        ConfigError: there is no such member, or it is not gone.
        EventRejectedError: the event log is full.
    """
    peer = core.members.get(name)
    if peer is None or peer.hidden:
        raise ConfigError("name", f"no member is called {name!r}", "`edge members` lists them")
    member = peer.member
    if member.status not in GONE:
        hint = "only a member that is unreachable or has left can be removed"
        raise ConfigError("name", f"{name} is {member.status.name.lower()}", hint)
    # Other nodes may send the member's record for as long as they keep it.
    ttl_s = min(_TTL_MAX_S, math.ceil(core.config.keep_s) + 60)
    return events.create(EventKind.OVERRIDE, PREFIX + name, str(member.incarnation), ttl_s, now)


def is_forgotten(log: EventLog, member: Member) -> bool:
    """Whether an operator has removed this process of a member."""
    event = log.get(EventKind.OVERRIDE, PREFIX + member.name)
    return event is not None and event.body.isdecimal() and member.incarnation <= int(event.body)


def hide_if_forgotten(core: Core, event: Durable, now: float) -> None:
    """Hide the member that a new event removes. Other events change nothing."""
    if event.kind is not EventKind.OVERRIDE or not event.key.startswith(PREFIX):
        return
    name = event.key.removeprefix(PREFIX)
    if core.members.hide_forgotten(name):
        text = f"{name} was removed from the member table, as requested at {event.origin}"
        core.emit("forgotten", name, text, now)
