"""Passes usage, samples and events from the event loop to the thread that stores them."""

import asyncio
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from edge.cache.disk.workers import BusyError, Workers
from edge.config import Config
from edge.gossip import GossipNode
from edge.model import GossipEvent, UrgentEvent
from edge.net.text import printable
from edge.node.build import Serving
from edge.node.orders.events import DurableEvents
from edge.node.orders.schedule import Schedule
from edge.node.overload.monsoon import MonsoonRunner
from edge.report.answers import read_latest_events
from edge.report.file import ReportFile
from edge.report.pacing import paced
from edge.report.records import BLOCK_S, SENT, TOTAL, VIEWERS, Event
from edge.report.sampler import NodeSampler
from edge.report.store import RecordStore, Sample
from edge.report.watches import CapWatch, OrderWatch, WorstWatch
from edge.state.viewers.usage import Usage

SAMPLE_EVERY_S = 1.0
IDLE_WRITE_EVERY_S = 10.0  # while there is only to note that the node still runs
DISK_TIMEOUT_S = 2.0  # at the start and the end of the process
SAMPLES_WAITING_MAX = 256
_EVENTS_WAITING_MAX = 2048
_TEXT_MAX = 400
_JOBS_MAX = 64  # several members may offer records or ask for copies at once


class Recorder:
    """Records what reports need of one node."""

    def __init__(
        self,
        config: Config,
        gossip: GossipNode,
        serving: Serving,
        events: DurableEvents,
        schedule: Schedule,
        *,
        monsoon: MonsoonRunner,
    ) -> None:
        file = ReportFile(Path(config.state_folder), config.node.cluster) if config.state_folder else None
        self.store = RecordStore(config.node.name, file, serving.cache.streams.name_of)
        self._gossip = gossip
        self._census = serving.census
        self._sampler = NodeSampler(gossip, serving, schedule)
        self._orders = OrderWatch(gossip, events, self._queue_event)
        self._worst = WorstWatch(monsoon, self._queue_event)
        self._caps = CapWatch()
        self._thread = Workers("edge-records", 1, _JOBS_MAX)
        self._samples = deque[Sample]()  # the thread takes them
        self._events = deque[Event]()
        self._has_sampled = asyncio.Event()
        self._write_at = 0.0
        self._is_open = False
        self._has_left = False  # then its nginx may stop, which is no fault

    async def open(self, events_max: int) -> list[Event]:
        """Return the latest events that earlier processes have observed, the oldest first."""
        self._is_open = True
        with suppress(TimeoutError):
            async with asyncio.timeout(DISK_TIMEOUT_S):
                return await self._thread.run(read_latest_events, self.store, events_max)
        return []

    def add_usage(self, usage: Usage) -> None:
        """Add what viewers have watched. It counts if it comes before `close`."""
        length_s = min(max(0.0, usage.end_s - usage.start_s), BLOCK_S)  # the clock may have jumped
        watched_s = {stream: length_s * viewers for stream, viewers in usage.viewers.items()}
        totals = {VIEWERS: sum(watched_s.values()), SENT: sum(usage.sent_bytes.values())}
        self._queue_sample(
            Sample(
                usage.end_s - length_s,
                usage.end_s,
                {TOTAL: totals, VIEWERS: watched_s, SENT: dict(usage.sent_bytes)},
            )
        )

    def add_event(self, event: GossipEvent) -> None:
        """Add what this node has observed."""
        if self._has_left and event.kind == "nginx-status":
            return
        if event.kind == "quality" and not self._caps.is_news(event.text):
            return
        at_s = self._gossip.wall_s(time.monotonic())
        self._queue_event(Event(at_s, event.kind, event.node, event.text, isinstance(event, UrgentEvent)))
        if event.kind == "left":
            self.on_leave(event.node)

    def on_leave(self, node: str) -> None:
        """A member, or this node, leaves the cluster in order."""
        self._has_left |= node == self.store.node
        self._queue_sample(self._sampler.departure(node))

    async def run(self) -> None:
        """Take samples and write them, until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._keep_writing())
            while True:
                self._sample()
                self._has_sampled.set()
                await asyncio.sleep(SAMPLE_EVERY_S)

    async def read[Result](self, reader: Callable[[RecordStore], Result]) -> Result | None:
        """Call `reader` in the thread, with all that is known by now. None if too many wait already."""

        def write_and_read() -> Result:
            self._write()
            return reader(self.store)

        self._sample()
        try:
            return await self._thread.run(write_and_read)
        except BusyError:
            return None

    async def close(self) -> None:
        """Write the rest, and close the file."""
        with suppress(TimeoutError):
            async with asyncio.timeout(DISK_TIMEOUT_S):
                if self._is_open:
                    await self.read(RecordStore.close)
        self._thread.close()

    async def _keep_writing(self) -> None:
        """Write right after each sample, so that a power loss takes little. A slow disk delays no sample."""
        while True:
            await self._has_sampled.wait()
            self._has_sampled.clear()
            if self._events or time.monotonic() >= self._write_at:
                self._write_at = time.monotonic() + IDLE_WRITE_EVERY_S
                with suppress(BusyError):  # each waiting job writes too
                    await self._thread.run(self._write)

    def _sample(self) -> None:
        self._census.report_usage()
        self._queue_sample(self._sampler.take())
        self._orders.check_purges()
        self._worst.check(self._gossip.wall_s(time.monotonic()))

    def _queue_sample(self, sample: Sample) -> None:
        if any(any(amounts.values()) for amounts in sample.amounts.values()):
            self._write_at = 0.0
        if len(self._samples) < SAMPLES_WAITING_MAX:
            self._samples.append(sample)
        else:
            self.store.dropped["sample"] += 1

    def _queue_event(self, event: Event) -> None:
        if len(self._events) < _EVENTS_WAITING_MAX:
            subject, text = (printable(part[:_TEXT_MAX]) for part in (event.subject, event.text))
            self._events.append(Event(event.at_s, event.kind, subject, text, event.is_fault))
        else:
            self.store.dropped["event"] += 1

    def _write(self) -> None:
        """Runs in the thread."""
        for queue in (self._samples, self._events):
            for _ in paced(range(len(queue))):
                self.store.add(queue.popleft())
        self.store.write()
