"""By how much a cache exceeds its size limit when far more data passes through it than fits (`serve.churn`)."""

import os
import re
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Self

from loadtest.checks.bench.http_load import run_wrk
from loadtest.checks.bench.rows import Row
from loadtest.checks.bench.servers import run_server
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import run_nodes

TOTAL_BYTES = 10_000_000_000
_LIMIT_BYTES = 200_000_000
_BODY_BYTES = 500_000  # two seconds of 2 Mbit/s
_NGINX_FILL_BYTES_S = 2_000_000  # what nginx may store a second once it is full
_NGINX_CLEANUP_S = 11  # its cache manager pauses for 10 s after a cleanup, which may take 1 s
_CONNECTIONS = 32
_RUN_S = 10
_SAMPLE_EVERY_S = 0.2
_REQUESTS = re.compile(r"(\d+) requests in ")
_SCRIPT = f"""
local number
function init(args) number = tonumber(args[1]) end
function request()
  number = number + 1
  return wrk.format("GET", "/churn/" .. number .. "/{_BODY_BYTES}.mp4")
end
"""


class FolderSize:
    """Samples the size of a folder all the time while its context lasts."""

    def __init__(self, folder: Path) -> None:
        self.max_bytes = 0
        self._folder = folder
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(10)

    def _run(self) -> None:
        while not self._stop.wait(_SAMPLE_EVERY_S):
            self.max_bytes = max(self.max_bytes, self._measure())

    def _measure(self) -> int:
        total = 0
        for folder, _, names in os.walk(self._folder):
            for name in names:
                try:
                    total += os.stat(os.path.join(folder, name)).st_size  # noqa: PTH116, PTH118  # pathlib is slow
                except FileNotFoundError:
                    continue  # deleted meanwhile
        return total


def churn() -> Iterator[Row]:
    """`serve.churn`: both backends, one after the other."""
    embedded = {"cache.disk_path": "{folder}/cache", "cache.disk_max_bytes": str(_LIMIT_BYTES)}
    nginx = {"nginx.max_bytes": str(_LIMIT_BYTES), "nginx.fill_bytes_s": str(_NGINX_FILL_BYTES_S)}
    nginx_excess = 100 * _NGINX_CLEANUP_S * _NGINX_FILL_BYTES_S / _LIMIT_BYTES
    for backend, settings, folder, target in (
        ("embedded", embedded, "cache/objects", 1.0),
        ("nginx", nginx, "cache", nginx_excess + 1),
    ):
        node_settings = {"node.name": "bench", "cache.backend": backend, **settings}
        with run_server("plain_aiohttp") as origin, run_nodes(origin, [node_settings]) as (node,):
            max_bytes = _fill(node.public_url, node.folder / folder)
        excess = 100 * (max_bytes - _LIMIT_BYTES) / _LIMIT_BYTES
        subject = f"{TOTAL_BYTES / 1e9:.0f} GB through a cache of {_LIMIT_BYTES / 1e6:.0f} MB, {backend}"
        text = f"{subject}: largest size above the limit"
        yield Row(f"serve.churn.{backend}.overshoot", text, excess, "%", target)


def _fill(url: str, folder: Path) -> int:
    """Request new objects until `TOTAL_BYTES` have passed; return the largest size of the folder."""
    wait_until_served(f"{url}/churn/0/{_BODY_BYTES}.mp4")
    next_number, fills = 1, 0
    with tempfile.NamedTemporaryFile("w", suffix=".lua") as script, FolderSize(folder) as size:
        script.write(_SCRIPT)
        script.flush()
        while fills * _BODY_BYTES < TOTAL_BYTES:
            options = (f"-c{_CONNECTIONS}", f"-d{_RUN_S}s", "--timeout=20s", "-s", script.name, url)
            requests = _REQUESTS.search(run_wrk(url, *options, "--", str(next_number)))
            assert requests, "wrk prints the number of requests"
            fills += int(requests[1])
            next_number += int(requests[1]) + 2 * _CONNECTIONS  # wrk does not count unfinished requests
    return size.max_bytes
