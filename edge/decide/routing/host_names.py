"""What the names of zones and nodes in the cluster's domain lead to."""

from edge.config.dns import label_of
from edge.decide.routing.zone_address import fitness
from edge.decide.routing.zone_choice import nodes_for_viewers, zone_addresses
from edge.model import host_of
from edge.state.places import Place
from edge.state.view import ClusterView, NodeView

# Addresses; or the place of a zone without a node for viewers, whose name leads to other zones.
Target = list[str] | Place


def host_names(view: ClusterView, apex: str) -> dict[str, Target]:
    """What each DNS name of a node or zone below the domain `apex` resolves to, by full name.

    A node's name gives its own addresses. A zone's name gives those of its healthiest nodes that take viewers;
    `fitness` is lower for healthier nodes. If a zone and a node have the same name, it is the zone's.
    """
    # The fittest nodes come last, so they win if several nodes have the same name.
    targets: dict[str, Target] = {
        name: list(node.member.node_ips)
        for node in sorted(view.nodes, key=fitness, reverse=True)
        for name in _names(node.name, node.member.public, apex)
        if node.member.node_ips
    }
    by_name: dict[str, list[NodeView]] = {}
    for node in nodes_for_viewers(view):
        for name in _names(node.member.zone, node.member.zone_url, apex):
            by_name.setdefault(name, []).append(node)
    for name, nodes in by_name.items():
        best = min(map(fitness, nodes))
        serving = [node for node in nodes if node.takes_viewers and fitness(node) == best]
        addresses = zone_addresses(serving)
        targets[name] = list(addresses) if addresses else Place(nodes[0].member.zone)
    return targets


def _names(own_name: str, url: str, apex: str) -> list[str]:
    """The name of a zone or node in the domain, and the host of its URL if that is there too."""
    label = label_of(own_name)
    host = host_of(url)
    return [name for name in (label and f"{label}.{apex}", host) if name.endswith(f".{apex}")]
