"""A simulated cluster with zones that can be cut off."""

from edge.model import Address
from virtual_network import Network, member


class Zones(Network):
    """Nodes of several zones that know each other. They are named 1, 2, … in the order of `sizes`."""

    def __init__(self, sizes, **options):
        super().__init__(**options)
        zones = [zone for zone, count in sizes.items() for _ in range(count)]
        for number, zone in enumerate(zones, 1):
            self.start(member(str(number), zone=zone), Address("10.0.0.1", 7700))
        self.run_until(self.all_joined)
        self.run(1)
        self.zone_of = {f"10.0.0.{number}": zone for number, zone in enumerate(zones, 1)}

    def crosses(self, source, target, zone):
        return (self.zone_of[source.host] == zone) != (self.zone_of[target.host] == zone)

    def isolate(self, zone):
        self.is_blocked = lambda source, target: self.crosses(source, target, zone)

    def partitions(self):
        return {name: node.view().partition for name, node in self.nodes.items()}

    def healed(self):
        return not any(self.partitions().values())
