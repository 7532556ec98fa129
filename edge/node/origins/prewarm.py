"""Prewarming: starts the jobs that fetch objects before viewers of this node request them.

A job has one of three reasons:

- An operator has announced or scheduled a path.
- A stream gains viewers somewhere. It is kept ready: what a new viewer requests first is kept fresh in the cache.
- Many viewers rewind to a segment elsewhere.

The last two rest on what several viewers request. What one viewer requests may belong to their session, and fetching it
would report an ad or start a transcoder.
"""

import asyncio
import logging
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, asdict, dataclass
from functools import partial
from typing import Any

from msgspec import Struct, convert, to_builtins

from edge.cache.backend import Backend
from edge.cache.base import NodeCache
from edge.cache.segment_names import folder_of
from edge.config import Config
from edge.decide.orders.schedule import DELAY_MAX_S
from edge.decide.orders.table import ANNOUNCEMENTS, SCHEDULED_EVENTS
from edge.decide.origins.popularity import (
    Trend,
    popular_rewinds,
    popular_segments,
    popular_streams,
    stream_of,
)
from edge.decide.origins.prewarm import ReadyStreams, may_prefetch, select_rewinds
from edge.model import Status
from edge.net.tasks import cancel_and_wait, wait_at_most
from edge.node.member_queries import MemberQueries
from edge.node.orders.events import DurableEvents
from edge.node.orders.schedule import ANNOUNCED_MAX, Schedule
from edge.node.origins.prefetch import WAITING, Job, JobRunner
from edge.public.overload.protection import Overload
from edge.state.bounded import BoundedDict
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

UPDATE_EVERY_S = 1.0
_SOON_S = 3.0  # a prefetch for viewers who are on their way is of no use later
_JOBS_MAX = 128  # that are neither announced nor keep a stream ready
_UNUSED_MAX = 3  # rewound segments of a rendition that nobody here plays
_TRENDS_SHOWN = 20
_QUESTION = "prewarm"
_ANSWER_S = 3.0


class Progress(Struct, frozen=True):
    """The objects of an announcement at one node."""

    path: str
    zone: str
    begun: bool
    stored: int
    waiting: int
    failed: dict[str, int]  # by reason


@dataclass(eq=False, repr=False)
class Prewarmer:
    """Prewarming on one node."""

    config: Config  # all settings of the node
    _: KW_ONLY
    view: Callable[[], ClusterView]
    cache: NodeCache
    backend: Backend
    overload: Overload
    events: DurableEvents
    queries: MemberQueries
    schedule: Schedule

    def __post_init__(self) -> None:
        self._asking = asyncio.Lock()  # one `cluster_status` at a time, because it makes every node work
        self._config = self.config.prewarm
        self._runner = JobRunner(
            self.config, self.cache, self.backend, lambda: self.overload.judge.session_rate.is_behind
        )
        self._ready_streams = ReadyStreams(self.config.prewarm.rate_min)
        self._tasks: dict[Job, asyncio.Task[None]] = {}  # of the jobs that are running
        # The jobs by path, for each of the three reasons
        self._announced = BoundedDict[str, Job](ANNOUNCED_MAX)
        self._ready: dict[str, Job] = {}
        self._rewinds: dict[str, Job] = {}
        self._changed = asyncio.Event()  # wakes `run` when an announcement arrives
        self._running = True  # False after `run` has ended, so that no further job starts
        self.counters = self._runner.counters
        for order_type in (ANNOUNCEMENTS, SCHEDULED_EVENTS):  # a new one may be due at once
            self.events.subscribe(order_type, lambda _: self._changed.set())
        self.queries.handlers[_QUESTION] = self._answer

    @property
    def unused_bytes(self) -> int:
        """Bytes that were fetched and are stored, but not yet requested."""
        return sum(segment.size_bytes for segment in self._runner.unused.values())

    async def run(self) -> None:
        """Call `update` every `UPDATE_EVERY_S`, and whenever an announced path is due, until cancelled."""
        self._running = True
        try:
            while True:
                self.update()
                await wait_at_most(min(UPDATE_EVERY_S, self.schedule.next_s()), self._changed.wait())
                self._changed.clear()
        finally:
            self._running = False
            await cancel_and_wait(*self._tasks.values())

    def update(self) -> None:
        """Start the jobs that are due, for all three reasons, and cancel those that are no longer wanted."""
        now = time.monotonic()
        self._runner.update_unused(self.overload.traffic.was_requested, now)
        self._runner.scale_budgets(self.schedule.budget_factor())
        for path in self._announced.keys() - self.schedule.paths():
            self._cancel(self._announced.pop(path))
        for path in self.schedule.due():
            self._fetch_announced(path, now)
        if self._config.enabled and may_prefetch(self.view(), self.overload.policy):
            streams = popular_streams(self.view(), now, self._config.prefer)
            self._keep_ready(self._ready_streams.update(streams, self.view(), now))
            self._fetch_rewinds(streams, now)
        else:
            self._keep_ready([])

    def status(self) -> dict[str, Any]:
        """Popular streams and segments, announcements and counters, for `/v1/prewarm`."""
        now = time.monotonic()
        streams = popular_streams(self.view(), now, self._config.prefer)[:_TRENDS_SHOWN]
        segments = popular_segments(self.view(), now, self._config.prefer)[:_TRENDS_SHOWN]
        return {
            "self": self.view().self_name,
            "streams": [_to_json(trend, 2) | {"ready": trend.path in self._ready} for trend in streams],
            "trending": [_to_json(trend, 1) | {"held": self.backend.holds(trend.path)} for trend in segments],
            "announced": self._announced_json(),
            "counters": asdict(self.counters),
            "unused_bytes": self.unused_bytes,
        }

    async def cluster_status(self) -> dict[str, Any]:
        """As `status`, after asking all nodes how far they are with each announcement.

        Each announcement gets `nodes`: for each member in its zone, or in any if it names none, the `Progress` there.
        That is None if the member has reported none.
        """
        async with self._asking:
            others = self.queries.others()
            answers = await self.queries.ask(others, _QUESTION, "all", list[Progress], _ANSWER_S)
        status = self.status()
        answers[status["self"]] = convert(status["announced"], list[Progress])
        progress = {
            (name, item.path, item.zone): to_builtins(item) for name in answers for item in answers[name]
        }
        members = [node.member for node in self.view().nodes if node.member.status is not Status.LEFT]
        for entry in status["announced"]:
            names = (member.name for member in members if entry["zone"] in ("", member.zone))
            entry["nodes"] = {name: progress.get((name, entry["path"], entry["zone"])) for name in names}
        return status

    async def _answer(self, _argument: str) -> list[dict[str, Any]]:
        return self._announced_json()

    def _announced_json(self) -> list[dict[str, Any]]:
        return [entry | self._progress(entry) for entry in self.schedule.announcements()]

    def _progress(self, announcement: dict[str, Any]) -> dict[str, Any]:
        job = self._announced.get(announcement["path"]) if announcement["begun"] else None
        problems = Counter(job.problems.values() if job else ())
        return {"stored": problems.pop("", 0), "waiting": problems.pop(WAITING, 0), "failed": dict(problems)}

    def _fetch_announced(self, path: str, now: float) -> None:
        self._cancel(self._announced.get(path))
        job = Job(path, now + DELAY_MAX_S, is_announced=True, problems={path: WAITING})
        self._announced.put(path, self._start(job))

    def _keep_ready(self, paths: Sequence[str]) -> None:
        for path in self._ready.keys() - paths:
            self._cancel(self._ready.pop(path))
        for path in paths:
            if path not in self._ready:
                self._ready[path] = self._start(Job(path))

    def _fetch_rewinds(self, streams: Sequence[Trend], now: float) -> None:
        """Fetch the popular rewinds that are not cached here and have not just failed."""
        view = self.view()
        rewinds = popular_rewinds(view, now, self._config.prefer)
        unused_jobs = self._jobs_by_rendition()
        for target in select_rewinds(rewinds, view, self._config.rate_min):
            path = self.cache.services.text_of(target)
            if not path or path in self._rewinds or self._runner.has_failed(path) or self.backend.holds(path):
                continue
            jobs = unused_jobs[stream_of(path)]
            if self._may_be_rewound(path, streams, jobs):
                job = Job(path, now + _SOON_S)
                jobs.append(job)
                self._fetch_soon(job)

    def _jobs_by_rendition(self) -> defaultdict[str, list[Job]]:
        """The job of each segment that is being fetched, or that no viewer has requested since."""
        jobs = defaultdict[str, list[Job]](list)
        fetched = {path: segment.job for path, segment in self._runner.unused.items()}
        for path, job in (fetched | self._rewinds).items():
            jobs[stream_of(path)].append(job)
        return jobs

    def _may_be_rewound(self, path: str, streams: Sequence[Trend], jobs: list[Job]) -> bool:
        """Whether viewers here may want a segment to which viewers rewind elsewhere.

        They may if they play its rendition. Otherwise at most `_UNUSED_MAX` of its segments are fetched on
        speculation. `jobs` are those that have fetched the segments of this rendition that nobody has requested yet.
        """
        if self.cache.live.is_watched(path):
            return True
        # New viewers of a popular stream begin with a rendition that is kept fresh. They do not need the others.
        is_of_stream = any(path.startswith(f"{folder_of(stream.path)}/") for stream in streams)
        if is_of_stream and not any(job.keeps_fresh for job in jobs):
            return False
        unused_rewinds = [job for job in jobs if not (job.keeps_fresh or job.is_announced)]
        return len(unused_rewinds) < _UNUSED_MAX

    def _fetch_soon(self, job: Job) -> None:
        if len(self._rewinds) >= _JOBS_MAX:
            self.counters.refused["queue"] += 1
        else:
            self._rewinds[job.path] = self._start(job)

    def _start(self, job: Job) -> Job:
        if self._running:
            self._tasks[job] = asyncio.create_task(self._runner.run(job))
            self._tasks[job].add_done_callback(partial(self._on_end, job))
        return job

    def _cancel(self, job: Job | None) -> None:
        if job in self._tasks:
            self._tasks[job].cancel()

    def _on_end(self, job: Job, task: asyncio.Task[None]) -> None:
        del self._tasks[job]
        if self._rewinds.get(job.path) is job:
            del self._rewinds[job.path]
        if not task.cancelled() and (error := task.exception()):
            log.error("prewarming %s failed", job.path, exc_info=error)


def _to_json(trend: Trend, digits: int) -> dict[str, Any]:
    return {
        "path": trend.path,
        "rate": round(trend.rate, digits),
        "score": round(trend.score, digits),
        "zones": {zone: round(rate, digits) for zone, rate in trend.zones},
        "nodes": len(trend.nodes),
    }
