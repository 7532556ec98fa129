"""Bulk sync, server side."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.gossip.bulk import TIMEOUT_S
from edge.gossip.bulk_server import Verdict
from edge.model import generation_of
from edge.wire.bulk import decode_records
from edge.wire.compress import Compressor
from edge.wire.errors import Drop
from edge.wire.frame import Decryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Ping
from gossip.bulk_messages import RING, SEED, encrypt, member, request, start_node


@pytest.fixture
def server():
    return start_node("1", members_max=100)


def verdict(server, data, now=1.0):
    return server.bulk_server.answer(data, now).verdict


def test_request_is_valid_for_one_process_and_only_once(server):
    fetch = request(start_node("2"), server.member)
    assert (fetch.url, fetch.name) == ("http://10.0.0.1:7701/v1/sync", "1")
    assert len(fetch.request) < 300
    assert verdict(start_node("3"), fetch.request) is Verdict.MISDIRECTED
    assert verdict(server, fetch.request) is Verdict.SERVED
    assert verdict(server, fetch.request) is Verdict.REFUSED
    assert server.counters.dropped[Drop.REPLAY] == 1
    restarted = start_node("1")
    restarted._membership.raise_generation(generation_of(server.member.incarnation) + 5, 0.0)
    assert verdict(restarted, fetch.request) is Verdict.MISDIRECTED


def test_request_with_another_key_gets_no_data(server):
    fetch = request(start_node("2", ring=KeyRing((bytes(range(32)),))), server.member)
    answer = server.bulk_server.answer(fetch.request, 1.0)
    assert (answer.verdict, list(answer.frames)) == (Verdict.REFUSED, [])
    assert (server.counters.bulk_refused, server.counters.bulk_bytes_sent) == (1, 0)


@given(st.binary(max_size=1600))
def test_invalid_request_is_only_counted(data):
    server = start_node("1")
    assert verdict(server, data) is Verdict.REFUSED
    assert (sum(server.counters.dropped.values()), server.sessions) == (1, 0)


def test_datagrams_and_requests_are_not_interchangeable(server):
    assert verdict(server, encrypt(Ping(1, "2", "1"))) is Verdict.REFUSED
    server.receive_datagram(request(start_node("2"), server.member).request, SEED, 1.0)
    assert server.counters.dropped[Drop.DECODE] == 2
    assert server.datagrams_to_send(1.0) == []


def test_busy_server_names_other_members_nearest_first(server):
    settled = [member(str(number), zone="west" if number < 14 else "east") for number in range(10, 30)]
    server.acquaint(settled, 0.0)
    server.acquaint([member("5"), member("6", zone="west")], 19.0)
    requests = [request(start_node(name), server.member, 20.0).request for name in "6789"]
    answers = [server.bulk_server.answer(data, 20.0) for data in requests[1:3]]
    assert [answer.verdict for answer in answers] == [Verdict.SERVED] * 2
    busy = server.bulk_server.answer(requests[0], 20.0)
    assert busy.verdict is Verdict.BUSY
    assert server.counters.bulk_busy == 1
    [frame] = busy.frames
    records = decode_records(Decryptor(RING, "test", Compressor()).decrypt(frame))
    assert [record.member.zone for record in records] == ["west"] * 4 + ["east"] * 2
    assert all(record.member in settled for record in records)
    answers[0].close()
    answers[0].close()
    assert verdict(server, requests[3], 20.0) is Verdict.SERVED


def test_unclosed_answers_block_the_server_only_until_their_timeout(server):
    requests = [request(start_node(str(number)), server.member).request for number in range(10, 14)]
    times = (20.0, 20.0, 20.1, 20.0 + TIMEOUT_S)
    verdicts = [verdict(server, data, now) for data, now in zip(requests, times, strict=True)]
    assert verdicts == [Verdict.SERVED, Verdict.SERVED, Verdict.BUSY, Verdict.SERVED]
