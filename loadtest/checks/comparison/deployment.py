"""One system on a network of its own: origin, caches and load balancers."""

import csv
import http.client
import math
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import orjson

from edge.config import Source, load
from edge.demo.origin.server import FAULT_MAX_S
from edge.demo.processes import edge_command
from edge.model import ConfigError
from edge.net.tcp_routes import INITIAL_WINDOW
from edge.nginx.config import render
from edge.player.access import Access
from loadtest.checks.comparison.balancer import balancer_config, floating_config, with_overflow
from loadtest.checks.comparison.certificate import write_certificate
from loadtest.checks.comparison.edge_settings import (
    changed_settings,
    describe_cluster,
    install_nodes,
    settings_file,
)
from loadtest.checks.comparison.paths.plan import BADLY_PEERED, HOST
from loadtest.checks.comparison.plain_cache import plain_cache_config
from loadtest.checks.comparison.scenarios import Trouble
from loadtest.checks.comparison.systems import System
from loadtest.checks.comparison.topology import (
    ADDRESSES,
    ADMIN_PORT,
    CACHES,
    FAR_RTT_MS,
    ORIGIN,
    ORIGIN_LOG,
    PUBLIC_PORT,
    TROUBLED,
    VIEWER_RTT_MS,
    VIEWERS,
    ZONES,
    Zone,
    other_zones,
    read_ladder,
    round_trips,
    url_of,
    zone_kbps,
)
from loadtest.load.nodes import network
from loadtest.load.nodes.network import Host, Network, run_network
from loadtest.load.nodes.program import Program, flags_of

# From `make tools`. Over HTTP/2, HAProxy 2.6 lets a viewer wait for the rest of a response that a cache has cut.
_HAPROXY = "haproxy3"
PROGRAMS = (*network.PROGRAMS, "curl", _HAPROXY, "keepalived", "nginx")
_WAIT_S, _REQUEST_S = 120.0, 20.0
_TUNE_TCP = """
cd /proc/sys/net/ipv4
echo 0 > tcp_slow_start_after_idle  # as operators of video do: a connection is idle between two segments
"""
# On a long link TCP would send pairs of packets, which cost more processor time.
_BATCH = "echo 24 > tcp_min_tso_segs\n"
# The same for BBR, which ignores tcp_min_tso_segs: 32 KB at once at the viewers' round trip. Since Linux 5.18.
_BATCH_BBR = "[ ! -e tcp_tso_rtt_log ] || echo {} > tcp_tso_rtt_log"


@contextmanager
def deploy(system: System, trouble: Trouble, out: Path) -> Iterator[Deployment]:
    """Start a system without waiting for it. The folder `out` is emptied, and gets configurations and logs."""
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    balancers = [host for zone in ZONES for host in trouble.balancers(zone)]
    with (
        tempfile.TemporaryDirectory(prefix="comparison-") as folder,
        run_network((*trouble.origins, *balancers, *CACHES, *VIEWERS), (PUBLIC_PORT, ADMIN_PORT)) as hosts,
        ExitStack() as stack,
    ):
        yield Deployment(system, trouble, hosts, Path(folder), out.resolve(), stack=stack)


class Deployment:
    """The programs of a system; `deploy` creates it."""

    def __init__(
        self, system: System, trouble: Trouble, hosts: Network, folder: Path, out: Path, *, stack: ExitStack
    ) -> None:
        self.trouble, self.network, self.out = trouble, hosts, out
        self.certificate = write_certificate(folder)
        self._system, self._folder, self._stack = system, folder, stack
        self._programs: list[tuple[Host, Program, Path]] = []  # with their logs
        self._ladder = read_ladder()
        self._token = ""
        if system.edge_settings is not None:
            description = describe_cluster(trouble)
            self._write("cluster.toml", description)
            self._token = install_nodes(description, folder)
        self._balancers = [host for zone in ZONES for host in trouble.balancers(zone)]
        self._caches = [host for zone in trouble.zones for host in zone.caches]
        viewers = {host.zone: HOST if trouble.path else host for host in VIEWERS}
        for addresses in trouble.viewer_networks:
            hosts.add_addresses(viewers[addresses.zone], addresses.address)
        for near, far, rtt_ms in round_trips(
            trouble.origins, (*VIEWERS, *trouble.viewer_networks), is_far=trouble.has_cold_zone
        ):
            hosts.delay(near, far, rtt_ms / 2)
            hosts.delay(far, near, rtt_ms / 2)
        for host in (*trouble.origins, *self._balancers, *self._caches):
            self._set_up_tcp(host)
        if trouble.is_low_latency:
            self.start(
                ORIGIN, "origin", sys.executable, "-m", "loadtest.checks.comparison.low_latency_origin"
            )
        elif trouble.has_cold_zone:
            module = "loadtest.checks.comparison.first_viewer.origin"
            self.start(ORIGIN, "origin", sys.executable, "-m", module, str(out / ORIGIN_LOG))
        else:
            for host in trouble.origins:
                self._start_edge(host, "origin", f"--bind={host.address}:{PUBLIC_PORT}")
        for zone in trouble.zones:
            hosts.limit(zone.servers, VIEWERS, zone_kbps(self._ladder, trouble.zone_capacity))
            for host in zone.caches:
                self._start_cache(host, zone)
            self._start_balancers(zone)

    @property
    def prefix(self) -> str:
        """What stands before the path of a stream in its URL."""
        return "" if self._system.edge_settings is None else "/v1/route"

    def start(self, host: Host, name: str, *command: str) -> None:
        """Start a program on a host, with the log `HOST.NAME.log`."""
        log = self.out / f"{host.name}.{name}.log"
        prefix = self.network.command_prefix(host, "TERM")  # after KILL, the workers of nginx would go on
        self._programs.append((host, self._stack.enter_context(Program(*prefix, *command, log=log)), log))

    def access(self, *, http1: bool) -> Access:
        """How viewers reach the load balancers."""
        return Access(ca_file=str(self.certificate), http2=not http1)

    def wait_until(self, condition: Callable[[], bool], what: str) -> None:
        """Raises ConfigError if a program has ended, or after two minutes."""
        deadline = time.monotonic() + _WAIT_S
        while True:
            self.check_programs()
            if condition():
                return
            if time.monotonic() > deadline:
                problem = f"waited {_WAIT_S:.0f} s for {what}"
                raise ConfigError(self._system.name, problem, f"see the logs in {self.out}")
            time.sleep(0.2)

    def check_programs(self) -> None:
        """Raises ConfigError if a program has ended that no fault has killed."""
        for host, program, log in self._programs:
            if not program.running:
                raise ConfigError(self._system.name, f"a program on {host.name} has ended", f"see {log}")

    def wait_until_ready(self) -> None:
        """Wait until the origin answers, nodes know each other, and load balancers use all caches and zones."""
        self.wait_until(lambda: all(self._origin_counts()), "the origin")
        if self._system.edge_settings is not None:
            self.wait_until(lambda: all(map(self._knows_all_nodes, self._caches)), "the nodes to join")
        self.wait_until(lambda: all(map(self._uses_all_servers, self._balancers)), "the health checks")
        self.wait_until(lambda: all(map(self._first_has_address, ZONES)), "keepalived")

    def is_down(self, balancer: Host, cache: Host) -> bool:
        """Whether the health checks of a load balancer have given up a cache."""
        name = f"{cache.address}:{PUBLIC_PORT}"
        return any(row["svname"] == name and row["status"] == "DOWN" for row in self._statistics(balancer))

    def cause_trouble(self) -> None:
        """Begin the faults of the scenario."""
        trouble = self.trouble
        if trouble.cut:
            self.network.disconnect(*trouble.cut)
        if any(trouble.killed == zone.balancer_pair[:1] for zone in ZONES):
            self.network.set_cable(trouble.killed[0], plugged=False)  # its address must stay reachable
        elif trouble.killed:
            self.network.disconnect(trouble.killed, ADDRESSES)
        for host, program, _ in self._programs:
            if host in trouble.killed:
                program.kill()
        self._programs = [one for one in self._programs if one[0] not in trouble.killed]
        if trouble.is_encoder_frozen:
            self._freeze_encoder()
        if trouble.origin_link is not None:
            self.network.limit(*trouble.link_ends, trouble.origin_link * self._ladder.sum_kbps)
        if trouble.path and trouble.path.loss:
            self.network.set_random_loss(HOST, trouble.path.loss)
        elif fault := trouble.path:
            prefix = BADLY_PEERED.addresses.address
            self.network.limit(
                TROUBLED.servers, (HOST,), fault.link_kbps, prefix=prefix, queue_ms=fault.queue_ms
            )
            self.network.change_last_limit(fault.kbps_after(0), fault.queue_ms)

    def repair_path(self) -> None:
        """End the fault of a scenario with a bad path."""
        assert self.trouble.path
        if self.trouble.path.loss:
            self.network.set_random_loss(HOST, 0)
        else:
            self.network.end_last_limit(HOST)

    def origin_requests(self) -> int:
        """The requests for the stream that have reached the origins."""
        return sum(int(orjson.loads(one)["total"]) for one in self._origin_counts())

    def ask_node(self, host: Host, path: str) -> bytes:
        """The answer of a node's admin port; empty if the request fails."""
        return self._get(host, ADMIN_PORT, path)

    def save_statistics(self) -> None:
        """Write the statistics of load balancers and the metrics of nodes beside the logs."""
        for host in self._balancers:
            (self.out / f"{host.name}.csv").write_bytes(self._get(host, ADMIN_PORT, "/stats;csv"))
        for host in self._caches if self._system.edge_settings is not None else ():
            (self.out / f"{host.name}.metrics").write_bytes(self.ask_node(host, "/metrics"))

    def _set_up_tcp(self, host: Host) -> None:
        is_batched = not (self.trouble.path and host in self._balancers)  # bursts would overflow a thin link
        script = _TUNE_TCP + (_BATCH if is_batched else "")
        if self._system.is_tuned and host not in self.trouble.origins:
            self.network.set_tcp(host, "bbr", INITIAL_WINDOW)
            if is_batched and host in self._balancers:
                rtt_ms = FAR_RTT_MS if self.trouble.has_cold_zone else VIEWER_RTT_MS
                script += _BATCH_BBR.format(int(math.log2(1000 * rtt_ms)))
        subprocess.run(
            [*self.network.command_prefix(host), "sh", "-ec", script], timeout=_REQUEST_S, check=True
        )

    def _origin_counts(self) -> list[bytes]:
        return [self._get(host, PUBLIC_PORT, "/_origin/requests") for host in self.trouble.origins]

    def _freeze_encoder(self) -> None:
        """The origin accepts faults only from loopback, so the request is sent on its own host."""
        fault = orjson.dumps({"mode": "frozen", "for_s": FAULT_MAX_S}).decode()
        curl = ["curl", "--silent", "--fail", "--noproxy", "*", "--interface", "127.0.0.1"]
        curl += ["--header", "Content-Type: application/json", "--data", fault]
        command = [*self.network.command_prefix(ORIGIN), *curl, f"{url_of(ORIGIN)}/_origin/fault"]
        subprocess.run(command, capture_output=True, timeout=_REQUEST_S, check=True)

    def _start_balancers(self, zone: Zone) -> None:
        hosts, is_plain = self.trouble.balancers(zone), self._system.edge_settings is None
        # Where nothing fails, the health checks of other zones would only cost processor time.
        backups = [] if self.trouble.has_cold_zone else other_zones(zone)
        config = balancer_config(zone, backups, self.certificate, has_plain_caches=is_plain)
        if is_plain and self._system.knows_link:
            config = with_overflow(config, zone, self.trouble.zone_capacity)
        for host in hosts:
            self.start(
                host, "haproxy", _HAPROXY, "-db", "-f", self._write(f"{host.name}.haproxy.cfg", config)
            )
        if hosts == zone.balancer_pair:
            self.network.join_segment(hosts, (zone.balancer,))
            for host in hosts:
                file, pid = (
                    self._write(f"{host.name}.keepalived.conf", floating_config(zone, host)),
                    self._folder / host.name,
                )
                options = "--dont-fork", "--log-console", "--no-syslog", "--vrrp", f"--use-file={file}"
                self.start(
                    host, "keepalived", "keepalived", *options, f"--pid={pid}.pid", f"--vrrp_pid={pid}.vrrp"
                )

    def _start_cache(self, host: Host, zone: Zone) -> None:
        folder = self._folder / host.name
        if self._system.edge_settings is None:
            folder.mkdir()
            config = plain_cache_config(host, zone, folder, self.trouble)
        else:
            text = settings_file(host, self._folder).read_text()
            file = self._write(f"{host.name}.toml", text)
            changed = changed_settings(self._system, zone, self.trouble)
            settings = load(Source.flags(changed), Source.environment(os.environ), Source.toml(text, file))
            config = render(settings)
            folder = Path(settings.nginx.folder)
            folder.mkdir()
            self._start_edge(host, "run", f"--config={file}", *flags_of(changed))
        file = self._write(f"{host.name}.nginx.conf", config)
        self.start(host, "nginx", "nginx", "-e", "stderr", "-p", str(folder), "-c", file)

    def _start_edge(self, host: Host, *arguments: str) -> None:
        self.start(host, "edge", *edge_command(*arguments))

    def _write(self, name: str, text: str) -> str:
        (self.out / name).write_text(text)
        return str(self.out / name)

    def _knows_all_nodes(self, host: Host) -> bool:
        members = orjson.loads(self.ask_node(host, "/v1/members") or b"{}").get("members", ())
        usable = [one for one in members if one["status"] == "alive" and one["load"]]
        return len(usable) == len(self._caches)

    def _uses_all_servers(self, balancer: Host) -> bool:
        checked = [row for row in self._statistics(balancer) if row["check_status"]]
        return bool(checked) and all(
            row["status"] == "UP" and row["check_status"].endswith("L7OK") for row in checked
        )

    def _first_has_address(self, zone: Zone) -> bool:
        """Whether the load balancer that will fail is the only one with the zone's address."""

        def has_address(host: Host) -> bool:
            command = [
                *self.network.command_prefix(host),
                "ip",
                "address",
                "show",
                "to",
                zone.balancer.address,
            ]
            return bool(subprocess.run(command, capture_output=True, timeout=_REQUEST_S, check=True).stdout)

        first, *others = self.trouble.balancers(zone)
        return not others or (has_address(first) and not any(map(has_address, others)))

    def _statistics(self, balancer: Host) -> Iterator[dict[str, str]]:
        return csv.DictReader(self._get(balancer, ADMIN_PORT, "/stats;csv").decode().splitlines())

    def _get(self, host: Host, port: int, path: str) -> bytes:
        """The body of a response, past all faults; empty if the request fails."""
        connection = http.client.HTTPConnection(host.address, port)
        with socket.socket(socket.AF_UNIX) as connection.sock:
            try:
                connection.sock.settimeout(_REQUEST_S)
                connection.sock.connect(self.network.unix_socket(host, port))
                connection.request("GET", path, headers={"Authorization": f"Bearer {self._token}"})
                with connection.getresponse() as response:
                    return response.read() if response.status == 200 else b""
            except OSError, http.client.HTTPException:
                return b""
