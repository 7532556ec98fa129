"""Nodes and views of a cluster for tests of decisions."""

from edge.demo.cities import CITIES
from edge.model import ZONE_IPS_TAG, Load, Member, Status, incarnation_of
from edge.state.reports import Report
from edge.state.view import ClusterView, NodeView


def node(
    name, streams=0, *, capacity=1000, health=100, level=0, status=Status.ALIVE, link=None, at=0.0, **fields
):
    """A node that reported its load at `at`; `fields` are those of its member record."""
    fields = {"public": f"http://{name}.example/"} | fields
    member = Member(name, incarnation_of(1), status, "10.0.0.1", 7700, **fields)
    return NodeView(member, Report(1, Load(streams, 0, 0, capacity, health, 0, level), at), link=link)


def zone_node(name, streams=0, *, ips="203.0.113.1", tags=None, **fields):
    """A node with addresses for DNS, in the city with which its name begins."""
    [city] = (one for one in CITIES if name.startswith(one.name))
    tags = {"lat": str(city.lat), "lon": str(city.lon), ZONE_IPS_TAG: ips} | (tags or {})
    return node(name, streams, tags=tags, **{"zone": city.name, "region": city.region} | fields)


def view(*nodes, me=None, partition=None):
    """The cluster as `me` knows it, by default the first node."""
    me = me or (nodes[0].name if nodes else "")
    return ClusterView(1, me, tuple(sorted(nodes, key=lambda node: node.name)), partition)
