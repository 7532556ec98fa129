"""How many processes and connections a node gets, and how many viewers its machine is likely to serve.

The sizes follow `node.capacity` if that is set, and otherwise the cores and the memory. A container without a limit of
CPU sees all cores of a large machine, so its memory decides. The figures for one viewer are rounded from the
benchmarks `serve.viewers`.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from edge.config import Config

WORKERS_MAX = 16
CONNECTIONS_HIGH = 0.9  # share of the limit at which connections are short; nginx then closes idle ones
# With nginx. Viewers of low-latency HLS cost most, so the numbers of processes are enough for them.
_VIEWERS_PER_NGINX_WORKER = 250
_VIEWERS_PER_WORKER = 2000
_CORES_PER_WORKER = 2
_CONNECTIONS_PER_VIEWER = 2  # with HTTP/1.1, for video and audio
# As a factor: held requests have a second connection, and nginx's workers get unequal shares.
_CONNECTIONS_SPARE = 3
_CONNECTIONS_MIN = 16_384
_EMBEDDED_CONNECTIONS_MAX = 65_536
_FILES_PER_CONNECTION = 1.25  # one that sends a stored object has its file open
# No machine does better than this, whatever the streams are.
_VIEWERS_PER_CORE_MAX = 20_000
_EMBEDDED_VIEWERS_MAX = 10_000
_VIEWER_BYTES = 8 * 1024
_TLS_VIEWER_BYTES = 48 * 1024
# Without `node.capacity`
_SIZED_VIEWERS_PER_CORE = 5000  # of a light stream
_WORKER_BYTES = 512 << 20  # for a worker process and its viewers, with the buffers of their sockets
_NGINX_WORKER_BYTES = 128 << 20
_CONNECTION_BYTES = 8 * 1024
_TLS_CONNECTION_BYTES = 32 * 1024
# Viewers at 2 Mb/s for each core, without and with TLS, on a usual server.
_USUAL_VIEWERS = {"nginx": (1300, 550), "embedded": (1000, 400)}
_ESTIMATE_MIN = 100
_ESTIMATE_MAX = 32_000  # they need 64 Gb/s, so more cores rarely help


@dataclass(frozen=True, slots=True)
class Machine:
    """What a process may use."""

    cores: float
    memory_bytes: int
    open_files: int


@dataclass(frozen=True, slots=True)
class NginxSizing:
    """The sizes in nginx's configuration."""

    nginx_workers: int
    workers: int  # processes of the node that answer nginx
    connections: int  # of each of nginx's workers
    open_files: int  # of each of nginx's workers


def sized_viewers(config: Config, machine: Machine) -> int:
    """For how many viewers the connections and tables of a node are made. It is no limit for admission."""
    if config.node.capacity is not None:
        return config.node.capacity
    by_memory = _VIEWERS_PER_WORKER * machine.memory_bytes // _WORKER_BYTES
    return min(_SIZED_VIEWERS_PER_CORE * math.ceil(machine.cores), by_memory)


def estimate_viewers(config: Config, machine: Machine) -> int:
    """How many viewers of a usual stream a machine serves. A node without `node.capacity` reports this at first."""
    processes = size_nginx(config, machine).nginx_workers if config.cache.backend == "nginx" else 1
    per_core = _USUAL_VIEWERS[config.cache.backend][bool(config.public.tls_cert_file)]
    by_cores = int(per_core * min(machine.cores, processes))
    possible, _ = min(_limits(config, machine))
    return max(_ESTIMATE_MIN, min(by_cores, sized_viewers(config, machine), possible, _ESTIMATE_MAX))


def size_nginx(config: Config, machine: Machine) -> NginxSizing:
    """The sizes for a node, as far as nginx's machine allows them."""
    viewers = sized_viewers(config, machine)
    cores = math.ceil(machine.cores)
    if config.node.capacity is None:
        nginx_workers = machine.memory_bytes // _NGINX_WORKER_BYTES
        workers = machine.memory_bytes // _WORKER_BYTES
    else:
        nginx_workers = math.ceil(viewers / _VIEWERS_PER_NGINX_WORKER)
        workers = math.ceil(viewers / _VIEWERS_PER_WORKER)
    nginx_workers = config.nginx.workers or min(cores, max(2, nginx_workers))
    workers = config.node.workers or min(math.ceil(cores / _CORES_PER_WORKER), workers, WORKERS_MAX)
    wanted = max(_CONNECTIONS_MIN, _CONNECTIONS_SPARE * _CONNECTIONS_PER_VIEWER * viewers // nginx_workers)
    if in_memory := connections_in_memory(config, machine):
        wanted = min(wanted, in_memory // nginx_workers)
    open_files = min(machine.open_files, int(_FILES_PER_CONNECTION * wanted))
    return NginxSizing(nginx_workers, max(1, workers), int(open_files / _FILES_PER_CONNECTION), open_files)


def connections_in_memory(config: Config, machine: Machine) -> int | None:
    """For how many connections a node has memory; None if `node.capacity` limits its viewers instead."""
    if config.node.capacity is not None:
        return None
    return machine.memory_bytes // (
        _TLS_CONNECTION_BYTES if config.public.tls_cert_file else _CONNECTION_BYTES
    )


def embedded_connections(machine: Machine) -> int:
    """How many connections of viewers a node without nginx accepts. Half of the open files remain for other uses."""
    return min(_EMBEDDED_CONNECTIONS_MAX, machine.open_files // 2)


def capacity_warning(config: Config, machine: Machine) -> str:
    """Why the process that has the viewers' connections cannot reach `node.capacity` on a machine; empty if it may."""
    viewers, reason = min(_limits(config, machine))
    if viewers >= (config.node.capacity or 0):
        return ""
    return f"node.capacity is {config.node.capacity}, but at most {viewers} viewers are possible: {reason}"


def _limits(config: Config, machine: Machine) -> Iterator[tuple[int, str]]:
    viewer_bytes = _TLS_VIEWER_BYTES if config.public.tls_cert_file else _VIEWER_BYTES
    memory = f"{machine.memory_bytes >> 20} MiB of memory hold no more connections; raise the limit"
    yield machine.memory_bytes // viewer_bytes, memory
    files = (
        f"a process may open only {machine.open_files} files; raise the hard limit (ulimit -Hn, LimitNOFILE)"
    )
    if config.cache.backend == "embedded":
        yield embedded_connections(machine) // _CONNECTIONS_PER_VIEWER, files
        cores = min(1.0, machine.cores)
        yield (
            int(_EMBEDDED_VIEWERS_MAX * cores),
            f"one process serves them, with {cores:g} core; set cache.backend = nginx",
        )
        return
    sizing = size_nginx(config, machine)
    yield sizing.nginx_workers * sizing.connections // _CONNECTIONS_PER_VIEWER, files
    cores = min(machine.cores, sizing.nginx_workers)
    setting = "nginx.workers" if cores < machine.cores else "the limit, or add nodes"
    yield int(_VIEWERS_PER_CORE_MAX * cores), f"nginx may use only {cores:g} cores; raise {setting}"
