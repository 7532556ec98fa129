"""How many processes and connections a node needs for its capacity, and whether its machine has enough for that.

The figures for one viewer are rounded from the benchmarks `serve.viewers`.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

from edge.config import Config

WORKERS_MAX = 16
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


def size_nginx(config: Config, machine: Machine) -> NginxSizing:
    """The sizes for the capacity of a node, as far as nginx's machine allows them."""
    viewers = config.node.capacity
    cores = math.ceil(machine.cores)
    nginx_workers = config.nginx.workers or min(cores, max(2, math.ceil(viewers / _VIEWERS_PER_NGINX_WORKER)))
    useful = min(math.ceil(cores / _CORES_PER_WORKER), math.ceil(viewers / _VIEWERS_PER_WORKER), WORKERS_MAX)
    workers = config.node.workers or useful
    wanted = max(_CONNECTIONS_MIN, _CONNECTIONS_SPARE * _CONNECTIONS_PER_VIEWER * viewers // nginx_workers)
    open_files = min(machine.open_files, int(_FILES_PER_CONNECTION * wanted))
    return NginxSizing(nginx_workers, max(1, workers), int(open_files / _FILES_PER_CONNECTION), open_files)


def embedded_connections(machine: Machine) -> int:
    """How many connections of viewers a node without nginx accepts. Half of the open files remain for other uses."""
    return min(_EMBEDDED_CONNECTIONS_MAX, machine.open_files // 2)


def capacity_warning(config: Config, machine: Machine) -> str:
    """Why the process that has the viewers' connections cannot reach `node.capacity` on a machine; empty if it may."""
    viewers, reason = min(_limits(config, machine))
    if viewers >= config.node.capacity:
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
