"""Starts a real nginx in front of a real node."""

import asyncio
import getpass
import os
import signal
import sys
import time
import weakref
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import aiohttp

from cluster import reserve_address
from edge.chart_files import NGINX_SCRIPT
from edge.cli.settings import load_settings
from edge.demo.reserved_ports import reserve_ports
from edge.nginx.backend import NginxBackend
from edge.nginx.config import render
from edge.nginx.launch import nginx_version
from edge.nginx.modules import for_build
from edge.nginx.workers.worker import Worker, WorkerFiles, run_worker
from http_client import Viewer
from loadtest.load.nodes.program import flags_of
from public.signing.signer import HOST
from wait import PATIENCE_S, until

TLS_FILES = ("public__tls_cert_file", "public__tls_key_file")
MPD = b'<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period id="1"/></MPD>'


class Site:
    """An nginx with its settings, a client, and a node in this process or in another one."""

    def __init__(self, folder, origin, http, **more):
        public, fill, status = reserve_ports(3)
        self.folder = folder
        self.url = f"http{'s' if 'public__tls_cert_file' in more else ''}://127.0.0.1:{public}"
        self.tls = True
        self.settings = {
            "node__name": "pune",
            "node__drain_s": "0",
            "node__workers": "2",
            "cache__backend": "nginx",
            "cache__origin": origin,
            "public__bind": f"127.0.0.1:{public}",
            "nginx__bind": f"127.0.0.1:{fill}",
            "nginx__status_bind": f"127.0.0.1:{status}",
            "nginx__folder": str(folder),
            "nginx__user": getpass.getuser(),
            "nginx__workers": "2",
            "nginx__disk_high": "0.99",
            **more,
        }
        self.status_url = f"http://127.0.0.1:{status}/status"
        self._http = http
        self.nginx = None

    async def start_nginx(self, *, by_script=False, **env):
        """Start nginx, directly or with the script that the chart uses."""
        path = self.folder.with_suffix(".conf")
        text = render(load_settings(None, self.settings))
        path.write_text(text if by_script else for_build(text, nginx_version()))
        if by_script:
            files = [self.settings[name] for name in TLS_FILES if name in self.settings]
            # If the tests are a background job of a shell, they and their children ignore these signals.
            command = [
                "env",
                "--default-signal=INT,QUIT",
                "/bin/sh",
                str(NGINX_SCRIPT),
                str(path),
                str(self.folder),
                *files,
            ]
        else:
            self.folder.mkdir(exist_ok=True)
            command = ["nginx", "-p", str(self.folder), "-c", str(path)]
        # With its own session, all its processes can be killed together.
        self.nginx = await asyncio.create_subprocess_exec(
            *command, env=os.environ | {"HANG_AFTER_S": str(PATIENCE_S)} | env, start_new_session=True
        )
        async with asyncio.timeout(PATIENCE_S):
            while not await self._is_up():
                await asyncio.sleep(0.02)

    async def stop_nginx(self, how=signal.SIGTERM):
        """Send a signal and wait for the end; kill the processes that remain."""
        if self.nginx is None:
            return
        try:
            if self.nginx.returncode is None:
                self.nginx.send_signal(how)
                async with asyncio.timeout(PATIENCE_S):
                    await self.nginx.wait()
        finally:
            await self.kill_nginx()

    async def kill_nginx(self):
        """Kill nginx and its workers with SIGKILL."""
        if self.nginx:
            with suppress(ProcessLookupError):
                os.killpg(self.nginx.pid, signal.SIGKILL)
            async with asyncio.timeout(PATIENCE_S):
                await self.nginx.wait()

    async def start_node(self, running):
        """Start a node in this process, and wait until it accepts viewers."""
        settings = dict(self.settings)
        node = await running.start(settings.pop("node__name"), **settings)
        await until(lambda: node.backend.recorded and nodes_for_viewers(node))
        return node

    @asynccontextmanager
    async def node_process(self):
        """Run a node in another process until the end of the context, then kill it with SIGKILL."""
        settings = {"gossip__bind": reserve_address(), "admin__bind": "127.0.0.1:0", **self.settings}
        flags = flags_of(settings)
        process = await asyncio.create_subprocess_exec(sys.executable, "-m", "edge", "run", *flags)
        try:
            async with asyncio.timeout(PATIENCE_S):
                while (await self.get("/v1/route")).status == 503:
                    await asyncio.sleep(0.05)
            await until(self.is_vouched)
            await flags_seen()
            yield process
        finally:
            with suppress(ProcessLookupError):
                process.kill()
            async with asyncio.timeout(PATIENCE_S):
                await process.wait()

    def is_vouched(self):
        """Whether a node lets nginx serve its cache."""
        return any(self.folder.glob("flags/vouched-*"))

    async def get(self, path, method="GET", **fields):
        """Send a request as a viewer."""
        return await Viewer(self._http, self.url, self.tls).get(path, method, **fields)

    async def _is_up(self):
        assert self.nginx.returncode is None, "nginx has ended"
        try:
            async with self._http.get(self.status_url) as answer:
                return answer.status == 200
        except aiohttp.ClientError:
            return False


class RecordedWorker(Worker):
    """In place of `Worker`, so that tests can look into it."""

    all = weakref.WeakSet()  # noqa: RUF012

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.all.add(self)


@asynccontextmanager
async def worker_task(_module, files):
    """In place of `child_process`: the same worker with the same sockets, as a task."""
    task = asyncio.create_task(run_worker(WorkerFiles.of([*map(os.dup, files)]), is_process=False))
    try:
        yield os.getpid()
    finally:
        await task


async def flags_seen():
    """Wait until nginx has forgotten which flags it has found, which it does when the second changes."""
    await asyncio.sleep(1.1 - time.time() % 1)


def viewers_of(node):
    """The names of a node's viewers, also those that its workers in this process know."""
    workers = workers_of(node) if node.serving.front else []
    known = [node.traffic.viewers, *(one._counter.traffic.viewers for one in workers)]
    return {name for viewers in known for name in viewers._viewers}


def workers_of(node):
    """The workers of a node that run in this process."""
    return [
        one for one in RecordedWorker.all if one._server.setup.session == backend(node).workers.setup.session
    ]


def caches_of(node):
    """The caches that have a node's objects, with either backend."""
    return [one._local.cache for one in workers_of(node)] if node.serving.front else [node.cache]


async def reported(node):
    """The node, once it has counted all that its workers in this process have done so far."""
    if node.serving.front:
        for worker in workers_of(node):
            worker._local.report_now()
        await node.backend.token_addresses(())  # the answers follow the reports
    return node


def fills_of(caches):
    return sum(len(cache.fills) for cache in caches)


def total(node, metric):
    """A counter of nginx or the workers, as far as they have reported it."""
    return backend(node).figures().totals[metric]


def not_stored(node):
    """The responses that nginx must not store, by reason, as far as the workers have reported them."""
    return backend(node).figures().reasons["nginx_answers_passed"]


def backend(node):
    assert isinstance(node.backend, NginxBackend)
    return node.backend


def workers_know_of_full_volume(node):
    workers = backend(node).workers
    return workers._rules.is_volume_full and workers.reports[0].version == workers._rules.version


def nodes_for_viewers(node):
    """How many members accept viewers, as `node` and from now on its workers know them."""
    node.serving.on_event()
    return sum(member.load is not None and member.takes_viewers for member in node.gossip.view().nodes)


def seconds_touched(since):
    """In how many seconds of the wall clock nginx may have refreshed an object: it counts whole seconds."""
    return int(time.time()) - int(since) + 1


async def only_file(folder):
    """The one file in nginx's cache. nginx gives it its final name after it has sent the response."""
    (file,) = await until(lambda: [file for file in cached_files(folder) if "." not in file.name])
    return file


def cached_files(folder):
    """All files in nginx's cache, including partial ones."""
    return [Path(folder) / name for folder, _, names in os.walk(folder / "cache") for name in names]


def signing(signer):
    return {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }
