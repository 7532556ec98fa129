"""A node on every host, configured as an operator would: keys, token, settings file, a seed in each city."""

import asyncio
import base64
import json
import secrets
import sys
import time
from datetime import datetime
from typing import NamedTuple

import aiohttp

from edge.demo.processes import edge_command
from http_client import metric_value
from netns.hosts import HOSTS, ORIGIN
from programs import Process, output_of
from wait import PATIENCE_S

GOSSIP_PORT, ADMIN_PORT, BACKUP_PORT, PUBLIC_PORT, ORIGIN_PORT = 7700, 7701, 7702, 7780, 7790

_REQUEST_TIMEOUT = aiohttp.ClientTimeout(total=PATIENCE_S)
_SEEDS = ("mumbai-1", "pune-1", "delhi-1")
_SETTINGS = """
[node]
cluster = "netns"
[gossip]
seeds = [{seeds}]
keys_file = "{folder}/keys"
[admin]
token_file = "{folder}/token"
writes_per_s = 1000  # a test creates hundreds of events at once
writes_burst = 1000
[cache]
origin = "http://{origin}:{port}"
[monsoon]
dwell_s = 2  # so that nodes recover quickly between tests
[log]
format = "json"
"""


class LoggedEvent(NamedTuple):
    """An event in the log of a node."""

    at: float  # seconds since 1970
    observer: str  # name of the node that logged it
    kind: str
    node: str  # name of the node that it is about
    text: str


class HostCluster:
    """Starts a node on each host, and sends requests to them."""

    def __init__(self, folder, network):
        self.network = network
        self.folder = folder
        self.running = {}  # process by host
        self.since = 0.0  # earlier events are ignored; seconds since 1970
        self._processes = []  # (host, process) of all that were started
        self._token = secrets.token_urlsafe(24)
        seeds = ", ".join(f'"{host.address}:{GOSSIP_PORT}"' for host in HOSTS if host.name in _SEEDS)
        settings = _SETTINGS.format(seeds=seeds, folder=folder, origin=ORIGIN.address, port=ORIGIN_PORT)
        keys = base64.b64encode(secrets.token_bytes(32)).decode()
        for name, text in (("keys", keys), ("token", self._token), ("edge.toml", settings)):
            (folder / name).write_text(text + "\n")
            (folder / name).chmod(0o600)

    def start(self, *hosts):
        """Start the nodes of these hosts without waiting."""
        for host in hosts:
            settings = {
                "node-name": host.name,
                "node-zone": host.zone,
                "node-region": host.region,
                "node-isp": host.isp,
                "gossip-bind": f"{host.address}:{GOSSIP_PORT}",
                "gossip-backup-bind": f"{host.address}:{BACKUP_PORT}",
                "admin-bind": f"{host.address}:{ADMIN_PORT}",
                "public-bind": f"{host.address}:{PUBLIC_PORT}",
            }
            flags = [f"--{flag}={value}" for flag, value in settings.items()]
            self._start(host, "run", f"--config={self.folder}/edge.toml", *flags)

    async def start_origin(self):
        """Start the origin, unless it is running."""
        if ORIGIN not in self.running:
            self._start(ORIGIN, "origin", f"--bind={ORIGIN.address}:{ORIGIN_PORT}")
            await self.running[ORIGIN].wait_for_output("live at")

    async def stop(self, host):
        """Stop the program on a host gracefully."""
        process = self.running.pop(host)
        assert await asyncio.to_thread(process.stop) == 0, process.output

    def kill(self, host):
        self.running.pop(host).kill()

    def kill_all(self):
        for _, process in self._processes:
            process.kill()

    async def edge(self, host, *arguments):
        """The output of an `edge` command that runs on a host and sends its requests to the node there."""
        options = (f"--admin=http://{host.address}:{ADMIN_PORT}", f"--token-file={self.folder}/token")
        prefix = self.network.command_prefix(host)
        return await output_of(*prefix, sys.executable, "-m", "edge", *arguments, *options)

    async def get(self, host, path):
        """The JSON response of a node's admin port."""
        return json.loads(await self._request("GET", host, path))

    async def post(self, host, path, body):
        """Send a command to a node's admin port."""
        return json.loads(await self._request("POST", host, path, body))

    async def members(self, host):
        """All members by name, as one node knows them."""
        return {member["name"]: member for member in (await self.get(host, "/v1/members"))["members"]}

    async def metric(self, host, name, **labels):
        """The value of a node's metric; the sum if several series have these labels."""
        return metric_value((await self._request("GET", host, "/metrics")).decode(), name, **labels)

    async def age_s(self, host, path):
        """Fetch an object from a node's public port; returns its Age."""
        async with self._session(host, PUBLIC_PORT) as http, http.get(path) as response:
            await response.read()
            assert response.status == 200, path
            return float(response.headers["Age"])

    async def wait_until_equal(self, expected, ask, hosts):
        """Wait until `ask(host)` returns `expected` for all hosts at the same time.

        Returns the time that it took, seconds.
        """
        begin = time.monotonic()
        while True:
            results = await asyncio.gather(*(ask(host) for host in hosts))
            took_s = time.monotonic() - begin
            others = {host.name: one for host, one in zip(hosts, results, strict=True) if one != expected}
            if not others:
                return took_s
            for host, process in self.running.items():
                assert process.running, f"{host.name} ended: {process.output}"
            assert took_s < PATIENCE_S, f"after {took_s:.1f} s not {expected} but {others}"
            await asyncio.sleep(0.2)

    async def wait_until_alive(self, observers=HOSTS, alive=HOSTS):
        """Wait until all `observers` know exactly the nodes `alive` as alive; returns the seconds that it took."""

        async def names_of_alive(host):
            try:
                members = await self.members(host)
            except aiohttp.ClientConnectionError, TimeoutError:  # it is starting, or busy
                return []
            return sorted(name for name, member in members.items() if member["status"] == "alive")

        expected = sorted(host.name for host in alive)
        return await self.wait_until_equal(expected, names_of_alive, observers)

    async def level(self, host):
        """The degradation level of a node."""
        return (await self.get(host, "/v1/monsoon"))["level"]

    async def wait_until_clear(self):
        """Wait until no node degrades its service or is about to; returns the time that it took, seconds."""

        async def mode(host):
            return (await self.get(host, "/v1/monsoon"))["mode"]

        return await self.wait_until_equal("clear", mode, HOSTS)

    async def wait_until_applied(self, event, observers, applied_by):
        """Wait until all `observers` know that exactly `applied_by` have applied a durable event.

        Returns the time that it took, seconds.
        """

        async def names(host):
            events = (await self.get(host, "/v1/events"))["events"]
            same = [one for one in events if (one["kind"], one["key"]) == (event["kind"], event["key"])]
            return [one["reached"] for one in same]

        expected = [sorted(host.name for host in applied_by)]
        return await self.wait_until_equal(expected, names, observers)

    def events(self, observers, about, kinds, since=0.0):
        """Logged events of these kinds at `observers` about the nodes `about`, by time; also from earlier processes."""
        names = {host.name for host in about}
        logged = [
            event
            for host, process in self._processes
            if host in observers
            for event in _parse_log(host.name, process.output)
        ]
        return sorted(
            (
                one
                for one in logged
                if one.kind in kinds and one.node in names and one.at >= (since or self.since)
            ),
            key=lambda event: event.at,
        )

    def losses(self, observers, about):
        """Events in which `observers` took the nodes `about` for unreachable."""
        return self.events(observers, about, ("unreachable",))

    def _start(self, host, *arguments):
        name = f"{host.name}.{len(self._processes)}"  # each process has its own log
        command = edge_command(*arguments)
        self.running[host] = Process(name, self.folder, *self.network.command_prefix(host), *command)
        self._processes.append((host, self.running[host]))

    def _session(self, host, port):
        return aiohttp.ClientSession(
            f"http://{host.address}",
            connector=aiohttp.UnixConnector(self.network.unix_socket(host, port)),
            timeout=_REQUEST_TIMEOUT,
        )

    async def _request(self, method, host, path, body=None):
        headers = {"Authorization": f"Bearer {self._token}"}
        async with (
            self._session(host, ADMIN_PORT) as http,
            http.request(method, path, json=body, headers=headers) as response,
        ):
            content = await response.read()
            assert response.status in (200, 202), content
            return content


def _parse_log(observer, log):
    for line in log.splitlines():
        entry = json.loads(line) if line.startswith("{") else {}
        if "kind" in entry:
            at = datetime.fromisoformat(entry["time"]).timestamp()
            yield LoggedEvent(at, observer, entry["kind"], entry["node"], entry["message"])
