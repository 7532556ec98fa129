"""Which cities can reach each other under which faults."""

import pytest

from edge.demo.cities import CITIES
from edge.demo.faults import PACKET_LOSS, Faults
from edge.model import ConfigError

CITY = {city.name: city for city in CITIES}


def test_without_faults_all_cities_are_connected_without_loss():
    assert all(Faults().reaches(a, b) and Faults().loss(a, b) == 0 for a in CITIES for b in CITIES)


@pytest.mark.parametrize(
    ("faults", "sender", "receiver", "reaches"),
    [
        (Faults({("city", "mumbai")}), "mumbai", "pune", False),
        (Faults({("city", "mumbai")}), "pune", "mumbai", False),
        (Faults({("city", "mumbai")}), "pune", "delhi", True),
        (Faults({("city", "mumbai")}), "mumbai", "mumbai", True),
        (Faults({("city", "mumbai"), ("city", "pune")}), "mumbai", "pune", False),
        (Faults({("region", "west")}), "mumbai", "pune", True),
        (Faults({("region", "west")}), "mumbai", "delhi", False),
        (Faults({("region", "west")}), "delhi", "chennai", True),
        (Faults({("region", "west"), ("region", "south")}), "mumbai", "chennai", False),
        (Faults({("region", "west"), ("region", "south")}), "chennai", "delhi", False),
        (Faults({("region", "west"), ("city", "pune")}), "ahmedabad", "pune", False),
        (Faults({("region", "west"), ("city", "pune")}), "ahmedabad", "mumbai", True),
    ],
)
def test_disconnected_cities_and_regions(faults, sender, receiver, reaches):
    assert faults.reaches(CITY[sender], CITY[receiver]) is reaches


def test_degraded_isp_loses_datagrams_from_and_to_its_nodes():
    mumbai, pune, delhi, chennai = (CITY[name] for name in ("mumbai", "pune", "delhi", "chennai"))
    faults = Faults({("isp", "jio")})
    assert faults.loss(mumbai, pune) == PACKET_LOSS  # both use jio, but the loss applies once
    assert faults.loss(mumbai, delhi) == faults.loss(delhi, mumbai) == PACKET_LOSS
    assert faults.loss(delhi, chennai) == 0


def test_faults_are_switched_independently():
    faults = Faults()
    for kind, name in (("city", "pune"), ("region", "west"), ("isp", "bsnl"), ("origin", "origin")):
        faults = faults.apply_request({"kind": kind, "name": name, "on": True})
    assert faults == Faults({("city", "pune"), ("region", "west"), ("isp", "bsnl"), ("origin", "origin")})
    assert faults.apply_request({"kind": "city", "name": "pune", "on": True}) == faults
    faults = faults.apply_request({"kind": "region", "name": "west", "on": False})
    assert faults == Faults({("city", "pune"), ("isp", "bsnl"), ("origin", "origin")})
    assert faults.apply_request({"kind": "all", "on": False}) == Faults()


@pytest.mark.parametrize(
    "request_",
    [
        {},
        {"kind": "city", "name": "mumbay", "on": True},
        {"kind": "city", "name": "west", "on": True},
        {"kind": "region", "name": "north", "on": True},  # has one city, which is a fault of its own
        {"kind": ["city"], "name": "pune", "on": True},
        {"kind": "city", "name": ["pune"], "on": True},
        {"kind": "city", "name": "pune", "on": 1},
        {"kind": "all", "on": True},
        {"kind": "city", "name": "pune", "on": True, "for_s": 5},
    ],
)
def test_invalid_request_is_refused(request_):
    with pytest.raises(ConfigError):
        Faults().apply_request(request_)


def test_json_lists_all_faults_and_which_are_active():
    faults = Faults({("region", "south"), ("origin", "origin")}).to_json()
    assert {"kind": "city", "name": "kolkata", "on": False} in faults
    assert [fault["name"] for fault in faults if fault["on"]] == ["south", "origin"]
    assert len(faults) == 8 + 8 + 2 + 3 + 1 + 1


def test_frozen_encoder_is_a_fault_of_its_own():
    faults = Faults().apply_request({"kind": "encoder", "name": "encoder", "on": True})
    assert faults == Faults({("encoder", "encoder")})
    assert [fault["kind"] for fault in faults.to_json() if fault["on"]] == ["encoder"]
