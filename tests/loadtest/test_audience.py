"""Cities and networks of a scenario's viewers."""

import pytest

from edge.demo.cities import CITIES
from edge.model import ConfigError
from loadtest.load.drive.last_mile import LastMile
from loadtest.load.scenario.audience import cities_of, city_shares, limit_bitrates
from loadtest.load.scenario.load import FOLDER, load, parse
from loadtest.load.scenario.schema import Network
from loadtest.simulations.match.fleet import create_fleet

FINAL = load("ipl-final-25m")


def test_cities_without_a_share_divide_the_rest_as_usual():
    shares = city_shares(FINAL.audience)
    assert [25 * shares[city] for city in ("mumbai", "delhi", "bangalore")] == pytest.approx([3, 2.5, 2])
    assert sum(shares.values()) == pytest.approx(1)
    assert shares["kolkata"] == pytest.approx(2 * shares["ahmedabad"])
    usual = city_shares(load("world-cup-final").audience)
    assert usual == {one.name: one.share for one in CITIES}


def test_cities_have_nodes_for_their_viewers():
    fleet = create_fleet(300, 100_000, cities_of(FINAL.audience))
    assert len(fleet.nodes_in(fleet.zones.index("mumbai"))) == 36
    assert fleet.capacity.sum() == pytest.approx(30_000_000, rel=0.001)


def test_slow_networks_limit_the_bitrates():
    limited = limit_bitrates(FINAL.audience)
    shares = {one.name: one.share for one in limited.rung}
    assert sum(shares.values()) == pytest.approx(1)
    assert shares["240p"] == pytest.approx(0.15 + 0.35 * 0.85)  # everybody on 2G
    assert shares["1080p"] == pytest.approx(0.15 * 0.10)  # on 4G only
    assert limit_bitrates(limited) == limited


@pytest.mark.parametrize(
    ("size", "seconds", "now", "delay_s"),
    [
        (100_000, 0.0, 100.0, 8.0),  # 800 kbit at 100 kbit/s
        (100_000, 9.0, 100.0, 0.0),  # the node was slower than the viewer's network
        (100_000, 0.0, 115.0, 15.0),  # complete at 123, 3 s after the start of an outage: it ends at 130
        (1, 1.0, 62.0, 8.0),  # within an outage
    ],
)
def test_body_is_complete_when_the_network_has_transferred_it(size, seconds, now, delay_s):
    network = Network(name="2G", share=1.0, kbps=100, outage_s=10)
    assert LastMile(network, phase_s=60.0).delay_s(size, seconds, now) == pytest.approx(delay_s)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("mumbai = 0.12", "mumbay = 0.12", r"audience\.cities: no 'mumbay'; did you mean mumbai\?"),
        (
            "mumbai = 0.12",
            "mumbai = 0.92",
            r"audience\.cities: the shares add up to 1\.1; make them add up to 1",
        ),
        (
            "share = 0.35",
            "share = 0.45",
            r"audience\.network: the shares add up to 1\.1; make them add up to 1",
        ),
    ],
)
def test_wrong_shares_are_refused(old, new, message):
    text = (FOLDER / "ipl-final-25m.toml").read_text()
    assert old in text
    with pytest.raises(ConfigError, match=message):
        parse(text.replace(old, new), "final.toml")
