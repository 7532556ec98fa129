"""A host that boots systemd in a container, and can lose power."""

import asyncio
import os
import sys
import sysconfig
import time
from contextlib import suppress
from pathlib import Path

import psutil

from edge.model import ConfigError
from loadtest.checks.match.commands import StepError, retry, run
from loadtest.checks.match.journal import INSTALLED
from loadtest.checks.match.topology import FLOATING
from loadtest.checks.match.wheels import ROOT
from loadtest.load.nodes.network import Host, Network
from loadtest.load.nodes.program import Program

SHARED = "/mnt/operator"  # where hosts see the operator's folder
_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# No package index can be reached, so the libraries are those of this process.
_PROVISION = """
# A Python from pyenv looks for its libpython in a home folder, which services cannot read.
find /mnt/python/lib -maxdepth 1 -name "libpython{version}.so.*" -exec ln -sft /usr/local/lib {{}} +
ldconfig
/mnt/python/bin/python{version} -m venv --without-pip /opt/edge
echo /mnt/libraries > /opt/edge/lib/python{version}/site-packages/libraries.pth
ln -sf /opt/edge/bin/edge /usr/local/bin/edge
ln -s /mnt/tools/haproxy3 /usr/haproxy3
cp /mnt/tools/bin/haproxy3 /usr/sbin/haproxy
ip route change $(ip route show default | sed "s/congctl cubic//")  # `edge tune-tcp` would keep that
# A node's memory grows until its caches are full, which would take longer than a match. Only then can a leak be seen.
for unit in edge edge-nginx; do
  mkdir -p /etc/systemd/system/$unit.service.d
  printf '[Service]\\nEnvironment=EDGE_CACHE_MEMORY_BYTES=16MiB EDGE_NGINX_MAX_BYTES=64MiB\\n' \\
    >/etc/systemd/system/$unit.service.d/small-caches.conf
done
"""
# Not the journal, nor the backups of passwd and the like.
_SNAPSHOT = """
find /etc /usr/local/sbin ! -name '*-' -printf '%p %u %m %l\\n'
find /etc /usr/local/sbin ! -name '*-' -type f -exec md5sum {} +
find /var/lib /var/cache /var/log /run /run/systemd/system /home -maxdepth 1 -name 'edge*'
ip route show default
sysctl net.ipv4.tcp_congestion_control
for unit in edge edge-nginx haproxy keepalived; do echo $unit $(systemctl is-active $unit); done
"""
_PIP = "/opt/edge/bin/python -m pip install --quiet --no-index --no-deps --force-reinstall"
_KILL_S = 10.0


class Machine:
    """One host of the cluster. Its commands and their output are appended to `log`."""

    def __init__(self, host: Host, network: Network, shared: Path, log: Path) -> None:
        self.host = host
        self.version = ""  # of the wheel that it has
        self._network = network
        self._log = log
        self._cgroup = _own_cgroup() / f"edge-match-{os.getpid()}-{host.name}"
        self._container: Program | None = None
        self._mounts = {
            SHARED: shared,
            "/mnt/python": sys.base_prefix,
            "/mnt/libraries": sysconfig.get_path("purelib"),
            "/mnt/tools": ROOT / "build/tools",
        }

    async def boot(self) -> None:
        """Switch it on, and wait until systemd has started the enabled services."""
        self._cgroup.mkdir()
        self._network.set_cable(self.host, plugged=True)
        script = ["sh", str(Path(__file__).with_name("boot.sh")), self.host.name, str(self._cgroup)]
        options = [f"--bind-ro={source}:{target}" for target, source in self._mounts.items()]
        self._container = Program(
            *self._network.router_prefix(), "unshare", "--mount", *script, *options, log=self._log
        )
        await retry(lambda: self.ask("systemctl is-active multi-user.target"), 0.5)

    async def provision(self) -> None:
        """Give it an empty virtual environment, HAProxy 3, and small caches."""
        await self.ask(_PROVISION.format(version=sysconfig.get_python_version()))

    async def install_wheel(self, version: str) -> None:
        """Install a version from the operator's folder, also below a node that runs."""
        await self.run(f"{_PIP} {SHARED}/{version}/*.whl")
        await self.ask(f"logger {INSTALLED}{version}")
        self.version = version

    async def snapshot(self) -> set[str]:
        """Lines that describe its files, users, routes and services."""
        return set((await self.ask(_SNAPSHOT)).splitlines())

    async def cut_power(self) -> None:
        """From now on it sends nothing, not even a reset. It forgets its connections and floating addresses."""
        self._network.set_cable(self.host, plugged=False)
        await asyncio.to_thread(self.destroy)
        prefix = self._network.command_prefix(self.host)
        await run(*prefix, "ss", "--kill", "--tcp")
        for floating in FLOATING:
            await run(*prefix, "ip", "address", "flush", "to", floating.address)

    def destroy(self) -> None:
        """Kill all its processes."""
        if self._container is None:
            return
        (self._cgroup / "cgroup.kill").write_text("1")
        self._container.kill()
        self._container = None
        deadline = time.monotonic() + _KILL_S
        while "populated 1" in (self._cgroup / "cgroup.events").read_text() and time.monotonic() < deadline:
            time.sleep(0.02)
        for folder, _, _ in os.walk(self._cgroup, topdown=False):
            Path(folder).rmdir()

    async def run(self, command: str) -> str:
        """As `ask`, for the commands of an operator, which are logged."""
        self._append(f"{time.strftime('%X')} $ {command}\n")
        output = await self.ask(command)
        self._append(output)
        return output

    async def ask(self, command: str) -> str:
        """The output of a command of root's shell; raises StepError if it fails."""
        init = self.main_pid("init.scope")
        if init is None:
            raise StepError(f"{self.host.name} does not run; see {self._log}")
        enter = ["nsenter", f"--target={init}", "--all", "env", "-i", "-C", "/root", _PATH, "LANG=C.UTF-8"]
        return await run(*enter, "sh", "-ec", command, name=f"{self.host.name}: {command}")

    def main_pid(self, cgroup: str) -> int | None:
        """The first process of a unit, such as `system.slice/edge.service`; None if it has none."""
        with suppress(OSError, psutil.Error):
            pids = [
                int(pid) for pid in (self._cgroup / "payload" / cgroup / "cgroup.procs").read_text().split()
            ]
            return next((pid for pid in pids if psutil.Process(pid).ppid() not in pids), None)
        return None

    def _append(self, text: str) -> None:
        with self._log.open("a", encoding="utf-8") as log:
            log.write(text)


def _own_cgroup() -> Path:
    for mount in psutil.disk_partitions(all=True):
        if mount.fstype == "cgroup2":
            return Path(mount.mountpoint, Path("/proc/self/cgroup").read_text().partition("0::/")[2].strip())
    raise ConfigError("match", "needs version 2 of cgroups", "use Linux 5.14 or later, with cgroup2 mounted")
