"""Two members that join each other without sockets, as a program that embeds `GossipNode` would do it.

It must run unchanged with the last release: `PYTHONPATH=CHECKOUT python tests/surface/two_nodes.py`.
"""

import random

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import Address, EventKind, HotSegment, Load, Member, Status, incarnation_of
from edge.wire.keys import KeyRing

CLUSTER = "shop/edge"
KEYS = "c2l4dGVlbiBieXRlcyBhbmQgc2l4dGVlbiBtb3JlICE="  # one line, as `edge keygen` prints it
STARTED_S = 1_790_000_000  # wall clock at the start; the nodes' own time begins with 0


def build(name, port):
    """A member of the cluster; the caller owns its clock and its socket."""
    member = Member(
        name, incarnation_of(STARTED_S), Status.ALIVE, "127.0.0.1", port, zone="pune", tags={"rack": "7"}
    )
    identity = Identity(
        member=member,
        cluster=CLUSTER,
        ring=KeyRing.parse(KEYS, "cluster.key"),
        session=name.encode().ljust(8),
        wall_offset_s=STARTED_S,
    )
    return GossipNode(identity, GossipConfig(fanout=2), random.Random(port), 0.0)


def run(nodes, on_datagram=None, for_s=2.0):
    """Deliver what the nodes send to each other, for some seconds of their time."""
    for step in range(int(for_s * 100)):
        now = step / 100
        for address, node in nodes.items():
            if (due := node.next_timer()) is not None and due <= now:
                node.handle_timer(now)
            for data, to in node.datagrams_to_send(now):
                if on_datagram:
                    on_datagram(data, address, to, now)
                nodes[to].receive_datagram(data, address, now)


def main(on_datagram=None):
    """Join, publish load and popularity, create an event, leave."""
    first, second = build("first", 7700), build("second", 7710)
    nodes = {node.member.address: node for node in (first, second)}
    second.set_seeds([Address.parse("127.0.0.1:7700", "seeds")], 0.0)
    load = Load(streams=120, kbps=60_000, rps=240, capacity=200, health=100, lag_ms=1)
    first.update_load(load, 0.0)
    first.set_popularity((HotSegment("/live/v240/7.m4s", 12.5),), 0.0)
    event = first.create_event(EventKind.USER, "deploy", "v2", 3600, 0.0)
    run(nodes, on_datagram)
    assert [one.name for one in second.view().alive] == ["first", "second"]
    assert second.load_of("first") == load
    assert second.view().hot() == (("/live/v240/7.m4s", 12.5, 1),)
    assert second.next_durable() == event
    assert second.next_event().kind == "joined"
    second.leave(2.0)
    for data, _ in second.datagrams_to_send(2.0):
        first.receive_datagram(data, second.member.address, 2.0)
    assert first.status_of("second") is Status.LEFT
    return first


if __name__ == "__main__":
    main()
