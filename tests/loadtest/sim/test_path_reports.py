"""Reports of a bad path spread although gossip has no room to spare."""

import random

import pytest

from edge.decide.viewers.path_quality import cluster_paths
from edge.model import PathQuality, PlaceHealth, ViewerHealth
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster

ISPS = ("jio", "airtel", "vi", "bsnl")


@pytest.mark.sim
@pytest.mark.nightly
def test_a_zone_knows_most_reports_of_its_bad_path_within_four_seconds():
    world, rng = joined_cluster(300), random.Random(1)
    ChangingLoads(world, 2)
    for second in range(8):
        for host in world.hosts.values():
            city, count = host.place.city, rng.randrange
            poor = {"jio": 100} if city == "mumbai" and second >= 4 else {}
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
