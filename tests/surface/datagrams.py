"""Prints the datagrams of a member with a zone address, addresses for DNS, and the health of its viewers.

`store.py` runs it with the program of a release.
"""

import json
import random
import sys

from msgspec.structs import replace

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import NODE_IPS_TAG, ZONE_IPS_TAG, ZONE_URL_TAG, Load, PlaceHealth, PlaceQuality, ViewerHealth
from edge.wire.keys import KeyRing
from surface.two_nodes import CLUSTER, KEYS, STARTED_S, build, run

ZONE_URL, ZONE_IPS, NODE_IPS = "https://pune.example.com", ("192.0.2.1", "2001:db8::1"), ("192.0.2.7",)
QUALITY = (PlaceQuality("pune", "jio", sessions=90, kbps=1200, reach_kbps=4000, stalls=30, cap_kbps=800),)
HEALTH = ViewerHealth(
    places=(PlaceHealth("pune", "jio", viewers=120, late=1, stuck=2, failed=3, vanished=4),),
    refused={"token_expired": 5},
    stuck_streams=("/live/main.m3u8",),
)


def main():
    tags = {ZONE_URL_TAG: ZONE_URL, ZONE_IPS_TAG: ",".join(ZONE_IPS), NODE_IPS_TAG: ",".join(NODE_IPS)}
    identity = Identity(
        member=replace(build("first", 7700).member, tags=tags),
        cluster=CLUSTER,
        ring=KeyRing.parse(KEYS, "cluster.key"),
        session=b"first   ",
        wall_offset_s=STARTED_S,
    )
    first, second = GossipNode(identity, GossipConfig(fanout=2), random.Random(0), 0.0), build("second", 7710)
    second.set_seeds([first.member.address], 0.0)
    first.update_load(Load(streams=120, kbps=60_000, rps=240, capacity=200, health=100, lag_ms=1), 0.0)
    first.set_health(HEALTH, 0.0)
    first.set_quality(QUALITY, 0.0)
    sent = []

    def keep(data, sender, _, now):
        if sender == first.member.address:
            sent.append((now, data.hex()))

    run({one.member.address: one for one in (first, second)}, keep)
    json.dump(sent, sys.stdout)


if __name__ == "__main__":
    main()
