"""Two HAProxy machines share the zone's address through keepalived."""

import sys
from functools import partial

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from players.failover.machines import PUBLIC_PORT, VIEWERS, host, run_data_centre
from programs import Process
from wait import until

pytestmark = [
    pytest.mark.nightly,
    needs("curl", "haproxy", "haproxy3", "keepalived", "nginx", "ss", *PROGRAMS),
]

NODE, FLOATING = host("pune-1", "pune", 1), host("floating", "pune", 100)
FIRST, SECOND = BALANCERS = (host("balancer-1", "pune", 50), host("balancer-2", "pune", 51))
WAITING_CLIENT = f"""
import socket
connection = socket.create_connection(("{FLOATING.address}", {PUBLIC_PORT}))
print("connected", flush=True)
connection.recv(1)
"""


async def has_ready_node(centre):
    return await centre.fetch(VIEWERS, f"https://{FLOATING.address}/v1/ready") == "ready\n"


@pytest.mark.parametrize("program", ["haproxy", "haproxy3"])
async def test_address_moves_to_the_second_and_resets_its_connections_when_it_returns(tmp_path, program):
    async with run_data_centre(tmp_path, (NODE, *BALANCERS), (FLOATING,)) as centre:
        centre.start_nodes((NODE,), cache_backend="nginx")
        await centre.wait_for_nodes()
        for machine in BALANCERS:
            await centre.start_haproxy(machine, program)
        await centre.start_keepalived(BALANCERS)

        async def serves_viewers(machine):
            url = f"https://{FLOATING.address}/v1/route/live/main.m3u8"
            playlist = await centre.fetch(VIEWERS, url)
            return playlist.startswith("#EXTM3U") and await centre.floating_addresses(machine)

        await until(partial(serves_viewers, FIRST), every_s=0.2)
        await until(partial(has_ready_node, centre), every_s=0.2)
        await centre.cut_power(FIRST)
        await until(partial(serves_viewers, SECOND), every_s=0.2)
        prefix = centre.network.command_prefix(VIEWERS)
        client = Process("client", tmp_path, *prefix, sys.executable, "-c", WAITING_CLIENT)
        try:
            await client.wait_for_output("connected")
            await centre.restore_power(FIRST)
            await client.wait_for_output("ConnectionResetError")
        finally:
            client.kill()
        await until(partial(serves_viewers, FIRST), every_s=0.2)
