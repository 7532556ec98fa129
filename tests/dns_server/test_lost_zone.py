"""How soon answers leave a zone of several machines that loses power, while gossip is at its slowest."""

import pytest
from msgspec.structs import replace

from edge.decide.routing.zone_choice import ZoneChoice, sum_zones
from edge.model import ZONE_IPS_TAG, Address
from edge.state.places import Place
from virtual_network import Network, load, member

SNAPSHOT_S = 0.2


@pytest.mark.parametrize("seed", range(3))
def test_no_node_names_it_after_three_seconds(seed):
    network = Network(seed)
    for number in range(1, 13):
        record = member(str(number), zone=f"z{number % 3}")
        record = replace(record, public=f"http://{record.host}", tags={ZONE_IPS_TAG: record.host})
        network.start(record, Address("10.0.0.1", 7700)).update_load(load(), network.now)

    def answers():
        choices = [ZoneChoice(sum_zones(node.view(), 1.0)) for node in network.nodes.values()]
        return {zone.name for one in choices for zone, _ in one.split(Place("z0")).shares}

    network.run(12)
    assert answers() == {"z0"}
    for number in range(3, 13, 3):
        network.crash(str(number))
    network.run(3 - SNAPSHOT_S)
    assert answers() == {"z1", "z2"}
