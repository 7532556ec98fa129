"""Today's node understands what nodes of the releases have sent."""

import json

import pytest

from edge.model import Address, Status
from surface import datagrams, two_nodes
from surface.releases import STORED, with_stored


def receive(file):
    """The second node, after the datagrams that the first one has sent."""
    second, first = two_nodes.build("second", 7710), Address("127.0.0.1", 7700)
    second.set_seeds([first], 0.0)
    for now, data in json.loads(file.read_text("utf-8")):
        second.receive_datagram(bytes.fromhex(data), first, now)
    return second


def test_recorded_datagrams_of_a_released_node_are_understood():
    """`two_nodes` of 0.1.0 has sent them."""
    second = receive(STORED / "datagrams.json")
    assert second.status_of("first") is Status.ALIVE
    assert second.load_of("first").streams == 120
    assert second.view().hot() == (("/live/v240/7.m4s", 12.5, 1),)
    assert second.next_durable().key == "deploy"


@pytest.mark.parametrize("release", with_stored("datagrams.json"))
def test_addresses_of_the_zone_and_health_of_viewers_are_understood(release):
    first = receive(STORED / release / "datagrams.json").view().node("first")
    assert first.member.zone_url == datagrams.ZONE_URL
    assert (first.member.zone_ips, first.member.node_ips) == (datagrams.ZONE_IPS, datagrams.NODE_IPS)
    assert (first.quality.value, first.quality.health) == (datagrams.QUALITY, datagrams.HEALTH)
