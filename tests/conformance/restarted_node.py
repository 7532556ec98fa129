"""A node in another process that is killed and restarted with the same folder."""

import asyncio
import sys
import time
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp

from edge.demo.reserved_ports import reserve_ports
from http_client import Viewer
from loadtest.load.nodes.program import flags_of
from nginx.site import Site, cached_files
from wait import PATIENCE_S, until


class RestartedNode:
    """A node with the embedded backend and a disk, or with nginx, which is killed as well."""

    def __init__(self, backend, folder, origin, http):
        self.site = Site(folder / "shared", origin, http) if backend == "nginx" else None
        public, admin = reserve_ports(2)
        embedded = {"node__name": "pune", "node__drain_s": "0", "cache__origin": origin}
        embedded |= {"public__bind": f"127.0.0.1:{public}", "cache__disk_path": str(folder / "disk")}
        settings = self.site.settings if self.site else embedded
        self.url = self.site.url if self.site else f"http://127.0.0.1:{public}"
        self._settings = {**settings, "gossip__bind": "127.0.0.1:0", "admin__bind": f"127.0.0.1:{admin}"}
        self._ready_url = f"http://127.0.0.1:{admin}/readyz"
        self._folder = folder
        self._http = http

    @asynccontextmanager
    async def run(self):
        """Run the node until the end of the context, then kill it with SIGKILL.

        Yields the seconds from its start until it was ready, without the time in which it waited for a processor.
        """
        started_at = time.monotonic()
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "edge", "run", *flags_of(self._settings))
        )
        try:
            if self.site:
                await self.site.start_nginx()
            async with asyncio.timeout(PATIENCE_S):
                while not await self._is_ready():
                    await asyncio.sleep(0.01)
            yield time.monotonic() - started_at - _waited_s(process.pid)
        finally:
            process.kill()
            if self.site:
                await self.site.kill_nginx()
            async with asyncio.timeout(PATIENCE_S):
                await process.wait()

    async def get(self, path):
        """Send a request as a viewer."""
        return await Viewer(self._http, self.url).get(path)

    def stored(self):
        """Number of complete files."""
        if self.site:
            return sum("." not in file.name for file in cached_files(self.site.folder))
        return sum(file.is_file() for file in (self._folder / "disk/objects").rglob("*"))

    async def wait_for_write(self):
        """Wait until another file is complete."""
        before = self.stored()
        await until(lambda: self.stored() > before)

    async def _is_ready(self):
        try:
            async with self._http.get(self._ready_url) as answer:
                return answer.status == 200
        except aiohttp.ClientError:
            return False


def _waited_s(pid):
    """Seconds for which a process was runnable but not running (Linux: sched-stats.rst)."""
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[1]) / 1e9
