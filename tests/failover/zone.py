"""A real HAProxy in front of mock nodes."""

import asyncio
import csv
import re
from contextlib import suppress

import aiohttp
from aiohttp import web

from edge.demo.reserved_ports import reserve_port
from edge.failover.haproxy import haproxy_config
from programs import Process
from wait import until

INGRESS = """listen ingress
    mode http
    bind 127.0.0.1:{port} {tls}
    http-request return status 426 if HTTP_1.0
    http-request return status 404 unless {{ req.hdr(Host),field(1,:) -m str {hosts} }}
    server zone {server}
"""


class Server:
    """Answers as a node does. A response to /slow ends when `finish` is set. With `ready` None, checks hang."""

    def __init__(self, host):
        self.host, self.url = host, ""
        self.ready, self.agent, self.status = "ready\n", "ready 100%\n", 200
        self.requests, self.finish = [], asyncio.Event()
        self.preferences = set()  # of checks

    async def respond(self, request):
        if request.path == "/v1/ready":
            self.preferences.add(request.headers.get("Prefer"))
            if self.ready is None:
                await asyncio.Future()
            return web.Response(status=200 if self.ready == "ready\n" else 503, text=self.ready)
        self.requests.append(request)
        if request.path == "/half":
            response = web.StreamResponse(headers=request.query)
            await response.prepare(request)
            await response.write(b"half\n")
            await asyncio.Future()
        if request.path == "/slow":
            await self.finish.wait()
        return web.Response(status=self.status, text=self.host)

    def respond_as_agent(self, _, writer):
        writer.write(self.agent.encode())
        writer.close()


class Zone:
    """HAProxy, and the servers behind it."""

    def __init__(self, folder, stack, program):
        self._program = program
        self.port, self.agent_port, self._stats_port = reserve_port(), reserve_port(), reserve_port()
        self._folder, self._stack = folder, stack

    async def add_server(self, host, tls=None):
        server = Server(host)
        runner = web.ServerRunner(web.Server(server.respond), shutdown_timeout=0.1)
        await runner.setup()
        self._stack.push_async_callback(runner.cleanup)
        site = web.TCPSite(runner, host, 0, ssl_context=tls)
        await site.start()
        self._stack.callback(
            (await asyncio.start_server(server.respond_as_agent, host, self.agent_port)).close
        )
        server.stop_listening = site.stop
        server.url = f"{'https' if tls else 'http'}://{host}:{runner.addresses[0][1]}"
        return server

    async def start(self, nodes, **options):
        addresses = {"bind": f"127.0.0.1:{self.port}", "stats_bind": f"127.0.0.1:{self._stats_port}"}
        file = self._folder / "haproxy.cfg"
        text = haproxy_config(nodes, agent_port=self.agent_port, **addresses, **options)
        file.write_text(re.sub(r"(server \S+) \w+\.test:", r"\1 127.0.0.1:", text))  # in place of DNS
        self._process = Process("haproxy", self._folder, self._program, "-db", "-n", "100", "-f", file)
        self._stack.callback(self._process.kill)
        await until(lambda: self.column("status"))

    async def add_ingress(self, server, hosts, authority):
        """Another HAProxy, which leads only these hosts to a server. The first is in its URL and its certificate."""
        name, port, tls = hosts[0], reserve_port(), ""
        if authority:
            pem = self._folder / f"{name}.both"
            pem.write_text("".join(file.read_text() for file in authority.sign(name, name)))
            tls = f"ssl crt {pem} strict-sni"
        file = self._folder / f"{name}.cfg"
        address = server.url.removeprefix("http://")
        file.write_text(INGRESS.format(port=port, tls=tls, hosts=" ".join(hosts), server=address))
        process = Process(name, self._folder, "haproxy", "-W", "-db", "-n", "100", "-f", file)
        self._stack.callback(process.stop)
        await process.wait_for_output("Loading success")
        return f"{'https' if tls else 'http'}://{name}:{port}"

    async def column(self, name, backend="nodes"):
        """A value of HAProxy's statistics for each server."""
        assert self._process.running, self._process.output
        with suppress(aiohttp.ClientConnectionError):
            _, text = await request("GET", f"http://127.0.0.1:{self._stats_port}/stats;csv")
            rows = csv.DictReader(text.splitlines())
            return [row[name] for row in rows if row["# pxname"] == backend and row["svname"] != "BACKEND"]

    async def wait_for(self, name, *beginnings):
        async def matches():
            return all(map(str.startswith, await self.column(name), beginnings, strict=False))

        await until(matches)

    async def get(self, path="/", method="GET", **options):
        return await request(method, f"http://127.0.0.1:{self.port}{path}", **options)

    async def answers(self, **options):
        """The answers on 40 connections."""
        return {await self.get(**options) for _ in range(40)}


async def request(method, url, **options):
    async with aiohttp.ClientSession() as http, http.request(method, url, **options) as response:
        return response.status, await response.text()
