"""Decisions about nodes that share a zone address. A proxy or the network decides which of them gets a request.

A zone address is one URL that leads to several nodes of a zone. A last resort is a node that is so degraded that it
gets viewers only if no other node can take them.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from msgspec import structs

from edge.decide.overload.policy import is_last_resort
from edge.state.view import ClusterView, NodeView
from edge.state.viewers.counts import HASHES, LISTED_MAX

_BUSY_LOAD = 0.5  # below this load a node keeps its whole weight
_LOAD_BOUND = 1.1  # and also below this multiple of the mean load of its address
_WEIGHT_STEP = 5  # percent; a proxy that hashes viewers moves some of them at each change
_NOT_IN_NAMES = re.compile(r"[^A-Za-z0-9._-]+")


def sharing_address(view: ClusterView) -> list[NodeView]:
    """The other live nodes that have this node's zone address."""
    me = view.me
    url = me.member.zone_url if me else ""
    return [node for node in view.alive if node is not me and node.member.zone_url == url] if url else []


def merge_by_address(nodes: Sequence[NodeView]) -> list[NodeView]:
    """The nodes, with one in place of all that have the same zone and zone address. Its name is the address's host."""
    merged = list[NodeView]()
    groups = dict[tuple[str, str], list[NodeView]]()
    for node in nodes:
        if url := node.member.zone_url:
            groups.setdefault((node.member.zone, url), []).append(node)
        else:
            merged.append(node)
    return merged + [_merge(group) for group in groups.values()]


def own_share(own: Mapping[int, float], others: Iterable[Collection[int]]) -> float | None:
    """For how much each viewer counts at this node, so that the counts of all nodes add up to the distinct viewers.

    A viewer that n nodes have seen counts 1/n at each. This is the mean over a sample; None if that is empty.

    Args:
        own: the hashes that this node lists, each with its `Client.weight`.
        others: those that the other nodes list.
    """
    samples = [own, *others]
    # A sample has the viewers with the lowest hashes. So if it is full, it does not tell whether its node has seen a
    # viewer with a higher hash. Only viewers up to the lowest such bound are compared.
    known_max = min((max(sample) for sample in samples if len(sample) >= LISTED_MAX), default=HASHES)
    seen_by = Counter(viewer for sample in samples for viewer in dict.fromkeys(sample))  # how many nodes
    weights = {viewer: weight for viewer, weight in own.items() if viewer <= known_max}
    total = sum(weights.values())
    return sum(weight / seen_by[viewer] for viewer, weight in weights.items()) / total if total else None


def proxy_weight(view: ClusterView) -> int:
    """The weight that a proxy should give this node, 1 to 100: never 0, because all nodes may be full or failing.

    It follows the capacity, relative to the largest one. It falls while the node is fuller than the others.

    It is 100 if there is no healthy node to compare with, and changes in steps of `_WEIGHT_STEP`.
    """
    me = view.me
    others = [node.load.value for node in sharing_address(view) if node.load and fitness(node) == 0]
    if me is None or me.load is None or not others:
        return 100
    if is_last_resort(me):
        return 1
    own = me.load.value
    loads = (own, *others)
    viewers = sum(load.streams for load in loads)
    mean_load = viewers / sum(load.capacity for load in loads)
    weight = own.capacity / max(load.capacity for load in loads)
    load_max = max(_BUSY_LOAD, _LOAD_BOUND * mean_load)
    if own.ratio > load_max:
        weight *= load_max / own.ratio
    return max(1, _WEIGHT_STEP * round(100 * weight / _WEIGHT_STEP))


def fitness(node: NodeView) -> int:
    """A rank, the lower the better: 0 serves normally, 1 is a last resort, and from 2 on it takes no viewers."""
    if node.takes_viewers:
        return 1 if is_last_resort(node) else 0
    return 2 + node.member.status  # alive comes before suspect, unreachable and left


def address_name(url: str) -> str:
    """The name of a zone address, as a node and as a pathway."""
    return _NOT_IN_NAMES.sub("-", url.partition("://")[2]).strip("-.")


def _merge(nodes: list[NodeView]) -> NodeView:
    """One node in place of several. It has the viewers, the capacity and the shortest link of the fittest ones."""
    best = min(map(fitness, nodes))
    fittest = [node for node in nodes if fitness(node) == best]
    # All other fields are those of the node with the lowest level, among those that have reported a load.
    model = min(fittest, key=lambda node: (node.load is None, node.level))
    report = model.load
    if report:
        loads = [node.load.value for node in fittest if node.load]
        viewers = sum(load.streams for load in loads)
        capacity = sum(load.capacity for load in loads)
        total = structs.replace(report.value, streams=viewers, capacity=capacity)
        report = structs.replace(report, value=total)
    links = (node.link for node in fittest if node.link)
    shortest = min(links, key=lambda link: link.rtt_s, default=None)
    member = structs.replace(model.member, name=address_name(model.member.zone_url))
    return replace(model, member=member, load=report, link=shortest)
