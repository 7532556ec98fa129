"""Where a node gets an object that it does not have.

Each zone has one owner for each path: the first of its nodes by rendezvous hashing. Other nodes of the zone ask the
owner, and only the owner asks the origin, so that the origin gets one request per zone. All nodes that know the same
members agree on the owner, whatever their loads. In a network partition, nodes ask only nodes on the same side:
others are not alive.

With a shield zone, the owners of all other zones ask the owner there before the origin, so that the origin gets one
request for the whole cluster.

If the origin gives a node nothing, the next nodes of its zone request the object for it.

Loops are impossible. Within a zone a node first asks nodes that rank before it for the path, and the order is the same
on all nodes, whatever members each of them knows. The names of the nodes that a request has passed,
or that could not help, are in CDN-Loop (RFC 8586); after one of another zone, only the origin is asked, and after
two of this zone only the shield and the origin.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum

from edge.decide.overload.policy import is_last_resort
from edge.decide.rendezvous import rank_nodes
from edge.state.view import ClusterView, NodeView

HOPS_MAX = 2
_CACHED_SOURCES_MAX = 2  # nodes to ask for an object only if they have it cached
_DETOURS_MAX = 2  # other zones to ask before the origin
_HELPERS_MAX = 2  # nodes of the zone to ask after the origin


class Order(Enum):
    """Whom to ask before the origin, besides the owner."""

    USUAL = "the shield, if there is one"
    COPIES_FIRST = "further nodes of the zone, for what they have cached"  # the origin fails
    DETOUR = "the owners in other zones"  # the link to the origin is thin
    DIRECT = "nobody, not even the shield"  # the link to the shield is thin


@dataclass(frozen=True, slots=True)
class FillSource:
    """The origin, or a node to ask for an object."""

    node: str = ""  # empty: the origin
    url: str = ""  # public URL of the node, without a trailing slash
    peer_url: str = ""  # to be tried before `url`, which some nodes do not reach; empty: none
    cached_only: bool = False  # the node must answer from its cache, and ask no other
    is_extra: bool = False  # asked only as far as the budget for second requests allows
    is_shield: bool = False  # it is in the shield zone, and the node that asks is not


ORIGIN = FillSource()


def fill_sources(
    view: ClusterView,
    path: str,
    hops: Sequence[str],
    *,
    order: Order = Order.USUAL,
    shield_zone: str = "",
) -> Iterator[FillSource]:
    """Yield the sources to try for an object, in order. The origin is always one of them.

    The request has passed the nodes in `hops`, so they are not asked. `shield_zone`, if set, fetches for all zones.
    This is a generator because most fills need one source only, and ranking all nodes is expensive.
    """
    me = view.me
    zone = me.member.zone if me else ""
    # A request that has come from another zone goes to no further node, which rules out loops.
    if me is None or (hops and not _all_in_zone(zone, hops, view)):
        yield ORIGIN
        return
    is_in_shield = shield_zone != "" and zone == shield_zone
    uses_shield = shield_zone not in ("", zone) and order is not Order.DIRECT
    if len(hops) >= HOPS_MAX:  # two nodes of this zone have been asked already
        if uses_shield:
            yield from _shield_owner(view, path, shield_zone)
        yield ORIGIN
        return
    near = _shield_nodes(view, hops, zone) if is_in_shield else _candidates(view, hops, zone, near=True)
    in_zone = rank_nodes(path, near)
    owner = [node for node in in_zone[:1] if node is not me]  # empty if this node is the owner
    yield from map(_source, owner)
    others = [node for node in in_zone if node is not me and node not in owner]
    if order is Order.COPIES_FIRST:
        yield from (_source(node, cached_only=True) for node in others[:_CACHED_SOURCES_MAX])
    shield = _shield_owner(view, path, shield_zone) if uses_shield else []
    yield from shield
    successor = []  # the node that would be the owner without the first, unless that is this node
    if owner and others and others[0] is in_zone[1]:
        successor.append(_source(others.pop(0)))
    # The owner asks the origin, then the owner in another zone. Other nodes ask that one and the next owner before the
    # origin, except if there is a shield: other zones have nothing that did not come through it.
    # A node that `without_failing` has left out is no owner, even if it is the last of its zone.
    is_owner = not owner and not me.quarantined
    is_origin_first = (is_owner or is_in_shield or bool(shield)) and order is not Order.DETOUR
    if is_origin_first:
        yield from (*successor, ORIGIN)
    elsewhere = _owners_of_zones(rank_nodes(path, _candidates(view, hops, zone, near=False)))
    elsewhere = [node for node in elsewhere if not (shield and node.member.zone == shield_zone)]
    yield from (_source(node) for node in elsewhere[: _DETOURS_MAX if order is Order.DETOUR else 1])
    if not is_origin_first:
        yield from (*successor, ORIGIN)
    # Last, further nodes of the zone, which may reach the origin although this one does not.
    yield from (replace(_source(node), is_extra=True) for node in others[:_HELPERS_MAX])


def without_failing(view: ClusterView, failing: Collection[str]) -> ClusterView:
    """The view for `fill_sources`, as if the nodes in `failing` were quarantined.

    The name "" stands for the origin, which this node then asks only after the others.
    """
    if not failing:
        return view
    names = {name or view.self_name for name in failing}
    nodes = (replace(node, quarantined=True) if node.name in names else node for node in view.nodes)
    return replace(view, nodes=tuple(nodes))


def _shield_owner(view: ClusterView, path: str, zone: str) -> list[FillSource]:
    """The owner of a path in the shield zone, for a node of another zone; empty if no node there is usable."""
    ranked = rank_nodes(path, _shield_nodes(view, (), zone))
    return [replace(_source(node), is_shield=True) for node in ranked[:1]]


def _shield_nodes(view: ClusterView, hops: Sequence[str], zone: str) -> list[NodeView]:
    """As `_candidates`, for the shield zone. Its nodes need no capacity, so that they can be kept free of viewers."""
    return [
        node
        for node in view.nodes
        if node.member.zone == zone and node.serves and not is_last_resort(node)
        if node.name == view.self_name or node.name not in hops
    ]


def _owners_of_zones(ranked: Sequence[NodeView]) -> list[NodeView]:
    """The first node of each zone, in the same order."""
    owners: dict[str, NodeView] = {}
    for node in ranked:
        owners.setdefault(node.member.zone, node)
    return list(owners.values())


def _all_in_zone(zone: str, names: Sequence[str], view: ClusterView) -> bool:
    nodes = (view.node(name) for name in names)
    return all(node is not None and node.member.zone == zone for node in nodes)


def _candidates(view: ClusterView, hops: Sequence[str], zone: str, *, near: bool) -> list[NodeView]:
    """Nodes of a zone, or of all others, that can serve a fill. Nodes in `hops` are left out, except this one."""
    passed = [name for name in hops if name != view.self_name]
    # There may be thousands of nodes, so the cheap test comes first.
    wanted = [node for node in view.nodes if (node.member.zone == zone) is near]
    return [
        node for node in wanted if node.takes_viewers and not is_last_resort(node) and node.name not in passed
    ]


def _source(node: NodeView, *, cached_only: bool = False) -> FillSource:
    member = node.member
    return FillSource(node.name, member.public.rstrip("/"), member.peer_url.rstrip("/"), cached_only)
