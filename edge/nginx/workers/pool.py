"""Starts the worker processes, keeps them informed, and starts them again if they end or hang."""

import asyncio
import io
import logging
import math
import os
import socket
import time
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Protocol

from edge.config.sizing import WORKERS_MAX
from edge.model import ConfigError
from edge.net.children import (
    SILENCE_MAX_S,
    START_MAX_S,
    child_process,
    child_timeout,
    keep_running,
    kill_when_blocked,
)
from edge.net.tasks import cancel_and_wait
from edge.nginx.cache_state import Write
from edge.nginx.folders import filling_workers
from edge.nginx.shared_folder import FIELD, SharedFolder, bind_socket
from edge.nginx.workers.barrier import Epoch, WriteLogReader
from edge.nginx.workers.channel import Call, Channel
from edge.nginx.workers.links import create_inbox
from edge.nginx.workers.messages import Order, Rules, Setup, Snapshot, Started, Update, WorkerReport
from edge.nginx.workers.worker import BACKLOG, WorkerFiles

log = logging.getLogger(__name__)

_INFORM_EVERY_S = 0.1
_INFORM_AT_LEAST_S = 1.0
ABSENCE_MAX_S = 5.0  # a restart takes about one second, and a blocked worker is killed after two


class PoolOwner(Protocol):
    """The rest of the main process. Workers are known by their numbers."""

    def rules(self) -> Rules:
        """The current ones; their version and number of workers are ignored."""

    def snapshot(self) -> Snapshot:
        """The current one."""

    def first_orders(self) -> list[Order]:
        """What a worker that starts has missed."""

    def on_write(self, write: Write) -> None:
        """A worker lets nginx store a response."""

    def on_report(self, worker: int, report: WorkerReport) -> None:
        """A worker has reported."""

    def on_end(self, worker: int) -> None:
        """A worker has ended."""

    async def on_call(self, worker: int, call: Call[Any]) -> object:
        """The result of a worker's call."""


class WorkerPool:
    """The workers of one node; `setup` is for all of them."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self._folder = SharedFolder(Path(setup.config.nginx.folder))
        self._epoch: Epoch | None = None  # while it runs
        self._tasks: list[asyncio.Task[None]] = []
        self._channels: dict[int, Channel] = {}
        self._write_logs: set[WriteLogReader] = set()
        # What workers have got, and what they get at the end of this turn of the event loop.
        self._rules: Rules | None = None
        self._snapshot: dict[str, Any] = {}
        self._sent = Update(0, -math.inf, None, {}, [])
        self._orders: list[Order] = []
        self._is_sending = False
        self._may_have_changed = False
        self.pids: dict[int, int] = {}  # by number of the worker
        self.reports: dict[int, WorkerReport] = {}  # the last one of each that runs
        self._reported_at: dict[int, float] = {}  # also of those that have ended
        self.restarts = 0

    @property
    def filling(self) -> int:
        """How many of them have objects."""
        return filling_workers(self.setup.config, max(1, len(self._tasks)))

    @property
    def is_ready(self) -> bool:
        """Whether all of them work."""
        return len(self.reports) == len(self._tasks) > 0

    @property
    def size(self) -> int:
        """How many workers should run."""
        return len(self._tasks)

    @property
    def can_serve(self) -> bool:
        """Whether each of them works, or did within `ABSENCE_MAX_S`. Its requests then wait for its successor."""
        since = time.monotonic() - ABSENCE_MAX_S
        return bool(self._tasks) and all(
            number in self.reports or self._reported_at.get(number, -math.inf) > since
            for number in range(len(self._tasks))
        )

    async def start(self, node: PoolOwner) -> bool:
        """Start the first worker, which every nginx needs. Return whether its disk tier has objects.

        Raises:
            ConfigError: the folder cannot have sockets, or the disk tier cannot be used.
        """
        self._node = node
        self._started = asyncio.Future[Started]()
        try:
            self._inboxes, self._outboxes = zip(*(create_inbox() for _ in range(WORKERS_MAX)), strict=True)
            self._epoch = Epoch(os.open(self._folder.lock, os.O_RDONLY))
            self.resize(max(1, self.setup.config.node.workers))
        except OSError as error:
            problem = f"{self._folder.root} cannot have a socket: {error.strerror}"
            raise ConfigError(FIELD, problem, "choose a folder on a local disk") from None
        if not self.setup.config.cache.disk_path:
            return False
        await asyncio.wait((self._started,), timeout=START_MAX_S)
        started = self._started.result() if self._started.done() else Started(has_earlier_objects=True)
        if started.error:
            await self.close()
            raise started.error
        return started.has_earlier_objects

    async def run(self) -> None:
        """Keep the workers informed, until cancelled."""
        while True:
            self.inform()
            await asyncio.sleep(_INFORM_EVERY_S)

    def resize(self, count: int) -> None:
        """Run so many workers, and give them the current rules.

        Raises:
            OSError: a socket cannot be created.
        """
        while len(self._tasks) > count:
            self._tasks.pop().cancel()
        while (number := len(self._tasks)) < count:
            if number == 1 and self.setup.config.cache.disk_path:
                log.warning(
                    "with cache.disk_path, one of %d worker processes fills everything; "
                    "remove the setting, as nginx has its own cache on disk",
                    count,
                )
            listener = bind_socket(self._folder, self._folder.worker_socket(number), socket.SOCK_STREAM)
            listener.listen(BACKLOG)
            self._tasks.append(
                asyncio.create_task(self._keep_running(number, listener), name=f"worker-{number}")
            )
            self._tasks[-1].add_done_callback(lambda _, listener=listener: listener.close())  # type: ignore[misc]
        self.inform()

    async def close(self) -> None:
        """End all workers."""
        await cancel_and_wait(*self._tasks)
        if self._epoch:
            os.close(self._epoch.fd)
            self._epoch = None
            for sock in (*self._inboxes, *self._outboxes):
                sock.close()

    def inform(self) -> None:
        """Send what has changed in the rules and the snapshot."""
        self._may_have_changed = True
        self._send_soon()

    def tell(self, order: Order) -> None:
        """Send an order to all workers."""
        if self._epoch:
            self._orders.append(order)
            self._send_soon()

    def end_leases(self) -> None:
        """Make workers ask again for every response, and only when they have all that this turn sends them."""
        if self._epoch:
            self._epoch.advance()
            self._send_soon()

    def begin_purge(self) -> None:
        """The main process's side of the `barrier`."""
        self.end_leases()
        self.read_writes()

    def read_writes(self) -> None:
        """Enter all responses that workers have let nginx store."""
        for write_log in self._write_logs:
            for write in write_log.read():
                self._node.on_write(write)

    async def call[Result](self, worker: int, call: Call[Result], timeout_s: float) -> Result | None:
        """See `Channel.call`."""
        return await channel.call(call, timeout_s) if (channel := self._channels.get(worker)) else None

    async def call_all[Result](self, call: Call[Result], timeout_s: float) -> list[Result]:
        """The results of the workers that run and answer in time."""
        results = await asyncio.gather(*(self.call(worker, call, timeout_s) for worker in self.reports))
        return [result for result in results if result is not None]

    def _send_soon(self) -> None:
        if self._epoch and not self._is_sending:
            self._is_sending = True
            asyncio.get_running_loop().call_soon(self._send)

    def _send(self) -> None:
        """Send all news as one message, so that no request meets new services without their purges."""
        self._is_sending = False
        if not self._epoch:
            return
        rules, changed = (self._new_rules(), self._new_snapshot()) if self._may_have_changed else (None, {})
        if rules:
            self._epoch.advance()
        update = Update(self._epoch.current(), time.monotonic(), rules, changed, self._orders)
        self._orders = []
        self._may_have_changed = False
        is_due = update.sent_at >= self._sent.sent_at + _INFORM_AT_LEAST_S
        if is_due or changed or update.orders or update.epoch != self._sent.epoch:
            self._sent = update
            for channel in self._channels.values():
                channel.send(update)

    def _new_rules(self) -> Rules | None:
        version = self._rules.version if self._rules else 0
        rules = replace(self._node.rules(), version=version, workers=len(self._tasks))
        if rules == self._rules:
            return None
        self._rules = replace(rules, version=version + 1)
        return self._rules

    def _new_snapshot(self) -> dict[str, Any]:
        before = self._snapshot
        snapshot = self._node.snapshot()
        self._snapshot = {name: getattr(snapshot, name) for name in Snapshot.__slots__}
        return {name: value for name, value in self._snapshot.items() if (name, value) not in before.items()}

    async def _keep_running(self, number: int, listener: socket.socket) -> None:
        """Meanwhile nginx's connections wait at the socket, which this process keeps open."""
        await keep_running(f"worker process {number}", partial(self._run, number, listener), self._on_restart)

    def _on_restart(self) -> None:
        self.restarts += 1

    async def _run(self, number: int, listener: socket.socket) -> None:
        """Run a worker until it ends or hangs, which raises an error."""
        assert self._epoch
        async with AsyncExitStack() as stack:
            own, other = socket.socketpair()
            stack.enter_context(own)
            write_log = WriteLogReader()
            self._write_logs.add(write_log)
            stack.callback(self._on_end, number, write_log)
            with other, io.FileIO(write_log.writer_fd, "w"):
                files = WorkerFiles(
                    other.fileno(),
                    listener.fileno(),
                    self._epoch.fd,
                    write_log.writer_fd,
                    self._inboxes[number].fileno(),
                    [sock.fileno() for sock in self._outboxes],
                )
                self.pids[number] = await stack.enter_async_context(
                    child_process("edge.nginx.workers", files.numbers())
                )
            channel = Channel(*await asyncio.open_connection(sock=own), partial(self._node.on_call, number))
            stack.callback(channel.close)  # ends the worker
            for table in (self.pids, self.reports, self._channels):
                stack.callback(table.pop, number, None)
            self._send()
            channel.send(replace(self.setup, number=number))
            channel.send(
                self._sent._replace(
                    rules=self._rules, changed=self._snapshot, orders=self._node.first_orders()
                )
            )
            self._channels[number] = channel
            async with child_timeout(START_MAX_S):
                self._on_started(number, await channel.receive())
            watch = asyncio.create_task(kill_when_blocked(f"worker process {number}", self.pids[number]))
            stack.callback(watch.cancel)
            while True:
                async with child_timeout(SILENCE_MAX_S):
                    self.reports[number] = await channel.receive()
                self._reported_at[number] = time.monotonic()
                self.read_writes()
                self._node.on_report(number, self.reports[number])

    def _on_started(self, number: int, started: Started) -> None:
        if number == 0 and not self._started.done():
            self._started.set_result(started)
        elif started.error:
            log.error("worker process %d cannot start: %s", number, started.error)

    def _on_end(self, number: int, write_log: WriteLogReader) -> None:
        self.read_writes()
        self._write_logs.remove(write_log)
        write_log.close()
        self._node.on_end(number)
