"""A single node: received messages, and the messages that it sends."""

import random

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.event_queue import EVENTS_MAX
from edge.gossip.node import Identity
from edge.model import GENERATION_MAX, Address, ConfigError, HotSegment, Status, first_version, generation_of
from edge.wire.errors import Drop
from edge.wire.messages import (
    Ack,
    Announce,
    Claim,
    Join,
    JoinReply,
    LoadRow,
    Loads,
    Nack,
    Ping,
    PingReq,
    encode,
    join,
)
from gossip.bench import PEER, RING, Bench
from virtual_network import GENERATION, load, member

TARGET = Address("10.0.0.3", 7700)


@pytest.fixture
def bench():
    return Bench()


def own_version(bench):
    return bench.node.view().node("1").load.version


def test_ping_for_this_node_is_answered(bench):
    bench.receive(Ping(7, "2", "1"), now=1.0)
    assert bench.sent() == [(PEER, Ack(7, "1", wall_ms=1000))]


def test_ping_for_another_name_at_this_address_is_not_answered(bench):
    bench.receive(Ping(8, "2", "previous node"))
    assert bench.sent() == []
    assert bench.node.counters.misdirected == 1


def test_helper_pings_the_target_and_forwards_the_ack(bench):
    bench.receive(PingReq(41, "2", "3", *TARGET))
    [(address, ping)] = bench.sent()
    assert address == TARGET
    bench.receive(Ack(ping.seq, "3"), source=TARGET)
    assert bench.sent() == [(PEER, Ack(41, "3"))]


@pytest.mark.parametrize("refused", [True, False])
def test_helper_sends_a_nack_if_the_target_does_not_answer(bench, refused):
    bench.receive(PingReq(41, "2", "3", *TARGET), now=1.0)
    bench.sent()
    if refused:
        bench.node.report_refused(TARGET, 1.01)
    else:
        bench.node.handle_timer(1.25)
    assert (PEER, Nack(41, "1")) in bench.sent()


def test_ack_without_a_ping_is_ignored(bench):
    bench.receive(Ack(99, "3"), Nack(99, "3"))
    assert bench.sent() == []


def test_only_a_member_itself_can_claim_to_be_alive_or_to_leave(bench):
    other = member("3")
    bench.receive(Announce(other))
    bench.receive(Claim("3", other.incarnation + 5, Status.ALIVE, "2"))
    bench.receive(Claim("3", other.incarnation + 5, Status.LEFT, "2"))
    assert bench.node.view().node("3").member == other
    bench.receive(Claim("3", other.incarnation, Status.LEFT, "3"))
    assert bench.node.status_of("3") is Status.LEFT


def test_claim_about_an_unknown_process_is_ignored(bench):
    other = member("3")
    bench.receive(Claim("3", other.incarnation, Status.SUSPECT, "2"))
    assert bench.node.status_of("3") is None
    bench.receive(Announce(other), Claim("3", 1, Status.UNREACHABLE, "2"))
    assert bench.node.status_of("3") is Status.ALIVE


def test_suspicion_of_this_node_is_refuted_until_the_peer_knows(bench):
    suspicion = Claim("1", bench.member.incarnation, Status.SUSPECT, "2")
    bench.receive(suspicion)
    assert bench.node.member.incarnation == bench.member.incarnation + 1
    assert bench.node.awareness == 1
    bench.sent()
    bench.receive(suspicion)  # because the refutation was lost
    assert (PEER, Announce(bench.node.member)) in bench.sent()


def test_old_alive_claim_about_this_node_needs_no_refutation(bench):
    bench.receive(Claim("1", bench.member.incarnation, Status.SUSPECT, "2"))
    bench.sent()
    bench.receive(Claim("1", bench.member.incarnation, Status.ALIVE, "1"))
    assert bench.sent() == []


def test_joining_process_learns_of_another_one_started_in_the_same_second(bench):
    def known_incarnation(record):
        bench.receive(Join(record))
        [reply] = [message for _, message in bench.sent() if isinstance(message, JoinReply)]
        return reply.known_incarnation

    other = member("2")
    bench.receive(Announce(other))
    assert known_incarnation(other) == 0, "the same process joins again"
    assert known_incarnation(msgspec.structs.replace(other, public="http://10.0.0.2:1")) == other.incarnation


def test_incarnation_stays_within_bounds_whatever_a_seed_reports(bench):
    bench.receive(JoinReply("2", 2**62, 1))
    assert bench.sent()
    assert GENERATION < generation_of(bench.node.member.incarnation) <= GENERATION_MAX


def test_record_from_a_previous_run_is_no_conflict_at_the_start(bench):
    bench.receive(Announce(member("1", GENERATION + 60)), now=500.0)
    assert not bench.node.conflict
    assert generation_of(bench.node.member.incarnation) > GENERATION + 60
    bench.receive(Announce(member("1", GENERATION + 90)), now=506.0)
    assert bench.node.conflict


def test_load_may_arrive_before_the_member_record_and_the_newest_wins(bench):
    first = GENERATION * 20
    bench.receive(Loads([LoadRow("3", first + 5, load(5))]))
    assert bench.node.view().node("3") is None
    bench.receive(Announce(member("3")), Loads([LoadRow("3", first + 4, load(4))]))
    assert bench.node.load_of("3") == load(5)
    bench.receive(Loads([LoadRow("3", first + 6, load(6))]))
    assert bench.node.load_of("3") == load(6)


def test_restarted_node_has_no_load_yet(bench):
    bench.receive(Announce(member("3")), Loads([LoadRow("3", GENERATION * 20 + 99, load(9))]))
    bench.receive(Announce(member("3", GENERATION + 5)))
    assert bench.node.load_of("3") is None


def test_restarted_node_gets_its_previous_load_back_if_that_looks_newer(bench):
    previous = member("2")
    row = LoadRow("2", first_version(previous.incarnation) + 20 * 3600, load(7))
    bench.receive(Announce(previous), Loads([row]))
    bench.sent()
    bench.receive(Announce(member("2", GENERATION + 60)))
    assert (PEER, Loads([row])) in [
        (to, message) for to, message in bench.sent() if isinstance(message, Loads)
    ]


def test_load_versions_continue_above_those_of_a_previous_run(bench):
    versions = []
    for streams in range(3):
        bench.node.update_load(load(streams), streams * 0.01)
        versions.append(own_version(bench))
    assert versions == sorted(set(versions))
    assert versions[0] >= GENERATION * 20
    latest = versions[-1]
    bench.receive(Loads([LoadRow("1", latest + 1000, load(7))]))
    assert own_version(bench) == latest + 1001
    bench.receive(Ping(7, "2", "1", load_version=latest + 2000))
    assert own_version(bench) == latest + 2001
    bench.receive(
        Ping(8, "2", "1", load_version=5), Ping(9, "2", "previous node", load_version=latest + 3000)
    )
    assert own_version(bench) == latest + 2001
    assert bench.node.load_of("1") == load(2)


def test_unchanged_load_is_published_rarely(bench):
    for tenth in range(30):
        bench.node.update_load(load(5), tenth / 10)
    assert own_version(bench) == GENERATION * 20 + 40  # after 2 s


def test_popularity_with_long_paths_is_shortened(bench):
    top = tuple(HotSegment(f"/{number}/" + 505 * "x", 1.0) for number in range(5))
    bench.node.set_popularity(top, 1.0)
    assert bench.node.view().node("1").top.value == top[:2]


def test_record_that_does_not_fit_a_datagram_is_a_config_error():
    tags = {f"{number}{'k' * 60}": "v" * 63 for number in range(16)}
    identity = Identity(msgspec.structs.replace(member("1"), tags=tags), "test", RING, b"session1")
    with pytest.raises(ConfigError, match=r"node.tags: make a record of \d+ bytes; at most \d+ fit"):
        GossipNode(identity, GossipConfig(), random.Random(1), 0.0)


def test_view_is_the_same_object_until_something_changes(bench):
    before = bench.node.view()
    assert bench.node.view() is before
    bench.receive(Announce(member("3")))
    assert bench.node.view().version > before.version


def test_unread_events_are_bounded_and_counted():
    bench = Bench(GossipConfig(members_max=10_000))
    for number in range(2, EVENTS_MAX + 52):
        bench.receive(Announce(member(str(number))), now=float(number))
    assert bench.node.counters.events_lost == 50
    assert len(list(iter(bench.node.next_event, None))) == EVENTS_MAX


def test_invalid_addresses_in_a_record_are_counted_and_not_used():
    bench = Bench()
    urls = {"public": "http://[2001:db8::1:8080", "admin": "http://10.0.0.2:7701"}
    bench.receive(Announce(msgspec.structs.replace(member("2"), **urls)))
    bench.receive(Announce(member("3")))
    found = bench.node.view().node("2").member
    assert (found.public, found.admin) == ("", "http://10.0.0.2:7701")
    assert bench.node.bad_addresses == 1


def test_full_member_table_refuses_new_members():
    bench = Bench(GossipConfig(members_max=5))
    for number in range(2, 12):
        bench.receive(Announce(member(str(number))))
    assert len(bench.node.view().nodes) == 5
    assert bench.node.members_refused == 6


@given(st.lists(st.binary(max_size=1600), max_size=20))
def test_invalid_datagrams_are_only_counted(datagrams):
    bench = Bench()
    before = bench.node.view()
    for number, data in enumerate(datagrams):
        bench.node.receive_datagram(data, PEER, number / 10)
    assert bench.node.view() is before
    assert bench.sent() == []
    assert sum(bench.node.counters.dropped.values()) == len(datagrams)
    assert bench.node.sessions == 0


def test_payload_with_one_invalid_message_is_dropped_completely(bench):
    mixed = join([encode(Announce(member("3"))), b'[99,"unknown"]'])
    for payload in (b"", b"no JSON", b"[[0,1]]", mixed):
        bench.node.receive_datagram(bench.encryptor.encrypt(payload), PEER, 1.0)
    assert bench.node.counters.dropped[Drop.DECODE] == 4
    assert bench.node.status_of("3") is None


def test_timers_continue_and_do_not_accumulate(bench):
    for number in range(2, 30):
        bench.receive(Announce(member(str(number))))
    now = 1.0
    for _ in range(5000):
        now = max(now, bench.node.next_timer())
        bench.node.handle_timer(now)
        bench.node.datagrams_to_send(now)
    assert now > 60
    assert len(bench.node._core.timers) < 500


@pytest.mark.parametrize("alive", [600, 3])
def test_a_sample_of_a_large_table_has_only_wanted_members(bench, alive):
    """Also if there are few of them among many others."""
    records = [
        msgspec.structs.replace(
            member(str(number)),
            host=f"10.1.{number >> 8}.{number & 255}",
            status=Status.ALIVE if number < alive + 2 else Status.LEFT,
        )
        for number in range(2, 700)
    ]
    bench.node.acquaint(records, 0.0)
    sampled = [bench.node._core.sample(5, Status.ALIVE, exclude=("2", records[1].address)) for _ in range(50)]
    for members in sampled:
        names = {one.name for one in members}
        assert len(names) == len(members) == min(5, alive - 2)
        assert not names & {"1", "2", "3"}
        assert all(one.status is Status.ALIVE for one in members)
