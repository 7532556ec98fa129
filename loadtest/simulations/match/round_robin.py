"""Round robin within a zone, the baseline for routing: what a load balancer with health checks in each city does."""

from collections.abc import Mapping

from edge.decide.routing.query import RouteQuery
from loadtest.simulations.match.views import RouterView


class RoundRobin:
    """Gives each node of the viewers' zone the same number of viewers; if none is healthy, each node of all zones.

    It learns of dead and draining nodes as early as production routing does, and knows nothing of loads.
    """

    def __init__(self) -> None:
        # By zone of the viewers. Queries stand for different numbers of viewers, so viewers are counted, not turns.
        self._sent: dict[str, dict[str, float]] = {}
        self._turn: dict[str, float] = {}  # the count of the node that was chosen last

    def __call__(
        self, view: RouterView, query: RouteQuery, _pending: Mapping[str, int], viewers: float
    ) -> str | None:
        """The name of the node, or None if no node takes viewers."""
        names = [one.name for one in view.in_zone(query.zone).nodes if one.takes_viewers]
        names = names or [one.name for one in view.whole.nodes if one.takes_viewers]
        if not names:
            return None
        sent, turn = self._sent.setdefault(query.zone, {}), self._turn.get(query.zone, 0.0)
        name = min(names, key=lambda one: sent.get(one, 0.0))
        # A node does not catch up on missed turns.
        self._turn[query.zone] = turn = max(turn, sent.get(name, 0.0))
        sent[name] = turn + viewers
        return name
