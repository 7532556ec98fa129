"""Simulated viewers, whose number follows the curve of a final."""

import asyncio
import itertools
import random
import time
from dataclasses import dataclass
from pathlib import Path

from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.viewer import PLAYERS, Viewer, ViewerProfile
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.record import Record
from loadtest.checks.match.topology import CITIES, STREAM_URL, City
from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.load import load

_CURVE = "world-cup-final"
_VIEWERS_MIN = 8  # so that each fault meets both players in both cities
_SESSION_S = (120, 900)
_TICK_S = 0.25  # in which at most one viewer comes or leaves
_LOGIN_EVERY_S = 1.0
_SLOW_S = 1.5  # requests that take longer are logged
_SCREENS = 3


class _SessionCounts(Counts):
    def __init__(self, record: Record, log: Path, name: str) -> None:
        super().__init__()
        self._record = record
        self._log = log
        self._name = name

    def on_failure(self, reason: str, due: float) -> None:
        self._record.period.failed_requests[reason] += 1
        self.log(f"{reason} after {time.monotonic() - due:.1f} s")

    def on_response(self, kind: str, seconds: float) -> None:
        if seconds > _SLOW_S:
            self.log(f"{kind} took {seconds:.1f} s")

    def log(self, text: str) -> None:
        with self._log.open("a") as file:
            file.write(f"{time.strftime('%X')} {self._name}: {text}\n")


@dataclass(slots=True)
class _Session:
    viewer: Viewer
    counts: _SessionCounts
    task: asyncio.Task[None]
    city: City
    player: str
    is_excused: bool
    seen_at: float = 0.0  # while it played
    stalls: int = 0
    stalled_s: float = 0.0


class Audience:
    """New sessions get a token from the key in `signer`. Stalls and fatal errors go into the record."""

    def __init__(self, deployment: Deployment, record: Record, rng: random.Random) -> None:
        self.signer = deployment.keys / "signer.json"
        self.sessions = 0
        self.watched_s = 0.0
        self._deployment = deployment
        self._record = record
        self._rng = rng
        self._watching: list[_Session] = []
        self._excused_city: tuple[City | None, float] = (None, 0.0)  # and until when its new viewers are

    @property
    def share_away(self) -> float:
        """The share of the viewers whom the other city's zone serves."""
        names = [city.zone_name for city in CITIES]
        away = [
            session
            for session in self._watching
            if session.viewer.host in names and session.viewer.host != session.city.zone_name
        ]
        return len(away) / max(1, len(self._watching))

    def hosts_of(self, city: City) -> set[str]:
        """From where the viewers of a city play."""
        return {session.viewer.host for session in self._watching if session.city == city}

    def excuse(self, city: City, for_s: float) -> None:
        """Accept trouble of the viewers who are at a city's zone now, and of those who come from there for a time."""
        self._excused_city = (city, time.monotonic() + for_s)
        for session in self._watching:
            session.is_excused |= city == session.city or city.zone_name == session.viewer.host

    async def watch(self, peak: int, length_s: float) -> None:
        """Run until this is cancelled; the final takes `length_s`."""
        scenario = load(_CURVE)
        curve = ViewerCurve(scenario)
        async with asyncio.TaskGroup() as group:
            while True:
                share = curve.viewers(scenario.for_s * self._record.now_s / length_s) / scenario.audience.peak
                wanted = max(_VIEWERS_MIN, round(share * peak))
                self._watching = [session for session in self._watching if not session.task.done()]
                for session in self._watching:
                    self._observe(session)
                if len(self._watching) < wanted:
                    self._watching.append(self._arrive(group))
                elif len(self._watching) > wanted:
                    self._rng.choice(self._watching).task.cancel()
                await asyncio.sleep(_TICK_S)

    async def log_in_again(self) -> None:
        """End the present sessions one by one, as when their tokens expire. New ones take their place."""
        for session in list(self._watching):
            session.task.cancel()
            await asyncio.sleep(_LOGIN_EVERY_S)

    def _arrive(self, group: asyncio.TaskGroup) -> _Session:
        present = [(session.city, session.player) for session in self._watching]
        city, player = min(itertools.product(CITIES, PLAYERS), key=present.count)
        self.sessions += 1
        access = Access(
            key_file=str(self.signer),
            proxy_socket=str(self._deployment.proxy_socket(city)),
            cmcd="query" if self._rng.random() < 0.5 else "off",
        )
        address = city.network[2 + self.sessions % (city.network.num_addresses - 3)]
        ticket = Ticket(access, self.sessions, address=str(address))
        screen = (self._rng.randrange(_SCREENS), _SCREENS)
        profile = ViewerProfile(
            (STREAM_URL,), ticket, screen=screen, language=self._rng.randrange(2), player=player
        )
        counts = _SessionCounts(self._record, self._deployment.out / "viewers.log", f"{address} {player}")
        now = time.monotonic()
        viewer = Viewer(profile, counts, None, random.Random(self._rng.random()), now)
        task = group.create_task(viewer.watch(now + self._rng.uniform(*_SESSION_S)))
        excused, until = self._excused_city
        return _Session(viewer, counts, task, city, player, city == excused and now < until)

    def _observe(self, session: _Session) -> None:
        now = time.monotonic()
        states = set(session.viewer.states(now))
        if session.counts.counts["gave_up"] or "not_started" in states:
            self._add_problem(session, "has a fatal error" if "viewers" in states else "does not start")
            session.task.cancel()
        if (playback := session.viewer.playback) and "viewers" in states:
            self.watched_s += now - (session.seen_at or now)
            session.seen_at = now
            self._record.period.stalled_s += playback.stalled_s(now) - session.stalled_s
            session.stalled_s = playback.stalled_s(now)
            if playback.stalls > session.stalls:
                session.stalls = playback.stalls
                self._add_problem(session, "stalls")

    def _add_problem(self, session: _Session, text: str) -> None:
        session.counts.log(f"{text} at {session.viewer.host}, after {session.viewer.segments} segments")
        note = self._record.add_note if session.is_excused else self._record.add_problem
        note(f"simulated {session.player} in {session.city.name} {text}")
