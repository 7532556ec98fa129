"""Invariants of durable events: what nodes keep, how they date events, and what they acknowledge.

What was accepted and applied we know from `ExpectedEvents` and not from the nodes.
"""

from edge.model import Durable, EventKind
from edge.state.orders.events import digest_of
from loadtest.checks.swarm.changes import EventChange, Step
from loadtest.checks.swarm.expected_events import ExpectedEvents, Process, rank
from loadtest.checks.swarm.invariants import Invariant
from loadtest.simulations.gossip.internals import core_of, log_of
from loadtest.simulations.gossip.world import World

_ACKS_EVERY = 8  # steps of one host with a change
_ACK_MASK = (1 << 32) - 1


class NewestEventWins(Invariant):
    """An event never changes, some node accepted it, and it is removed only when replaced or expired.

    A full log may also drop users' events and schedules, but never purges and overrides. A replaced event does not come
    back when the newer one expires, unless the node that accepted the newer one had not received it. Only the date of
    an event may change, at the process that created it, when the cluster's time jumps there.
    """

    rule = "events"

    def __init__(self, world: World, expected: ExpectedEvents) -> None:
        self._world = world
        self._expected = expected
        self._newest: dict[tuple[Process, EventKind, str], Durable] = {}

    def check(self, step: Step) -> str:
        """Compare each change with what was there before."""
        for change in step.events:
            if problem := self._check_change(step, change):
                return problem
            if change.before:
                self._expected.on_removed(step.host, change.before)
            if change.after:
                self._expected.on_received(step.host, change.after)
        return ""

    def _check_change(self, step: Step, change: EventChange) -> str:
        before, after = change
        if before and step.clock_step_s and self._is_dated_anew(step, before, after):
            self._expected.accepted[before].is_withdrawn = True
            self._newest.pop(((step.host.name, step.host.start_count), before.kind, before.key), None)
            return ""
        if after is None:
            return self._check_removal(step, before) if before else ""
        if after not in self._expected.accepted:
            return f"has {_describe(after)}, which no node accepted"
        if before and rank(after) < rank(before):
            return f"replaced {_describe(before)} by the older {_describe(after)}"
        key = ((step.host.name, step.host.start_count), after.kind, after.key)
        newest = self._newest.get(key, after)
        if self._expected.was_replaced(after, newest):
            return f"took {_describe(after)}, although {_describe(newest)} had replaced it"
        self._newest[key] = max(newest, after, key=rank)
        return ""

    def _is_dated_anew(self, step: Step, before: Durable, after: Durable | None) -> bool:
        """Whether the process has moved its own event with the cluster's time; by the new date it may be expired."""
        if after is None:
            is_expired = before.expires_ms + 1000 * step.clock_step_s <= self._wall_ms(step)
            return is_expired and self._expected.on_new_date(step.host, before)
        is_same = (after.origin, after.body) == (before.origin, before.body)
        return is_same and self._expected.on_new_date(step.host, after)

    def _wall_ms(self, step: Step) -> int:
        return int(step.node.wall_s(step.host.local_time(self._world.now)) * 1000)

    def _check_removal(self, step: Step, event: Durable) -> str:
        core, log, wall_ms = core_of(step.node), log_of(step.node), self._wall_ms(step)
        newer = [
            one
            for one in self._expected.accepted
            if (one.kind, one.key) == (event.kind, event.key) and rank(one) > rank(event)
        ]
        if any(one.expires_ms <= wall_ms for one in (event, *newer)):
            return ""  # it expired, or was replaced by an event that expired
        if len(log) >= core.config.events_max and event.kind in (EventKind.USER, EventKind.SCHEDULE):
            process = (step.host.name, step.host.start_count)
            self._newest.pop((process, event.kind, event.key), None)  # it may come back
            return ""
        return f"no longer has {_describe(event)}"


class DatesIncrease(Invariant):
    """A process dates a new event after all events that it has seen since the cluster's time last jumped there."""

    rule = "dates"

    def __init__(self, expected: ExpectedEvents) -> None:
        self._expected = expected
        self._last: dict[Process, int] = {}
        self._checked: dict[Process, int] = {}  # number of its own events

    def check(self, step: Step) -> str:
        """Compare the dates of new events with the latest date known before."""
        process = (step.host.name, step.host.start_count)
        last, created = self._last.get(process, -1), self._expected.created.get(process, [])
        for event in created[self._checked.get(process, 0) :]:
            if event.at <= last:
                return f"created {_describe(event)}, although it knows one of {last:#x}"
            last = event.at
        self._checked[process] = len(created)
        dates = [last, *(change.after.at for change in step.events if change.after)]
        self._last[process] = -1 if step.clock_step_s else max(dates)
        return ""


class AcksAreTrue(Invariant):
    """A node acknowledges exactly the events that it applied and still has.

    The acknowledgements that others know never decrease, and name only nodes that applied the event.
    """

    rule = "acknowledged"

    def __init__(self, expected: ExpectedEvents) -> None:
        self._expected = expected
        self._steps: dict[str, int] = {}

    def check(self, step: Step) -> str:
        """Compare the acknowledgements with what applications applied."""
        if step.fewer_acks:
            return f"knows fewer acknowledgements of {step.fewer_acks[0]} than before"
        if step.own_load and step.own_load.applied != (digest := self._applied_digest(step)):
            return f"acknowledges {step.own_load.applied:#x}, but the digest of applied events is {digest:#x}"
        if not (step.reports or step.events):
            return ""
        count = self._steps[step.host.name] = self._steps.get(step.host.name, 0) + 1
        return "" if count % _ACKS_EVERY else self._check_acks(step, count // _ACKS_EVERY)

    def _applied_digest(self, step: Step) -> int:
        digest = 0
        for event in self._expected.applied.get((step.host.name, step.host.start_count), {}):
            digest ^= digest_of(event)
        return digest & _ACK_MASK

    def _check_acks(self, step: Step, turn: int) -> str:
        """Check one event at a time; this process of a host or an earlier one must have applied it."""
        entries = list(log_of(step.node)._entries.values())
        if not entries:
            return ""
        event = entries[turn % len(entries)].event
        applied_by = self._expected.accepted[event].applied_by
        wrong = [name for name in step.node.reached(event) if name not in applied_by]
        return f"reports that {wrong[0]} applied {_describe(event)}" if wrong else ""


def _describe(event: Durable) -> str:
    return f"{event.kind.name.lower()} {event.key} of {event.at:#x} by {event.origin}"
