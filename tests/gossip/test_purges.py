"""Purge streams on the virtual network: forwarded, fetched, acknowledged, and copied for the backup path."""

import pytest

from edge.gossip import purges as module
from edge.gossip.events import EventRejectedError
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.purge_events import event_key
from edge.gossip.purges import Order
from edge.model import HARD, PURGE_MAX_BYTES, SOFT, Address, PurgeRecord
from edge.state.orders import purges as state
from edge.state.orders.purges import SavedPurges
from edge.wire import messages
from edge.wire.purges import encode_purge
from virtual_network import GENERATION, Network, load, member

SEED = Address("10.0.0.1", 7700)
NOTHING = SavedPurges([], [], 0)


class PurgingNetwork(Network):
    """Nodes whose applications apply purges at once, and note them."""

    def __post_init__(self):
        super().__post_init__()
        self.applied = {}

    def add(self, name, saved=NOTHING, *, catch_up=False, **how):
        node = self.start(member(name, GENERATION + int(self.now)), SEED, **how)
        node.start_purges(saved, self.now, catch_up=catch_up, had_peers=catch_up)
        self.applied[name] = []
        return node

    def add_all(self, count):
        for number in range(1, count + 1):
            self.add(str(number))
        self.run_until(self.all_joined)
        return self

    def purge(self, at, *paths):
        return self.nodes[at].purges.create([Order(f"url:{path}", HARD, 600) for path in paths], self.now)[-1]

    def stop(self, name):
        """Crash a node, and return what it has stored."""
        purges = self.crash(name).purges
        return SavedPurges(purges.streams.heads(), purges.streams.after(0, 10**6), purges.confirmed)

    def have(self, count):
        return all(len(self.applied[name]) == count for name in self.nodes)

    def _step(self, end):
        for name, node in self.nodes.items():
            if entries := node.purges.take(1000):
                self.applied[name] += [one.record.key or one.record.body for one in entries]
                node.purges.confirm(entries[-1], self.now)
            while event := node.next_durable():
                node.confirm_durable(event, self.now)
            node.update_load(load(), self.now)
        return super()._step(end)


def paths(count):
    return [f"/vod/{number}.mp4" for number in range(count)]


def test_purge_reaches_all_nodes_at_once_and_is_acknowledged():
    cluster = PurgingNetwork().add_all(12)
    entry = cluster.purge("7", "/a")
    assert cluster.run_until(lambda: cluster.have(1)) < 0.5
    assert cluster.run_until(lambda: len(cluster.nodes["7"].purge_reached(entry)[0]) == 12) < 1
    assert len(cluster.nodes["7"].purge_reached(entry)[1]) == 12
    assert not any(node.durables() for node in cluster.nodes.values())


@pytest.mark.parametrize("loss", [0.0, 0.25])
def test_batches_and_long_urls_arrive_once_and_in_order(loss):
    cluster = PurgingNetwork().add_all(3)
    cluster.loss, wanted = loss, ["/" + 4095 * "x", *paths(1500), "/" + 3000 * '"']
    cluster.purge("2", *wanted)
    cluster.run_until(lambda: cluster.have(len(wanted)), within_s=20)
    assert cluster.applied["3"] == [f"url:{path}" for path in wanted]
    assert not any(node.purges.gaps or node.state_figures()["limited"] for node in cluster.nodes.values())


@pytest.mark.parametrize("ahead_s", [-10 * 86_400.0, 10 * 86_400.0])
def test_purges_do_not_depend_on_clocks(ahead_s):
    cluster = PurgingNetwork()
    cluster.add("1", ahead_s=GENERATION)
    cluster.add("2", ahead_s=GENERATION + ahead_s)
    cluster.run_until(cluster.all_joined)
    cluster.purge("1", "/a")
    cluster.purge("2", "/b")
    cluster.run_until(lambda: cluster.have(2), within_s=1)


def test_purges_differ_although_the_clock_repeats_a_millisecond():
    cluster = PurgingNetwork().add_all(1)
    node = cluster.nodes["1"]
    first = cluster.purge("1", "/a")
    node.set_wall_offset(100.0, cluster.now)
    node.set_wall_offset(0.0, cluster.now)
    assert cluster.purge("1", "/b").record.at != first.record.at


def test_node_catches_up_from_a_peer_that_has_restarted_too():
    cluster = PurgingNetwork().add_all(2)
    cluster.purge("1", "/before")
    cluster.run_until(lambda: cluster.have(1))
    away = cluster.stop("2")
    cluster.purge("1", "/a", "/b")
    cluster.run(1)
    cluster.add("1", cluster.stop("1"))
    returned = cluster.add("2", away, catch_up=True)
    assert cluster.run_until(lambda: returned.caught_up_at is not None) < 1
    assert cluster.applied == {"1": [], "2": ["url:/a", "url:/b"]}


def test_node_catches_up_while_purges_keep_coming():
    cluster = PurgingNetwork().add_all(2)
    away = cluster.stop("2")
    cluster.purge("1", *paths(300))
    returned = cluster.add("2", away, catch_up=True)
    while returned.caught_up_at is None:
        cluster.purge("1", *paths(60))
        cluster.run(0.05)
    assert (returned.purges.gaps, cluster.now < 11) == (0, True)


def test_node_revalidates_everything_if_missed_purges_are_no_longer_kept():
    cluster = PurgingNetwork().add_all(2)
    away = cluster.stop("2")
    cluster.nodes["1"].purges.streams.records_max = 2
    cluster.purge("1", *paths(5))
    cluster.run(1)
    returned = cluster.add("2", away, catch_up=True)
    cluster.run_until(lambda: returned.caught_up_at is not None)
    assert cluster.applied["2"] == [HARD, "url:/vod/3.mp4", "url:/vod/4.mp4"]


def test_node_that_finds_no_peer_revalidates_softly():
    cluster = PurgingNetwork()
    alone = cluster.add("2", catch_up=True)
    assert cluster.run_until(lambda: alone.caught_up_at is not None) == pytest.approx(3, abs=0.1)
    cluster.run(0.1)
    assert cluster.applied["2"] == [SOFT]


def test_purges_that_were_stored_but_not_applied_are_handed_out_again():
    cluster = PurgingNetwork().add_all(1)
    cluster.purge("1", "/a", "/b")
    cluster.add("1", cluster.stop("1")._replace(applied=1))
    cluster.run(0.1)
    assert cluster.applied["1"] == ["url:/b"]


def test_streams_of_many_processes_are_fetched_page_by_page_and_bounded(monkeypatch):
    monkeypatch.setattr(state, "STREAMS_MAX", 30)
    cluster = PurgingNetwork().add_all(2)
    away = cluster.stop("2")
    for number in range(40):
        cluster.seed += 1  # for the id of the stream
        cluster.add("1", cluster.stop("1"))
        cluster.purge("1", f"/{number}")
        cluster.run(1)
    returned = cluster.add("2", away, catch_up=True)
    cluster.run_until(lambda: returned.caught_up_at is not None)
    assert sorted(cluster.applied["2"]) == [HARD, *(f"url:/{number}" for number in range(10, 40))]
    assert returned.purges.streams.digest == cluster.nodes["1"].purges.streams.digest


def test_node_refuses_purges_while_too_many_wait_for_its_application(monkeypatch):
    monkeypatch.setattr(module, "PENDING_MAX", 10)
    cluster = PurgingNetwork().add_all(1)
    cluster.purge("1", *paths(10))
    with pytest.raises(EventRejectedError, match="10 purges wait"):
        cluster.purge("1", "/a")
    cluster.run(0.1)
    cluster.purge("1", "/a")


@pytest.mark.parametrize(
    ("key", "copy"),
    [
        ("url:/a?b=1", "url:/a?b=1"),
        ("url:/a?b=" + 600 * "x", "url:/a"),
        ("prefix:/ except " + 300 * "/a,", "prefix:/"),
        ("url:/" + 600 * "x", "prefix:/" + 504 * "x"),
        ("url:/" + 502 * "x" + 100 * "%20", "prefix:/" + 502 * "x"),
    ],
    ids=range(5),
)
def test_copy_of_a_long_purge_matches_more(key, copy):
    assert event_key(key) == copy


def test_largest_messages_fit_a_datagram():
    count, version, age = 2**48, 2**62, messages.AGE_MAX_MS
    ranges = messages.HEADS_MAX * [messages.StreamRange(count, count, count, version)]
    record = PurgeRecord(
        count, count, version, 63 * "n", version, PURGE_MAX_BYTES * '"', HARD, 1, 64 * (63 * "c",)
    )
    heads = messages.encode(messages.PurgeHeads(count, count, version, age, count, ranges))
    for message in (heads, *encode_purge(record, age)):
        assert len(message) <= MESSAGE_MAX_BYTES
        assert messages.decode(messages.join([message]))
