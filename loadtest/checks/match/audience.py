"""Who watches: distant viewers, whose number follows the curve of a final, and a crowd without delay."""

import asyncio
import itertools
import random
import subprocess
import sys
import time
from collections import Counter
from dataclasses import dataclass

import msgspec

from edge.player.access import Access
from edge.player.viewer import PLAYERS
from loadtest.checks.comparison.processors import busiest_share, read_ticks
from loadtest.checks.match import viewers
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.record import Record
from loadtest.checks.match.topology import CITIES, STREAM_URL, City
from loadtest.checks.match.viewers import Arrival, Departure, News
from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.load import load

CROWD_MAX = 4000  # the cities have no more addresses
BUSY_SHARE = 0.6  # of the processors, up to which the crowd grows; faults and procedures need the rest
_CURVE = "world-cup-final"
_VIEWERS_MIN = 8  # so that each fault meets both players in both cities
_SESSION_S = (120, 900)
_TICK_S = 0.25
_CROWD_A_TICK = 4  # at most so many come or leave at once, and one distant viewer
_CROWD_FIRST = 30
_ESTIMATES = 6  # of the crowd that fits, each from the cost of the last
_GROWTH_MAX = 4
_NEAR = 0.03
_CLIMB_S = 10.0  # in which a viewer reaches the highest bitrate
_MEASURED_S = 6.0
_LOGIN_ALL_S = 40.0
_SCREENS = 3
_LINE_MAX_BYTES = 2**24


@dataclass(slots=True)
class _Session:
    city: City
    player: str
    is_in_crowd: bool
    is_excused: bool
    host: str = ""  # from which it plays


class Audience:
    """New sessions get a token from the key in `signer`. Stalls and fatal errors go into the record."""

    def __init__(self, deployment: Deployment, record: Record, rng: random.Random) -> None:
        self.signer = deployment.keys / "signer.json"
        self.crowd = 0
        self.sessions = 0
        self._deployment = deployment
        self._record = record
        self._rng = rng
        self._watching: dict[int, _Session] = {}
        self._commands: dict[str, asyncio.StreamWriter] = {}  # by city
        self._excused_city: tuple[City | None, float] = (None, 0.0)  # and until when its new viewers are

    @property
    def share_away(self) -> float:
        """The share of the viewers whom the other city's zone serves."""
        names = [city.zone_name for city in CITIES]
        sessions = self._watching.values()
        away = sum(session.host in names and session.host != session.city.zone_name for session in sessions)
        return away / max(1, len(sessions))

    def hosts_of(self, city: City) -> set[str]:
        """From where the viewers of a city play."""
        return {session.host for session in self._watching.values() if session.city == city}

    def excuse(self, city: City, for_s: float) -> None:
        """Accept trouble of the viewers who are at a city's zone now, and of those who come from there for a time."""
        self._excused_city = (city, time.monotonic() + for_s)
        for session in self._watching.values():
            session.is_excused |= city == session.city or city.zone_name == session.host

    async def watch(self, peak: int, length_s: float) -> None:
        """Run until this is cancelled; the final takes `length_s`."""
        scenario = load(_CURVE)
        curve = ViewerCurve(scenario)
        async with asyncio.TaskGroup() as group:
            for city in CITIES:
                group.create_task(self._run_players(city))
            while len(self._commands) < len(CITIES):  # noqa: ASYNC110  (once)
                await asyncio.sleep(_TICK_S)
            while True:
                share = curve.viewers(scenario.for_s * self._record.now_s / length_s) / scenario.audience.peak
                self._approach(max(_VIEWERS_MIN, round(share * peak)), 1, is_in_crowd=False)
                self._approach(self.crowd, _CROWD_A_TICK, is_in_crowd=True)
                await asyncio.sleep(_TICK_S)

    async def gather_crowd(self, wanted: int | None) -> None:
        """Let so many come. None: as many as keep the processors busy for `BUSY_SHARE` of the time."""
        if wanted is not None:
            await self._busy_share_with(wanted)
            return
        without = await self._busy_share_with(0)
        crowd = _CROWD_FIRST
        for _ in range(_ESTIMATES):
            busy = await self._busy_share_with(crowd)
            if abs(busy - BUSY_SHARE) < _NEAR:
                return
            factor = (BUSY_SHARE - without) / max(0.01, busy - without)
            crowd = min(CROWD_MAX, max(_CROWD_FIRST, round(crowd * min(_GROWTH_MAX, factor))))
            if crowd == self.crowd:
                return

    async def log_in_again(self) -> None:
        """End the present sessions one by one, as when their tokens expire. New ones take their place."""
        numbers = list(self._watching)
        for number in numbers:
            self._leave(number)
            await asyncio.sleep(min(1.0, _LOGIN_ALL_S / len(numbers)))

    async def _busy_share_with(self, crowd: int) -> float:
        arrive_s = abs(crowd - self.crowd) / _CROWD_A_TICK * _TICK_S
        self.crowd = crowd
        await asyncio.sleep(arrive_s + _CLIMB_S)
        before = read_ticks()
        await asyncio.sleep(_MEASURED_S)
        busy = busiest_share([before, read_ticks()])
        self._record.say(f"  with a crowd of {crowd}, the cores are {busy:.0%} busy")
        return busy

    def _approach(self, wanted: int, step: int, *, is_in_crowd: bool) -> None:
        present = {
            number: session
            for number, session in self._watching.items()
            if session.is_in_crowd == is_in_crowd
        }
        if len(present) > wanted:
            for number in self._rng.sample(list(present), min(step, len(present) - wanted)):
                self._leave(number)
        elif len(present) < wanted:
            kinds = Counter((session.city.name, session.player) for session in present.values())
            for _ in range(min(step, wanted - len(present))):
                city, player = min(
                    itertools.product(CITIES, PLAYERS), key=lambda kind: kinds[kind[0].name, kind[1]]
                )
                kinds[city.name, player] += 1
                self._arrive(city, player, is_in_crowd=is_in_crowd)

    def _arrive(self, city: City, player: str, *, is_in_crowd: bool) -> None:
        self.sessions += 1
        network = city.crowd_network if is_in_crowd else city.distant_network
        arrival = Arrival(
            number=self.sessions,
            url=STREAM_URL,
            access=Access(
                key_file=str(self.signer),
                ca_file=str(self._deployment.authority),
                cmcd="query" if self._rng.random() < 0.5 else "off",
                http2=True,
            ),
            address=str(network[2 + self.sessions % (network.num_addresses - 3)]),
            screen=(_SCREENS - 1 if is_in_crowd else self._rng.randrange(_SCREENS), _SCREENS),
            language=self._rng.randrange(2),
            player=player,
            seconds=self._rng.uniform(*_SESSION_S),
        )
        excused, until = self._excused_city
        is_excused = city == excused and time.monotonic() < until
        self._watching[self.sessions] = _Session(city, player, is_in_crowd, is_excused)
        self._commands[city.name].write(msgspec.json.encode(arrival) + b"\n")

    def _leave(self, number: int) -> None:
        if session := self._watching.pop(number, None):
            self._commands[session.city.name].write(msgspec.json.encode(Departure(number)) + b"\n")

    async def _run_players(self, city: City) -> None:
        with (self._deployment.out / "viewers.log").open("ab") as log:
            process = await asyncio.create_subprocess_exec(
                *self._deployment.network.command_prefix(city.viewers),
                *(sys.executable, "-m", viewers.__name__),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                limit=_LINE_MAX_BYTES,
                start_new_session=True,
            )
        assert process.stdin
        assert process.stdout
        self._commands[city.name] = process.stdin
        try:
            async for line in process.stdout:
                self._on_news(city, msgspec.json.decode(line, type=News))
            self._record.add_problem(f"the players of {city.name} have crashed; see viewers.log")
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()

    def _on_news(self, city: City, news: News) -> None:
        record = self._record
        record.note_players(city.name, news)
        for number, host in news.hosts.items():
            if session := self._watching.get(number):
                session.host = host
        for number, text in news.problems:
            if session := self._watching.get(number):
                note = record.add_note if session.is_excused else record.add_problem
                kind = "in the crowd of" if session.is_in_crowd else "in"
                note(f"simulated {session.player} {kind} {city.name} {text}")
        for number in news.ended:
            self._watching.pop(number, None)
