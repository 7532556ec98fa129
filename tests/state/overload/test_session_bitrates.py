"""The mean bitrates of a node's latest sessions."""

import pytest

from edge.state.overload.session_bitrates import SessionBitrates

MATCH, RADIO = (300, 3000), (32, 32)


def test_streams_count_by_their_sessions():
    bitrates = SessionBitrates()
    assert bitrates.mean_kbps() == (0, 0)
    bitrates.add("10.0.0.1", MATCH, 0).add_followers(2)
    bitrates.add("10.0.0.2", RADIO, 0)
    assert bitrates.mean_kbps() == (233, 2258)


@pytest.mark.parametrize("address", ["192.0.2.1", "2001:db8::{:x}"])
def test_a_client_that_begins_most_sessions_counts_once(address):
    bitrates = SessionBitrates()
    for number in range(100):
        bitrates.add(f"10.0.0.{number}", MATCH, 0)
    for number in range(5000):
        bitrates.add(address.format(number), RADIO, 1)
    assert bitrates.mean_kbps() == pytest.approx(MATCH, rel=0.01)


def test_a_stream_that_nobody_begins_any_more_is_forgotten():
    bitrates = SessionBitrates()
    bitrates.add("10.0.0.1", RADIO, 0)
    bitrates.add("10.0.0.1", MATCH, 601)
    assert bitrates.mean_kbps() == MATCH
