"""Reports of a bad path spread although gossip has no room to spare."""

import random

from edge.config import GossipConfig
from edge.decide.path_quality import cluster_paths
from edge.model import PathQuality, PlaceHealth, ViewerHealth
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster

ISPS = ("jio", "airtel", "vi", "bsnl")


def test_a_zone_knows_most_reports_of_its_bad_path_within_six_seconds():
    """Sixty nodes with a fifth of the datagrams are as busy as 300."""
    world, rng = joined_cluster(60, GossipConfig(tick_min_s=0.3)), random.Random(1)
    ChangingLoads(world, 2)
    for second in range(12):
        for host in world.hosts.values():
            city, count = host.place.city, rng.randrange
            poor = {"jio": 100} if city == "mumbai" and second >= 6 else {}
            places = tuple(PlaceHealth(city, isp, count(9999), count(99)) for isp in ISPS)
            paths = tuple(
                PathQuality(city, isp, "", count(9999), 100, poor.get(isp, 3), count(3000), False)
                for isp in ISPS
            )
            host.node.set_health(ViewerHealth(places, paths=paths), host.local_time(world.now))
            world.flush(host)
        world.run(1)
    zone = [host for host in world.hosts.values() if host.place.city == "mumbai"]
    known = [cluster_paths(host.node.view(), host.local_time(world.now)) for host in zone]
    assert min(paths[("mumbai", "jio"), "mumbai"].poor for paths in known) >= 0.75 * 100 * len(zone)
