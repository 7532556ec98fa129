from edge.state.viewers import active as viewers_module
from edge.state.viewers.active import PER_ADDRESS_MAX, UNPROVEN_MAX, VIEWER_TTL_S, Viewers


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
