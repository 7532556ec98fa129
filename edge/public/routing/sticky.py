"""`/v1/route/<path>`: to which node the requests for a viewer's media are redirected.

The playlist that begins a session names a node in its URIs (`edge.http.marks`). The viewer stays there, however loads
change, as long as that node is healthy. Otherwise, and without such a mark, it uses the first node of its shard. So the
choice does not depend on the object or on which node is asked, and a cache in front can store it.
If the node has got a zone address since, its viewers use that.
"""

from dataclasses import dataclass

from edge.decide.overload.policy import is_last_resort
from edge.decide.routing.query import RouteAnswer
from edge.decide.routing.shards import Shard
from edge.http.request import Request
from edge.public.routing.shards import Shards, hashed_shard
from edge.public.viewers.geo import Locator
from edge.state.view import NodeView


@dataclass(eq=False, repr=False)
class StickyNodes:
    """Finds the node of a viewer."""

    shards: Shards  # have the order of nodes, and the state of the cluster
    locator: Locator  # finds the zones of viewers

    def __post_init__(self) -> None:
        self._healthy: dict[str, NodeView] = {}  # by name, as of the last `update`

    def find(self, request: Request) -> tuple[RouteAnswer | None, bool]:
        """The node, if any is alive; and whether viewers at other places may have another one."""
        table = self.shards.table
        name = request.marks.node if request.marks else ""
        node = table.view.node(name) if name else None
        if node and keeps_viewers(node):
            self._healthy[name] = node
            return RouteAnswer(name, node.member.viewer_url, "the viewer stays there"), False
        # The viewer gets the first node of their shard: in the zone of the marked node, or else in their own.
        zone = node.member.zone if node else self.locator.place(request).zone
        shards = self.shards.policy.shards
        number = hashed_shard(request.viewer, shards) if request.shard is None else request.shard % shards
        order = self.shards.order(Shard(zone if table.has_zone(zone) else "", number))
        by_place = node is None and self.locator.knows_places
        if order is None:
            return None, by_place
        reason = f"{name} takes no viewers; {order.reason}" if name else order.reason
        first_node, url = order.pathways[0]
        return RouteAnswer(first_node, url, reason), by_place

    def update(self) -> bool:
        """Whether a node with assigned viewers has failed, or has changed its URL, since the last call."""
        if not self._healthy:
            return False
        known = self._healthy
        self._healthy = {
            node.name: node
            for node in self.shards.table.view.nodes
            if node.name in known
            and keeps_viewers(node)
            and node.member.viewer_url == known[node.name].member.viewer_url
        }
        return len(self._healthy) < len(known)


def keeps_viewers(node: NodeView) -> bool:
    """Whether viewers whose mark names a node stay there."""
    return node.takes_viewers and not is_last_resort(node)
