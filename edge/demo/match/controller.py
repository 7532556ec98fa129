"""Controls the demo's match: the buttons for its moments, and what the cluster did since the latest one."""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import aiohttp

from edge.demo.cluster import DemoNode, fetch, first_view, http_session
from edge.demo.match.moments import MOMENTS, MatchAudience, Moment
from edge.net.tasks import cancel_and_wait

PATH = "/v1/match"
_STREAM = "/live/main.m3u8"
_READ_EVERY_S = 2.0
_DURATION_S = 60
_INTRODUCTION = (
    "Viewers come and go as in a real match; a minute of it takes a second. The last over brings caps."
)


@dataclass(eq=False, repr=False)
class MatchController:
    """The match of a running demo."""

    nodes: Sequence[DemoNode]  # the demo's nodes
    audience: MatchAudience  # how many viewers want to watch
    viewers: Callable[[], dict[str, Any]]  # returns the latest counts of the simulated viewers

    def __post_init__(self) -> None:
        self._prefetched = 0
        self._capped: tuple[str, ...] = ()
        self._before = MatchFigures()
        # To be announced: name and Unix time.
        self._crowds = asyncio.Queue[tuple[str, float]]()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Let the first viewers arrive, and stay in contact with the nodes until `close`."""
        self.audience.begin(time.monotonic())
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """End the contact with the nodes."""
        await cancel_and_wait(self._task)

    def to_json(self) -> dict[str, Any]:
        """The moments, as the buttons of the live page need them, and how many viewers want to watch."""
        now = time.monotonic()
        audience = self.audience
        story = _INTRODUCTION
        if latest := audience.latest:
            story = describe(latest, now - audience.latest_at, self._before, self._figures())
        return {
            "moments": [{"name": moment.name, "title": moment.title} for moment in MOMENTS],
            "latest": latest.name if latest else "",
            "story": story,
            "viewers": audience.viewers(now),
            "counts": self.viewers(),  # what the players themselves have seen
        }

    def apply_request(self, request: dict[str, Any]) -> None:
        """Start a moment as a button does.

        Raises:
            ConfigError: no such moment.
        """
        moment = self.audience.start_moment(str(request.get("moment", "")), time.monotonic())
        self._before = self._figures()
        if moment.crowd:
            self._crowds.put_nowait((moment.crowd, time.time() + moment.crowd_after_s))

    def _figures(self) -> MatchFigures:
        viewers = self.viewers()
        return MatchFigures(
            watching=viewers.get("watching", 0),
            elsewhere=viewers.get("elsewhere", {}),
            stalls=viewers.get("stalls", 0),
            prefetched=self._prefetched,
            capped=self._capped,
        )

    async def _run(self) -> None:
        """Read the nodes' figures, and announce each crowd."""
        async with http_session() as session:
            while True:
                await self._read_nodes(session)
                with suppress(TimeoutError):
                    name, at = await asyncio.wait_for(self._crowds.get(), _READ_EVERY_S)
                    await self._announce(session, name, at)

    async def _read_nodes(self, session: aiohttp.ClientSession) -> None:
        answers = await asyncio.gather(*(fetch(session, f"{node.admin}/v1/prewarm") for node in self.nodes))
        statuses = filter(None, (answer.json() for answer in answers))
        self._prefetched = sum(status["counters"]["fetched"] for status in statuses)
        caps = (await first_view(session, self.nodes)).get("viewers", {}).get("capped", {}).get("caps", ())
        self._capped = tuple(sorted({cap["zone"] for cap in caps}))

    async def _announce(self, session: aiohttp.ClientSession, name: str, at: float) -> None:
        """Tell the cluster when a crowd will come, as an operator does with `edge schedule add`."""
        event = {
            "name": name,
            "at": at,
            "expected_peak": self.audience.peak,
            "duration_s": _DURATION_S,
            "paths": [_STREAM],
        }
        for node in self.nodes:
            with suppress(aiohttp.ClientError, TimeoutError, OSError):
                async with session.post(f"{node.admin}/v1/schedule", json=event) as response:
                    if response.ok:
                        return


_CITIES_MAX = 2  # whose viewers are named in a sentence
_NAMED_MAX = 3  # cities in a list


@dataclass(frozen=True, slots=True)
class MatchFigures:
    """Viewers and nodes at one time. Totals are since the start of the demo."""

    watching: int = 0
    # Viewers at a node of another city, by both cities (`edge.demo.viewers.ViewerTotals`).
    elsewhere: Mapping[str, int] = field(default_factory=dict)
    stalls: int = 0  # total
    prefetched: int = 0  # total of objects
    capped: tuple[str, ...] = ()  # cities with a bitrate cap, as the live page has them


def describe(moment: Moment, passed_s: float, before: MatchFigures, now: MatchFigures) -> str:
    """A sentence about the viewers and one about the cluster, `passed_s` after a moment that began at `before`."""
    change = now.watching - before.watching
    viewers = f"{moment.title}: {now.watching:,} viewers"
    if change:
        viewers += f", {abs(change):,} {'more' if change > 0 else 'fewer'} than before"
    if (begins_s := round(moment.crowd_after_s - passed_s)) > 0:
        viewers += f"; play begins in {begins_s} s"
    actions = _list_moves(now.elsewhere)
    if moment.crowd and (prefetched := now.prefetched - before.prefetched) > 0:  # a node may have restarted
        actions.insert(0, f"the nodes prefetched {prefetched:,} objects")
    if now.capped:
        actions.append(f"bitrates are capped in {_name_cities(now.capped)}")
    stalls = now.stalls - before.stalls
    actions.append(f"players had to wait {stalls:,} times" if stalls else "no player had to wait")
    text = _join(actions)
    return f"{viewers}. {text[0].upper()}{text[1:]}."


def _list_moves(elsewhere: Mapping[str, int]) -> list[str]:
    """From where viewers watch, for the cities with the most viewers who watch from elsewhere."""
    by_city: dict[str, Counter[str]] = {}
    for pair, count in elsewhere.items():
        city, other = pair.split(" ")
        if count > 0:
            by_city.setdefault(city, Counter())[other] = count
    cities = sorted(by_city, key=lambda city: (-by_city[city].total(), city))
    return [
        f"{by_city[city].total():,} of {city}'s viewers watch from {_name_cities(sorted(by_city[city]))}"
        for city in cities[:_CITIES_MAX]
    ]


def _name_cities(cities: Sequence[str]) -> str:
    return f"{len(cities)} cities" if len(cities) > _NAMED_MAX else _join(cities)


def _join(parts: Sequence[str]) -> str:
    """`a, b and c`."""
    return " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
