"""Runs Prometheus next to a running demo, with the files of `edge monitoring`."""

import asyncio
import shutil
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aiohttp
from yarl import URL

from edge import monitoring
from edge.cli.monitoring import admin_urls
from edge.model import ConfigError

PORT = 9090
_READY_WITHIN_S = 30.0
_END_WITHIN_S = 10.0
_LOG_LINES = 5  # of Prometheus, in an error message


@dataclass(frozen=True, slots=True)
class Seen:
    """The cluster as one node reports it."""

    cluster: str
    admins: dict[str, str]  # URL of each member's admin port, by name


@dataclass(frozen=True, slots=True)
class Settings:
    """How to run Prometheus."""

    folder: Path  # for its configuration, data and log
    port: int = PORT
    every_s: int = 5  # scrape interval, seconds
    flags: tuple[str, ...] = ()


class Prometheus:
    """A client of a running Prometheus."""

    def __init__(self, http: aiohttp.ClientSession, url: str) -> None:
        self._http = http
        self.url = url

    async def ask(self, expression: str, at_s: float | None = None) -> list[dict[str, Any]]:
        """The result of a query, now or at a Unix time; an invalid one raises an AssertionError with the reason."""
        fields = {"query": expression} | ({"time": f"{at_s:.3f}"} if at_s else {})
        answer = await self._get(URL(f"{self.url}/api/v1/query").with_query(fields))
        assert answer["status"] == "success", f"{expression}: {answer.get('error')}"
        return list(answer["data"]["result"])

    async def rules(self) -> list[dict[str, Any]]:
        """The alerts and their states."""
        answer = await self._get(URL(f"{self.url}/api/v1/rules"))
        return [rule for group in answer["data"]["groups"] for rule in group["rules"]]

    async def _get(self, url: URL) -> dict[str, Any]:
        async with self._http.get(url) as response:
            found: dict[str, Any] = await response.json()
            return found


def port_for(wanted: int) -> int:
    """The wanted port; if that is 0, `PORT` or any free port.

    Debian's package starts its own Prometheus on `PORT`.

    Raises:
        ConfigError: the wanted port is in use.
    """
    for port in (wanted,) if wanted else (PORT, 0):
        with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as sock, suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            sock.bind(("127.0.0.1", port))
            return int(sock.getsockname()[1])
    raise ConfigError(
        "--port", f"port {wanted} on 127.0.0.1 is in use", "choose another, or leave --port out"
    )


async def seen_by(http: aiohttp.ClientSession, admin: str) -> Seen:
    """The cluster of the node at an admin URL.

    Raises:
        ConfigError: no node answers there.
    """
    try:
        async with http.get(f"{admin}/v1/view") as response:
            view = await response.json()
            return Seen(view["cluster"], admin_urls(view))
    except aiohttp.ClientError, TimeoutError, OSError, ValueError, KeyError, TypeError:
        raise ConfigError(
            "--admin",
            f"no demo node answers at {admin}",
            "start the demo with `make run`, or pass the URL of its live page: make monitoring ARGS='--admin URL'",
        ) from None


@asynccontextmanager
async def started(
    http: aiohttp.ClientSession, seen: Seen, settings: Settings
) -> AsyncIterator[tuple[Prometheus, asyncio.subprocess.Process]]:
    """Run Prometheus for the duration of the context, and wait until it is ready.

    Raises:
        ConfigError: it is not installed or does not start; the message has the end of its log.
    """
    program = shutil.which("prometheus")
    if program is None:
        raise ConfigError(
            "prometheus", "is not installed", "on Debian and Ubuntu: apt-get install prometheus"
        )
    folder, url = settings.folder, f"http://127.0.0.1:{settings.port}"
    (folder / monitoring.ALERTS_FILE).write_text(monitoring.alert_rules(), "utf-8")
    config = folder / monitoring.PROMETHEUS_FILE
    config.write_text(monitoring.prometheus_config(seen.admins, interval_s=settings.every_s), "utf-8")
    with (folder / "prometheus.log").open("wb") as log:
        process = await asyncio.create_subprocess_exec(
            program,
            f"--config.file={config}",
            f"--storage.tsdb.path={folder / 'data'}",
            "--storage.tsdb.retention.size=512MB",
            f"--web.listen-address=127.0.0.1:{settings.port}",
            *settings.flags,
            stdout=log,
            stderr=log,
            start_new_session=True,  # Ctrl-C must reach only the parent, which then stops Prometheus
        )
    try:
        await _ready(http, url, process, folder)
        yield Prometheus(http, url), process
    finally:
        await _ended(process)


async def _ready(
    http: aiohttp.ClientSession, url: str, process: asyncio.subprocess.Process, folder: Path
) -> None:
    for _ in range(int(_READY_WITHIN_S / 0.1)):
        if process.returncode is not None:
            break
        with suppress(aiohttp.ClientError, TimeoutError):
            async with http.get(f"{url}/-/ready") as response:
                if response.status == 200:
                    return
        await asyncio.sleep(0.1)
    log = (folder / "prometheus.log").read_text("utf-8", "replace").splitlines()[-_LOG_LINES:]
    raise ConfigError("prometheus", f"does not answer at {url}", "its log ends with:\n" + "\n".join(log))


async def _ended(process: asyncio.subprocess.Process) -> None:
    if process.returncode is not None:
        return
    process.terminate()
    try:
        await asyncio.wait_for(process.wait(), _END_WITHIN_S)
    except TimeoutError:
        process.kill()
        await process.wait()
