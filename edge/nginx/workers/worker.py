"""One worker process: serves nginx, reads its access log, and reports to the main process until that ends."""

import asyncio
import io
import socket
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from operator import attrgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from msgspec.structs import replace

from edge.cache.base import Listeners
from edge.cache.fill import FillResult
from edge.cache.upstream.fetch import Fetch
from edge.decide.routing.cdns import CdnSelector
from edge.http.node_urls import NodeUrls
from edge.model import ConfigError
from edge.net.children import receive_message
from edge.net.lag import LagMeter
from edge.net.log_file import RESULTS
from edge.net.logs import configure_logging
from edge.net.machine import allow_open_files
from edge.nginx.access_log import AccessLog
from edge.nginx.flags import FlagFiles
from edge.nginx.headers import accepted_encodings, identify
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers import messages
from edge.nginx.workers.barrier import Epoch, WriteLog
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.channel import Call, Channel
from edge.nginx.workers.collapsing import Collapser
from edge.nginx.workers.connections import HEAD_MAX_BYTES, Connections
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.counts import Counts, move_by_label
from edge.nginx.workers.fill_responder import FillResponder
from edge.nginx.workers.links import Links
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.workers.playlists import PlaylistExchange
from edge.nginx.workers.server import WorkerServer
from edge.public.editor import Editor
from edge.public.gate import Gate
from edge.public.objects import ObjectPhases
from edge.public.parser import RequestParser
from edge.public.routing.cdns import CdnRedirects
from edge.public.viewers.geo import Locator
from edge.public.viewers.proxies import Proxies
from edge.public.viewers.request_log import RequestLog
from edge.state.overload.session_queue import SessionQueue
from edge.state.overload.traffic import Batch

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.nginx.workers.access import WorkerAccess

REPORT_EVERY_S = 0.1
REPORT_AT_LEAST_S = 1.0
BACKLOG = 65_535  # Linux lowers it to net.core.somaxconn
CLOSE_S = 1.0  # for responses that are complete when the main process ends


class WorkerFiles(NamedTuple):
    """The descriptors that a worker gets, and closes."""

    channel: int
    listener: int
    epoch: int
    writes: int  # see `WriteLog`
    inbox: int  # see `Links`
    outboxes: Sequence[int]

    @classmethod
    def of(cls, numbers: Sequence[int]) -> Self:
        """The reverse of `numbers`."""
        channel, listener, epoch, writes, inbox, *outboxes = numbers
        return cls(channel, listener, epoch, writes, inbox, outboxes)

    def numbers(self) -> list[int]:
        """All of them."""
        return [*self[:-1], *self.outboxes]


async def run_worker(files: WorkerFiles, *, is_process: bool = True) -> None:
    """Work until the main process closes the channel; `is_process`: False if it runs in a process that is set up."""
    with ExitStack() as stack:
        listener, inbox, *outboxes = (
            stack.enter_context(socket.socket(fileno=fd))
            for fd in (files.listener, files.inbox, *files.outboxes)
        )
        stack.enter_context(io.FileIO(files.epoch))
        stack.enter_context(io.FileIO(files.writes, "w"))
        reader, writer = await asyncio.open_connection(sock=socket.socket(fileno=files.channel))
        with closing(writer), suppress(EOFError, ConnectionError):
            setup: messages.Setup = await receive_message(reader)
            if is_process:
                configure_logging(setup.config.log)
                allow_open_files()
            first: messages.Update = await receive_message(reader)
            worker = Worker(setup, first, files, (reader, writer), Links(setup.config, outboxes))
            await worker.run(listener, inbox, first)


class Worker:
    """The parts of a worker, from its first two messages."""

    def __init__(
        self,
        setup: messages.Setup,
        first: messages.Update,
        files: WorkerFiles,
        streams: tuple[asyncio.StreamReader, asyncio.StreamWriter],
        links: Links,
    ) -> None:
        config = setup.config
        self._channel = Channel(*streams, self._answer)
        self._links = links
        self._lag = LagMeter()
        self._observer = setup.observer.create(config)
        listeners = Listeners(
            announce_restart=lambda purge: self._playlists.tell_main(messages.Restart(purge)),
            on_new_content=lambda purge: self._playlists.tell_main(messages.NewContent(purge)),
            on_playlist=self._on_playlist,
        )
        self._local = WorkerCache(
            setup, first, self._observer, lambda: self._channel.send(self._report()), listeners
        )
        self._locator = Locator(config.routing, must_exist=False)
        folder = SharedFolder(Path(config.nginx.folder))
        self._log = AccessLog(folder.access_log_of(setup.number))
        self._flags = FlagFiles(folder)
        self._log_lines = dict.fromkeys(RESULTS, 0)
        self._reported_lines = dict.fromkeys(RESULTS, 0)
        self._request_log = (
            RequestLog(config, self._locator, self._log_lines) if config.log.access_path else None
        )
        self._counter = LogCounter(
            setup.own_user_agent,
            Proxies(config.routing).viewer_address,
            self._locator,
            self._request_log,
            durations=lambda: self._local.snapshot.durations,
            tracks=self._local.cache.streams.tracks,
        )
        counts = self._counter.counts
        self._main = MainProcess(self._channel, Epoch(files.epoch), counts)
        self._responder = FillResponder(setup, self._local, self._main, WriteLog(files.writes), counts)
        self._playlists: PlaylistExchange = PlaylistExchange(self._local, links, self._channel, counts)
        self._editor = Editor(setup.member, NodeUrls(self._local.view, *setup.entry_urls))
        self._access: WorkerAccess | None = None
        if config.may_need_tokens:
            from edge.nginx.workers import access  # noqa: PLC0415

            self._access = access.WorkerAccess(setup, self._local, self._locator, self._counter)
        self._sessions = SessionQueue()
        self._has_started = asyncio.Event()
        self._server = self._create_server(setup)
        self._connections = Connections(self._server.handle)

    def _on_playlist(self, fetch: Fetch, result: FillResult) -> None:
        self._playlists.on_filled(fetch, result)

    def _create_server(self, setup: messages.Setup) -> WorkerServer:
        config = setup.config
        local = self._local
        authorizer = self._access.authorizer if self._access else None
        return WorkerServer(
            setup=setup,
            main=self._main,
            links=self._links,
            counts=self._counter.counts,
            parser=RequestParser(
                local.cache.services,
                Proxies(config.routing),
                config.public.scheme,
                local.peer_auth.is_peer,
                lambda headers: identify(headers, setup.own_user_agent),
            ),
            answer_auth_request=self._access.answer_auth_request if self._access else None,
            gate=Gate(
                cache=local.cache,
                view=local.view,
                has_zone_address=setup.member.zone_url != "",
                authorizer=authorizer,
                enforcer=local.enforcer,
                is_watching=self._counter.traffic.is_watching,
                sessions=self._sessions,
            ),
            cdns=CdnRedirects(
                CdnSelector(),
                local.view,
                lambda: local.rules.protection,
                lambda: local.rules.cdn_signers,
                authorizer,
                services=local.cache.services,
                wall=lambda: time.time() - local.rules.clock_error_s,
            ),
            collapser=Collapser(config.node.name, local.cache, self._locator, self._counter.counts),
            counter=self._counter,
            local=local,
            phases=ObjectPhases(
                cache=local.cache,
                authorizer=authorizer,
                enforcer=local.enforcer,
                editor=self._editor,
                admit=self._main.admit,
                observer=self._observer,
                accepted_encodings=accepted_encodings,
            ),
            playlists=self._playlists,
            responder=self._responder,
        )

    async def run(self, listener: socket.socket, inbox: socket.socket, first: messages.Update) -> None:
        """Work until the main process closes the channel."""
        cache = self._local.cache
        try:
            await cache.start()
        except ConfigError as error:
            self._channel.send(messages.Started(has_earlier_objects=False, error=error))
            return
        self._channel.send(messages.Started(cache.has_earlier_objects))
        self._log.open()  # before the first report, which says how much it has skipped
        self._update(first)
        self._responder.prefetcher.start()
        if self._request_log:
            self._request_log.file.start()
        jobs = (
            self._accept(listener),
            self._links.accept(inbox, self._answer),
            self._follow(),
            self._count(),
            self._lag.run(),
            self._flags.keep_working(),
            self._locator.places.files.run(),
        )
        tasks = [asyncio.create_task(job) for job in jobs]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            done.pop().result()
        finally:
            for task in tasks:
                task.cancel()
            self._channel.close()
            self._close_logs()
            await self._responder.prefetcher.close()
            await asyncio.gather(cache.close(), self._connections.close(CLOSE_S), self._observer.close())
            self._playlists.close()
            await asyncio.gather(self._links.close(), *tasks, return_exceptions=True)

    async def _accept(self, listener: socket.socket) -> None:
        """Requests wait at the socket until no purged object can be served."""
        await self._has_started.wait()
        serve = self._connections.serve
        with closing(
            await asyncio.start_unix_server(  # the socket is the node's, and outlives this worker
                serve, sock=listener, limit=HEAD_MAX_BYTES, backlog=BACKLOG, cleanup_socket=False
            )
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
            case messages.GetObject(request):
                # The message has a copy of the service.
                key = self._local.cache.services.key_of(request.key.target)
                call.request = replace(request, key=key)
                return await self._server.get_object(call)
            case messages.NewPlaylist():
                await self._playlists.receive(call)
                return True
            case messages.TokenAddresses(token_ids):
                return self._counter.traffic.tokens.addresses(token_ids, time.monotonic())
            case messages.CountKeySessions():
                return self._counter.traffic.tokens.sessions(time.monotonic())
            case messages.CountViewers(selection, sampling):
                return self._counter.health.count(selection, sampling, time.monotonic())
            case messages.Prewarm(target, options):
                result = await self._responder.prewarm(target, options)
                # The workers of its segments need to know that they are listed.
                await self._playlists.wait(target)
                return result
            case messages.CheckStream(path):
                return await self._local.cache.check_stream(path)
            case messages.Finish(within_s):
                await self._connections.close(within_s)
        return None

    def _update(self, update: messages.Update) -> None:
        self._local.update(update)
        self._responder.update(update)
        if rates := update.changed.get("session_rates"):
            self._sessions.set_rate(rates.get(self._local.number, max(rates.values())), time.monotonic())
        if update.rules:
            self._use(update.rules)
        for order in update.orders:
            self._local.carry_out(order)
        self._main.on_applied(update)

    def _use(self, rules: messages.Rules) -> None:
        if self._access:
            self._access.update(rules)
        self._server.cdns.selector.replace(rules.cdns)
        if rules.has_started:
            self._has_started.set()
        if rules.sites != self._locator.sites:
            self._locator.set_sites(rules.sites)

    async def _count(self) -> None:
        """Read the log and report. While the log has a backlog, requests and reports still have their turns."""
        last = messages.WorkerReport()
        sent_at = float("-inf")
        due_at = 0.0
        while True:
            self._counter.count(self._log.read_chunk())
            if (now := time.monotonic()) >= due_at:
                self._server.collapser.forget_closed()
                if self._access:
                    self._access.forget_outdated()
                due_at = now + REPORT_EVERY_S
                report = self._report()
                if _has_news(report, last) or now >= sent_at + REPORT_AT_LEAST_S:
                    last = report
                    sent_at = now
                    self._channel.send(report)
                    await self._channel.drain()
            await asyncio.sleep(0 if self._log.has_backlog else REPORT_EVERY_S)

    def _report(self) -> messages.WorkerReport:
        report = self._counter.take_report(self._local.is_stuck)
        report.version = self._local.rules.version
        report.lag_s = self._lag.lag_s
        report.is_log_full = self._log.is_full
        report.arrivals = self._sessions.take_arrivals()
        counts = report.counts
        counts.log_lines, counts.malformed_lines, counts.skipped_log_bytes = self._log.take_counts()
        before, self._reported_lines = self._reported_lines, dict(self._log_lines)  # a thread counts them
        move_by_label(
            counts.operators_log, {result: self._reported_lines[result] - before[result] for result in before}
        )
        move_by_label(counts.spans, self._observer.take_counts())
        move_by_label(counts.edits, self._editor.counts)
        self._local.add_to(report)
        self._responder.add_to(report)
        if self._access:
            self._access.add_to(report)
        return report


def _has_news(report: messages.WorkerReport, last: messages.WorkerReport) -> bool:
    """Whether a report has anything but gauges, or one has changed that the main process waits for."""
    gauges = attrgetter("viewers", "survey", "version", "recorded")
    counted = report.counts != Counts() or any(report.arrivals) or report.sent or report.batch != Batch()
    return bool(counted or (report.cache and report.cache.has_news)) or gauges(report) != gauges(last)
