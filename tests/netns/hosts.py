"""Nine hosts with nodes in three cities, one host per city for viewers, and one for the origin."""

from loadtest.load.nodes.network import Host

_REGIONS = {"mumbai": "west", "pune": "west", "delhi": "north"}
_ISPS = ("jio", "jio", "airtel")

HOSTS = tuple(
    Host(f"{zone}-{number}", zone, region, isp, f"10.77.{subnet}.{number}")
    for subnet, (zone, region) in enumerate(_REGIONS.items(), 1)
    for number, isp in enumerate(_ISPS, 1)
)
MUMBAI, PUNE, DELHI = (tuple(host for host in HOSTS if host.zone == zone) for zone in _REGIONS)
OUTSIDE_MUMBAI = PUNE + DELHI
VIEWER_HOSTS = tuple(
    Host(f"viewers-{zone}", zone, region, "", f"10.77.{subnet}.100")
    for subnet, (zone, region) in enumerate(_REGIONS.items(), 1)
)
ORIGIN = Host("origin", "", "", "", "10.77.250.1")


def other_hosts(hosts):
    """All hosts with nodes except these."""
    return tuple(host for host in HOSTS if host not in hosts)
