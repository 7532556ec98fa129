"""Virtual time: scheduled actions in order; the clock jumps from one to the next."""

import heapq
import itertools
from collections.abc import Callable

Action = Callable[[], None]


class Clock:
    """Runs actions in order of their time, and of scheduling where times are equal."""

    __slots__ = ("_heap", "_sequence", "now", "steps")

    def __init__(self) -> None:
        self.now = 0.0
        self.steps = 0
        self._heap: list[tuple[float, int, Action]] = []
        self._sequence = itertools.count()

    def call_at(self, when: float, action: Action) -> None:
        """Run `action` at `when`, seconds; an action for a time in the past runs next."""
        heapq.heappush(self._heap, (when, next(self._sequence), action))

    def run(self, until: float) -> None:
        """Run all actions that are due up to and including `until`, and set the clock to that."""
        heap, pop = self._heap, heapq.heappop
        while heap and heap[0][0] <= until:
            when, _, action = pop(heap)
            self.now = max(self.now, when)
            self.steps += 1
            action()
        self.now = until
