"""Lookups that hang delay nothing else. The name server is a socket that never answers, in namespaces of its own."""

import asyncio
import socket
import subprocess
import sys
import threading

import aiohttp
import pytest
from aiohttp import test_utils, web

from edge.cli.service import run_service
from edge.http_client import create_client
from edge.net.event_loop import LOOKUPS_MAX, EventLoop
from needs import needs
from programs import ENVIRONMENT


async def with_a_silent_name_server(_):
    loop = asyncio.get_running_loop()

    async def give_up_on(names):
        lookups = [asyncio.wait_for(loop.getaddrinfo(f"seed-{one}.test", 80), 0.1) for one in names]
        return {type(one) for one in await asyncio.gather(*lookups, return_exceptions=True)}

    async def status(host):
        timeout = aiohttp.ClientTimeout(total=10)
        async with create_client(timeout=timeout) as http, http.get(f"http://{host}:{origin.port}") as reply:
            return reply.status

    async with test_utils.TestServer(web.Application()) as origin:
        for _ in range(2):
            assert await give_up_on(range(5)) == {TimeoutError}
        lookups = [one for one in threading.enumerate() if one.name == "edge-lookup"]
        assert (await status("127.0.0.1"), await status("localhost"), len(lookups)) == (404, 404, 5)
        assert await give_up_on(range(LOOKUPS_MAX + 1)) == {TimeoutError, socket.gaierror}
        assert await status("127.0.0.1") == 404


@pytest.mark.integration
@needs("unshare", "mount", "ip")
def test_a_silent_name_server_delays_no_connect_no_other_name_and_no_exit(tmp_path):
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    script = 'ip link set lo up && mount --bind resolv.conf /etc/resolv.conf && exec "$0" "$1"'
    command = ["unshare", "--net", "--mount", "sh", "-c", script, sys.executable, __file__]
    subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, check=True, timeout=40)


def test_neither_errors_nor_addresses_are_kept(monkeypatch):
    addresses, look_up = ["127.0.0.3", "127.0.0.2", "none"], socket.getaddrinfo

    def mock_lookup(host, *rest):
        is_numeric = rest[-1] & socket.AI_NUMERICHOST
        return look_up(host if is_numeric else addresses.pop(), *rest[:-1], socket.AI_NUMERICHOST)

    async def address():
        return (await asyncio.get_running_loop().getaddrinfo("origin.test", 80))[0][4][0]

    monkeypatch.setattr(socket, "getaddrinfo", mock_lookup)
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        with pytest.raises(socket.gaierror):
            runner.run(address())
        assert [runner.run(address()), runner.run(address())] == ["127.0.0.2", "127.0.0.3"]


if __name__ == "__main__":
    with socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.1", 53))
        run_service(with_a_silent_name_server)
