"""Decides which of two processes with this node's name ends: the later one, as long as the first one answers.

Records give the start of a process in seconds. Of two that started in the same second, the lower address counts as the
first one.
"""

from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip.core import Core
from edge.gossip.name_guard import NameGuard
from edge.model import PRESENT, Address, Member, generation_of
from edge.wire.messages import encode_record

_SECOND_S = 2.0  # time for a second process with this node's name to notice the first one and to end

OnRecord = Callable[[Member, Address | None, float], None]  # record, its sender, time


@dataclass(eq=False, repr=False)
class NameDisputes:
    """Handles records that describe another process with this node's name."""

    core: Core
    names: NameGuard  # finds out whether a process answers
    on_other_run: OnRecord  # called with a record of a process that does not answer, or that keeps the name
    # Called with the record of an earlier process that still answers, so that this one must end.
    on_first_answers: Callable[[Member, float], None]
    # Gives this node's record a newer generation than that of a process that has ended.
    raise_generation: Callable[[int, float], None]

    def handles(self, member: Member, source: Address | None, now: float, *, started: bool) -> bool:
        """Check a record with this node's name if another process at another address may have it.

        `source` is the record's sender, and `started` whether this node has been a member for some time.
        """
        me = self.core.me
        if member.address == me.address:
            return False
        ahead = generation_of(member.incarnation) - generation_of(me.incarnation)
        is_first = ahead < 0 or (ahead == 0 and member.address < me.address)
        if is_first and (ahead == 0 or not started) and member.status in PRESENT:
            self._check_first(member, source, now)
            return True
        if not is_first and (ahead == 0 or started):
            self.core.timers.at(now + _SECOND_S, lambda now: self._check_second(member, now))
            return True
        return False

    def _check_first(self, first: Member, source: Address | None, now: float) -> None:
        def on_result(answered: bool, now: float) -> None:
            if answered:
                self.on_first_answers(first, now)
            elif self._is_as_old(first):
                self._take_back(first, now)
            else:
                self.on_other_run(first, source, now)

        self.names.check(first, on_result, now)

    def _check_second(self, second: Member, now: float) -> None:
        def on_result(answered: bool, now: float) -> None:
            if not answered:
                self._take_back(second, now)
            elif self._is_as_old(second):
                # It does not know this process yet.
                self.core.outbox.send(second.address, encode_record(self.core.me))
            else:
                self.on_other_run(second, None, now)

        self.names.check(second, on_result, now)

    def _is_as_old(self, member: Member) -> bool:
        return generation_of(member.incarnation) == generation_of(self.core.me.incarnation)

    def _take_back(self, member: Member, now: float) -> None:
        """Replace the record of a process that has ended."""
        if (generation := generation_of(member.incarnation)) >= generation_of(self.core.me.incarnation):
            self.raise_generation(generation + 1, now)
