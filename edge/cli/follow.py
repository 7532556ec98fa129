"""`edge events --follow`: the last events of a node, then new ones as it streams them."""

import asyncio
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

import aiohttp
import orjson

from edge.cli.client import NoAnswerError, error_from_response
from edge.model import ConfigError
from edge.state.bounded import BoundedDict

# A node sends a heartbeat every 4 s.
STREAM_TIMEOUT = aiohttp.ClientTimeout(total=None, connect=5, sock_read=15)
_BACKOFF_S = (0.5, 1.0, 2.0, 4.0, 5.0)  # the last delay repeats
_SHOWN_MAX = 4096  # durable events; a node keeps 1024
_LINE_BYTES = 1024 * 1024
_BUSY = 503


class StreamEvent(NamedTuple):
    """One event of the stream."""

    name: str
    id: str  # process and sequence number, such as 17f-12
    data: dict[str, Any]


@dataclass(eq=False, repr=False)
class EventFollower:
    """Follows the event stream of a node, also through restarts. Shows no event twice and counts missed ones."""

    url: str  # address of the stream
    last: int  # number of past events to show first
    # Called for each event with its type (`seen` or `durable`) and its data.
    on_event: Callable[[str, dict[str, Any]], None]
    on_notice: Callable[[str], None]  # called with a message when the connection is lost or restored
    names: tuple[str, ...] = ("seen", "durable")  # event types to show

    def __post_init__(self) -> None:
        self._id = ""
        self._shown_durable = BoundedDict[tuple[Any, ...], None](_SHOWN_MAX)
        self._failures = 0  # in a row
        self.missed = 0  # events that the node no longer had after a reconnect

    async def run(self, http: aiohttp.ClientSession) -> None:
        """Follow until cancelled.

        Raises:
            ConfigError: the first connection fails, or the node refuses a later one for good.
        """
        while True:
            try:
                await self._read_stream(http)
                reason = "the node ended the stream"
            except ConfigError:
                raise
            except (aiohttp.ClientError, TimeoutError, ValueError) as error:
                # ValueError: not an event stream.
                if not self._id:
                    raise NoAnswerError(self.url, error) from None
                broken = isinstance(error, aiohttp.ClientPayloadError)
                reason = "the connection was lost" if broken else NoAnswerError(self.url, error).reason
            if not self._failures:
                self.on_notice(f"no events from {self.url} ({reason}); reconnecting")
            await asyncio.sleep(_BACKOFF_S[min(self._failures, len(_BACKOFF_S) - 1)])
            self._failures += 1

    async def _read_stream(self, http: aiohttp.ClientSession) -> None:
        headers = {"Last-Event-ID": self._id} if self._id else {}
        async with http.get(self.url, headers=headers, read_bufsize=_LINE_BYTES) as response:
            if response.status == _BUSY and self._id:
                return
            if response.status != 200:
                raise error_from_response(self.url, response.status, await response.read())
            history: list[StreamEvent] | None = []
            async for event in _parse_events(response.content):
                if event.name == "known":
                    self._show_history(history or [])
                    self._id = event.id
                    history = None
                elif history is not None:
                    history.append(event)
                else:
                    self._show_new(event)

    def _show_history(self, history: list[StreamEvent]) -> None:
        """Show past events that were not shown yet, by time; after the first connection only the newest."""
        if self._failures:
            self.on_notice("connected again")
        first = not self._id
        self._failures = 0
        new_events = [event for event in history if self._is_new(event)]
        new_events.sort(key=lambda event: float(event.data["time"]))
        for event in new_events[-self.last :] if first else new_events:
            self.on_event(event.name, event.data)

    def _show_new(self, event: StreamEvent) -> None:
        if self._is_new(event):
            self.on_event(event.name, event.data)

    def _is_new(self, event: StreamEvent) -> bool:
        """Whether to show an event. Records it as shown."""
        if event.name == "seen":
            self._count_gap(event.id)
            self._id = event.id
            return "seen" in self.names
        key = tuple(event.data.get(name) for name in ("kind", "key", "time", "origin"))
        if event.name != "durable" or key in self._shown_durable:
            return False
        self._shown_durable.put(key, None)
        return True

    def _count_gap(self, number: str) -> None:
        """Count missed events: sequence numbers rise by 1 and begin at 1 after a restart."""
        process, _, now = number.rpartition("-")
        before, _, last = self._id.rpartition("-")
        gap = int(now) - (int(last) if process == before else 0) - 1
        if self._id and gap > 0:
            self.missed += gap
            self.on_notice(f"{gap} events are missing: the node no longer has them")


async def _parse_events(lines: aiohttp.StreamReader) -> AsyncIterator[StreamEvent]:
    """Parse server-sent events whose data is JSON; comments are skipped."""
    fields: dict[bytes, bytes] = {}
    async for line in lines:
        name, _, value = line.rstrip(b"\r\n").partition(b":")
        if name:
            fields[name] = value.removeprefix(b" ")
        elif b"data" in fields:
            data = orjson.loads(fields[b"data"])
            yield StreamEvent(fields.get(b"event", b"").decode(), fields.get(b"id", b"").decode(), data)
            fields = {}
