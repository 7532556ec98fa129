import pytest

from edge.gossip.trust.load_checks import LoadHistory
from edge.model import REPORT_STEPS_PER_S, Load
from edge.state.reports import Report
from edge.state.viewers import active as viewers_module
from edge.state.viewers.active import PER_ADDRESS_MAX, RANGE_UNPROVEN_MAX, UNPROVEN_MAX, VIEWER_TTL_S, Viewers


def test_viewers_count_once_until_some_time_after_their_latest_request():
    viewers = Viewers()
    for viewer, at in (("a", 0.0), ("a", 2.0), ("a", 4.0), ("b", 4.0)):
        viewers.record(viewer, at)
    assert viewers.count(5.0) == 2
    viewers.record("b", 9.0)
    assert viewers.count(4.0 + VIEWER_TTL_S) == 1
    assert viewers.count(60.0) == 0


def test_number_of_viewers_is_limited(monkeypatch):
    monkeypatch.setattr(viewers_module, "VIEWERS_MAX", 10)
    viewers = Viewers()
    for number in range(25):
        viewers.record(str(number), 0.0)
    assert viewers.count(0.0) == 10
    assert viewers.overflowed == 15


def test_invented_viewers_of_one_address_do_not_count():
    """Sessions cost nothing to invent; only data proves that somebody watches."""
    node = Viewers()
    node.record("real", 0.0, "10.0.0.1", 500_000)
    for number in range(1000):
        node.record(str(number), 0.0, "10.0.0.2")
        assert node.count(0.0) <= 1 + UNPROVEN_MAX
    assert node.count(5.0) == 1 + UNPROVEN_MAX
    assert node.is_active("real", 5.0)
    assert node.count(VIEWER_TTL_S) == 0


def test_all_viewers_behind_one_address_count_if_they_receive_media():
    node = Viewers()
    for second in range(6):
        for number in range(2000):
            node.record(str(number), second + number / 2000, "10.0.0.1", 50_000)
    assert node.count(6.0) == 2000


def test_one_address_cannot_fill_the_table():
    node = Viewers()
    for number in range(PER_ADDRESS_MAX + 100):
        node.record(str(number), 0.0, "10.0.0.1")
    node.record("real", 0.0, "10.0.0.2")
    assert node.overflowed == 100
    assert node.count(0.0) == UNPROVEN_MAX + 1


def test_an_ipv6_network_is_one_address():
    one_client, households = Viewers(), Viewers()
    for number in range(1, 101):
        one_client.record(str(number), 0.0, f"2001:db8::{number}")
        households.record(str(number), 0.0, f"2001:db8:0:{number}::1")
    assert (one_client.count(0.0), households.count(0.0)) == (UNPROVEN_MAX, 100)
    one_client.add_bytes("2001:db8::7", 100_000_000, 0.5)
    assert one_client.count(1.0) == 100


ADDRESSES = {
    "IPv6 /56": lambda number: f"2001:db8:7:{number % 75:x}::1",
    "IPv6 /48": lambda number: f"2001:db8:7:{number:x}::1",
    "IPv6 /32": lambda number: f"2001:db8:{number:x}::1",
    "IPv4 /24": lambda number: f"10.0.0.{number % 250}",
    "IPv4 /16": lambda number: f"10.0.{number % 250}.{number // 250}",
    "IPv4 /8": lambda number: f"10.{number % 250}.{number // 250}.1",
}


def play(node, name, address, now, size_bytes=100_000):
    node.record(name, now, address, size_bytes)
    node.idle.on_media(name, now)


def invent(node, address_of, seconds, sessions=1200):
    """Sessions request only playlists, 170 a second in turn. Returns the count in each half second."""
    counts = []
    for request in range(170 * seconds):
        node.record(f"invented {request % sessions}", request / 170, address_of(request % sessions), 300)
        if request % 85 == 0:
            counts.append(node.count(request / 170))
    return counts


@pytest.mark.parametrize("sessions", [1200, 60_000], ids=["that stay", "always new"])
@pytest.mark.parametrize("address_of", ADDRESSES.values(), ids=ADDRESSES)
def test_sessions_that_request_no_media_fill_nothing_from_any_range(address_of, sessions):
    counts = invent(Viewers(), address_of, 60, sessions)
    assert max(counts) < 800
    assert set(counts[32:]) == {UNPROVEN_MAX}
    history = LoadHistory(0.0)
    for step, count in enumerate(counts):
        report = Report(
            value=Load(count, 0, 0, 1000, 100, 0), version=int(step / 2 * REPORT_STEPS_PER_S), at=step / 2
        )
        assert history.check(report, 1000) is None, "other nodes believe the count"


@pytest.mark.parametrize("kind", ["IPv6 /56", "IPv6 /48", "IPv4 /24"])
def test_a_range_that_receives_next_to_nothing_counts_as_one_viewer_for_each_ipv4_address(kind):
    node = Viewers()
    for number in range(1200):
        play(node, str(number), ADDRESSES[kind](number), number / 170, size_bytes=1)
    assert node.count(8.0) == RANGE_UNPROVEN_MAX
    assert sum(node.weight(str(number), 8.0) for number in range(1200)) == pytest.approx(RANGE_UNPROVEN_MAX)


@pytest.mark.parametrize(
    ("address_of", "crowds"),
    [
        *((address_of, 75 * (kind == "IPv6 /56")) for kind, address_of in ADDRESSES.items()),
        (lambda _: "10.0.0.1", 0),
    ],
    ids=[*ADDRESSES, "NAT"],
)
def test_viewers_of_a_rush_count_before_their_first_segment(address_of, crowds):
    """100 arrive each second, and get a segment of 2 s one second later.

    The viewer with whom a network becomes a crowd counts once that has received data. A NAT and a range have by the
    fourth second. The other `crowds` begin later.
    """
    node = Viewers()
    for number in range(2000):
        now = number / 100
        node.record(str(number), now, address_of(number), 300)
        for playing in range(number - 100, -1, -200):
            play(node, str(playing), address_of(playing), now)
        assert node.count(now) >= number + 1 - crowds or now < 4
    assert node.count(now) == 2000


def test_beside_invented_sessions_viewers_count_at_once_or_from_their_first_segment_on():
    node = Viewers()
    invent(node, ADDRESSES["IPv4 /16"], 20)
    node.record("of another provider", 20.0, "192.0.2.1")
    assert node.count(20.0) == UNPROVEN_MAX + 1
    play(node, "neighbour", "10.0.0.200", 20.0)
    assert node.count(20.0) == UNPROVEN_MAX + 2
