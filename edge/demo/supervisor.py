"""Starts the demo, prints where to find everything, and stops it."""

import asyncio
import base64
import contextlib
import random
import secrets
import signal
import sys
import tempfile
import threading
import time
import webbrowser
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import orjson

from edge.demo import cluster
from edge.demo.cities import CITIES, ORIGIN_SITES
from edge.demo.cluster import DemoNode
from edge.demo.control import FAULTS_PATH, Controls, ControlServer, FaultController
from edge.demo.encoder import EncoderSwitch
from edge.demo.faults import Faults
from edge.demo.match.controller import PATH as MATCH
from edge.demo.match.controller import MatchController
from edge.demo.match.moments import MatchAudience
from edge.demo.ports import HOST, PAGE_PORT, DemoPorts, choose_ports, claim_default_ports
from edge.demo.processes import ProcessSettings, SupervisedProcess, describe_exit, edge_command
from edge.demo.providers import places_table
from edge.model import ConfigError
from edge.net.tasks import cancel_and_wait
from edge.wire.keys import KEY_BYTES

ORIGIN_WITHIN_S = 20.0
WHOLE_WITHIN_S = 40.0
STATUS_EVERY_S = 10.0
KILLED = 130  # exit status after a second Ctrl-C, as a shell would report it
_POLL_S = 0.2
_ERROR_LINES = 3  # lines


@dataclass(frozen=True, slots=True, kw_only=True)
class DemoSettings:
    """Options of the demo."""

    viewers: int = 300
    seed: int = 1
    arrive_s: float = 15.0  # 0: all at once
    browser: bool = False  # open the live page in a browser


class Demo:
    """The running demo and its processes."""

    def __init__(self, settings: DemoSettings, ports: DemoPorts, process_settings: ProcessSettings) -> None:
        self.nodes = tuple(map(DemoNode, CITIES, ports.cities, strict=True))
        self.viewers: dict[str, Any] = {}  # latest report of the simulated viewers
        self.killed = False
        self._settings = settings
        self._process_settings = process_settings
        self._keys = process_settings.directory / "gossip.keys"
        self._places = process_settings.directory / "places"
        self._origin_ports = {"origin": ports.origin, "backup-origin": ports.backup_origin}  # by process
        self._encoder = EncoderSwitch(f"http://{HOST}:{ports.origin}")
        self._children: dict[str, SupervisedProcess] = {}
        rng = random.Random(settings.seed)
        self._fault_controller = FaultController(self.nodes, self._on_faults, rng)
        self._audience = MatchAudience(settings.viewers, settings.arrive_s)
        self._match_controller = MatchController(self.nodes, self._audience, lambda: self.viewers)
        controls: dict[str, Controls] = {FAULTS_PATH: self._fault_controller}
        if settings.viewers:
            controls[MATCH] = self._match_controller
        self._control_server = ControlServer(self.nodes, ports.control, controls)

    async def start(self) -> None:
        """Start relays and origins, then all nodes, and the viewers once all nodes see each other.

        Raises:
            ConfigError: a part did not start; the message has its last output.
        """
        self._fault_controller.relay.start()
        await self._control_server.start()
        for name, port in self._origin_ports.items():
            await self._add(name, edge_command("origin", "--bind", f"{HOST}:{port}")).start()
        async with cluster.http_session() as session:
            for port in self._origin_ports.values():
                find_problem = partial(cluster.origin_problem, session, f"http://{HOST}:{port}")
                await self._wait_until_ready(find_problem, ORIGIN_WITHIN_S)
            self._keys.touch(0o600)
            self._keys.write_bytes(base64.b64encode(secrets.token_bytes(KEY_BYTES)) + b"\n")
            self._places.write_text(places_table(), "ascii")
            listen = self._fault_controller.fill_relay.listen
            sites = zip(ORIGIN_SITES, self._origin_ports.values(), strict=True)
            origins = [await listen(city, port) for city, port in sites]
            commands = {
                node.name: self._node_command(node, origins, await listen(node.city, node.ports.public))
                for node in self.nodes
            }
            nodes = [self._add(name, command) for name, command in commands.items()]
            await asyncio.gather(*(node.start() for node in nodes))
            await self._wait_until_ready(lambda: cluster.cluster_problem(session, self.nodes), WHOLE_WITHIN_S)
        if self._settings.viewers:
            self._match_controller.start()
            await self._add("viewers", self._viewers_command(), self._on_viewers).start()

    async def stop(self) -> None:
        """Stop the viewers first, so that they do not count stopped nodes as failures, and the origins last."""
        nodes = {node.name for node in self.nodes}
        for names in ({"viewers"}, nodes, set(self._origin_ports)):
            await asyncio.gather(*(self._children[name].stop() for name in names & self._children.keys()))
        await self._control_server.close()
        await self._match_controller.close()
        await self._encoder.close()
        self._fault_controller.relay.close()
        await self._fault_controller.fill_relay.close()

    def kill(self) -> None:
        """Kill all processes."""
        self.killed = True
        for child in self._children.values():
            child.kill()

    def pid(self, name: str) -> int:
        """Process id of `name`."""
        return self._children[name].pid

    def _add(
        self, name: str, command: list[str], on_line: Callable[[str], bool] = lambda _: False
    ) -> SupervisedProcess:
        self._children[name] = SupervisedProcess(name, command, self._process_settings, on_line)
        return self._children[name]

    def _node_command(self, node: DemoNode, origins: list[str], peer_url: str) -> list[str]:
        city, ports = node
        others = [other for other in self.nodes if other is not node]
        tags = f"lat={city.lat},lon={city.lon},faults={self._control_server.url}"
        if city in ORIGIN_SITES:  # the map marks the origin with this priority here
            tags += f",origin={ORIGIN_SITES.index(city) + 1}"
        settings = {
            "node-name": city.name,
            "node-cluster": "demo",
            "node-region": city.region,
            "node-zone": city.name,
            "node-isp": city.isp,
            "node-capacity": str(city.capacity(self._settings.viewers)),
            # The capacity stands for the bandwidth: beyond it, a node lowers bitrates and still admits viewers.
            "admission-safe-load": "2",
            "monsoon-load-high": "1",
            "monsoon-level-max": "2",
            "monsoon-ladder-kbps": "400",
            "quality-sessions-min": "2",  # the places of simulated viewers are no secret
            "node-tags": tags,
            "node-state-path": str(self._process_settings.directory / f"{city.name}.state"),
            "gossip-bind": f"{HOST}:{ports.node_gossip}",
            "gossip-advertise": f"{HOST}:{ports.gossip}",
            "gossip-backup-bind": f"{HOST}:{ports.backup}",
            "gossip-seeds": ",".join(f"{HOST}:{other.ports.gossip}" for other in others),
            "gossip-keys-file": str(self._keys),
            "public-bind": f"{HOST}:{ports.public}",
            "public-zone-advertise": node.public,  # each city has one node
            "public-peer-advertise": peer_url,
            "routing-places-file": str(self._places),
            "routing-trusted-proxies": HOST,
            "steering-enabled": "true",
            # Nodes differ only in their port, which a clone keeps. So a player reaches only those in its playlist.
            "steering-pathways": str(len(self.nodes)),
            "admin-bind": f"{HOST}:{ports.admin}",
            "admin-page-origins": ",".join(page for other in self.nodes for page in other.pages),
            "cache-origins": ",".join(f"{url};priority={rank}" for rank, url in enumerate(origins, 1)),
        }
        return edge_command("run", *(f"--{flag}={value}" for flag, value in settings.items()))

    def _viewers_command(self) -> list[str]:
        settings = self._settings
        arguments = [
            f"--viewers={self._audience.peak}",
            f"--seed={settings.seed}",
            f"--match-url={self._control_server.url}{MATCH}",
            f"--faults-url={self._control_server.url}{FAULTS_PATH}",
        ]
        for node in self.nodes:
            arguments += [f"--node={node.name}={node.public}", f"--share={node.name}={node.city.share}"]
        return edge_command("demo-viewers", *arguments)

    async def _wait_until_ready(self, find_problem: Callable[[], Awaitable[str]], within_s: float) -> None:
        """Wait until `gap` returns no more problem."""
        deadline = time.monotonic() + within_s
        while problem := await find_problem():
            for child in self._children.values():
                if not child.running:
                    raise _startup_error(f"{child.name} ended ({describe_exit(child.status or 0)})", [child])
            if time.monotonic() > deadline:
                silent = [child for child in self._children.values() if child.name in problem]
                raise _startup_error(f"not up after {within_s:.0f} s: {problem}", silent)
            await asyncio.sleep(_POLL_S)

    def _on_faults(self, faults: Faults) -> None:
        """Stop, freeze or start processes; the relays apply the other faults."""
        for name in self._children.keys() & {node.name for node in self.nodes}:
            if ("power", name) in faults:
                self._children[name].cut_power()
            else:
                self._children[name].resume()
        for name in self._children.keys() & self._origin_ports.keys():
            if ("origin", "origin") in faults:
                self._children[name].suspend()
            else:
                self._children[name].resume()
        self._encoder.set_frozen(("encoder", "encoder") in faults)

    def _on_viewers(self, line: str) -> bool:
        with contextlib.suppress(orjson.JSONDecodeError):
            report = orjson.loads(line)
            if isinstance(report, dict):
                self.viewers = report
                return True
        return False


async def run_demo(settings: DemoSettings, stop: asyncio.Event, out: Callable[[str], None]) -> int:
    """Run the demo until `stop`. Returns the exit status: 0, or `KILLED` after a second signal.

    Raises:
        ConfigError: it did not start.
    """
    with tempfile.TemporaryDirectory(prefix="edge-demo-") as name, claim_default_ports() as well_known:
        directory = Path(name)
        ports = choose_ports(len(CITIES), well_known=well_known)
        demo = Demo(settings, ports, ProcessSettings(directory, out))
        begun = time.monotonic()
        out("starting eight cities …")
        async with _running(demo, stop):
            if not stop.is_set():
                out(_banner(demo, settings, directory, time.monotonic() - begun))
                if settings.browser:
                    await asyncio.to_thread(webbrowser.open, demo.nodes[0].admin)
            while not stop.is_set():
                try:
                    await asyncio.wait_for(stop.wait(), STATUS_EVERY_S)
                except TimeoutError:
                    out(await cluster.status_line(demo.nodes, demo.viewers))
            out("stopping … (Ctrl-C again kills)")
    out("all processes have stopped")
    return KILLED if demo.killed else 0


@contextlib.asynccontextmanager
async def _running(demo: Demo, stop: asyncio.Event) -> AsyncIterator[None]:
    """Start the demo and stop it at the end of the context; `stop` also interrupts the start."""
    starting = asyncio.create_task(demo.start())
    stopping = asyncio.create_task(stop.wait())
    try:
        await asyncio.wait([starting, stopping], return_when=asyncio.FIRST_COMPLETED)
        if starting.done():
            starting.result()
        yield
    finally:
        _on_next_signal(demo.kill)
        await cancel_and_wait(starting, stopping)
        await demo.stop()


def _on_next_signal(action: Callable[[], None]) -> None:
    """Call `action` on the next SIGINT or SIGTERM. Does nothing outside the main thread."""
    if threading.current_thread() is threading.main_thread():
        loop = asyncio.get_running_loop()
        for number in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(number, action)


def _startup_error(problem: str, children: list[SupervisedProcess]) -> ConfigError:
    lines = "\n".join(
        f"  {child.name}: {line}" for child in children for line in list(child.last_lines)[-_ERROR_LINES:]
    )
    return ConfigError("demo", problem, f"its last output:\n{lines}" if lines else "it printed nothing")


def _banner(demo: Demo, settings: DemoSettings, directory: Path, took_s: float) -> str:
    first, second = demo.nodes[:2]
    victim = demo.nodes[6]
    option = "" if first.ports.admin == PAGE_PORT else f" --admin {first.admin}"
    return f"""
  live page   {first.admin}   ({first.name}; while that is down: {second.admin}, {second.name})
  stream      {first.public}/v1/route/live/main.m3u8
  members     {_edge_command_name()} members{option}
  a failure   kill -9 {demo.pid(victim.name)}   ({victim.name}; it restarts by itself)
  match       buttons on the live page bring and take viewers, as a star, a wicket or rain would
  faults      buttons on the live page cut power, disconnect cities, drop packets, stop the origins, freeze an encoder
  logs        {directory}
  viewers     {settings.viewers}, arriving within {settings.arrive_s:.0f} s

  eight cities started in {took_s:.1f} s; press Ctrl-C to stop
"""


def _edge_command_name() -> str:
    """How to run `edge` from here: the path of the script next to this interpreter, if there is one."""
    script = Path(sys.executable).with_name("edge")
    if not script.exists():
        return "python -m edge"
    return str(script.relative_to(Path.cwd())) if script.is_relative_to(Path.cwd()) else str(script)
