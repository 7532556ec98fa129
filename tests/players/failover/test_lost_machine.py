"""Players with default options notice no machine that loses power: behind HAProxy, and with keepalived.

Each fault is aimed at a request of one player, and hits the others wherever they are. `-s` shows the figures.
"""

import asyncio
import csv

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import CHROMIUM, needs
from players.failover import watching
from players.failover.machines import host, run_data_centre, zone_url
from players.failover.viewers import run_browser
from wait import until

pytestmark = [needs("curl", "npm", CHROMIUM, *PROGRAMS), pytest.mark.timeout(500)]

NODES = tuple(host(f"pune-{number}", "pune", number) for number in (1, 2, 3))
FLOATING = tuple(host(f"floating-{number}", "pune", 100 + number) for number in (1, 2, 3))
BALANCER = host("balancer", "pune", 50)
PLAYERS = (("hls.js", "hls"), ("Shaka Player", "hls"), ("dash.js", "dash"))
# The faults of one run: the index of the player, and whether it is in the middle of a segment.
ALL_AIMS = [(index, in_the_middle) for index in range(len(PLAYERS)) for in_the_middle in (False, True)]
SHORT_AIMS = [(0, True), (2, False)]


async def lose_machines(centre, address, find_machine, wait_until_whole, report, *, aims):
    """Let players watch at `address` while one machine after the other loses power. Returns their requests."""
    lost = None
    await wait_until_whole()
    async with run_browser(centre, {"pune.cdn.test": address}) as open_viewer:
        viewers = await watching.start_viewers(open_viewer, zone_url("pune"), PLAYERS)
        for index, in_the_middle in aims:
            if lost:
                await centre.restore_power(lost)
                await wait_until_whole()
                await asyncio.sleep(1)  # a floating address that moves back resets connections, too
                await watching.wait_for_buffers(viewers)
            lost, request = await watching.cut_power_during_segment(
                centre, viewers[index], find_machine, in_the_middle=in_the_middle
            )
            moment = watching.MOMENTS[in_the_middle]
            await report.watch(f"{lost.name} lost power {moment} of {viewers[index].player}", viewers)
            assert request.outcome != "complete" or request.node != lost.name, "the fault has missed it"
    requests = [request for viewer in viewers for request in viewer.requests]
    report.assert_no_stall()
    assert not any(request.redirects for request in requests)
    return requests


async def servers(centre):
    """HAProxy's statistics for each node."""
    rows = csv.DictReader((await centre.admin(BALANCER, "/stats;csv")).splitlines())
    by_address = {row["svname"].partition(":")[0]: row for row in rows if row["# pxname"] == "nodes"}
    return {node: by_address[node.address] for node in NODES if node.address in by_address}


@needs("haproxy", "haproxy3")
@pytest.mark.nightly(but="two faults")
@pytest.mark.parametrize(
    ("program", "aims"),
    [("haproxy", SHORT_AIMS), ("haproxy", ALL_AIMS), ("haproxy3", ALL_AIMS)],
    ids=["two faults", "all", "http2"],
)
async def test_no_stall_behind_haproxy(tmp_path, program, aims):
    async with run_data_centre(tmp_path, (*NODES, BALANCER)) as centre:
        centre.start_nodes(NODES, routing_trusted_proxies=BALANCER.address)
        await centre.start_haproxy(BALANCER, program)

        async def all_are_up():
            return [row["status"] for row in (await servers(centre)).values()] == ["UP"] * len(NODES)

        async def wait_until_whole():
            await centre.wait_for_nodes()
            await until(all_are_up, every_s=0.2)

        async def only_busy_node():
            busy = [node for node, row in (await servers(centre)).items() if row["scur"] != "0"]
            return len(busy) == 1 and busy[0]

        requests = await lose_machines(
            centre,
            BALANCER.address,
            lambda: until(only_busy_node),
            wait_until_whole,
            watching.Report(),
            aims=aims,
        )
        if program == "haproxy3":
            assert {request.protocol for request in requests if request.status} == {"h2"}


@pytest.mark.nightly
@needs("keepalived", "nginx")
async def test_with_keepalived_no_player_stalls_that_sends_a_request(tmp_path):
    async with run_data_centre(tmp_path, NODES, FLOATING) as centre:
        centre.start_nodes(NODES, cache_backend="nginx")
        await centre.start_keepalived(NODES)

        async def each_has_its_address():
            return [await centre.floating_addresses(node) for node in NODES] == [[one] for one in FLOATING]

        async def wait_until_whole():
            await centre.wait_for_nodes()
            # Until all pass, a machine that passes first takes the others' addresses for a moment.
            await until(lambda: all(map(centre.passes_keepalived_check, NODES)), every_s=0.2)
            await until(each_has_its_address, every_s=0.3)

        async def owner():
            return NODES[0]

        report = watching.Report(needs_traffic=True)
        requests = await lose_machines(
            centre, FLOATING[0].address, owner, wait_until_whole, report, aims=ALL_AIMS
        )
        assert {request.protocol for request in requests if request.status} == {"h2"}
