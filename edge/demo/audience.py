"""The audience: as many simulated viewers as want to watch at the moment, distributed over the zones."""

import asyncio
import random
import time
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass

import aiohttp
import orjson

from edge.demo.cluster import fetch
from edge.demo.providers import ProviderPaths, subscriber_of
from edge.demo.viewers import DemoViewer, ViewerContext, ViewerSettings, ViewerTotals
from edge.http_client import create_client
from edge.model import ConfigError
from edge.net.machine import allow_open_files

REPORT_EVERY_S = 2.0
_STEP_S = 0.25
_TIMEOUT = aiohttp.ClientTimeout(total=6)


@dataclass(eq=False, repr=False)
class Audience:
    """Viewers who arrive and leave."""

    context: ViewerContext  # shared by all viewers
    group: asyncio.TaskGroup  # runs them

    def __post_init__(self) -> None:
        settings = self.context.settings
        zones = dict.fromkeys(zone for zone, _ in settings.nodes)
        shares = {zone: settings.shares.get(zone, 0.0) if settings.shares else 1.0 for zone in zones}
        self._zones = assign_zones(shares, settings.viewers)
        self._tasks: list[asyncio.Task[None]] = []  # of those who watch, in order of arrival

    async def follow(self, wanted: AsyncIterator[int]) -> None:
        """Let viewers arrive and leave as numbers of viewers come."""
        async for viewers in wanted:
            self.resize(viewers)

    def resize(self, viewers: int) -> None:
        """Let viewers arrive or leave, those who came last first, until so many watch; at most `settings.viewers`."""
        while len(self._tasks) > max(0, viewers):
            self._tasks.pop().cancel()
        for number in range(len(self._tasks), min(viewers, len(self._zones))):
            self._tasks.append(self.group.create_task(self._watch(number)))

    async def _watch(self, number: int) -> None:
        settings = self.context.settings
        zone = self._zones[number]
        subscriber = subscriber_of(zone, self._zones[:number].count(zone)) if settings.faults_url else None
        await DemoViewer(zone, self.context, random.Random(f"{settings.seed}:{number}"), subscriber).run()


def assign_zones(shares: Mapping[str, float], viewers: int) -> list[str]:
    """A zone for each viewer in proportion to the shares, which also hold for the first ones of any number.

    Raises:
        ConfigError: no zone has a share above 0.
    """
    total = sum(shares.values())
    if total <= 0:
        raise ConfigError(
            "--share", "no zone of a node has a share above 0", "write e.g. --share mumbai=0.28"
        )
    exact = {zone: viewers * share / total for zone, share in shares.items()}
    counts = {zone: int(number) for zone, number in exact.items()}
    by_remainder = sorted(shares, key=lambda zone: counts[zone] - exact[zone])
    for zone in by_remainder[: viewers - sum(counts.values())]:
        counts[zone] += 1
    places = [((index + 0.5) / count, zone) for zone, count in counts.items() for index in range(count)]
    return [zone for _, zone in sorted(places)]


async def run_viewers(
    settings: ViewerSettings, stop: asyncio.Event, out: Callable[[str], None]
) -> ViewerTotals:
    """Run the audience until `stop`; prints counters as JSON every `REPORT_EVERY_S`."""
    counts = ViewerTotals()
    allow_open_files()
    paths = ProviderPaths(settings.nodes)
    async with create_client(timeout=_TIMEOUT) as session, asyncio.TaskGroup() as group:
        audience = Audience(ViewerContext(settings, paths, counts), group)
        wanted = _follow_match(settings.match_url, session) if settings.match_url else _arrive(settings)
        tasks = [group.create_task(_report(counts, out)), group.create_task(audience.follow(wanted))]
        if settings.faults_url:
            tasks.append(group.create_task(paths.follow_faults(settings.faults_url, session)))
        await stop.wait()
        for task in tasks:
            task.cancel()
        audience.resize(0)
    return counts


async def _arrive(settings: ViewerSettings) -> AsyncIterator[int]:
    """All viewers, one after another in `arrive_s`."""
    begun = time.monotonic()
    while (passed_s := time.monotonic() - begun) < settings.arrive_s:
        yield int(settings.viewers * passed_s / settings.arrive_s)
        await asyncio.sleep(_STEP_S)
    yield settings.viewers


async def _follow_match(url: str, session: aiohttp.ClientSession) -> AsyncIterator[int]:
    """The number of viewers that the demo's match has at the moment; unchanged while it does not answer."""
    while True:
        wanted = (await fetch(session, url)).json().get("viewers")
        if isinstance(wanted, int):
            yield wanted
        await asyncio.sleep(_STEP_S)


async def _report(counts: ViewerTotals, out: Callable[[str], None]) -> None:
    while True:
        await asyncio.sleep(REPORT_EVERY_S)
        out(orjson.dumps(counts).decode())
