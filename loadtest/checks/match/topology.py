"""The hosts of the description, and those around them."""

import ipaddress
import tomllib
from pathlib import Path
from typing import NamedTuple

from edge.hosts.description import Zone, parse_cluster
from edge.model import host_of
from loadtest.checks.comparison.topology import STREAM_PATH, VIEWER_RTT_MS, ZONE_RTT_MS
from loadtest.load.nodes.network import Host, Hosts, Network

DESCRIPTION = Path(__file__).with_name("cluster.toml")
CLUSTER = parse_cluster(tomllib.loads(DESCRIPTION.read_text("utf-8")))
STREAM_URL = f"https://{CLUSTER.domain}/v1/route{STREAM_PATH}"
PROMETHEUS_PORT = 9090


class City(NamedTuple):
    """A zone and its viewers."""

    name: str
    nodes: Hosts
    balancers: Hosts
    floating: Hosts  # the first balancer has the first address, and so on
    viewers: Host  # also has their resolver
    network: ipaddress.IPv4Network  # of the viewers

    @property
    def servers(self) -> Hosts:
        """All addresses in the data centre."""
        return (*self.nodes, *self.balancers, *self.floating)

    @property
    def distant_network(self) -> ipaddress.IPv4Network:
        """The half of the viewers' addresses that has a delay."""
        return next(self.network.subnets())

    @property
    def crowd_network(self) -> ipaddress.IPv4Network:
        """The other half."""
        return list(self.network.subnets())[1]

    @property
    def zone_name(self) -> str:
        """The host name of the zone address."""
        return f"{self.name}.{CLUSTER.domain}"


def _hosts(addresses: dict[str, str], zone: str = "") -> Hosts:
    return tuple(Host(name, zone, "", "", address) for name, address in addresses.items())


def _city(zone: Zone) -> City:
    network = ipaddress.IPv4Network(next(iter(zone.networks)))
    floating = _hosts({f"{zone.name}-{number}": address for number, address in enumerate(zone.addresses)})
    (viewers,) = _hosts({f"{zone.name}-viewers": str(network[1])})
    return City(
        zone.name,
        _hosts(zone.nodes, zone.name),
        _hosts(zone.balancers, zone.name),
        floating,
        viewers,
        network,
    )


CITIES = tuple(map(_city, CLUSTER.zones))
NODES = tuple(host for city in CITIES for host in city.nodes)
BALANCERS = tuple(host for city in CITIES for host in city.balancers)
FLOATING = tuple(host for city in CITIES for host in city.floating)
ORIGINS = _hosts({f"origin-{rank}": host_of(url) for rank, url in enumerate(CLUSTER.origins, 1)})
(MONITOR,) = _hosts({"monitor": "10.77.250.3"})
(SPARE,) = _hosts({"pune-3": "10.77.2.3"}, "pune")  # it is not in the description
HOSTS = (*NODES, *BALANCERS, SPARE, *ORIGINS, MONITOR, *(city.viewers for city in CITIES))


def lay_cables(network: Network) -> None:
    """Give the hosts their segment, and the round trips of the comparison."""

    def set_round_trip(near: Hosts, far: Hosts, rtt_ms: int) -> None:
        network.delay(near, far, rtt_ms / 2)
        network.delay(far, near, rtt_ms / 2)

    network.join_segment((*NODES, *BALANCERS, SPARE), FLOATING)
    set_round_trip(CITIES[0].servers, CITIES[1].servers, ZONE_RTT_MS)
    for city in CITIES:
        network.add_addresses(city.viewers, str(city.network))
        set_round_trip(city.servers, ORIGINS, ZONE_RTT_MS)
        viewers = city.viewers._replace(address=str(city.distant_network))
        for other in CITIES:
            set_round_trip((viewers,), other.servers, VIEWER_RTT_MS + (0 if other == city else ZONE_RTT_MS))
