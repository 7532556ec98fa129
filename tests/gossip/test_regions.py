"""Large clusters: all loads of the own region, and the sums of the others."""

from itertools import pairwise

import msgspec
import pytest
from msgspec import structs

from edge.gossip import regions as module
from edge.gossip.broadcast import retransmit_limit
from edge.gossip.members import MemberTable
from edge.gossip.regions import DETAIL_EVERY_S, OTHERS_FROM, REGION_MIN, Regions, is_next_detail
from edge.model import REPORT_STEPS_PER_S, HotSegment, RegionSum, Status, first_version
from edge.wire.messages import LoadRow, Loads, RegionRow, encode
from virtual_network import Network, load, member

pytestmark = pytest.mark.sim

IN_REGION = 6
REGIONS = ("north", "south", "west")


def region_of(number):
    return REGIONS[number % len(REGIONS)]


def node(number, region=None):
    return structs.replace(member(str(number)), region=region_of(number) if region is None else region)


def table(**sizes):
    members = MemberTable(10_000)
    number = 0
    for region, size in sizes.items():
        for _ in range(size):
            number += 1
            members.merge(
                structs.replace(node(number, region), host=f"10.1.{number >> 8}.{number & 255}"), 0.0
            )
    return members


def grouped(members, name):
    regions = Regions(members, lambda: members.get(name).member)
    regions.update()
    return regions


@pytest.mark.parametrize(
    ("own", "others", "expected"),
    [
        (REGION_MIN, OTHERS_FROM, True),
        (REGION_MIN, OTHERS_FROM - 1, False),
        (REGION_MIN - 1, OTHERS_FROM, False),
    ],
)
def test_only_large_clusters_use_sums(own, others, expected):
    regions = grouped(table(north=own, south=others), "1")
    assert regions.are_summed == expected
    assert regions.is_other(str(own + 1)) == expected
    assert not regions.is_other("1")


def test_nodes_without_a_region_know_all_loads():
    assert not grouped(table(**{"": 10, "south": OTHERS_FROM}), "1").are_summed


def test_all_members_choose_the_same_reporters_and_replace_those_that_are_gone():
    members = table(north=10, south=OTHERS_FROM, west=OTHERS_FROM)
    regions = grouped(members, "1")
    reporters = regions.reporters
    assert set(reporters) == {"north", "south", "west"}
    assert grouped(members, "500").reporters == reporters
    gone = members.get(reporters["south"]).member
    members.merge(structs.replace(gone, status=Status.SUSPECT), 0.0)
    regions.update()
    assert regions.reporters["south"] != gone.name
    assert regions.reporters["west"] == reporters["west"]


def test_one_report_of_a_node_is_forwarded_in_each_period():
    steps = DETAIL_EVERY_S * REPORT_STEPS_PER_S
    for name in ("edge-1", "edge-2"):
        forwarded = [
            version for version in range(1, 10 * steps) if is_next_detail(name, version - 1, version)
        ]
        assert 9 <= len(forwarded) <= 10
        assert {later - earlier for earlier, later in pairwise(forwarded)} == {steps}


@pytest.fixture
def network(monkeypatch):
    """A small cluster that works as a large one."""
    monkeypatch.setattr(module, "OTHERS_FROM", IN_REGION)
    network = Network()
    records = [node(number) for number in range(1, len(REGIONS) * IN_REGION + 1)]
    for record in records:
        network.start(record).acquaint(records, 0.0)
    network.run(3)
    return network


def report(network, streams=10):
    for number, one in enumerate(network.nodes.values()):
        one.update_load(load(streams + number), network.now)


def known_streams(network, region):
    """The viewers of a region, as each node outside knows them."""
    return {
        sum(
            other.load.value.streams
            for other in one.view().nodes
            if other.load and other.member.region == region
        )
        for one in network.nodes.values()
        if one.member.region != region
    }


def test_every_node_knows_the_viewers_of_other_regions(network):
    report(network)
    network.run(3)
    exact = sum(10 + number - 1 for number in range(1, 19) if region_of(number) == "south")
    for one in network.nodes.values():
        assert one.view().regions["south"] == RegionSum(IN_REGION, exact, 500 * exact, 200 * IN_REGION)
    report(network, 30)  # within the period of the first reports, so single nodes are not reported again
    network.run(3)
    for streams in known_streams(network, "south"):
        assert streams == pytest.approx(exact + 20 * IN_REGION, abs=IN_REGION)


def test_a_draining_node_is_known_in_all_regions_at_once(network):
    report(network)
    network.run(3)
    network.nodes["1"].update_load(structs.replace(load(), health=0), network.now)
    network.run(0.2)
    assert all(one.view().node("1").load.value.health == 0 for one in network.nodes.values())


def test_loads_that_change_all_the_time_are_sent_less_often(network):
    def limits():
        return {one._core.broadcasts.regular.limit for one in network.nodes.values()}

    for streams in range(30):
        report(network, streams)
        network.run(0.1)
    assert limits() == {3}
    network.run(5)
    report(network)
    network.run(0.1)
    assert limits() == {retransmit_limit(4, len(network.nodes))}


def test_popularity_stays_in_its_region_except_for_the_most_requested_segment(network):
    report(network)
    for number, one in enumerate(network.nodes.values()):
        one.set_popularity(
            (HotSegment(f"/live/{one.member.region}.ts", 10.0), HotSegment("/x", number)), network.now
        )
    network.run(4)
    for one in network.nodes.values():
        with_top = {other.member.region for other in one.view().nodes if other.top}
        assert with_top == {one.member.region}
        paths = {path for path, _, _ in one.view().hot()}
        assert {f"/live/{region}.ts" for region in REGIONS} <= paths


def test_a_region_that_has_just_joined_is_in_the_next_view(network):
    report(network)
    network.run(1)
    one = network.nodes["1"]
    one.view()  # calculates the sums of the regions known so far
    new = node(30, region="east")
    version = first_version(new.incarnation) + 1
    message = Loads(
        [LoadRow("30", version, load())], regions=[RegionRow("30", version, RegionSum(1, 20, 0, 200))]
    )
    one.acquaint([new], network.now)
    one._apply(message, new.address, network.now)
    assert one.view().node("30").load.value == load()
    assert one.view().regions["east"].streams == 20


def test_a_sum_that_fits_no_datagram_is_counted_and_not_forwarded(network):
    one = network.nodes["1"]
    top = tuple(HotSegment(f"/{number}" * 200, 1.0) for number in range(5))
    row = RegionRow("2", first_version(node(2).incarnation) + 10_000, RegionSum(1, 1, 1, 1, 0, top))
    before = one.counters.oversize
    one._region_sums.on_rows([row], network.now)
    assert one.counters.oversize == before + 1
    assert row.node not in dict(one._core.broadcasts.regions.records())


def test_a_dead_reporter_is_replaced(network):
    report(network)
    network.run(2)
    reporter = network.nodes["1"]._core.regions.reporters["south"]
    network.crash(reporter)
    network.run(5)
    report(network, 50)
    network.run(3)
    for one in network.nodes.values():
        assert one.view().regions["south"].nodes == IN_REGION - 1
        assert one.view().regions["south"].streams >= 50 * (IN_REGION - 1)


def test_older_versions_read_loads_with_sums():
    class OldLoads(msgspec.Struct, array_like=True, tag=6):
        rows: list[LoadRow]
        quality: list[object] = []
        peer_scores: list[object] | None = None

    row = RegionRow("2", 9, RegionSum(3, 1, 2, 3))
    message = encode(Loads([LoadRow("2", 9, load())], regions=[row]))
    assert msgspec.json.decode(message, type=OldLoads).rows == [LoadRow("2", 9, load())]
    assert msgspec.json.decode(message, type=Loads).regions == [row]


def names_in(network, region):
    return {name for name, one in network.nodes.items() if one.member.region == region}


def test_a_region_that_is_cut_off_notices_it_without_suspecting_the_others(network):
    north = names_in(network, "north")
    others = {name: one.member.incarnation for name, one in network.nodes.items() if name not in north}
    network.separate(*north)
    assert network.run_until(lambda: all(network.nodes[name].view().partition for name in north)) < 3
    network.run(5)
    for name in north:
        view = network.nodes[name].view()
        assert {node.member.name for node in view.alive} == north
        assert set(view.partition.lost) == set(others)
    network.heal()
    assert network.run_until(network.all_joined) < 2
    network.run(1)
    assert not any(one.view().partition for one in network.nodes.values())
    assert {name: network.nodes[name].member.incarnation for name in others} == others


def test_a_node_that_hears_from_any_other_region_is_not_cut_off(network):
    north, south = (names_in(network, region) for region in ("north", "south"))
    hosts = [{network.nodes[name].member.host for name in names} for names in (north, south)]
    network.is_blocked = lambda *ends: all(any(end.host in side for end in ends) for side in hosts)
    for _ in range(20):
        network.run(0.5)
        assert not any(one.view().partition for one in network.nodes.values())


def test_a_node_whose_region_reaches_the_others_is_not_cut_off(network):
    (name, *_) = names_in(network, "north")
    host = network.nodes[name].member.host
    hosts = {network.nodes[other].member.host for other in names_in(network, "north")}
    network.is_blocked = lambda *ends: (
        any(end.host == host for end in ends) and not all(end.host in hosts for end in ends)
    )
    for _ in range(20):
        network.run(0.5)
        assert not any(one.view().partition for one in network.nodes.values())


def test_an_idle_node_is_believed_beside_nodes_whose_viewers_want_high_bitrates(network):
    idle, other, *_ = sorted(names_in(network, "north"))
    for name, node in network.nodes.items():
        capacities = {"capacity": 2000} if name == idle else {"capacity": 20, "capacity_max": 600}
        node.update_load(structs.replace(load(), **capacities), network.now)
    network.run(4)
    assert network.nodes[other].view().node(idle).load.value.capacity == 2000


def test_nodes_of_another_region_may_have_a_much_larger_capacity(network):
    large = names_in(network, "south")
    for name, one in network.nodes.items():
        one.update_load(structs.replace(load(), capacity=2000 if name in large else 200), network.now)
    network.run(4)
    view = network.nodes[min(names_in(network, "north"))].view()
    assert {node.load.value.capacity for node in view.nodes if node.member.name in large} == {2000}
