"""Samples memory, descriptors, processor time and metrics of a cluster's processes."""

import csv
import time
from pathlib import Path

import aiohttp
import psutil
from prometheus_client.parser import text_string_to_metric_families

from loadtest.checks.soak.verdict import Sample
from loadtest.load.nodes.cluster import LoopbackCluster

SAMPLES_FILE = "samples.csv"
_METRICS = (  # that could explain more memory
    "edge_cache_stored_bytes",
    "edge_cache_stored_objects",
    "edge_gossip_durable_events",
    "edge_gossip_sessions",
    "edge_members",
    "edge_streams",
)
_COLUMNS = ("at_s", "node", "life", "own_bytes", "pss_bytes", "rss_bytes", "files", "cpu_s", *_METRICS)


class Sampler:
    """Takes samples, and writes each to a file at once; `unanswered` counts failed requests for metrics."""

    def __init__(self, file: Path) -> None:
        self.samples: list[Sample] = []
        self.unanswered = 0
        self._file = file
        self._pids: dict[str, int] = {}
        self._lives: dict[str, int] = {}
        self._start = time.monotonic()
        with file.open("w", newline="") as opened:
            csv.writer(opened).writerow(_COLUMNS)

    async def sample(self, cluster: LoopbackCluster, session: aiohttp.ClientSession) -> None:
        """Take a sample of each process of a cluster."""
        for node in cluster.nodes:
            self.add(node.name, node.process.pid, await self._metrics(session, node.admin_url))
        self.add("origin", cluster.origin.pid, {})

    def add(self, name: str, pid: int, metrics: dict[str, float]) -> None:
        """Take a sample of a process, if it runs."""
        if sample := self._sample(name, pid, metrics):
            self.samples.append(sample)
            with self._file.open("a", newline="") as opened:
                csv.writer(opened).writerow(_row(sample))

    def _sample(self, name: str, pid: int, metrics: dict[str, float]) -> Sample | None:
        """None if the process has ended."""
        try:
            process = psutil.Process(pid)
            with process.oneshot():
                memory, cpu, files = process.memory_full_info(), process.cpu_times(), process.num_fds()
        except psutil.Error:
            return None
        if not memory.uss:  # a zombie
            return None
        if self._pids.setdefault(name, pid) != pid:
            self._pids[name] = pid
            self._lives[name] = self._lives.get(name, 0) + 1
        at_s, life, cpu_s = time.monotonic() - self._start, self._lives.get(name, 0), cpu.user + cpu.system
        return Sample(at_s, name, life, memory.uss, memory.pss, memory.rss, files, cpu_s, metrics)

    async def _metrics(self, session: aiohttp.ClientSession, admin_url: str) -> dict[str, float]:
        try:
            async with session.get(f"{admin_url}/metrics") as response:
                text = await response.text()
        except aiohttp.ClientError, TimeoutError, OSError:
            self.unanswered += 1
            return {}
        values = dict.fromkeys(_METRICS, 0.0)
        for family in text_string_to_metric_families(text):
            for one in family.samples:
                if one.name in values:
                    values[one.name] += one.value
        return values


def _row(one: Sample) -> list[object]:
    memory = one.own_bytes, one.pss_bytes, one.rss_bytes
    metrics = (one.metrics.get(name, "") for name in _METRICS)
    return [round(one.at_s, 1), one.node, one.life, *memory, one.files, round(one.cpu_s, 2), *metrics]
