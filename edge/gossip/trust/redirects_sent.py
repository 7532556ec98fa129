"""Viewers that this node redirected to other nodes in the last seconds, to check that those nodes report them.

Only distinct viewers count, because a player may be redirected repeatedly. A viewer is kept as a checksum, for some
seconds, and at most `PER_SECOND_MAX` for each node and second: enough to see that none of a crowd arrived.
"""

from collections import deque
from zlib import crc32

KEPT_S = 9  # less than the time for which a viewer counts after its last request (`VIEWER_TTL_S`)
SHOWN_S = 2.0  # after this time a viewer has arrived, and the other node has reported it
PER_SECOND_MAX = 32


class RedirectedViewers:
    """Checksums of redirected viewers, by node and second."""

    def __init__(self) -> None:
        self._sent: dict[str, deque[tuple[int, dict[int, None]]]] = {}

    def add(self, node: str, viewer: str, now: float) -> None:
        """Count a viewer redirected to `node`. A viewer without an id (an empty string) is not counted."""
        if not viewer:
            return
        second = int(now)
        sent = self._sent.get(node)
        if sent is None:
            sent = self._sent[node] = deque(maxlen=KEPT_S + 1)
        if not sent or sent[-1][0] != second:
            sent.append((second, {}))
        viewers = sent[-1][1]
        if len(viewers) < PER_SECOND_MAX:
            viewers[crc32(viewer.encode(errors="replace"))] = None

    def nodes(self, now: float) -> list[str]:
        """Return the nodes that got viewers in the last `KEPT_S`, and forget all others."""
        for name in [node for node, sent in self._sent.items() if sent[-1][0] < now - KEPT_S]:
            del self._sent[name]
        return list(self._sent)

    def count_max(self, node: str, now: float) -> int:
        """Return an upper bound of `count`, which costs less."""
        return sum([len(viewers) for viewers in self._due(node, now)])

    def count(self, node: str, now: float) -> int:
        """Return how many distinct viewers `node` must report by now."""
        distinct: dict[int, None] = {}
        for viewers in self._due(node, now):
            distinct.update(viewers)
        return len(distinct)

    def _due(self, node: str, now: float) -> list[dict[int, None]]:
        first = now - KEPT_S
        last = now - SHOWN_S
        return [
            viewers for second, viewers in self._sent.get(node, ()) if first <= second and second + 1 <= last
        ]
