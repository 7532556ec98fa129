"""Viewers get BBR from servers without NET_ADMIN, on a host whose default is reno. `edge doctor` reports it."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack

import pytest

from edge.failover.haproxy import haproxy_config
from edge.hosts.rendering import SAMPLES, SYSCTL
from needs import needs
from programs import Process
from wait import PATIENCE_S, until

pytestmark = [
    needs("ip", "setpriv", "sysctl", "curl", "nginx", "haproxy"),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

EDGE = (sys.executable, "-m", "edge")
# The kernel refuses this name just as it refuses bbr without the module.
EDGE_WITHOUT_MODULE = (
    sys.executable,
    "-c",
    "import runpy, edge.net.congestion as c; c.BBR = 'missing'; runpy.run_module('edge', run_name='__main__')",
)
NODE = "http://10.0.0.1:7780"
PROXY = "http://10.0.0.1:8080"


class Hosts:
    """Two network namespaces, `server` and `viewer`."""

    def __init__(self, folder, undo):
        self._folder = folder
        self._undo = undo
        self._names = {host: f"bbr-{host}-{os.getpid()}" for host in ("server", "viewer")}
        for name in self._names.values():
            subprocess.run(["ip", "netns", "add", name], check=True)
            undo.callback(subprocess.run, ["ip", "netns", "delete", name], check=True)
        self.run("server", "sh", "-c", f"ip link add eth0 type veth peer eth0 netns {self._names['viewer']}")
        for number, host in enumerate(self._names, 1):
            script = f"""
                sysctl net.ipv4.tcp_congestion_control=reno
                ip link set lo up
                ip link set eth0 up
                ip address add 10.0.0.{number}/24 dev eth0
                ip address add fd00::{number}/64 dev eth0 nodad"""
            self.run(host, "sh", "-ec", script)

    def run(self, host, *command, check=True):
        command = ("ip", "netns", "exec", self._names[host], *command)
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=check).stdout

    def start(self, name, *command):
        prefix = ("ip", "netns", "exec", self._names["server"], "setpriv", "--bounding-set=-net_admin")
        process = Process(name, self._folder, *prefix, *command)
        self._undo.callback(process.stop)
        return process

    async def start_node(self, backend, *flags, edge=EDGE):
        """Its processes, with nginx last."""
        self.flags = ("--node-name=pune", "--node-drain-s=0", "--public-bind=[::]:7780", *flags)
        self.flags += (f"--public-advertise={NODE}", f"--cache-backend={backend}")
        self.flags += (f"--nginx-folder={self._folder}/nginx", "--nginx-user=root")
        commands = ("run", "nginx") if backend == "nginx" else ("run",)
        processes = [self.start(command, *edge, command, *self.flags) for command in commands]
        await until(self.echo, every_s=0.1)
        return processes

    def echo(self, url=NODE, *options):
        text = self.run("viewer", "curl", "-f", "--noproxy", "*", *options, f"{url}/v1/echo", check=False)
        return text and json.loads(text)

    def doctor(self, host, url):
        """The finding about transport, in one line."""
        text = self.run(host, *EDGE, "doctor", "-o", "json", f"{url}/live/main.m3u8", check=False)
        finding, *_ = (
            finding
            for finding in json.loads(text)["findings"]
            if finding["topic"] == "transport" and url in finding["text"]
        )
        return f"{finding['level']}: {finding['text']}"


@pytest.fixture
def hosts(tmp_path):
    with ExitStack() as undo:
        yield Hosts(tmp_path, undo)


async def test_node_uses_bbr(hosts):
    await hosts.start_node("embedded")
    assert hosts.echo("http://[fd00::1]:7780", "-H", "Edge-Connection: x")["congestion_control"] == "bbr"
    assert hosts.doctor("viewer", NODE) == f"ok: {NODE} sends to this machine with bbr."
    # A route overrides the listener, so only the accepted socket can show it.
    hosts.run("server", "sh", "-c", "ip route add 10.0.0.2 dev eth0 congctl reno")
    assert hosts.echo()["congestion_control"] == "reno"


async def test_nginx_keeps_bbr_across_a_reload_and_is_the_only_owner_of_its_port(hosts, tmp_path):
    _, script = await hosts.start_node("nginx")
    assert hosts.echo()["congestion_control"] == "bbr"
    pid = int((tmp_path / "nginx/nginx.pid").read_text())
    master = next(child for child in script.popen.children() if child.pid == pid)
    workers = {child for child in master.children() if "worker" in " ".join(child.cmdline())}
    assert workers
    master.send_signal(signal.SIGHUP)
    await until(lambda: not workers & set(master.children()))
    for url in (NODE, "http://[fd00::1]:7780"):
        assert hosts.echo(url, "-H", "Edge-Connection: x")["congestion_control"] == "bbr"
    listeners = hosts.run("server", "ss", "-Hltnp", "sport = 7780")
    assert [line.split()[2] for line in listeners.splitlines()] == ["4096"] * 2
    assert '"nginx"' in listeners
    assert '"sh"' not in listeners


@pytest.mark.nightly
async def test_nginx_has_bbr_after_a_restart(hosts):
    _, script = await hosts.start_node("nginx")
    assert await asyncio.to_thread(script.stop) == 0
    hosts.start("second", *EDGE, "nginx", *hosts.flags)
    assert (await until(hosts.echo, every_s=0.1))["congestion_control"] == "bbr"


@pytest.mark.nightly
@pytest.mark.parametrize("backend", ["embedded", "nginx"])
async def test_host_that_refuses_bbr_gives_one_warning_and_serves(hosts, backend):
    processes = await hosts.start_node(backend, edge=EDGE_WITHOUT_MODULE)
    assert hosts.doctor("viewer", NODE).startswith(f"warning: {NODE} sends to this machine with reno.")
    assert sum(process.output.count("the host refuses BBR") for process in processes) == 1


@pytest.mark.nightly
@pytest.mark.parametrize("trusted", ["10.0.0.1", "10.0.0.9"])
async def test_haproxy_gets_bbr_from_the_sysctl_and_is_not_mistaken_for_the_node(hosts, tmp_path, trusted):
    await hosts.start_node("embedded", f"--routing-trusted-proxies={trusted}")
    (tmp_path / "haproxy.cfg").write_text(haproxy_config([NODE], bind="0.0.0.0:8080"))
    hosts.start("haproxy", "haproxy", "-n", "100", "-f", tmp_path / "haproxy.cfg")
    await until(lambda: hosts.echo(PROXY), every_s=0.1)
    assert "is not known, because a proxy accepts the connection" in hosts.doctor("viewer", PROXY)
    assert "with reno" in hosts.doctor("server", PROXY)
    hosts.run("server", "sysctl", "--load", SAMPLES / SYSCTL)
    assert "with bbr" in hosts.doctor("server", PROXY)
