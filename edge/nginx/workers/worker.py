"""One worker process: serves nginx, reads its access log, and reports to the main process until that ends."""

import asyncio
import io
import socket
import time
from collections import Counter
from contextlib import closing, suppress
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple

from edge.model import ConfigError
from edge.net.children import receive_message
from edge.net.lag import LagMeter
from edge.net.log_file import RESULTS
from edge.net.logs import configure_logging
from edge.net.machine import allow_open_files
from edge.nginx.access_log import AccessLog
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.channel import Call, Channel
from edge.nginx.workers.client import HEAD_MAX_BYTES
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.fill_responder import FillResponder
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.workers.messages import (
    CheckStream,
    Epoch,
    Finish,
    Prewarm,
    Report,
    Rules,
    Setup,
    Started,
    TokenAddresses,
    Update,
)
from edge.nginx.workers.server import WorkerServer
from edge.nginx.write_log import WriteLog
from edge.public.geo import Locator
from edge.public.proxies import Proxies
from edge.public.quality import SAMPLES_PER_S, Sampler
from edge.public.request_log import RequestLog
from edge.state.viewers import Sampling

REPORT_EVERY_S = 0.1
REPORT_AT_LEAST_S = 1.0
BACKLOG = 65_535  # Linux lowers it to net.core.somaxconn
CLOSE_S = 1.0  # for responses that are complete when the main process ends


class Files(NamedTuple):
    """The descriptors that a worker gets, and closes."""

    channel: int
    listener: int
    epoch: int
    writes: int  # see `WriteLog`


async def run_worker(files: Files, *, is_process: bool = True) -> None:
    """Work until the main process closes the channel; `is_process`: False if it runs in a process that is set up."""
    with (
        socket.socket(fileno=files.listener) as listener,
        io.FileIO(files.epoch),
        io.FileIO(files.writes, "w"),
    ):
        reader, writer = await asyncio.open_connection(sock=socket.socket(fileno=files.channel))
        with closing(writer), suppress(EOFError, ConnectionError):
            setup: Setup = await receive_message(reader)
            if is_process:
                configure_logging(setup.config.log)
                allow_open_files()
            first: Update = await receive_message(reader)
            await Worker(setup, first, files, reader, writer).run(listener, first)


class Worker:
    """The parts of a worker, from its first two messages."""

    def __init__(
        self,
        setup: Setup,
        first: Update,
        files: Files,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
    ) -> None:
        config = setup.config
        self._channel, self._lag = Channel(reader, writer, self._answer), LagMeter()
        self._main, self._observer = (
            MainProcess(self._channel, Epoch(files.epoch)),
            setup.observer.create(config),
        )
        self._part = WorkerCache(setup, first, self._observer, lambda: self._channel.send(self._report()))
        self._responder = FillResponder(setup, self._part, self._main, WriteLog(files.writes))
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
            durations=lambda: self._part.snapshot.durations,
        )
        self._has_revocations = asyncio.Event()
        self._server = WorkerServer(
            setup, self._part, self._main,
            responder=self._responder, counter=self._counter, locator=self._locator, observer=self._observer,
        )  # fmt: skip

    async def run(self, listener: socket.socket, first: Update) -> None:
        """Work until the main process closes the channel."""
        cache = self._part.cache
        try:
            await cache.start()
        except ConfigError as error:
            self._channel.send(Started(has_earlier_objects=False, error=error))
            return
        self._channel.send(Started(cache.has_earlier_objects))
        self._update(first)
        self._responder.prefetcher.start()
        self._log.open()
        if self._request_log:
            self._request_log.file.start()
        jobs = (self._follow(), self._count(), self._lag.run(), self._locator.places.files.run())
        tasks = [asyncio.create_task(job) for job in (self._accept(listener), *jobs)]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()
        finally:
            for task in tasks:
                task.cancel()
            self._channel.close()
            self._close_logs()
            await self._responder.prefetcher.close()
            await asyncio.gather(cache.close(), self._server.close(CLOSE_S), self._observer.close())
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

    async def _follow(self) -> None:
        while True:
            self._update(await self._channel.receive())

    async def _answer(self, call: Call[Any]) -> object:
        await self._main.catch_up()
        match call:
            case TokenAddresses(token_ids):
                return self._counter.token_addresses(token_ids)
            case Prewarm(target, only_from):
                return await self._responder.prewarm(target, only_from)
            case CheckStream(path):
                return await self._part.cache.check_stream(path)
            case Finish(within_s):
                await self._server.close(within_s)
        return None

    def _update(self, update: Update) -> None:
        self._part.update(update)
        self._responder.update(update)
        if update.rules:
            self._use(update.rules)
        for order in update.orders:
            if isinstance(order, Sampling):
                self._counter.sample_viewers(order)
            else:
                self._part.carry_out(order)
        self._main.on_applied(update)

    def _use(self, rules: Rules) -> None:
        self._server.update(rules)
        if rules.has_revocations:
            self._has_revocations.set()
        if rules.sites != self._locator.sites:
            self._locator.set_sites(rules.sites)
        if self._counter.sampler:
            self._counter.sampler.per_s = max(1, SAMPLES_PER_S // rules.workers)

    async def _count(self) -> None:
        """Read the log and report. While the log has a backlog, requests and reports still have their turns."""
        last, sent_at, due_at = Report(), float("-inf"), 0.0
        while True:
            self._counter.count(self._log.read_chunk())
            if (now := time.monotonic()) >= due_at:
                self._server.forget_outdated()
                due_at, report = now + REPORT_EVERY_S, self._report()
                if _has_news(report, last) or now >= sent_at + REPORT_AT_LEAST_S:
                    last, sent_at = report, now
                    self._channel.send(report)
                    await self._channel.drain()
            await asyncio.sleep(0 if self._log.has_backlog else REPORT_EVERY_S)

    def _report(self) -> Report:
        report = self._counter.take_report(self._part.is_stuck)
        report.version, report.lag_s, report.is_log_full = (
            self._part.rules.version,
            self._lag.lag_s,
            self._log.is_full,
        )
        before, self._reported_lines = self._reported_lines, dict(self._log_lines)  # a thread counts them
        counts = {
            ("log_lines", result): count - before[result] for result, count in self._reported_lines.items()
        }
        counts |= {(metric, ""): count for metric, count in self._log.take_counts().items()}
        counts |= {("spans", outcome): count for outcome, count in self._observer.take_counts().items()}
        report.counts += Counter(counts)
        for part in (self._server, self._part, self._responder):
            part.add_to(report)
        return report


def _has_news(report: Report, last: Report) -> bool:
    """Whether a report has anything but gauges, or one has changed that the main process waits for."""
    gauges = attrgetter("viewers", "survey", "version", "recorded")
    counted = report.counts or report.sent or report.batch.requests or report.batch.size_bytes
    return bool(counted or (report.cache and report.cache.has_news)) or gauges(report) != gauges(last)
