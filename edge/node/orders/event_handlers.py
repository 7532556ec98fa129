"""Runs the commands and webhooks that `node.event_handlers` names for custom events."""

import asyncio
import logging
import os
import pathlib
import shutil
import signal
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

import aiohttp
from yarl import URL

from edge.decide.orders.table import CUSTOM_EVENTS
from edge.http_client import create_client
from edge.model import ConfigError, Durable, is_http_url
from edge.node.orders.events import DurableEvents

log = logging.getLogger(__name__)

FIELD = "node.event_handlers"
TIMEOUT_S = 30.0  # of one run
RUNNING_MAX = 4  # runs at the same time
WAITING_MAX = 64  # events per handler
_REAP_EVERY_S = 2.0
_STANDARD_ERROR = 2


@dataclass(slots=True)
class _Handler:
    """One entry of the setting, and the events that wait for it."""

    key: str
    command: str = ""  # path of an executable file
    url: str = ""  # of a webhook, if there is no command
    waiting: asyncio.Queue[Durable] = field(default_factory=lambda: asyncio.Queue(WAITING_MAX))
    latest: tuple[int, str, str] = (0, "", "")  # rank of the latest event

    @property
    def name(self) -> str:
        """For logs: the command, or the webhook's server, because the rest of a URL may contain a secret."""
        return self.command or str(URL(self.url).origin())


class EventHandlers:
    """The handlers of one node. Each handles one event at a time, in the order of arrival.

    `entries` are `KEY=COMMAND` or `KEY=URL`.

    Raises:
        ConfigError: an entry is invalid, or its command cannot be executed.
    """

    def __init__(self, entries: Sequence[str], events: DurableEvents) -> None:
        self._handlers = parse_handlers(entries)
        self._slots = asyncio.Semaphore(RUNNING_MAX)
        self._runs = 0  # handlers that are running at the moment
        self.results = {"done": 0, "failed": 0, "dropped": 0}  # an event counts once for each of its handlers
        events.subscribe(CUSTOM_EVENTS, self._on_event)

    async def run(self) -> None:
        """Handle events until cancelled."""
        if not self._handlers:
            return
        async with create_client() as http, asyncio.TaskGroup() as tasks:
            for handler in self._handlers:
                tasks.create_task(self._work(handler, http))
            if os.getpid() == 1:
                tasks.create_task(self._reap_orphans())

    def _on_event(self, event: Durable) -> None:
        """Queue an event for each handler of its key, unless that handler has had it or a later one."""
        for handler in self._handlers:
            # An event that a full event log has evicted may arrive again from another node.
            if handler.key == event.key and event.rank > handler.latest:
                handler.latest = event.rank
                if handler.waiting.full():  # the newest event of a key matters most
                    handler.waiting.get_nowait()
                    self.results["dropped"] += 1
                handler.waiting.put_nowait(event)

    async def _work(self, handler: _Handler, http: aiohttp.ClientSession) -> None:
        """Run a handler for each event in its queue, until cancelled. A failure is logged and not retried."""
        while True:
            event = await handler.waiting.get()
            async with self._slots:
                self._runs += 1
                try:
                    problem = await _handle(handler, event, http)
                finally:
                    self._runs -= 1
            self.results["failed" if problem else "done"] += 1
            if problem:
                log.warning("%s failed to handle event %s: %s", handler.name, event.key, problem)

    async def _reap_orphans(self) -> None:
        """Reap the orphaned processes that this one adopts as process 1, as in a container.

        The kernel reaps them by itself only until the first command starts. Nothing is reaped while a handler runs,
        because the event loop needs the exit status of its command.
        """
        while True:
            await asyncio.sleep(_REAP_EVERY_S)
            if not self._runs:
                _reap_children()


def _reap_children() -> None:
    with suppress(ChildProcessError):  # there are none
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def parse_handlers(entries: Sequence[str]) -> list[_Handler]:
    """Parse the setting, and find its commands.

    Raises:
        ConfigError: an entry is invalid, or its command cannot be executed.
    """
    return [_parse(entry, f"{FIELD}[{index}]") for index, entry in enumerate(entries)]


def _parse(entry: str, where: str) -> _Handler:
    key, _, target = (part.strip() for part in entry.partition("="))
    if not key or not target:
        hint = "use KEY=COMMAND or KEY=URL, e.g. cue=/usr/local/bin/on-cue"
        raise ConfigError(where, f"{entry!r} is not an event handler", hint)
    if "://" in target:
        if not is_http_url(target.partition("?")[0]):
            hint = "use e.g. https://hooks.example.com/edge"
            raise ConfigError(where, f"{target!r} is not a valid URL", hint)
        return _Handler(key, url=target)
    command = shutil.which(target)
    if command is None:
        problem = "is not an executable file" if pathlib.Path(target).exists() else "does not exist"
        hint = "name an executable file, without arguments"
        raise ConfigError(where, f"the command {target!r} {problem}", hint)
    return _Handler(key, command=command)


async def _handle(handler: _Handler, event: Durable, http: aiohttp.ClientSession) -> str:
    """Run a handler. Return why it failed; empty if it did not."""
    try:
        async with asyncio.timeout(TIMEOUT_S):
            if handler.command:
                return await _execute(handler.command, event)
            return await _post(http, handler.url, event)
    except TimeoutError:
        return f"it took longer than {TIMEOUT_S:.0f} s"
    except (aiohttp.ClientError, OSError, ValueError) as error:  # ValueError: a null character in an argument
        return str(error) or type(error).__name__


async def _execute(command: str, event: Durable) -> str:
    """Run a command, and kill it if this is cancelled. Return why it failed; empty if it did not."""
    process = await asyncio.create_subprocess_exec(
        command,
        event.key,
        event.body,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=_STANDARD_ERROR,
        start_new_session=True,  # so that it can be killed together with its children
    )
    try:
        status = await process.wait()
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.wait()
    return f"exit status {status}" if status else ""


async def _post(http: aiohttp.ClientSession, url: str, event: Durable) -> str:
    message = {"key": event.key, "body": event.body, "origin": event.origin, "time": event.created_s}
    async with http.post(url, json=message, allow_redirects=False) as response:
        return "" if response.status < 300 else f"status {response.status}"
