"""The hosts and links, which are the same for all systems and scenarios."""

from typing import NamedTuple

from edge.demo.origin.media import load
from loadtest.nodes.network import Host, Hosts

PUBLIC_PORT = 7780  # of load balancers, caches and the origin
ADMIN_PORT = 7701  # of nodes and load balancers
STREAM_PATH = "/live/main.m3u8"
ZONE_CAPACITY = 40  # viewers at the highest bitrate who fill a zone's bandwidth


class Zone(NamedTuple):
    """The hosts of one city."""

    name: str
    balancer: Host
    caches: Hosts
    viewers: Host


class Ladder(NamedTuple):
    """The bitrates of the stream, kbit/s."""

    variants_kbps: tuple[float, ...]  # of each video rendition with audio, lowest first
    sum_kbps: float  # of all renditions


def _zone(name: str, region: str, subnet: int) -> Zone:
    def host(suffix: str, number: int) -> Host:
        return Host(f"{name}-{suffix}", name, region, "", f"10.77.{subnet}.{number}")

    return Zone(name, host("lb", 10), (host("1", 1), host("2", 2)), host("viewers", 100))


ZONES = (_zone("mumbai", "west", 1), _zone("pune", "west", 2), _zone("delhi", "north", 3))
TROUBLED = ZONES[0]  # the zone that faults hit
ORIGIN = Host("origin", "", "", "", "10.77.250.1")
CACHES = tuple(host for zone in ZONES for host in zone.caches)
BALANCERS = tuple(zone.balancer for zone in ZONES)
VIEWERS = tuple(zone.viewers for zone in ZONES)
HOSTS = (ORIGIN, *BALANCERS, *CACHES, *VIEWERS)


def other_zones(zone: Zone) -> list[Zone]:
    """All zones except this one, those of its region first."""
    others = [one for one in ZONES if one != zone]
    return sorted(others, key=lambda one: one.balancer.region != zone.balancer.region)


def url_of(host: Host) -> str:
    """The URL at which a host serves the stream, without a path."""
    return f"http://{host.address}:{PUBLIC_PORT}"


def read_ladder() -> Ladder:
    """The bitrates of the stream that `edge origin` publishes."""
    tracks = load().tracks
    audio_bps = max(one.peak_bps for one in tracks if one.kind == "audio")
    variants = sorted((one.peak_bps + audio_bps) / 1000 for one in tracks if one.kind == "video")
    return Ladder(tuple(variants), sum(one.mean_bps for one in tracks) / 1000)


def zone_kbps(ladder: Ladder) -> float:
    """The bandwidth from a zone to the viewers."""
    return ZONE_CAPACITY * ladder.variants_kbps[-1]
