"""Ports of this machine that lead into the cluster."""

from __future__ import annotations

import itertools
import socket
import subprocess
import sys
import time
from typing import Any, NamedTuple

from trial.cluster import COMPONENT, RELEASE, Cluster
from trial.commands import TrialError

HOST = "127.0.0.1"
PORTS = {"stream": 30080, "live page": 7701, "Grafana": 3000}  # or free ones
POD_TARGETS = {"stream": ("proxy", 8080), "live page": ("node", 7701)}  # component and port in the cluster
GRAFANA_PORT = 3000


class Target(NamedTuple):
    """Where a port of this machine leads."""

    name: str  # for kubectl
    port: int
    uid: str = ""  # of a pod: its replacement has the same name


class Forwards:
    """Keeps a `kubectl port-forward` running for each port. NodePorts are out of reach with some drivers."""

    def __init__(self, cluster: Cluster, ports: dict[str, int]) -> None:
        self._cluster = cluster
        self._ports = ports
        self._log = cluster.kubeconfig.with_suffix(".log")
        self._targets: dict[int, Target] = {}
        self._running: dict[int, tuple[Target, subprocess.Popen[bytes]]] = {}
        self._log.write_bytes(b"")

    def update(self) -> None:
        """Follow the pods, and restart the forwards that have ended."""
        try:
            self._targets = self._find_targets()
        except TrialError as error:
            print(f"cannot list the pods; trying again: {error}", file=sys.stderr)
        for port, (target, process) in list(self._running.items()):
            if process.poll() is not None or self._targets.get(port) != target:
                self._stop(port)
        for port in self._targets.keys() - self._running.keys():
            target = self._targets[port]
            words = ("port-forward", f"--address={HOST}", target.name, f"{port}:{target.port}")
            with self._log.open("ab") as log:
                process = subprocess.Popen(
                    [*self._cluster.kubectl, *words],
                    stdout=subprocess.DEVNULL,
                    stderr=log,
                )
            self._running[port] = (target, process)

    def wait_until_open(self) -> None:
        """Wait until all ports accept connections."""
        deadline = time.monotonic() + 60
        while closed := [port for port in self._ports.values() if not is_open(port)]:
            if time.monotonic() > deadline:
                raise TrialError(f"kubectl does not forward port {min(closed)}; see {self._log}")
            self.update()
            time.sleep(0.5)

    def close(self) -> None:
        """End all forwards."""
        for port in list(self._running):
            self._stop(port)

    def _stop(self, port: int) -> None:
        _, process = self._running.pop(port)
        process.kill()
        process.wait()

    def _find_targets(self) -> dict[int, Target]:
        pods = self._cluster.list_all("pods", f"app.kubernetes.io/instance={RELEASE}")
        targets = {}
        for name, (component, remote) in POD_TARGETS.items():
            ready = [
                Target(f"pod/{pod['metadata']['name']}", remote, pod["metadata"]["uid"])
                for pod in pods
                if pod["metadata"]["labels"].get(COMPONENT) == component and is_ready(pod)
            ]
            port = self._ports[name]
            if ready:  # stay with a pod as long as it is ready
                targets[port] = self._targets[port] if self._targets.get(port) in ready else ready[0]
        if "Grafana" in self._ports:
            targets[self._ports["Grafana"]] = Target(f"service/{RELEASE}-grafana", GRAFANA_PORT)
        return targets


def is_ready(pod: dict[str, Any]) -> bool:
    """Whether a pod is ready, and not being deleted."""
    conditions = {one["type"]: one["status"] for one in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def is_open(port: int) -> bool:
    """Whether a program listens at a port of this machine."""
    with socket.socket() as sock:
        sock.settimeout(1)
        return sock.connect_ex((HOST, port)) == 0


def choose_ports() -> dict[str, int]:
    """The ports for `PORTS`."""
    ports = dict(PORTS)
    for name, port in PORTS.items():
        if is_open(port):
            ports[name] = next(other for other in itertools.count(port + 1) if not is_open(other))
            print(f"{name}: port {port} is in use, taking {ports[name]}")
    return ports
