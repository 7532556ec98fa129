from edge.gossip import rate_limiter
from edge.gossip.rate_limiter import RateLimiter
from edge.model import Address
from edge.wire.errors import Drop
from edge.wire.messages import Announce, LoadRow, Loads
from gossip.bench import Bench
from virtual_network import GENERATION, load, member

SENDER, OTHER = Address("10.0.0.2", 7700), Address("10.0.0.3", 7700)


def test_one_busy_sender_is_limited_and_others_are_not():
    limiter = RateLimiter(0.0)
    admitted = [limiter.admit(SENDER, 100, number / 1000) for number in range(1000)]
    assert sum(admitted) <= rate_limiter.SENDER_PER_S * (rate_limiter.BURST_S + 1) + 1
    assert limiter.limited == 1000 - sum(admitted)
    assert limiter.admit(OTHER, 100, 1.0)
    assert not limiter.overloaded(1.0)
    assert limiter.admit(SENDER, 100, 5.0)


def test_sender_limit_is_higher_in_a_cluster_of_two():
    limiter = RateLimiter(0.0)
    assert all(limiter.admit(OTHER, 2, number / 80) for number in range(2000))


def test_many_senders_together_overload_the_node_for_a_time():
    limiter = RateLimiter(0.0)
    for number in range(20_000):
        limiter.admit(Address(f"10.0.{number % 200}.1", 7700), 10, number / 10_000)
    assert limiter.overloaded(2.0)
    assert not limiter.overloaded(2.0 + rate_limiter.OVERLOAD_S)


def test_number_of_senders_is_bounded():
    limiter = RateLimiter(0.0)
    for number in range(rate_limiter.SENDERS_MAX + 100):
        for _ in range(120 if number % 100 == 0 else 1):
            limiter.admit(Address(f"10.{number >> 8}.{number & 255}.1", 7700), 10, 0.0)
    assert len(limiter._senders) == rate_limiter.SENDERS_MAX
    assert list(limiter._excess) == [sender for sender in limiter._senders if sender in limiter._excess]


def test_above_the_limit_all_members_but_only_some_loads_are_processed():
    bench = Bench()
    for number in range(290):
        other = member(str(number + 2))
        rows = [LoadRow(other.name, GENERATION * 20 + number, load(number))]
        bench.receive(Announce(other), Loads(rows), now=1.0 + number / 10_000)
    nodes = bench.node.view().nodes
    assert len(nodes) == 291
    loads = sum(node.load is not None for node in nodes)
    assert rate_limiter.SENDER_PER_S * rate_limiter.BURST_S < loads < 160


def test_start_and_end_of_an_overload_are_events():
    bench = Bench()
    kinds = lambda: [event.kind for event in iter(bench.node.next_event, None)]  # noqa: E731
    for number in range(6000):
        source = Address(f"10.1.{number % 250}.1", 7700)
        bench.receive(Announce(member("9")), now=1.0 + number / 20_000, source=source)
    assert kinds() == ["joined", "storm"]
    bench.node.handle_timer(1.3 + rate_limiter.OVERLOAD_S + 2)
    bench.node.handle_timer(1.3 + rate_limiter.OVERLOAD_S + 4)
    assert "storm-over" in kinds()


def test_invalid_payloads_with_a_valid_key_count_against_their_sender():
    bench = Bench()
    for number in range(10_000):
        frame = bench.encryptor.encrypt(b"\x91\xff")
        bench.node.receive_datagram(frame, SENDER, 1.0 + number / 5000)
    dropped = bench.node.counters.dropped
    assert dropped[Drop.DECODE] + dropped[Drop.FLOOD] == 10_000
    assert dropped[Drop.FLOOD] > 6000
