"""The hosts and links, which are the same for all systems and scenarios."""

from collections.abc import Iterator
from typing import NamedTuple

from edge.demo.origin.media import load
from loadtest.load.nodes.network import Host, Hosts

PUBLIC_PORT = 7780  # of load balancers, caches and the origin
ADMIN_PORT = 7701  # of nodes and load balancers
AGENT_PORT = 7783  # of nodes, for HAProxy
VIEWER_RTT_MS = 100  # to their own zone; that between zones is added to the others
ZONE_RTT_MS = 20  # between zones, and to the origin
FAR_RTT_MS = 200  # to viewers and to the origin, in the scenarios with a cold zone
SEGMENT_S = 2
STREAM_PATH = "/live/main.m3u8"
ORIGIN_LOG = "origin.jsonl"  # where first viewers are measured
ZONE_CAPACITY = 24  # viewers at the highest bitrate who fill a zone's bandwidth
_FIRST_NETWORK = 90  # second byte of viewers' addresses, to which the zone's subnet is added


class Zone(NamedTuple):
    """The hosts of one city."""

    name: str
    balancer: Host  # has the zone's address
    caches: Hosts
    viewers: Host
    balancer_pair: Hosts  # in its place where a load balancer fails; the zone's address floats between them

    @property
    def servers(self) -> Hosts:
        """All addresses in the zone's data centre."""
        return (self.balancer, *self.balancer_pair, *self.caches)

    @property
    def network(self) -> Host:
        """Stands for the addresses of its viewers in the rules of the network. Their host has all of them."""
        subnet = int(self.viewers.address.split(".")[2])
        return self.viewers._replace(address=f"10.{_FIRST_NETWORK + subnet}.0.0/16")


class Ladder(NamedTuple):
    """The bitrates of the stream, kbit/s."""

    variants_kbps: tuple[float, ...]  # of each video rendition with audio, lowest first
    sum_kbps: float  # of all renditions


def _zone(name: str, region: str, subnet: int) -> Zone:
    def host(suffix: str, number: int) -> Host:
        return Host(f"{name}-{suffix}", name, region, "", f"10.77.{subnet}.{number}")

    pair = host("lb-1", 11), host("lb-2", 12)
    return Zone(name, host("lb", 10), (host("1", 1), host("2", 2)), host("viewers", 100), pair)


ZONES = (_zone("mumbai", "west", 1), _zone("pune", "west", 2), _zone("delhi", "north", 3))
TROUBLED = ZONES[0]  # the zone that faults hit
ORIGIN = Host("origin", "", "", "", "10.77.250.1")
BACKUP_ORIGIN = Host("backup-origin", "", "", "", "10.77.250.2")  # only where the encoder freezes
CACHES = tuple(host for zone in ZONES for host in zone.caches)
BALANCERS = tuple(zone.balancer for zone in ZONES)
VIEWERS = tuple(zone.viewers for zone in ZONES)
NETWORKS = tuple(zone.network for zone in ZONES)
ADDRESSES = (ORIGIN, *(host for zone in ZONES for host in zone.servers), *VIEWERS, *NETWORKS)


def other_zones(zone: Zone) -> list[Zone]:
    """All zones except this one, those of its region first."""
    others = [one for one in ZONES if one.name != zone.name]
    return sorted(others, key=lambda one: one.balancer.region != zone.balancer.region)


def round_trips(
    origins: Hosts = (ORIGIN,), viewers: Hosts = VIEWERS, *, is_far: bool = False
) -> Iterator[tuple[Hosts, Hosts, int]]:
    """Each two groups of hosts that are apart, and the milliseconds of a round trip between them."""
    viewer_ms = FAR_RTT_MS if is_far else VIEWER_RTT_MS
    for index, zone in enumerate(ZONES):
        later = tuple(host for other in ZONES[index + 1 :] for host in other.servers)
        yield zone.servers, later, ZONE_RTT_MS
        yield zone.servers, origins, FAR_RTT_MS if is_far else ZONE_RTT_MS
        local = tuple(host for host in viewers if host.zone == zone.name)
        for other in ZONES:
            yield local, other.servers, viewer_ms + (0 if other == zone else ZONE_RTT_MS)


def zone_url(zone: Zone) -> str:
    """The URL at which viewers reach a zone, without a path."""
    return f"https://{zone.balancer.address}:{PUBLIC_PORT}"


def url_of(host: Host) -> str:
    """The URL at which a cache or the origin serves the stream, without a path."""
    return f"http://{host.address}:{PUBLIC_PORT}"


def read_ladder() -> Ladder:
    """The bitrates of the stream that `edge origin` publishes."""
    tracks = load().tracks
    audio_bps = max(one.peak_bps for one in tracks if one.kind == "audio")
    variants = sorted((one.peak_bps + audio_bps) / 1000 for one in tracks if one.kind == "video")
    return Ladder(tuple(variants), sum(one.mean_bps for one in tracks) / 1000)


def zone_kbps(ladder: Ladder, capacity: int = ZONE_CAPACITY) -> float:
    """The bandwidth from a zone to the viewers, which so many fill at the highest bitrate."""
    return capacity * ladder.variants_kbps[-1]
