"""Viewers that this node sent to other nodes, and that are not in their reported load yet."""

from collections import deque

from edge.state.view import ClusterView

STEP_S = 0.05
EXPIRES_S = 2.0  # a viewer who has not arrived by then went elsewhere
REPORT_DELAY_S = 0.5  # age of a load on arrival, plus the time in which a viewer reaches the node


class PendingViewers:
    """Counts viewers by node and time, in steps of `STEP_S`, for up to `EXPIRES_S`."""

    def __init__(self) -> None:
        self._sent: dict[str, deque[tuple[int, int]]] = {}  # by node: time step and number of viewers

    def add(self, node: str, now: float, viewers: int = 1) -> None:
        """Count viewers who were sent to `node`."""
        step = int(now / STEP_S)
        sent = self._sent.get(node)
        if sent is None:
            self._sent[node] = deque([(step, viewers)])
        elif sent[-1][0] == step:
            sent[-1] = (step, sent[-1][1] + viewers)
        else:
            sent.append((step, viewers))
            while sent[0][0] < step - EXPIRES_S / STEP_S:
                sent.popleft()

    def counts(self, view: ClusterView, now: float) -> dict[str, int]:
        """Viewers by node who were probably sent there after its last reported load was measured."""
        counts: dict[str, int] = {}
        if not self._sent:
            return counts
        reported_at = {
            node.name: node.load.at for node in view.nodes if node.name in self._sent and node.load
        }
        for name in list(self._sent):
            since = max(now - EXPIRES_S, reported_at.get(name, 0.0) - REPORT_DELAY_S) / STEP_S
            sent = self._sent[name]
            while sent and sent[0][0] + 1 <= since:
                sent.popleft()
            if sent:
                counts[name] = sum(count for _, count in sent)
            else:
                del self._sent[name]
        return counts
