import socket

from cache.fake_origin import SEGMENT
from http_client import fetch
from wait import until


def record(node):
    """A list to which all datagrams are added that a node receives from now on."""
    frames = []
    receive = node.gossip.receive_datagram

    def keep(data, address, now):
        frames.append(data)
        receive(data, address, now)

    node.gossip.receive_datagram = keep
    return frames


def state(nodes):
    """What a replay must not change: members, events and known keys."""
    return [
        (
            [(other.member, other.member.incarnation) for other in node.gossip.view().nodes],
            node.gossip.durables(),
            [node.gossip.keys.ids_of(other.member.name) for other in nodes],
            node.gossip.conflict,
        )
        for node in nodes
    ]


def member_at(node, name):
    """A member as a node knows it."""
    return node.gossip.view().node(name).member


async def test_replayed_datagrams_do_not_affect_a_restarted_node(running, http):
    pune, delhi = [await running.start(name) for name in ("pune", "delhi")]
    frames = record(pune)
    await until(lambda: len(pune.gossip.view().alive) == len(delhi.gossip.view().alive) == 2)
    assert (await fetch(http, pune.member.public + SEGMENT)).status == 200
    await delhi.events.create_purge({"url": SEGMENT})
    await until(lambda: pune.cache.counters.purged_objects == 1)
    delhi.events.create_user_event({"key": "toss", "body": "heads"})
    await until(lambda: len(pune.events.to_json()) == 2)
    await until(lambda: len(frames) > 20)

    await running.crash("pune")
    restarted = await running.start("pune", gossip__bind=str(pune.member.address))
    await until(lambda: len(restarted.events.to_json()) == 2 and len(delhi.gossip.view().alive) == 2)
    await until(
        lambda: (
            member_at(delhi, "pune") == member_at(restarted, "pune")
            and member_at(delhi, "pune").public == restarted.member.public
        )
    )
    assert (await fetch(http, restarted.member.public + SEGMENT)).status == 200
    before, purges = state([restarted, delhi]), restarted.cache.counters.purges
    received = restarted.gossip.counters.datagrams_received
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        for frame in frames:
            sock.sendto(frame, restarted.member.address)
    await until(lambda: restarted.gossip.counters.datagrams_received >= received + len(frames))
    assert state([restarted, delhi]) == before
    assert (restarted.cache.counters.purges, len(restarted.cache.store.memory)) == (purges, 1)
    assert sum(restarted.gossip.counters.dropped.values()) < len(frames)
