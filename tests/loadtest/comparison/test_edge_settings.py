"""The nodes of the comparison are set up as a user's are, and their viewers come from many networks."""

import ipaddress

import pytest

from edge.config import Source, load
from edge.config.load import places_of_settings
from loadtest.checks.comparison.edge_settings import (
    changed_settings,
    describe_cluster,
    install_nodes,
    settings_file,
)
from loadtest.checks.comparison.scenarios import SCENARIOS, Parameters
from loadtest.checks.comparison.systems import EDGE, TOLD
from loadtest.checks.comparison.topology import TROUBLED, read_ladder, zone_kbps
from loadtest.load.drive.arrivals import address_in

NODE = TROUBLED.caches[0]


def sources_of(system, scenario, folder):
    trouble = SCENARIOS[scenario].trouble(Parameters())
    description = describe_cluster(trouble)
    assert "settings" not in description
    install_nodes(description, folder)
    file = settings_file(NODE, folder)
    return Source.flags(changed_settings(system, TROUBLED, trouble)), Source.toml(file.read_text(), str(file))


@pytest.mark.parametrize("scenario", ["peak-5x", "balancer-lost", "frozen-origin", "bad-peering"])
def test_a_node_is_told_no_numbers_and_has_a_state_folder(scenario, tmp_path):
    sources = sources_of(EDGE, scenario, tmp_path)
    given = places_of_settings(*sources)
    assert "node.capacity" not in given
    assert not [
        path for path in given if path.startswith(("admission.", "quality.", "prewarm.", "steering."))
    ]
    assert load(*sources).node.state_path == str(tmp_path / NODE.name)


def test_a_told_node_knows_its_part_of_the_link(tmp_path):
    config = load(*sources_of(TOLD, "node-lost", tmp_path))
    assert config.admission.kbps == round(zone_kbps(read_ladder()) / 2)


def test_nodes_know_the_providers_of_a_bad_path(tmp_path):
    sources_of(EDGE, "bad-peering", tmp_path)
    assert "10.80.0.0/16 mumbai jio\n" in (tmp_path / NODE.name / "places.txt").read_text()


def test_sessions_have_their_own_addresses_in_many_networks():
    network = TROUBLED.network.address
    addresses = [ipaddress.ip_address(address_in(network, number)) for number in range(1000)]
    assert len(set(addresses)) == 1000
    assert all(address in ipaddress.ip_network(network) for address in addresses)
    assert len({address.packed[:3] for address in addresses[:32]}) == 32
