"""Events of the gossip engine for users and logs, such as a member that joined or a partition."""

from collections import deque
from collections.abc import Callable

from edge.gossip.counters import Counters
from edge.model import GossipEvent, UrgentEvent

EVENTS_MAX = 1024
_URGENT = frozenset(
    (
        *("conflict", "refused", "forged", "shared-name", "unknown-key"),
        *("unreachable", "partition", "quarantined", "doubted", "flood", "storm", "clock", "purges"),
    )
)

Emit = Callable[[str, str, str, float], None]  # kind, node, text, time


class EventQueue:
    """Keeps events until the caller reads them. If it is full, the oldest event is discarded and counted."""

    def __init__(self, counters: Counters) -> None:
        self._counters = counters
        self._events: deque[GossipEvent] = deque()

    def emit(self, kind: str, node: str, text: str, now: float) -> None:
        """Add an event about `node`."""
        if len(self._events) >= EVENTS_MAX:
            self._events.popleft()
            self._counters.events_lost += 1
        event_type = UrgentEvent if kind in _URGENT else GossipEvent
        self._events.append(event_type(kind, node, text, now))

    def next(self) -> GossipEvent | None:
        """Return the oldest event, if there is one."""
        return self._events.popleft() if self._events else None

    def __len__(self) -> int:
        return len(self._events)
