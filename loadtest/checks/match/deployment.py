"""The cluster, set up as the manual says, and its origins, resolvers and Prometheus."""

import asyncio
import json
import shutil
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import aiohttp

from edge.cli.service import until_stopped
from edge.demo.origin.media import SHIPPED
from edge.demo.processes import edge_command
from edge.hosts.node_settings import ADMIN_PORT
from edge.http_client import create_client
from loadtest.checks.comparison.certificate import Authority, write_certificate
from loadtest.checks.match.commands import StepError, retry, run
from loadtest.checks.match.machine import SHARED, Machine
from loadtest.checks.match.topology import (
    BALANCERS,
    CITIES,
    CLUSTER,
    DESCRIPTION,
    HOSTS,
    MONITOR,
    NODES,
    ORIGINS,
    PROMETHEUS_PORT,
    SPARE,
    City,
    lay_cables,
)
from loadtest.checks.match.wheels import CURRENT, build_wheels
from loadtest.load.nodes.network import Host, Network, run_network
from loadtest.load.nodes.program import Program

_EDGE = (sys.executable, "-m", "edge")
_NAMES = (CLUSTER.domain, *(city.zone_name for city in CITIES))
_TOP_VIDEO_KBPS = 1960  # 2 Mb/s with audio
_REQUEST = aiohttp.ClientTimeout(total=3)
# As in the comparison: few large packets take less processor time in the delay lines.
_BATCH = "sysctl --quiet --ignore net.ipv4.tcp_min_tso_segs=24 net.ipv4.tcp_tso_rtt_log=16"
_RESOLVER = """
server:
  local-zone: . refuse
  local-zone: test. transparent
  module-config: iterator
  do-ip6: no
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
stub-zone:
  name: {domain}
"""


@asynccontextmanager
async def deploy(out: Path, stop: asyncio.Event) -> AsyncIterator[Deployment]:
    """Set everything up, or raise StepError. `out` gets the logs."""
    with (
        tempfile.TemporaryDirectory(prefix="match-") as folder,
        run_network(HOSTS, (ADMIN_PORT, PROMETHEUS_PORT)) as network,
        ExitStack() as stack,
    ):
        deployment = Deployment(network, Path(folder), out, stack)
        try:
            await until_stopped(stop, deployment.set_up())
            if stop.is_set():
                raise StepError("the set-up was interrupted")
            yield deployment
        finally:
            await deployment.save_journals()


class Deployment:
    """The hosts. `folder` is that of the operator, with the description and what `edge init` writes."""

    def __init__(self, network: Network, folder: Path, out: Path, stack: ExitStack) -> None:
        self.network = network
        self.folder = folder
        self.out = out
        self.description = folder / DESCRIPTION.name
        self.keys = folder / "hosts/keys"
        self.machines = {
            host: Machine(host, network, folder, out / f"{host.name}.log")
            for host in (*NODES, *BALANCERS, SPARE)
        }
        self._authority = Authority()
        self.authority = self._authority.write(folder / "authority.crt")  # which viewers trust
        self._stack = stack
        for machine in self.machines.values():
            stack.callback(machine.destroy)

    async def set_up(self) -> None:
        """Install the cluster, and start the programs around it."""
        lay_cables(self.network)
        for host in (*ORIGINS, *self.machines):
            await run(*self.network.command_prefix(host), "sh", "-ec", _BATCH)
        media = _write_media(self.folder / "media")
        for host in ORIGINS:
            self.start(host, "edge", *edge_command("origin", f"--bind={host.address}:80", f"--media={media}"))
        shutil.copy(DESCRIPTION, self.description)
        self.issue_certificate()
        await asyncio.gather(build_wheels(self.folder), self.init())
        await asyncio.gather(*map(self._set_up_host, self.machines))
        for hosts in (NODES, BALANCERS):
            await asyncio.gather(*map(self.install_folder, hosts))
        config = f"--config.file={self.folder}/hosts/monitoring/edge-prometheus.yaml"
        self.start(MONITOR, "prometheus", "prometheus", config, f"--storage.tsdb.path={self.out}/prometheus")
        self.network.use_resolver(MONITOR._replace(address="127.0.0.1"))
        for city in CITIES:
            await self._start_resolver(city)

    def issue_certificate(self) -> Path:
        """Write a new certificate where the description expects it."""
        return write_certificate(self.folder, _NAMES, self._authority)

    async def edge(self, *arguments: str) -> str:
        """Run `edge` in the operator's folder."""
        return await run("env", f"--chdir={self.folder}", *_EDGE, *arguments)

    async def init(self) -> list[Host]:
        """Write the folders; returns the hosts that the command says to install, in its order."""
        output = await self.edge("init", "hosts", "--cluster", self.description.name)
        by_name = {host.name: host for host in self.machines}
        return [by_name[name] for name in output.partition("for host in ")[2].partition(";")[0].split()]

    async def forget_folder(self, host: Host) -> None:
        """Delete the folder of a host that was removed."""
        await asyncio.to_thread(shutil.rmtree, self.folder / "hosts" / host.name)

    async def install_folder(self, host: Host, flag: str = "") -> str:
        """Copy its folder to a host, and run the script in it; returns its output."""
        return await self.machines[host].run(
            f"cp -aT {SHARED}/hosts/{host.name} edge-host && edge-host/install {flag} 2>&1"
        )

    def start(self, host: Host, name: str, *command: str) -> Program:
        """Start a program on a host outside the cluster, with the log `HOST.NAME.log`."""
        log = self.out / f"{host.name}.{name}.log"
        return self._stack.enter_context(Program(*self.network.command_prefix(host), *command, log=log))

    async def curl(self, host: Host, *arguments: str | Path) -> str:
        """Send a request from a host; raises StepError unless it succeeds."""
        curl = ["curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "10"]
        return await run(
            *self.network.command_prefix(host), *curl, *arguments, name=f"{host.name}: {arguments[-1]}"
        )

    async def get(self, host: Host, path: str, port: int = ADMIN_PORT) -> str:
        """The body of a response, past all faults between hosts; raises StepError if there is none."""
        headers = {"Authorization": f"Bearer {(self.keys / 'admin.token').read_text().strip()}"}
        connector = aiohttp.UnixConnector(self.network.unix_socket(host, port))
        try:
            async with create_client(connector=connector, timeout=_REQUEST, raise_for_status=True) as session:
                return await (await session.get(f"http://{host.address}{path}", headers=headers)).text()
        except aiohttp.ClientError, TimeoutError:
            raise StepError(f"{host.name} does not answer {path}") from None

    async def save_journals(self) -> None:
        """Write `HOST.journal` for each host that runs."""
        for host, machine in self.machines.items():
            with suppress(StepError):
                text = await machine.ask("journalctl --output=short-precise --no-hostname")
                (self.out / f"{host.name}.journal").write_text(text, "utf-8")

    async def _set_up_host(self, host: Host) -> None:
        await self.machines[host].boot()
        await self.machines[host].provision()
        await self.machines[host].install_wheel(CURRENT)

    async def _start_resolver(self, city: City) -> None:
        servers = "".join(f"  stub-addr: {address}\n" for address in CLUSTER.name_servers.values())
        resolver = self.folder / f"{city.name}.unbound"
        resolver.write_text(_RESOLVER.format(domain=CLUSTER.domain) + servers)
        self.start(city.viewers, "unbound", "unbound", "-d", "-c", str(resolver))
        for name in _NAMES:
            await retry(
                partial(
                    self.curl,
                    city.viewers,
                    "--cacert",
                    self.folder / CLUSTER.certificate,
                    f"https://{name}/v1/ready",
                )
            )


def _write_media(folder: Path) -> Path:
    """The media of `edge origin`, with the highest bitrate raised."""
    shutil.copytree(SHIPPED, folder)
    listing = json.loads((folder / "tracks.json").read_text("utf-8"))
    max(listing["tracks"], key=lambda track: track.get("kbps", 0))["kbps"] = _TOP_VIDEO_KBPS
    (folder / "tracks.json").write_text(json.dumps(listing), "utf-8")
    return folder
