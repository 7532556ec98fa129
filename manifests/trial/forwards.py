"""Ports of this machine that lead into the cluster."""

from __future__ import annotations

import itertools
import socket
import subprocess
import sys
import time
from typing import NamedTuple

from trial.cluster import RELEASE, ZONES, Cluster
from trial.commands import TrialError

HOST = "127.0.0.1"
POD_PORTS = range(30000, 30010)  # by ordinal, as in kind-values.yaml
PORTS = {"stream": 30080, "live page": 7701, "Grafana": 3000}  # or free ones
PUBLIC_PORT, ADMIN_PORT, GRAFANA_PORT = 7780, 7701, 3000  # in the cluster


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
        while closed := [port for port in {*self._ports.values(), *self._targets} if not is_open(port)]:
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
        selector = f"app.kubernetes.io/instance={RELEASE},app.kubernetes.io/component=node"
        targets, ready = {}, []
        for pod in self._cluster.list_all("pods", selector):
            name, status = pod["metadata"]["name"], pod["status"]
            target = Target(f"pod/{name}", PUBLIC_PORT, pod["metadata"]["uid"])
            ordinal = int(name.rpartition("-")[2])
            # A pod takes viewers as soon as it listens, and until it has drained.
            if ordinal < len(POD_PORTS) and status["phase"] == "Running":
                targets[POD_PORTS[ordinal]] = target
            conditions = {one["type"]: one["status"] for one in status.get("conditions", [])}
            if conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]:
                ready.append(target)
        for name, remote in (("stream", PUBLIC_PORT), ("live page", ADMIN_PORT)):
            port, candidates = self._ports[name], [pod._replace(port=remote) for pod in ready]
            if candidates:  # stay with a pod as long as it is ready
                targets[port] = (
                    self._targets[port] if self._targets.get(port) in candidates else candidates[0]
                )
        if "Grafana" in self._ports:
            targets[self._ports["Grafana"]] = Target(f"service/{RELEASE}-grafana", GRAFANA_PORT)
        return targets


def is_open(port: int) -> bool:
    """Whether a program listens at a port of this machine."""
    with socket.socket() as sock:
        sock.settimeout(1)
        return sock.connect_ex((HOST, port)) == 0


def choose_ports() -> dict[str, int]:
    """The ports for `PORTS`. Those of the pods cannot change, because players are redirected to them."""
    if taken := [port for port in POD_PORTS[: len(ZONES)] if is_open(port)]:
        raise TrialError(
            f"port {taken[0]} is in use, and players need it to reach a pod; "
            "end the program that has it, such as an earlier run of this command"
        )
    ports = dict(PORTS)
    for name, port in PORTS.items():
        if is_open(port):
            ports[name] = next(other for other in itertools.count(port + 1) if not is_open(other))
            print(f"{name}: port {port} is in use, taking {ports[name]}")
    return ports
