"""How soon each member applied the events that this node created."""

from collections.abc import Callable, Mapping

from edge.state.bounded import BoundedDict

EVENTS_MAX = 32  # the newest ones; who asks for latencies does so soon after creating the event


class AckLatency:
    """For recent events of this node: the seconds until it knew that a member had applied the event."""

    def __init__(self) -> None:
        self._events = BoundedDict[int, tuple[float, dict[str, float]]](EVENTS_MAX)

    def add_event(self, digest: int, now: float) -> None:
        """Start to measure an event that this node has just created."""
        self._events.put(digest, (now, {}))

    def on_applied(self, name: str, now: float, has_applied: Callable[[int], bool]) -> None:
        """Record which events a member has newly applied; `has_applied` takes the digest of an event."""
        for digest, (created_at, latencies_s) in self._events.items():
            if name not in latencies_s and has_applied(digest):
                latencies_s[name] = now - created_at

    def get(self, digest: int) -> Mapping[str, float]:
        """Return seconds by member. Empty for old events and for those of other nodes."""
        return self._events.get(digest, (0.0, {}))[1]
