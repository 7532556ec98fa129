"""Production routing for many viewers at a time.

A zone has many routers, and each viewer uses a random one. Here one router represents all of a zone: it has the same
view, and like each of them it knows only its own part of the viewers that were sent somewhere recently.
"""

from collections.abc import Callable, Mapping

from edge.decide.routing.query import RouteQuery, RoutingPolicy
from edge.decide.routing.table import RoutingTable
from edge.state.view import ClusterView, NodeView
from loadtest.simulations.match.views import RouterView

_CAREFUL_LEVEL = 3  # from this level on, routing also considers other zones (`edge.decide.routing`)

# The name of the node for a query, or None. It also gets the viewers who are on their way to each node, and the number
# of viewers that the query stands for.
Router = Callable[[RouterView, RouteQuery, Mapping[str, int], float], str | None]
_POLICY = RoutingPolicy()


class ProductionRouter:
    """Routes as `edge` does.

    Routing considers other zones only if a zone is full or degraded. So we show it the nodes of the zone first, and all
    nodes only if the answer could differ: this gives the same answers with less work.
    """

    def __init__(self) -> None:
        self._zone_tables: dict[str, RoutingTable] = {}
        self._tables: dict[str, RoutingTable] = {}  # by zone of the viewers, with the nodes of all zones

    def __call__(
        self, view: RouterView, query: RouteQuery, pending: Mapping[str, int], _viewers: float
    ) -> str | None:
        """The name of the node, or None if no node takes the viewer."""
        node = _choose(self._zone_tables, view.in_zone(query.zone), query, pending)
        if node and node.load and node.level < _CAREFUL_LEVEL:
            load = node.load.value
            if load.capacity > 0 and load.ratio + pending.get(node.name, 0) / load.capacity < 1:
                return node.name
        node = _choose(self._tables, view.whole, query, pending)
        return node.name if node else None


def _choose(
    tables: dict[str, RoutingTable], view: ClusterView, query: RouteQuery, pending: Mapping[str, int]
) -> NodeView | None:
    """The node for a query. A table is used again for equal inputs, and otherwise helps to create the next one."""
    if not view.nodes:
        return None
    table = tables.get(query.zone)
    if table is None or table.view is not view:
        table = tables[query.zone] = RoutingTable(view, _POLICY, pending, table)
    elif table.pending != pending:
        table.set_pending(pending)
    choice = table.choose(query)
    return choice.candidates.nodes[choice.node] if choice else None


class RecentRoutes:
    """How many viewers a zone's routers sent to each node in this second and the last."""

    def __init__(self) -> None:
        self._last: dict[str, float] = {}
        self._current: dict[str, float] = {}

    def next_second(self) -> None:
        """Begin a new second."""
        self._last, self._current = self._current, {}

    def add(self, node: str, count: float) -> None:
        """Count viewers who were sent to a node."""
        self._current[node] = self._current.get(node, 0.0) + count

    def known_to_one(self, routers: int) -> dict[str, int]:
        """The part that one of so many routers knows."""
        counts = dict(self._last)
        for name, count in self._current.items():
            counts[name] = counts.get(name, 0.0) + count
        return {name: known for name, count in counts.items() if (known := int(count / routers))}
