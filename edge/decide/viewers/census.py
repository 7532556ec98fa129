"""Counts the distinct viewers of the cluster from the counts of all nodes, and gives each node its part of them.

The sum of the nodes' own counts is too high while viewers move, and if a proxy spreads their requests.

A client is a session, or an address with a User-Agent, and may have several players. Each node lists the clients whose
hash is below a common limit, and sends only sums for the rest. The lists show how many clients the nodes have in
common, and the sums are scaled down by the same factor. A label is a client's stream, or the reason why it was refused.
"""

import heapq
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated

from msgspec import Meta, Struct

from edge.model import NO_HEALTH, Status, generation_of
from edge.state.view import ClusterView, NodeView
from edge.state.viewers.counts import HASHES, Amount, Client, Count, Selection, ViewerCounts
from edge.state.viewers.players import count_players
from edge.state.viewers.usage import OTHER

EVERY_S = 2.0
NODES_PER_S = 16  # a larger cluster is counted less often
STREAMS_NAMED = 50
LISTED = 512  # clients of the whole cluster; with more, the count is an estimate
# After a node has gone, its viewers have so long to appear at others before the count falls.
MOVE_S = 15.0
_NOTICEABLE_SHARE = 0.01  # of all viewers
_CLIENT_MAX = 2.0  # a listed client with many players says little about the rest

Amounts = dict[str, Amount]


class Part(Struct):
    """What counts at one node. The parts of all nodes add up."""

    watching: Amounts = {}  # by stream
    left: Amounts = {}  # those of them that are about to be forgotten at all nodes
    refused: Amounts = {}  # by reason


class Census(Struct):
    """The viewers of the cluster."""

    streams: Annotated[dict[str, Amounts], Meta(max_length=STREAMS_NAMED + 1)] = {}  # each by zone
    refused: Amounts = {}  # by reason
    counted: list[str] = []  # the nodes that have answered (see `_process`); in an idle cluster, all
    busy: list[str] = []  # those of them that have more than `_NOTICEABLE_SHARE` of all viewers

    @property
    def by_stream(self) -> dict[str, int]:
        """The largest first, and `OTHER` last."""
        totals = {stream: round(sum(zones.values())) for stream, zones in self.streams.items()}
        return {stream: viewers for stream, viewers in totals.items() if viewers}

    @property
    def watching(self) -> int:
        """The sum of all streams."""
        return sum(self.by_stream.values())

    def lacks_node_of(self, earlier: Census) -> bool:
        """Whether a node that was busy in the `earlier` census is missing from this one."""
        return not set(earlier.busy) <= set(self.counted)


def interval_s(view: ClusterView) -> float:
    """The time from one census to the next: a multiple of `EVERY_S`, such as 2 s for 32 nodes and 10 s for 160."""
    nodes = sum(node.load is not None for node in view.alive)  # with regions, only those of this one
    return EVERY_S * max(1, round(nodes / NODES_PER_S / EVERY_S))


def counted_nodes(view: ClusterView) -> list[NodeView]:
    """The nodes to ask for their counts; none in an idle cluster. The first, the oldest that serves, collects them."""
    if not any(node.viewers or _refused(node) for node in view.alive):
        return []
    nodes = [
        node for node in view.alive if node.load and not node.quarantined and (node.serves or node.viewers)
    ]
    return sorted(nodes, key=lambda node: (not node.serves, node.member.incarnation, node.name))


def select(nodes: Sequence[NodeView], secret: int) -> Selection:
    """The selection with which these nodes list about `LISTED` clients: of 5,120, the lowest tenth of all hashes."""
    watching = sum(node.viewers for node in nodes)
    refused = sum(sum(_refused(node).values()) for node in nodes)
    return Selection(secret, *(HASHES * LISTED // max(LISTED, count) for count in (watching, refused)))


def divide(counts: Mapping[str, ViewerCounts], share: float = 1.0) -> dict[str, Part]:
    """The part of each node. `share` is for how much a viewer counts if none is listed."""
    watching, left = _distinct({node: count.watching for node, count in counts.items()}, share)
    refused, _ = _distinct({node: count.refused for node, count in counts.items()}, 1.0)
    return {node: Part(watching[node], left[node], refused[node]) for node in counts}


def add_up(view: ClusterView, parts: Mapping[str, Part]) -> Census:
    """The sums of the nodes' parts. A live node without a part counts with what it gossips, which names no stream.

    The `STREAMS_NAMED` largest streams keep their names. All others are added up as `OTHER`.
    """
    known = [
        (node.member.zone, parts.get(node.name) or Part({OTHER: node.viewers}, {}, dict(_refused(node))))
        for node in view.nodes
        if node.name in parts or node.alive
    ]
    totals = _sum(item for _, part in known for item in part.watching.items())
    refused = _sum(item for _, part in known for item in part.refused.items())
    names = (stream for stream in totals if stream != OTHER)
    largest = heapq.nsmallest(STREAMS_NAMED, names, key=lambda name: (-round(totals[name]), name))
    streams: dict[str, Amounts] = {stream: {} for stream in (*largest, OTHER)}
    for zone, part in known:
        for stream, viewers in part.watching.items():
            zones = streams.get(stream, streams[OTHER])
            zones[zone] = round(zones.get(zone, 0.0) + viewers, 3)
    noticeable = _NOTICEABLE_SHARE * sum(totals.values())
    answered = [node for node in view.nodes if node.name in parts]
    busy = [_process(node) for node in answered if sum(parts[node.name].watching.values()) > noticeable]
    counted = list(map(_process, answered if counted_nodes(view) else view.alive))
    return Census(streams, refused, counted, busy)


def bridge_restart(own: Part, census: Census, shown: Census, view: ClusterView) -> Part:
    """Scale up this node's part of a new census, so that the total does not dip while a node restarts.

    A node that has ended takes its counts with it, and its viewers need a while to appear at others. Meanwhile the
    census from before is still `shown`. Each stream of `own` is multiplied by its viewers in `shown` over those in
    `census`, but never by less than 1: a stream that has grown is not scaled down.
    """
    not_ended = {_process(node) for node in view.nodes if node.member.status is not Status.LEFT}
    missing = set(shown.busy) - set(census.counted)
    if missing & not_ended:  # a node that is only silent may still count its viewers itself
        return own
    shown_viewers = shown.by_stream
    factors = {
        stream: max(1.0, shown_viewers.get(stream, 0) / count) for stream, count in census.by_stream.items()
    }
    watching = {stream: viewers * factors.get(stream, 1.0) for stream, viewers in own.watching.items()}
    return Part(watching, own.left, own.refused)


def _distinct(counts: Mapping[str, Count], share: float) -> tuple[dict[str, Amounts], dict[str, Amounts]]:
    """By node and label: its part of the distinct players, and of those who have left.

    A listed client is divided among the nodes that have seen it. If those of a node count 0.5 there on average, so
    does each of its unlisted clients. `share` takes the place of that mean if no client is listed at all.
    """
    # Lists can be compared only up to the lowest of their limits. Clients above it become unlisted.
    below = min(count.below for count in counts.values())
    counts = {node: Count.merge([count], below) for node, count in counts.items()}
    sightings = defaultdict[int, list[tuple[str, Client]]](list)  # by client: the nodes that have seen it
    for node, count in counts.items():
        for client in count.listed:
            sightings[client.hashed].append((node, client))

    # Divide the listed clients.
    present = defaultdict[str, list[tuple[str, float]]](list)  # by node: labels and players
    left = defaultdict[str, list[tuple[str, float]]](list)
    shares = defaultdict[str, list[tuple[float, float]]](list)  # by node: a client's share, and its weight
    left_shares = []  # the same of clients that have left a node; 0 if they have only moved
    for seen in sightings.values():
        clients = [client for _, client in seen]
        players = _players(clients)
        has_left = all(client.has_left for client in clients)
        # A node that has only begun to serve an address has sent too little data to believe in all its viewers.
        weight = max(client.weight for client in clients)
        sizes = [sum(client.players.values()) or 1 for client in clients]
        for (node, client), size in zip(seen, sizes, strict=True):
            fraction = size / sum(sizes)
            own = [(label, count * fraction * weight) for label, count in players.items()]
            present[node] += own
            left[node] += own if has_left else []
            # Further players of unlisted clients count in full. So the share is what remains for the first one.
            first_player = sum(players.values()) * fraction - (size - 1)
            shares[node].append((min(_CLIENT_MAX, max(0.0, first_player)), client.weight))
            if client.has_left:
                left_shares.append((fraction if has_left else 0.0, client.weight))

    # Apply their mean shares to the rest.
    usual_share = _mean([item for items in shares.values() for item in items], share)
    left_share = _mean(left_shares, usual_share)
    for node, count in counts.items():
        own_share = _mean(shares[node], usual_share)
        for label, rest in count.rest.items():
            present[node].append((label, own_share * rest.clients + rest.further_players))
            left[node].append((label, left_share * rest.left))
    return {node: _sum(present[node]) for node in counts}, {node: _sum(left[node]) for node in counts}


def _players(clients: list[Client]) -> dict[str, int]:
    """How many players one client has, by label, from what several nodes have seen of it."""
    if several := count_players([copies for client in clients for copies in client.copies]):
        return several
    # It has one label. That of the node that has seen it last counts, if that node knows one.
    latest = min(clients, key=lambda client: (OTHER in client.players, client.idle_s))
    sessions = {session for client in clients for session in client.sessions}
    return {next(iter(latest.players)): max(1, len(sessions))}


def _mean(weighted: list[tuple[float, float]], default: float) -> float:
    total = sum(weight for _, weight in weighted)
    return sum(value * weight for value, weight in weighted) / total if total else default


def _sum(amounts: Iterable[tuple[str, float]]) -> Amounts:
    sums: Amounts = {}
    for label, amount in amounts:
        if amount:
            sums[label] = sums.get(label, 0.0) + amount
    return sums


def _process(node: NodeView) -> str:
    """A name that changes when a node restarts, and so forgets its viewers."""
    return f"{node.name} {generation_of(node.member.incarnation)}"


def _refused(node: NodeView) -> Mapping[str, int]:
    return (node.quality.health if node.quality else NO_HEALTH).refused
