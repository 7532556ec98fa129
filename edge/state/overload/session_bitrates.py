"""The lowest and the highest bitrate of the streams that a node's viewers watch, from its latest sessions."""

from collections.abc import Callable
from dataclasses import dataclass

from edge.state.bounded import BoundedDict
from edge.state.networks import client_network

_CLIENTS_MAX = 512
_AGE_MAX_S = 600.0  # before the latest session


@dataclass(slots=True)
class Start:
    """A session, and those that were admitted by the same decision."""

    at: float
    target: str  # of its multivariant playlist or MPD; empty if it has begun at another node
    sessions: int = 1

    def add_followers(self, number: int) -> None:
        """Count more of these."""
        self.sessions += number


class SessionBitrates:
    """Only a client's latest session with each range counts, so one that begins many gains no weight."""

    def __init__(self) -> None:
        self._starts = BoundedDict[tuple[str, int, int], Start](_CLIENTS_MAX)

    def add(self, address: str, range_kbps: tuple[int, int], now: float, target: str = "") -> Start:
        """Note a session with its lowest and its highest rendition, and forget those older than `_AGE_MAX_S`."""
        start = Start(now, target)
        self._starts.put((client_network(address), *range_kbps), start)
        while next(iter(self._starts.values())).at < now - _AGE_MAX_S:
            self._starts.popitem(last=False)
        return start

    def add_remote(self, stream: str, range_kbps: tuple[int, int], sessions: int, now: float) -> None:
        """Note sessions that began at another node. They share one entry, under the name of their stream."""
        self.add(stream, range_kbps, now).sessions = sessions

    def targets(self, since: float) -> list[str]:
        """The target of each client that has begun a session at this node since a time."""
        return [start.target for start in self._starts.values() if start.target and start.at >= since]

    def exceeds(self, kbps: int) -> bool:
        """Whether a stream has a rendition above a bitrate, or none is known."""
        return not self._starts or any(highest > kbps for _, _, highest in self._starts)

    def mean_kbps(self, counts: Callable[[str], bool] = lambda _: True) -> tuple[float, float]:
        """The mean bitrates of the lowest and of the highest renditions of the sessions whose target counts; or 0."""
        starts = [(key, start) for key, start in self._starts.items() if counts(start.target)]
        sessions = max(1, sum(start.sessions for _, start in starts))
        return (
            sum(lowest * start.sessions for (_, lowest, _), start in starts) / sessions,
            sum(highest * start.sessions for (_, _, highest), start in starts) / sessions,
        )
