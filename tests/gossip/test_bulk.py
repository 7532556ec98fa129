"""Bulk sync, client side. The tests carry out the transfers, which `edge.net.bulk` does over HTTP."""

import random
from dataclasses import dataclass, field

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from edge.config import GossipConfig
from edge.gossip.bulk import IDLE_S
from edge.gossip.bulk_server import Verdict
from edge.model import Durable, EventKind, Status
from edge.wire.bulk import batch_payloads, decode_records
from edge.wire.errors import DecodeError
from edge.wire.keys import KeyRing
from edge.wire.messages import Announce, Claim, Ping, encode, join
from gossip.bulk_messages import RING, SEED, encrypt, member, next_fetch, request, start_node
from virtual_network import GENERATION, Network, load
from virtual_network import member as plain_member

DAY_S = 86_400


def purges(count, first=0):
    rng = random.Random(first)
    paths = [
        f"/live/match-{rng.randrange(400)}/{rng.randrange(10**6)}-{first + index}.m4s"
        for index in range(count)
    ]
    return [
        Durable(EventKind.PURGE, f"url:{path}", first + index, "9", DAY_S, "hard")
        for index, path in enumerate(paths)
    ]


def add_records(node, members, events):
    """Add records to a node as if it had them for long."""
    node.acquaint(members, 0.0)
    for event in events:
        node._events._log.merge(event, 0)


def tables(node):
    return [one.member for one in node.view().nodes], node.durables()


@dataclass
class BulkNetwork(Network):
    """A virtual network with connections, on which transfers take no time."""

    frames_max: int | None = None  # after which a transfer fails
    silent: bool = False  # whether requests get no answer
    transfers: list = field(default_factory=list)  # server and verdict

    def _send(self):
        super()._send()
        for node in list(self.nodes.values()):
            if (fetch := node.bulk.next()) and not self.silent:
                self.transfer(node, fetch)

    def transfer(self, node, fetch):
        answer = self.nodes[self._names[fetch.peer]].bulk_server.answer(fetch.request, self.now)
        self.transfers.append((fetch.name, answer.verdict))
        if answer.verdict is Verdict.BUSY:
            node.bulk.turned_away(fetch, 1.0, b"".join(answer.frames), self.now)
            return
        for number, frame in enumerate(answer.frames):
            if number == self.frames_max:
                node.bulk.failed(fetch, self.now)
                break
            assert node.bulk.frame(fetch, frame, self.now)
        else:
            node.bulk.done(fetch, self.now)
        answer.close()


def start_pair(members=500, events=5000, bulk_from=128, **options):
    """A network with a node that has many records, and one that joins."""
    network = BulkNetwork(config=GossipConfig(events_max=8192, bulk_from=bulk_from), **options)
    first = network.start(member("1"))
    former = [member(str(1000 + number), status=Status.LEFT) for number in range(members)]
    add_records(first, former, purges(events))
    return network, first, network.start(member("2"), SEED)


def test_joining_node_fetches_all_records_in_one_transfer():
    network, first, second = start_pair()
    first.update_load(load(7), 0.0)
    assert network.run_until(lambda: tables(first)[1] == tables(second)[1]) < 0.2
    assert network.transfers == [("1", Verdict.SERVED)]
    counters = second.counters
    assert (counters.bulk_asked, counters.bulk_done, first.counters.bulk_served) == (1, 1, 1)
    assert first._sync.digest == second._sync.digest
    assert second.load_of("1") == load(7)
    assert len(list(iter(second.next_durable, None))) == 5000


@pytest.mark.sim
def test_bulk_sync_needs_far_fewer_bytes_than_datagrams():
    sizes = []
    for bulk_from in (128, 0):
        network, first, _ = start_pair(events=1000, bulk_from=bulk_from)
        for number in range(3, 9):
            network.start(member(str(number)), SEED)
        network.run_until(
            lambda nodes=network.nodes: len({node._sync.digest for node in nodes.values()}) == 1
        )
        network.run(3)
        sizes.append(sum(len(data) for *_, data in network.sent) + first.counters.bulk_bytes_sent)
    assert sizes[0] < sizes[1] / 4


def test_few_records_are_fetched_by_datagrams():
    network, first, second = start_pair(members=60, events=60)
    network.run_until(lambda: tables(first) == tables(second))
    assert network.transfers == []


def test_sync_turns_into_a_bulk_sync_if_many_records_are_missing():
    network = BulkNetwork(config=GossipConfig(events_max=8192))
    first, second = (network.start(member(name)) for name in "12")
    for node in (first, second):
        add_records(node, [member("1"), member("2")], purges(100))
    add_records(first, [], purges(3000, first=100_000))
    add_records(second, [], purges(10, first=900_000))
    network.run_until(lambda: tables(first) == tables(second), within_s=5)
    assert network.transfers == [("1", Verdict.SERVED)]
    assert second.counters.bytes_received < 60_000
    assert len(first.durables()) == 3110


def test_records_of_a_failed_transfer_are_kept_and_datagrams_fetch_the_rest():
    network, first, second = start_pair(frames_max=2)
    network.run_until(lambda: second.counters.bulk_failed == 1)
    assert 50 < len(second.view().nodes) + len(second.durables()) < 2000
    network.silent = True
    network.run_until(lambda: tables(first) == tables(second), within_s=30)
    assert second.counters.bulk_done == 0


def test_datagrams_fetch_the_records_if_the_server_does_not_answer():
    network, first, second = start_pair(events=500, silent=True)
    network.run(IDLE_S)
    assert second.durables() == []
    assert network.run_until(lambda: tables(first) == tables(second), within_s=3) < 2
    assert second.counters.bulk_failed == 1


def test_received_records_are_not_forwarded_but_suspicions_are_refuted():
    network, first, second = start_pair(members=300, events=300)
    first.acquaint([msgspec.structs.replace(second.member, status=Status.UNREACHABLE)], 0.0)
    network.run_until(lambda: tables(first)[1] == tables(second)[1])
    keys = [key for key, _ in second._core.broadcasts.urgent.records()]
    assert "2" in keys
    assert not [key for key in keys if key.startswith("event") or int(key) >= 1000]
    network.run_until(lambda: network.status("2", at="1") is Status.ALIVE)


def test_after_a_failure_another_candidate_is_asked():
    node, peers = start_node("3"), [member("1"), member("2")]
    fetch = request(node, peers[0])
    node.acquaint(peers, 0.0)
    assert node.bulk.takes(peers[1].address, 1.1)
    node.bulk.failed(fetch, 1.2)
    second_fetch = next_fetch(node, 1.3)
    assert second_fetch.name == "2"
    node.bulk.failed(second_fetch, 1.4)
    assert next_fetch(node, 1.5) is None
    assert not node.bulk.busy


@pytest.mark.parametrize("valid", [True, False])
def test_after_a_busy_answer_the_named_members_are_asked(valid):
    node = start_node("2")
    fetch = request(node, member("1"))
    node.bulk.turned_away(fetch, 1.0, encrypt(Announce(member("7"))) if valid else b"invalid", 2.0)
    assert node.counters.bulk_turned_away == 1
    if valid:
        assert next_fetch(node, 2.2).name == "7"
        return
    assert next_fetch(node, 2.4) is None
    fetch = next_fetch(node, 3.6)
    assert fetch.name == "1", "the same server again, after its retry time"
    node.bulk.turned_away(fetch, 60.0, b"", 3.7)
    assert next_fetch(node, 100.0) is None
    assert not node.bulk.busy


def test_server_in_the_own_zone_is_preferred():
    for number in range(20):
        node = start_node(str(20 + number))
        peers = [member("1"), member("2"), member("3", zone="west"), member("4")]
        node.acquaint(peers, 0.0)
        node._core.members.merge(msgspec.structs.replace(node.member, incarnation=2**50, zone="west"), 0.0)
        assert all(node.bulk.takes(peer.address, 1.0) for peer in peers)
        assert next_fetch(node, 1.1).name == "3"


def test_pauses_between_useless_bulk_syncs_grow():
    node, peer = start_node("2"), member("1")
    fetch = request(node, peer)
    assert node.bulk.takes(peer.address, 1.5)
    assert next_fetch(node, 1.7) is None, "one transfer at a time"
    node.bulk.done(fetch, 2.0)
    node.bulk.done(fetch, 2.0)
    assert node.counters.bulk_done == 1
    assert not node.bulk.busy
    pauses, now = [], 2.0
    for _ in range(9):
        start = now
        while not node.bulk.takes(peer.address, now):
            now += 0.5
        pauses.append(now - start)
        node.bulk.done(next_fetch(node, now + 0.2), now)
    assert 1 < pauses[0] < 6
    assert pauses[0] < pauses[2] / 2 < pauses[4] / 4
    assert 500 < pauses[-1] < 700


def test_no_bulk_sync_without_an_admin_port_or_if_disabled():
    node = start_node("2")
    node.acquaint([plain_member("1")], 0.0)
    assert node.bulk.takes(SEED, 1.0)
    assert next_fetch(node, 1.2) is None
    assert not node.bulk.busy
    assert not start_node("3", bulk_from=0).bulk.takes(SEED, 1.0)


@given(st.binary(max_size=200))
def test_invalid_answer_ends_the_transfer(data):
    node = start_node("2")
    fetch = request(node, member("1"))
    before = tables(node)
    assert not node.bulk.frame(fetch, data, 1.0)
    assert not node.bulk.frame(fetch, data, 1.0)
    assert tables(node) == before
    assert node.counters.bulk_failed == sum(node.counters.dropped.values()) == 1


@pytest.mark.parametrize("ring", [RING, KeyRing((bytes(range(32)),))])
def test_answer_may_contain_only_records_encrypted_with_a_known_key(ring):
    node, peer = start_node("2"), member("1")
    fetch = request(node, peer)
    assert not node.bulk.frame(fetch, encrypt(Claim("1", peer.incarnation, Status.LEFT, "1"), ring=ring), 1.0)
    assert node.status_of("1") is Status.ALIVE
    assert node.counters.bulk_failed == 1


def test_own_request_is_no_answer():
    node = start_node("2")
    fetch = request(node, member("1"))
    assert not node.bulk.frame(fetch, fetch.request, 1.0)


def test_endless_answer_is_aborted():
    node = start_node("2", events_max=16, members_max=2)
    fetch, frames, rng = request(node, member("1")), 0, random.Random(1)
    records = [Announce(member(rng.randbytes(20).hex())) for _ in range(300)]
    while node.bulk.frame(fetch, encrypt(*records, session=rng.randbytes(8)), 1.0):
        frames += 1
    assert frames < 30
    assert node.counters.bulk_failed == 1


def test_records_are_split_into_bounded_frames():
    payloads = list(batch_payloads([encode(Announce(member(str(number)))) for number in range(2000)]))
    assert 1 < len(payloads) < 10
    assert all(len(payload) <= 34_000 for payload in payloads)
    assert sum(len(decode_records(payload)) for payload in payloads) == 2000
    with pytest.raises(DecodeError):
        decode_records(join([encode(Ping(1, "2", "1"))]))


MEMBERS = st.lists(
    st.builds(
        lambda number, counter, status: msgspec.structs.replace(
            member(str(number), status=status), incarnation=GENERATION + counter
        ),
        st.integers(10, 60),
        st.integers(0, 3),
        st.sampled_from((Status.ALIVE, Status.LEFT)),
    ),
    max_size=40,
)
EVENTS = st.lists(
    st.builds(
        lambda kind, key, at: Durable(kind, f"/{key}", at, "9", DAY_S),
        st.sampled_from(EventKind),
        st.integers(0, 40),
        st.integers(0, 5),
    ),
    max_size=40,
)
RECORDS = st.tuples(MEMBERS, EVENTS)


def synced_tables(bulk_from, *records):
    """The records of two nodes after a sync."""
    network = BulkNetwork(config=GossipConfig(events_max=8192, bulk_from=bulk_from))
    nodes = [network.start(member("1")), network.start(member("2"), SEED)]
    for node, (members, events) in zip(nodes, records, strict=True):
        add_records(node, members, events)
    network.run_until(lambda: nodes[0]._sync.digest == nodes[1]._sync.digest, within_s=20)
    first, second = (([one for one in tables(node)[0] if one.name > "2"], node.durables()) for node in nodes)
    assert first == second
    return [(one.name, one.rank) for one in first[0]], first[1]


@given(RECORDS, RECORDS)
@settings(max_examples=25)
def test_bulk_sync_and_datagrams_give_the_same_result(first, second):
    assert synced_tables(1, first, second) == synced_tables(0, first, second)
