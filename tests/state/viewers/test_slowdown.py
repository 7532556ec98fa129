"""The signs that a viewer gets their media more slowly than before."""

import random

import pytest

from edge.state.viewers.session_health import Segment
from edge.state.viewers.slowdown import SessionSpeed, slowdowns

SIZES = {"low": 100_000, "high": 400_000, "audio": 12_000}


class Player:
    def __init__(self, network="a"):
        self.speed = SessionSpeed("", network)
        self.now = 100.0
        self.number = 0

    def play(self, segments, track="high", *, every_s=2.0, round_trip_s=0.05, scene=1.0):
        """Returns whether it waits, and whether it has slowed down."""
        for _ in range(segments):
            self.now += every_s
            self.number += 1
            self.speed.on_playlist(self.now - round_trip_s)
            self.speed.on_media(self.now)
            for name in (track, "audio"):
                segment = Segment(name, 2, self.number)
                self.speed.on_segment(
                    segment._replace(is_variant=name != "audio"), scene * SIZES[name], self.now
                )
        return self.speed.slowdown(self.now).shares


@pytest.mark.parametrize(
    ("change", "shares"),
    [
        ({}, (0, 0)),
        ({"scene": 0.1}, (0, 0)),
        ({"round_trip_s": 0.15}, (1, 1)),
        ({"every_s": 3}, (1, 1)),
        ({"track": "low"}, (0, 1)),
    ],
)
def test_signs(change, shares):
    player = Player()
    player.play(10)
    assert player.play(3, **change) == shares
    assert player.play(30) == (0, 0)


def test_a_viewer_who_has_stepped_down_counts_with_the_former_bitrate():
    player = Player()
    player.play(5)
    player.play(2, "low")
    assert player.speed.slowdown(player.now).slowed_kbps == 1600


def test_jitter_seldom_looks_like_a_queue():
    rng, player = random.Random(1), Player()
    waits = [player.play(1, round_trip_s=0.05 + rng.expovariate(1 / 0.05))[0] for _ in range(1000)]
    assert sum(waits) < 150


def test_a_network_counts_once():
    players = [Player("one client") for _ in range(50)] + [Player(name) for name in "abc"]
    for player in players:
        player.play(10)
        player.play(3, every_s=3 if player.speed.network == "one client" else 2)
    (slowdown,) = slowdowns([player.speed for player in players], 130).values()
    assert (slowdown.shares, slowdown.networks) == ((0.25, 0.25), {"one client"})
