"""One worker process: serves nginx, reads its access log, and reports to the main process until that ends."""

import asyncio
import io
import socket
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from edge.net.children import receive_message, send_message
from edge.net.lag import LagMeter
from edge.net.log_file import RESULTS
from edge.net.logs import configure_logging
from edge.net.machine import allow_open_files
from edge.nginx.access_log import AccessLog
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.messages import Epoch, Question, Report, Setup, State
from edge.nginx.workers.node_client import HEAD_MAX_BYTES
from edge.nginx.workers.server import WorkerServer
from edge.public.geo import Locator
from edge.public.proxies import Proxies
from edge.public.quality import SAMPLES_PER_S, Sampler
from edge.public.request_log import RequestLog
from edge.state.viewers import Sampling

REPORT_EVERY_S = 0.1
REPORT_AT_LEAST_S = 1.0
BACKLOG = 65_535  # Linux lowers it to net.core.somaxconn
CLOSE_S = 1.0  # for responses that the main process has sent before it ended


class Files(NamedTuple):
    """The descriptors that a worker gets, and closes."""

    channel: int
    listener: int
    epoch: int


async def run_worker(files: Files, *, is_process: bool = True) -> None:
    """Work until the main process closes the channel; `is_process`: False if it runs in a process that is set up."""
    with socket.socket(fileno=files.listener) as listener, io.FileIO(files.epoch):
        reader, writer = await asyncio.open_connection(sock=socket.socket(fileno=files.channel))
        with closing(writer), suppress(EOFError, ConnectionError):
            setup: Setup = await receive_message(reader)
            if is_process:
                configure_logging(setup.config.log)
                allow_open_files()
            worker = _Worker(setup, await receive_message(reader), Epoch(files.epoch), writer)
            await worker.run(listener, reader)


class _Worker:
    def __init__(self, setup: Setup, state: State, epoch: Epoch, channel: asyncio.StreamWriter) -> None:
        config = setup.config
        self._channel, self._lag = channel, LagMeter()
        self._locator = Locator(config.routing, must_exist=False)
        self._log = AccessLog(SharedFolder(Path(config.nginx.folder)).access_log_of(setup.number))
        sampler = Sampler(SAMPLES_PER_S) if config.quality.enabled else None
        self._log_lines, self._reported_lines = dict.fromkeys(RESULTS, 0), dict.fromkeys(RESULTS, 0)
        self._request_log = (
            RequestLog(config, self._locator, self._log_lines) if config.log.access_path else None
        )
        self._counter = LogCounter(
            setup.own_user_agent,
            Proxies(config.routing).viewer_address,
            self._locator,
            sampler,
            self._request_log,
        )
        self._has_revocations = asyncio.Event()
        self._server = WorkerServer(setup, state, epoch, self._counter, self._locator)
        self._update(state)

    async def run(self, listener: socket.socket, channel: asyncio.StreamReader) -> None:
        self._log.open()
        if self._request_log:
            self._request_log.file.start()
        jobs = (self._follow(channel), self._count(), self._lag.run(), self._locator.places.files.run())
        tasks = [asyncio.create_task(job) for job in (self._accept(listener), *jobs)]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()
        finally:
            for task in tasks:
                task.cancel()
            self._close_logs()
            await self._server.close(CLOSE_S)
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _accept(self, listener: socket.socket) -> None:
        """Requests wait at the socket until no revoked token can pass: it would share the response to a valid one."""
        await self._has_revocations.wait()
        serve = self._server.serve
        with closing(
            await asyncio.start_unix_server(serve, sock=listener, limit=HEAD_MAX_BYTES, backlog=BACKLOG)
        ):
            await asyncio.Event().wait()

    def _close_logs(self) -> None:
        if self._request_log:
            self._counter.count(self._log.read_chunk())
            self._request_log.file.close()
        self._log.close()

    async def _follow(self, channel: asyncio.StreamReader) -> None:
        while True:
            message = await receive_message(channel)
            if isinstance(message, Question):
                self._counter.answer(message)
            elif isinstance(message, Sampling):
                self._counter.sample_viewers(message)
            else:
                self._server.update(message)
                self._update(message)

    def _update(self, state: State) -> None:
        if state.has_revocations:
            self._has_revocations.set()
        if state.sites != self._locator.sites:
            self._locator.set_sites(state.sites)
        if self._counter.sampler:
            self._counter.sampler.per_s = max(1, SAMPLES_PER_S // state.workers)

    async def _count(self) -> None:
        """Read the log and report. While the log has a backlog, requests and reports still have their turns."""
        last, sent_at, due_at = Report(), float("-inf"), 0.0
        while True:
            self._counter.count(self._log.read_chunk())
            if (now := time.monotonic()) >= due_at:
                due_at, report = now + REPORT_EVERY_S, self._report()
                is_news = (
                    report.counts
                    or report.answers
                    or (report.viewers, report.version) != (last.viewers, last.version)
                )
                if is_news or now >= sent_at + REPORT_AT_LEAST_S:
                    last, sent_at = report, now
                    send_message(self._channel, report)
                    await self._channel.drain()
            await asyncio.sleep(0 if self._log.has_backlog else REPORT_EVERY_S)

    def _report(self) -> Report:
        server, report = self._server, self._counter.take_report()
        server.forget_outdated()
        report.version, report.lag_s, report.is_log_full = server.version, self._lag.lag_s, self._log.is_full
        report.uses, server.replies.uses = server.replies.uses, {}
        for metric, counts in (
            ("worker_requests", server.replies.counts),
            ("refused", server.refused),
        ):
            report.counts.update({(metric, reason): count for reason, count in counts.items()})
            counts.clear()
        before, self._reported_lines = self._reported_lines, dict(self._log_lines)  # a thread counts them
        for result, count in self._reported_lines.items():
            if count != before[result]:
                report.counts["log_lines", result] = count - before[result]
        totals = self._log.take_counts()
        totals["cache_collapsed"], server.replies.collapsed = server.replies.collapsed, 0
        totals["signing_verified"] = server.tokens.take_verified() if server.tokens else 0
        report.counts.update({(metric, ""): count for metric, count in totals.items() if count})
        return report
