"""Counts the distinct viewers of the cluster from the counts of all nodes, and gives each node its part of them.

The sum of the nodes' own counts is too high while viewers move, and if a proxy spreads their requests.

A client is a session, or an address with a User-Agent, and may have several players. Each node lists the clients whose
hash is below a common limit, and sends only sums for the rest. The lists show how many clients the nodes have in
common, and how many have left or are new. The sums are scaled down by the same factor.
A label is a client's stream, or the reason why it was refused.
"""

import heapq
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated, NamedTuple

from msgspec import Meta, Struct
from msgspec.structs import replace

from edge.model import NO_HEALTH, Status, generation_of
from edge.state.view import ClusterView, NodeView
from edge.state.viewers.counts import HASHES, Amount, Client, Count, Selection, ViewerCounts, limit_for
from edge.state.viewers.players import count_players
from edge.state.viewers.usage import OTHER

EVERY_S = 2.0
NODES_PER_S = 16  # a larger cluster is counted less often
STREAMS_NAMED = 50
# After a node has gone, its viewers have so long to appear at others before the count falls.
MOVE_S = 15.0
_NOTICEABLE_SHARE = 0.01  # of all viewers
_CLIENT_MAX = 2.0  # a listed client with many players says little about the rest

Amounts = dict[str, Amount]


class Part(Struct):
    """What counts at one node. The parts of all nodes add up."""

    watching: Amounts = {}  # by stream
    refused: Amounts = {}  # by reason
    share: Amount = 1.0  # how much of each of its clients is there, and has not left
    troubled_share: Amount = 1.0  # the same for those that are in trouble there


class Census(Struct):
    """The viewers of the cluster."""

    streams: Annotated[dict[str, Amounts], Meta(max_length=STREAMS_NAMED + 1)] = {}  # each by zone
    refused: Amounts = {}  # by reason
    counted: list[str] = []  # the nodes that have answered (see `_process`); in an idle cluster, all
    busy: list[str] = []  # those of them that have more than `_NOTICEABLE_SHARE` of all viewers
    present: dict[str, list[int]] = {}  # by node: the hashes of its listed clients that have not left
    below: int = HASHES  # the limit of these lists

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


class _Share(NamedTuple):
    """Of a listed client at one node."""

    share: float
    client: Client
    is_counted: bool  # False while it is new at all nodes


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
    """The selection with which these nodes list about `SAMPLE_SIZE` clients together."""
    watching = sum(node.viewers for node in nodes)
    refused = sum(sum(_refused(node).values()) for node in nodes)
    return Selection(secret, limit_for(watching), limit_for(refused))


def divide(counts: Mapping[str, ViewerCounts], share: float = 1.0) -> dict[str, Part]:
    """The part of each node. `share` is for how much a viewer counts if none is listed."""
    watching = _distinct({node: count.watching for node, count in counts.items()}, share)
    refused = _distinct({node: count.refused for node, count in counts.items()}, 1.0)
    return {node: replace(watching[node], refused=refused[node].watching) for node in counts}


def add_up(view: ClusterView, parts: Mapping[str, Part], counts: Mapping[str, ViewerCounts]) -> Census:
    """The sums of the nodes' parts. A live node without a part counts with what it gossips, which names no stream.

    The `STREAMS_NAMED` largest streams keep their names. All others are added up as `OTHER`.
    """
    nodes = [node for node in view.nodes if node.name in parts or node.alive]
    known = [
        (node.member.zone, parts.get(node.name) or Part({OTHER: node.viewers}, dict(_refused(node))))
        for node in nodes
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
    present = {node.name: list[int]() for node in nodes if node.load} | {
        name: [client.hashed for client in count.watching.listed if _is_present(client)]
        for name, count in counts.items()
    }
    below = min((count.watching.below for count in counts.values()), default=HASHES)
    return Census(streams, refused, counted, busy, present, below)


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
    return replace(own, watching=watching)


def _distinct(counts: Mapping[str, Count], share: float) -> dict[str, Part]:
    """The part of each node, with its distinct players by label as `watching`.

    A listed client is divided among the nodes at which it is present. If those of a node count 0.5 there on average, so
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
    players_at = defaultdict[str, list[tuple[str, float]]](list)  # by node: labels and players
    shares = {node: list[_Share]() for node in counts}
    for seen in sightings.values():
        clients = [client for _, client in seen]
        players = _players(clients)
        is_counted = not all(client.is_new for client in clients)
        # A node that has only begun to serve an address has sent too little data to believe in all its viewers.
        weight = is_counted * max(client.weight for client in clients)
        for (node, client), fraction in zip(seen, _fractions(clients), strict=True):
            players_at[node] += [(label, count * fraction * weight) for label, count in players.items()]
            # Further players of unlisted clients count in full. So the share is what remains for the first one.
            first_player = sum(players.values()) * fraction - (_size(client) - 1)
            shares[node].append(_Share(min(_CLIENT_MAX, max(0.0, first_player)), client, is_counted))

    # Apply their mean shares to the rest.
    everywhere = [item for items in shares.values() for item in items]
    usual_share = _mean(everywhere, share)
    counted_share = _mean([item._replace(share=item.is_counted) for item in everywhere if item.share], 1.0)
    parts = {}
    for node, count in counts.items():
        own_share = _mean(shares[node], usual_share)
        for label, rest in count.rest.items():
            players_at[node].append((label, counted_share * own_share * rest.clients + rest.further_players))
        troubled = [
            item._replace(share=item.share * item.is_counted)
            for item in shares[node]
            if item.client.is_troubled
        ]
        parts[node] = Part(_sum(players_at[node]), {}, own_share, _mean(troubled, own_share))
    return parts


def _fractions(clients: list[Client]) -> list[float]:
    """How much of one client is at each node that has seen it; nothing if it has left them all.

    A client that has left a node in trouble is there only until it plays at another.
    """
    plays = any(not (client.has_left or client.is_troubled) for client in clients)
    sizes = [_size(client) * (not client.has_left if plays else _is_present(client)) for client in clients]
    return [size / (sum(sizes) or 1) for size in sizes]


def _is_present(client: Client) -> bool:
    """A player in trouble pauses between its attempts, so its silence does not mean that it has left."""
    return client.is_troubled or not client.has_left


def _size(client: Client) -> int:
    return sum(client.players.values()) or 1


def _players(clients: list[Client]) -> dict[str, int]:
    """How many players one client has, by label, from what several nodes have seen of it."""
    if several := count_players([copies for client in clients for copies in client.copies]):
        return several
    # It has one label. That of the node that has seen it last counts, if that node knows one.
    latest = min(clients, key=lambda client: (OTHER in client.players, client.idle_s))
    sessions = {session for client in clients for session in client.sessions}
    return {next(iter(latest.players)): max(1, len(sessions))}


def _mean(shares: list[_Share], default: float) -> float:
    total = sum(item.client.weight for item in shares)
    return sum(item.share * item.client.weight for item in shares) / total if total else default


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
