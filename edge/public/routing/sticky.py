"""`/v1/route/<path>`: to which node the requests for a viewer's media are redirected.

The playlist that begins a session names a node in its URIs (`edge.http.marks`). The viewer stays there, however loads
change, as long as that node is healthy. Otherwise, and without such a mark, it uses the first node of its shard. So the
choice does not depend on the object or on which node is asked, and a cache in front can store it.
If the node has got a zone address since, its viewers use that.

A mark is a segment of the path that names a node. A shard is a group of a zone's viewers that share one order of nodes.
A zone address is one URL for several nodes of a zone.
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
        self._healthy: dict[str, NodeView] = {}  # the nodes at which `find` has kept viewers, by name

    def find(self, request: Request) -> tuple[RouteAnswer | None, bool]:
        """The node for a request, or None if none is alive; and whether the answer depends on the viewer's location."""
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
        """Forget the nodes with viewers that have failed or changed their URL, and return whether there were any.

        A cache in front must then drop the redirects that it has stored.
        """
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
