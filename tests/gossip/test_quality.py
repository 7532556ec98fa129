"""Playback quality in gossip: versioned, bounded, published rarely, and ignored by older versions."""

import msgspec
import pytest

from edge.gossip.publish import QUALITY_EVERY_S, QUALITY_REPEAT_S
from edge.model import PLACES_TOLD, PlaceHealth, PlaceQuality, ViewerHealth, first_version
from edge.wire.messages import Announce, LoadRow, Loads, QualityRow, encode
from gossip.bench import Bench
from virtual_network import GENERATION, Network, load, member


def place(stalls=0, cap=0, zone="mumbai", isp="jio"):
    return PlaceQuality(zone, isp, 100, 2400, 3000, stalls, cap)


def quality_of(node, name):
    found = node.view().node(name)
    return found.quality.value if found and found.quality else None


@pytest.fixture
def bench():
    return Bench()


def test_newest_report_wins_and_a_restart_removes_it(bench):
    first = first_version(member("2").incarnation)
    bench.receive(Announce(member("2")), Loads([], [QualityRow("2", first + 1, (place(10),))]))
    bench.receive(Loads([], [QualityRow("2", first, (place(20),))]))
    assert quality_of(bench.node, "2") == (place(10),)
    bench.receive(
        Loads([LoadRow("2", first + 2, load())], [QualityRow("2", first + 2, (place(30, cap=700),))])
    )
    assert quality_of(bench.node, "2") == (place(30, cap=700),)
    bench.receive(Announce(member("2", GENERATION + 100)))
    assert quality_of(bench.node, "2") is None


def test_new_caps_are_published_at_once_and_other_changes_later(bench):
    second, third = 2.2 + QUALITY_EVERY_S, 2.2 + QUALITY_EVERY_S + QUALITY_REPEAT_S
    reports = [
        (1.0, ()),
        (2.0, (place(10),)),
        (2.1, (place(20),)),
        (2.2, (place(20, cap=700),)),
        (2.3, (place(35, cap=700),)),
        (second, (place(35, cap=700),)),
        (second + QUALITY_EVERY_S, (place(35, cap=700),)),
        (third, (place(35, cap=700),)),
    ]
    published = []
    for now, quality in reports:
        bench.node.set_quality(quality, now)
        report = bench.node.view().node("1").quality
        if report and report.at == now:
            published.append(now)
    assert published == [2.0, 2.2, second, third]


def test_quality_reaches_all_nodes_and_later_ones():
    network = Network()
    network.start_cluster(6)
    quality = (place(40, cap=700),)
    network.nodes["3"].set_quality(quality, network.now)
    all_know = lambda: all(quality_of(node, "3") == quality for node in network.nodes.values())  # noqa: E731
    assert network.run_until(all_know) < 2
    network.start(member("7"), network.nodes["1"].member.address)
    network.run_until(all_know, QUALITY_REPEAT_S)


def test_older_versions_read_loads_without_quality():
    class OldLoads(msgspec.Struct, array_like=True, tag=6):
        rows: list[LoadRow]

    message = encode(Loads([LoadRow("2", 9, load())], [QualityRow("2", 9, (place(),))]))
    assert msgspec.json.decode(message, type=OldLoads).rows == [LoadRow("2", 9, load())]
    assert msgspec.json.decode(encode(OldLoads([])), type=Loads) == Loads([])


def test_report_with_long_names_is_shortened(bench):
    quality = tuple(
        place(zone="z" * 63, isp=str(number) * 63, cap=2**40 + number) for number in range(PLACES_TOLD)
    )
    bench.node.set_quality(quality, 1.0)
    published = quality_of(bench.node, "1")
    assert published
    assert published == quality[: len(published)]
    assert bench.node.counters.oversize == 0


def test_the_health_of_viewers_reaches_all_nodes_and_older_ones_skip_it():
    class OldRow(msgspec.Struct, array_like=True):
        node: str
        version: int
        quality: tuple[PlaceQuality, ...]

    network = Network()
    network.start_cluster(4)
    health = ViewerHealth((PlaceHealth("pune", "jio", 100, late=40),), {"full": 3}, ("/live/main.m3u8",))
    network.nodes["3"].set_health(health, network.now)
    reports = lambda: [node.view().node("3").quality for node in network.nodes.values()]  # noqa: E731
    assert network.run_until(lambda: all(one and one.health == health for one in reports())) < 2
    old = msgspec.json.decode(encode(QualityRow("3", 9, (place(),), health)), type=OldRow)
    assert msgspec.json.decode(encode(old), type=QualityRow) == QualityRow("3", 9, (place(),))


def test_long_paths_of_streams_displace_neither_trouble_nor_quality(bench):
    places = (PlaceHealth("pune", "", 100, stuck=100),)
    bench.node.set_quality((place(),), 1.0)
    bench.node.set_health(
        ViewerHealth(places, {}, tuple(letter * 500 for letter in "abcd")), 1 + QUALITY_EVERY_S
    )
    report = bench.node.view().node("1").quality
    assert (report.value, report.health.places) == ((place(),), places)
    assert 0 < len(report.health.stuck_streams) < 4
