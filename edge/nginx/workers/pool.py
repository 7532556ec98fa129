"""Starts the worker processes, keeps them informed, and starts them again if they end or hang."""

import asyncio
import itertools
import os
import secrets
import socket
from collections.abc import Callable, Collection, Mapping
from contextlib import AsyncExitStack, closing, suppress
from dataclasses import replace
from functools import partial
from hmac import compare_digest
from pathlib import Path

from edge.config import Config
from edge.http.request import Relay
from edge.model import ConfigError
from edge.net.children import (
    SILENCE_MAX_S,
    START_MAX_S,
    child_process,
    keep_running,
    receive_message,
    send_message,
)
from edge.nginx.protocol import RELAY
from edge.nginx.shared_folder import FIELD, SharedFolder, bind_socket
from edge.nginx.workers.messages import Epoch, Question, Report, Setup, State
from edge.nginx.workers.worker import BACKLOG, Files
from edge.state.token_use import Addresses
from edge.state.viewers import Sampling, ViewerSample

_ANSWER_S = 2.0
_UNREAD_MAX_BYTES = 16 * 1024 * 1024


class WorkerPool:
    """The workers of one node.

    Args:
        config: all settings.
        own_user_agent: of prefetches.
        public_url: where viewers reach this node.
        state: returns what workers need to know; its version and number of workers are ignored.
        on_report: gets the number of a worker, and its report.
    """

    def __init__(
        self,
        config: Config,
        own_user_agent: str,
        public_url: str,
        state: Callable[[], State],
        on_report: Callable[[int, Report], None],
    ) -> None:
        self._setup = Setup(config, 0, secrets.token_hex(16), own_user_agent, public_url)
        self._folder = SharedFolder(Path(config.nginx.folder))
        self._current_state, self._on_report = state, on_report
        self._state: State | None = None
        self._epoch: Epoch | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self._channels: dict[int, asyncio.StreamWriter] = {}
        self.pids: dict[int, int] = {}  # by number of the worker
        self.reports: dict[int, Report] = {}  # the last one of each that runs
        self.restarts = 0
        self._questions = itertools.count()
        self._answers: dict[int, asyncio.Queue[Addresses]] = {}  # by number of the question

    @property
    def is_ready(self) -> bool:
        """Whether all of them work."""
        return len(self.reports) == len(self._tasks) > 0

    def start(self) -> None:
        """Start the first worker, which every nginx needs to have its log read.

        Raises:
            ConfigError: the folder cannot have sockets.
        """
        try:
            self._epoch = Epoch(os.open(self._folder.lock, os.O_RDONLY))
            self.resize(1)
        except OSError as error:
            problem = f"{self._folder.root} cannot have a socket: {error.strerror}"
            raise ConfigError(FIELD, problem, "choose a folder on a local disk") from None

    def resize(self, count: int) -> None:
        """Run so many workers, and give them the current state.

        Raises:
            OSError: a socket cannot be created.
        """
        while len(self._tasks) > count:
            self._tasks.pop().cancel()
            self._on_report(len(self._tasks), Report())
        while (number := len(self._tasks)) < count:
            listener = bind_socket(self._folder, self._folder.worker_socket(number), socket.SOCK_STREAM)
            listener.listen(BACKLOG)
            self._tasks.append(
                asyncio.create_task(self._keep_running(number, listener), name=f"worker-{number}")
            )
            self._tasks[-1].add_done_callback(lambda _, listener=listener: listener.close())  # type: ignore[misc]
        self.inform()

    async def close(self) -> None:
        """End all workers."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        if self._epoch:
            os.close(self._epoch.fd)
            self._epoch = None

    def inform(self) -> None:
        """Send the state to all workers, if it has changed."""
        if not self._tasks:
            return
        version = self._state.version if self._state else 0
        state = replace(self._current_state(), version=version, workers=len(self._tasks))
        if state == self._state:
            return
        self._state = replace(state, version=version + 1)
        self.end_reuse()
        for channel in self._channels.values():
            if channel.transport.get_write_buffer_size() > _UNREAD_MAX_BYTES:
                channel.transport.abort()
            elif not channel.is_closing():
                send_message(channel, self._state)

    async def ask(self, token_ids: Collection[str]) -> list[Addresses]:
        """`TokenUse.addresses` of each worker that answers in time."""
        question, answers = Question(next(self._questions), tuple(token_ids)), list[Addresses]()
        channels = [one for one in self._channels.values() if not one.is_closing()]
        arriving = self._answers[question.number] = asyncio.Queue()
        try:
            for channel in channels:
                send_message(channel, question)
            with suppress(TimeoutError):
                async with asyncio.timeout(_ANSWER_S):
                    while len(answers) < len(channels):
                        answers.append(await arriving.get())
        finally:
            del self._answers[question.number]
        return answers

    def sample_viewers(self, sampling: Sampling) -> list[ViewerSample]:
        """Ask all workers for a `Viewers.sample`, and return those of the last call."""
        for channel in self._channels.values():
            if not channel.is_closing():
                send_message(channel, sampling)
        return [report.viewer_sample for report in self.reports.values()]

    def end_reuse(self) -> None:
        """Make workers ask again for every response."""
        if self._epoch:
            self._epoch.advance()

    def relay(self, headers: Mapping[str, str]) -> Relay | None:
        """What a worker has added to a request; None if it does not come from one."""
        secret, *fields = headers.get(RELAY, "").split(" ")
        if not (fields and self._state and secret.isascii() and compare_digest(secret, self._setup.secret)):
            return None
        version, is_watching, shard = map(int, fields)
        return Relay(bool(is_watching), shard, secret, is_current=version == self._state.version)

    async def _keep_running(self, number: int, listener: socket.socket) -> None:
        """Meanwhile nginx's connections wait at the socket, which this process keeps open."""
        await keep_running(f"worker process {number}", partial(self._run, number, listener), self._on_restart)

    def _on_restart(self) -> None:
        self.restarts += 1

    async def _run(self, number: int, listener: socket.socket) -> None:
        """Run a worker until it ends or hangs, which raises an error."""
        assert self._epoch
        assert self._state
        async with AsyncExitStack() as stack:
            own, other = socket.socketpair()
            stack.enter_context(own)
            with other:
                files = Files(other.fileno(), listener.fileno(), self._epoch.fd)
                self.pids[number] = await stack.enter_async_context(
                    child_process("edge.nginx.workers", files)
                )
            reader, writer = await asyncio.open_connection(sock=own)
            stack.enter_context(closing(writer))  # ends the worker
            for table in (self.pids, self.reports, self._channels):
                stack.callback(table.pop, number, None)
            send_message(writer, replace(self._setup, number=number))
            send_message(writer, self._state)
            self._channels[number] = writer
            while True:
                async with asyncio.timeout(SILENCE_MAX_S if number in self.reports else START_MAX_S):
                    self.reports[number] = await receive_message(reader)
                self._on_report(number, self.reports[number])
                for question, answer in self.reports[number].answers.items():
                    if arriving := self._answers.get(question):
                        arriving.put_nowait(answer)
