"""Machines that can lose power, in network namespaces, 100 ms away from viewers."""

import asyncio
import re
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, asynccontextmanager, suppress
from functools import partial

import aiohttp
from aiohttp import web

from certificates import Authority
from edge.demo.processes import edge_command
from loadtest.load.nodes.network import Host, run_network
from loadtest.load.nodes.program import Program, flags_of
from players.failover.origin import PlayableOrigin
from programs import output_of, run_edge
from wait import PATIENCE_S, until

GOSSIP_PORT, ADMIN_PORT, AGENT_PORT, ORIGIN_PORT, PUBLIC_PORT = 7700, 7701, 7783, 7790, 443
ROUND_TRIP_S = 0.1
VIEWERS = Host("viewers", "", "", "", "10.77.9.1")
ORIGIN = Host("origin", "", "", "", "10.77.9.2")
_QUOTA = """
add table ip test
add set ip test sent {{ type inet_service; flags dynamic; }}
add chain ip test output {{ type filter hook output priority 0; }}
add rule ip test output tcp sport {port} ip daddr != {{ {nodes} }} \
  update @sent {{ tcp dport quota over {size_bytes} bytes }} drop
"""
_SEND_LISTENER = """
import socket, sys
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
socket.send_fds(socket.socket(fileno=0), [b"."], [listener.fileno()])
"""


def host(name, zone, number):
    """A machine or a floating address in the data centre."""
    return Host(name, zone, "west", "", f"10.77.1.{number}")


def zone_url(zone):
    return f"https://{zone}.cdn.test"


class DataCentre:
    """Runs nodes, HAProxy and keepalived on machines, with the files that `edge failover-config` writes."""

    def __init__(self, network, folder, stack, floating):
        self.network, self.folder = network, folder
        self.origin = PlayableOrigin(f"http://{ORIGIN.address}:{ORIGIN_PORT}")
        self.nodes = []
        self._stack, self._floating = stack, floating
        self._programs = {}  # by host

    def certify(self, machines):
        """Create the certificate of all zones and machines."""
        authority = Authority(self.folder)
        names = {f"{one.zone}.cdn.test" for one in machines if one.zone} | {one.address for one in machines}
        self._cert_file, self._key_file = authority.sign("cdn", *names)
        self.ca_file = authority.ca_file

    def start(self, machine, name, *command):
        """Start a program, which starts again whenever the machine gets power."""
        log = self.folder / f"{machine.name}.{name}.log"
        program = Program(*self.network.command_prefix(machine), *map(str, command), log=log)
        self._programs.setdefault(machine, []).append(self._stack.enter_context(program))
        return program

    def start_nodes(self, machines, **settings):
        """Start nodes with TLS and their zone's address; `settings` are written as `cache_backend="nginx"`."""
        self.nodes += machines
        for machine in machines:
            values = self._node_settings(machine) | settings
            flags = flags_of(values)
            if values.get("cache_backend") == "nginx":
                folder = self.folder / machine.name
                flags += [f"--nginx-folder={folder}", "--nginx-user=root", "--nginx-workers=1"]
                flags += ["--nginx-disk-high=0.99", "--nginx-max-bytes=256MiB"]
                self.start(machine, "nginx", sys.executable, "-m", "edge", "nginx", *flags)
            self.start(machine, "edge", *edge_command("run", *flags))

    async def start_haproxy(self, machine, program="haproxy"):
        """Start HAProxy in front of all nodes."""
        pem = self.folder / "haproxy.pem"
        pem.write_text(self._cert_file.read_text() + self._key_file.read_text())
        flags = [f"--node=https://{node.address}" for node in self.nodes]
        flags += [f"--cert-file={pem}", f"--ca-file={self.ca_file}", f"--tls-name={machine.zone}.cdn.test"]
        file = await self._write_config(machine, "haproxy", *flags, f"--stats-bind=0.0.0.0:{ADMIN_PORT}")
        self.start(machine, "haproxy", program, "-db", "-n", "2000", "-f", file)

    async def start_keepalived(self, machines):
        """Start keepalived on the machines that share the floating addresses."""
        flags = [f"--host={one.address}" for one in machines]
        flags += [f"--floating={one.address}" for one in self._floating]
        flags += ["--interface=eth0", f"--port={PUBLIC_PORT}", "--tls"]
        for machine in machines:
            file = await self._write_config(machine, "keepalived", f"--address={machine.address}", *flags)
            # A machine that starts has no pid files of an earlier run.
            command = 'mount -t tmpfs none /run && exec keepalived --dont-fork --log-console --no-syslog --vrrp -f "$0"'
            self.start(machine, "keepalived", "sh", "-c", command, file)

    def passes_keepalived_check(self, machine):
        """Whether the machine's running keepalived has found it ready; that takes it a second or two."""
        log = (self.folder / f"{machine.name}.keepalived.log").read_text()
        results = re.findall(r"Starting Keepalived|VRRP_Script\(ready\) (\w+)", log)
        return results[-1:] == ["succeeded"]

    async def send_only(self, machine, size_bytes):
        """Let each connection to a viewer or proxy send so much more, and then nothing, until the machine restarts."""
        nodes = ", ".join(node.address for node in self.nodes)
        await self.run(machine, "nft", _QUOTA.format(port=PUBLIC_PORT, nodes=nodes, size_bytes=size_bytes))

    def drain(self, machine):
        """Let the node of a machine begin to stop."""
        self._programs[machine][-1].signal(signal.SIGTERM)

    async def restart(self, machine):
        """Let the node of a machine drain and stop, and start it again."""
        await asyncio.to_thread(self._programs[machine][-1].stop)
        self._programs[machine][-1].restart()

    async def cut_power(self, machine):
        """From now on the machine sends nothing, not even a reset."""
        await asyncio.to_thread(self.network.set_cable, machine, plugged=False)
        for program in self._programs[machine]:
            program.signal(signal.SIGKILL)

    async def restore_power(self, machine):
        """Start the machine again, without the floating addresses that it had."""
        for floating in await self.floating_addresses(machine):
            await self.run(machine, "ip", "address", "delete", f"{floating.address}/32", "dev", "eth0")
        await self.run(machine, "nft", "flush ruleset")
        await asyncio.to_thread(self.network.set_cable, machine, plugged=True)
        for program in self._programs[machine]:
            program.restart()

    async def floating_addresses(self, machine):
        """The floating addresses that a machine has now."""
        listing = await self.run(machine, "ip", "-brief", "address", "show", "eth0")
        return [one for one in self._floating if f"{one.address}/" in listing]

    async def run(self, machine, *command):
        """The output of a command on a machine."""
        return await output_of(*self.network.command_prefix(machine), *command)

    async def fetch(self, machine, url):
        """The body that a machine gets from a URL; empty if nothing answers."""
        command = 'curl --silent --insecure --noproxy "*" --max-time 2 "$0"; true'
        return await self.run(machine, "sh", "-c", command, url)

    async def admin(self, machine, path):
        """The text at the admin port of a node or of HAProxy; empty while it does not answer."""
        connector = aiohttp.UnixConnector(self.network.unix_socket(machine, ADMIN_PORT))
        headers = {"Authorization": f"Bearer {(self.folder / 'secret').read_text().strip()}"}
        timeout = aiohttp.ClientTimeout(total=5)
        with suppress(aiohttp.ClientError, TimeoutError):
            async with aiohttp.ClientSession(
                f"http://{machine.address}", connector=connector, timeout=timeout
            ) as http:
                return await (await http.get(path, headers=headers)).text()
        return ""

    async def wait_for_nodes(self):
        """Wait until each node is ready, and knows that all are alive."""
        for node in self.nodes:
            await until(partial(self._is_ready, node), every_s=0.2)

    async def _is_ready(self, node):
        logs = self.folder.glob(f"{node.name}.*.log")
        assert all(one.running for one in self._programs[node]), [log.read_text() for log in logs]
        if (await self.admin(node, "/v1/members")).count('"status":"alive"') < len(self.nodes):
            return False
        return await self.fetch(node, f"https://{node.address}/v1/ready") == "ready\n"

    def _node_settings(self, machine):
        return {
            "node_name": machine.name,
            "node_zone": machine.zone,
            "node_region": machine.region,
            "node_capacity": 100,
            "node_state_path": self.folder / f"{machine.name}.state",
            "gossip_bind": f"{machine.address}:{GOSSIP_PORT}",
            "gossip_seeds": ",".join(f"{one.address}:{GOSSIP_PORT}" for one in self.nodes),
            "gossip_keys_file": self.folder / "secret",
            "admin_bind": f"{machine.address}:{ADMIN_PORT}",
            "admin_token_file": self.folder / "secret",
            "public_bind": f"0.0.0.0:{PUBLIC_PORT}",
            "public_advertise": f"https://{machine.address}",
            "public_zone_advertise": zone_url(machine.zone),
            "public_agent_bind": f"{machine.address}:{AGENT_PORT}",
            "public_tls_cert_file": self._cert_file,
            "public_tls_key_file": self._key_file,
            "public_tls_ca_file": self.ca_file,
            "cache_origin": self.origin.url,
            "prewarm_enabled": "false",  # so that a request reaches the origin while the player waits for it
        }

    async def _write_config(self, machine, program, *flags):
        file = self.folder / f"{machine.name}.{program}.conf"
        result = await run_edge("failover-config", program, *flags, f"--to={file}")
        assert result.exit_code == 0, result.output
        return file


@asynccontextmanager
async def run_data_centre(folder, machines, floating=(), round_trip_s=ROUND_TRIP_S):
    """Machines on one layer-2 segment, the origin, and a host for viewers."""
    (folder / "secret").touch(0o600)
    (folder / "secret").write_text((await run_edge("keygen")).stdout)
    with run_network((*machines, ORIGIN, VIEWERS), (ADMIN_PORT,)) as network, ExitStack() as stack:
        network.join_segment(machines, floating)
        for ends in (((VIEWERS,), (*machines, *floating)), ((*machines, *floating), (VIEWERS,))):
            network.delay(*ends, 1000 * round_trip_s / 2)
        centre = DataCentre(network, folder, stack, floating)
        centre.certify(machines)
        for machine in machines:  # otherwise `send_only` would see a whole segment as one packet
            await centre.run(machine, "ip", "link", "set", "eth0", "gso_max_segs", "4")
        async with _serving(centre.origin.app, _listen(network, ORIGIN, ORIGIN_PORT)):
            yield centre


@asynccontextmanager
async def _serving(app, listener):
    """Run a web server. A connection with unsent bytes for a machine without power closes only if it is aborted."""
    transports = set()

    async def remember_transport(request, _response):
        transports.add(request.transport)

    app.on_response_prepare.append(remember_transport)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.SockSite(runner, listener).start()
        yield
    finally:
        await runner.cleanup()
        for transport in transports:
            if transport and transport.get_write_buffer_size():
                transport.abort()
        await asyncio.sleep(0)


def _listen(network, machine, port):
    """A socket that listens on a machine, for a server in this process."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        command = [sys.executable, "-c", _SEND_LISTENER, machine.address, str(port)]
        subprocess.run(
            [*network.command_prefix(machine), *command], stdin=theirs, check=True, timeout=PATIENCE_S
        )
        return socket.socket(fileno=socket.recv_fds(ours, 1, 1)[1][0])
