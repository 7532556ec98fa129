"""A viewer of the demo, who watches one session after another with the simulated player (`edge.player`).

Each has a zone, a screen size and a language. If their node fails, they ask for another one; if the picture stands
still, they start the player again.
"""

import asyncio
import random
import time
from bisect import bisect_right
from collections import Counter
from collections.abc import Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace

from yarl import URL

from edge.demo.providers import ProviderPaths, Subscriber
from edge.player import viewer as player
from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.load_policy import LoadPolicy
from edge.player.requester import RequestError
from edge.player.stream import PlaybackError, first_error

SESSION_MEAN_S = 120.0  # then the viewer is replaced by a new one
SESSION_MIN_S = 10.0
RESTART_AFTER_S = 4.0  # of a stall
_BACKOFF_MIN_S = 0.1
_BACKOFF_MAX_S = 2.0
_ROUTE_TRIES = 4
_ROUTE = LoadPolicy(first_byte_s=2.0, load_s=2.0, timeout_retries=0, error_retries=0)
_MANIFEST = LoadPolicy(first_byte_s=6.0, load_s=6.0, timeout_retries=0, error_retries=0)
_LANGUAGES = 64  # more than any stream has
# Most watch on phones: half of the viewers want only the lowest bitrate, 80% at most the second, 95% the third.
_SCREENS = (0.5, 0.8, 0.95)


@dataclass(frozen=True, slots=True, kw_only=True)
class ViewerSettings:
    """Options of the simulated viewers."""

    nodes: tuple[tuple[str, str], ...]  # zone and public URL of each node
    viewers: int
    seed: int = 1
    arrive_s: float = 15.0  # 0: all at once
    path: str = "/live/main.m3u8"
    shares: Mapping[str, float] = field(default_factory=dict)  # of the viewers by zone; empty: equal shares
    match_url: str = ""  # says how many of `viewers` watch at the moment; empty: all, after `arrive_s`
    faults_url: str = ""  # of the demo, whose cities the zones must be; empty: viewers have no providers


@dataclass(slots=True)
class ViewerTotals:
    """Totals over all viewers."""

    watching: int = 0
    requests: int = 0
    received_bytes: int = 0
    segments: int = 0
    sessions: int = 0
    rerouted: int = 0
    stalls: int = 0  # times that a buffer ran empty
    skipped: int = 0  # times that a viewer fell behind the playlist
    capped: int = 0  # times that a node capped or refused a rendition, and the viewer changed to a lower one
    failures: Counter[str] = field(default_factory=Counter)  # by reason, a fixed set
    # Viewers at a node of another zone, by both zones: "pune delhi" counts viewers in pune who watch from delhi.
    elsewhere: Counter[str] = field(default_factory=Counter)


@dataclass(frozen=True, slots=True)
class ViewerContext:
    """Shared by all viewers."""

    settings: ViewerSettings
    paths: ProviderPaths
    counts: ViewerTotals


class DemoViewer:
    """One viewer in a zone, with random numbers of their own."""

    def __init__(
        self, zone: str, context: ViewerContext, rng: random.Random, subscriber: Subscriber | None = None
    ) -> None:
        self._zone = zone
        self._isp = subscriber.isp if subscriber else ""
        self._paths = context.paths
        headers = (("X-Forwarded-For", subscriber.address),) if subscriber else ()
        self._rng = rng
        self._settings = context.settings
        self._totals = context.counts
        self._zones = {URL(url).host_port_subcomponent: zone for zone, url in self._settings.nodes}
        self._profile = player.ViewerProfile(
            urls=(),
            ticket=Ticket(Access(headers=headers), 0, zone),
            route=True,
            screen=(bisect_right(_SCREENS, rng.random()), len(_SCREENS) + 1),
            language=rng.randrange(_LANGUAGES),
            is_patient=False,
            stays=True,
            route_policy=_ROUTE,
            manifest_policy=_MANIFEST,
        )
        self._host = ""  # of the node from which they watch

    async def run(self) -> None:
        """Watch one session after another until cancelled."""
        while True:
            seed = self._rng.getrandbits(64)  # of the session id, which stays when the player starts again
            self._totals.sessions += 1
            self._totals.watching += 1
            try:
                async with asyncio.timeout(SESSION_MIN_S + self._rng.expovariate(1 / SESSION_MEAN_S)):
                    while True:
                        await self._watch_until_stalled(random.Random(seed))
                        self._totals.failures["stream stalled"] += 1
                        self._totals.rerouted += 1
            except TimeoutError:
                pass  # the session is over
            finally:
                self._totals.watching -= 1
                self._set_host("")

    async def _watch_until_stalled(self, rng: random.Random) -> None:
        """Run a player, and add its counts to the totals each second."""
        counts = Counts()
        added = Counter[str]()
        client = self._profile.ticket.create_client(())
        profile = replace(
            self._profile,
            client=client,
            last_mile=lambda size, *_: self._paths.delay_s(self._isp, viewer.host, size),
        )
        viewer: player.Viewer = player.Viewer(profile, counts, None, rng, time.monotonic())
        played_at = time.monotonic()
        has_left = asyncio.Event()
        try:
            async with asyncio.TaskGroup() as group, AsyncExitStack() as stack:
                playing = group.create_task(self._play(viewer, has_left))
                stack.callback(has_left.set)
                while time.monotonic() - played_at < RESTART_AFTER_S:
                    # All viewers wake at once, which costs less than each at a time of their own.
                    await asyncio.sleep(round(time.monotonic()) + 1 - time.monotonic())
                    if "stalled" not in viewer.states(time.monotonic()):
                        played_at = time.monotonic()
                    self._add_to_totals(viewer, counts, added)
                    self._set_host(viewer.host)
                playing.cancel()
        finally:
            client.close()
            self._add_to_totals(viewer, counts, added)

    async def _play(self, viewer: player.Viewer, has_left: asyncio.Event) -> None:
        """Play, and ask for another node after each failure."""
        pause_s = _BACKOFF_MIN_S
        # A failure that comes together with a cancellation may replace it.
        while not has_left.is_set():
            before = viewer.segments
            self._totals.failures[await self._play_at_one_node(viewer)] += 1
            self._totals.rerouted += 1
            if viewer.segments > before:  # playback worked for a while, so retry quickly
                pause_s = _BACKOFF_MIN_S
            await asyncio.sleep(pause_s * self._rng.uniform(0.5, 1.5))
            pause_s = min(_BACKOFF_MAX_S, 2 * pause_s)

    async def _play_at_one_node(self, viewer: player.Viewer) -> str:
        """Play until that fails; the reason. Nodes of the own zone are asked first, and the previous one last."""
        nodes = list(self._settings.nodes)
        previous = viewer.host or self._host
        self._rng.shuffle(nodes)
        nodes.sort(key=lambda node: (URL(node[1]).host_port_subcomponent == previous, node[0] != self._zone))
        for _, url in nodes[:_ROUTE_TRIES]:
            reason = ""
            try:
                await viewer.play(url + self._settings.path, None)
            except* PlaybackError as errors:
                reason = _reason_of(first_error(errors))
            if not reason.startswith("route"):
                return reason
            self._totals.failures[reason] += 1
        return "no route"

    def _add_to_totals(self, viewer: player.Viewer, counts: Counts, added: Counter[str]) -> None:
        """Add what a player has counted beyond `added`, by the fields of `ViewerTotals`."""
        now = {name: int(counts.counts[name]) for name in ("requests", "segments", "capped")}
        now["received_bytes"] = int(counts.counts["bytes"])
        now["stalls"] = viewer.playback.stalls if viewer.playback else 0
        now["skipped"] = sum(track.skipped for track in viewer.tracks)
        for name, value in now.items():
            setattr(self._totals, name, getattr(self._totals, name) + value - added[name])
            added[name] = value

    def _set_host(self, host: str) -> None:
        """Remember the current node, and count the viewer if it is in another zone."""
        for counted_host, change in ((self._host, -1), (host, 1)):
            if (zone := self._zones.get(counted_host, self._zone)) != self._zone:
                self._totals.elsewhere[f"{self._zone} {zone}"] += change
        self._host = host


def _reason_of(error: BaseException) -> str:
    """The key of an error in `ViewerTotals.failures`."""
    if not isinstance(error, RequestError):
        return str(error)
    if error.request.kind == "route":
        return "route refused" if error.problem.startswith("status") else "route unreachable"
    return "connection" if error.problem == "unreachable" else error.problem
