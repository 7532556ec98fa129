"""The viewers of all places: `python -m loadtest.checks.comparison.paths.viewers FILE`.

FILE has the `Plan`. The process prints what happens to viewers, and ends the run when they are back after the repair.
"""

import asyncio
import gc
import random
import signal
import sys
import time
from collections import Counter
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import msgspec
import uvloop

from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.requester import sleep_until
from edge.player.viewer import GC_THRESHOLDS, Viewer, ViewerProfile
from loadtest.checks.comparison.figures import USUAL_START_S, Report
from loadtest.checks.comparison.paths.plan import PathFault, Session
from loadtest.checks.comparison.paths.timeline import STEADY_S, Second, Timeline, are_back, measure_groups
from loadtest.checks.comparison.topology import ZONES, other_zones, read_ladder, zone_url
from loadtest.checks.comparison.viewers import Files, files_of, wait_for_start, write_whole
from loadtest.load.drive.histograms import Histogram

_ZONE_AT = {zone.balancer.address: zone.name for zone in ZONES}
_TIMER_S = 0.05  # whose lateness is measured
_LOGGED_COUNTS = "steered", "rerouted", "gave_up", "abandoned", "capped", "redirects"


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """What the process plays."""

    path: str
    access: Access
    fault: PathFault
    sessions: list[Session]
    seconds_max: int


class _Recorder(Counts):
    """Plays one session and keeps its timeline. The run began at `start`, monotonic seconds."""

    def __init__(self, plan: Plan, session: Session, start: float, startup: Histogram) -> None:
        super().__init__()
        self.timeline = Timeline(session)
        self._start = start
        self._startup = startup
        self._zone = ""
        self._kbps = 0.0
        self._before: dict[str, float] = {}
        home = next(zone for zone in ZONES if zone.name == session.home)
        urls = tuple(zone_url(zone) + plan.path for zone in (home, *other_zones(home)))
        rng = random.Random(str(session))
        ticket = Ticket(plan.access, plan.sessions.index(session), address=session.address)
        profile = ViewerProfile(urls, ticket, language=rng.randrange(2), player=session.player)
        self.viewer = Viewer(profile, self, None, rng, start + session.begin_s)

    def on_response(self, kind: str, seconds: float) -> None:
        if kind == "steering":
            self._log(f"steering manifest took {seconds:.2f} s")

    def on_failure(self, reason: str, due: float) -> None:
        self._log(f"failed: {reason} after {time.monotonic() - due:.1f} s")

    def on_startup(self, seconds: float) -> None:
        self._startup.record(seconds)
        self._log(f"first picture after {seconds:.2f} s")

    def on_video(self, url: str, kbps: float) -> None:
        zone = _ZONE_AT[urlsplit(url).hostname or ""]
        if (zone, kbps) != (self._zone, self._kbps):
            self._log(f"video from {zone} at {kbps:.0f} kbit/s")
        self._zone = zone
        self._kbps = kbps
        self.timeline.zones.append(zone)

    def record_second(self, at_s: int) -> None:
        now = time.monotonic()
        playback = self.viewer.playback
        began = playback.began if playback else None
        overdue_s = (began or now) - self._start - self.timeline.session.begin_s - USUAL_START_S
        totals = {name: self.counts[name] for name in ("media_s", "media_bytes", *_LOGGED_COUNTS)}
        totals["stalled_s"] = max(0.0, overdue_s) + (playback.stalled_s(now) if playback else 0.0)
        growth = {name: total - self._before.get(name, 0) for name, total in totals.items()}
        self._before = totals
        self.timeline.seconds[at_s] = Second(
            zone=self._zone,
            kbps=self._kbps,
            stalled_s=round(growth["stalled_s"], 3),
            media_s=growth["media_s"],
            media_bytes=growth["media_bytes"],
            buffer_s=round(playback.buffer_s(now), 1) if playback else 0.0,
        )
        for name in _LOGGED_COUNTS:
            if growth[name]:
                self._log(f"{name}: {growth[name]:.0f}")

    def _log(self, text: str) -> None:
        session = self.timeline.session
        at_s = time.monotonic() - self._start
        sys.stderr.write(f"{at_s:.1f} {session.address} {session.place} {session.player} {text}\n")


class _Audience:
    def __init__(self, plan: Plan, start: float, lowest_kbps: float) -> None:
        self._plan = plan
        self._start = start
        self._lowest_kbps = lowest_kbps
        self._recorders: list[_Recorder] = []
        self._startups = {zone.name: Histogram() for zone in ZONES}
        self._lateness = Histogram()

    @property
    def timelines(self) -> list[Timeline]:
        return [recorder.timeline for recorder in self._recorders]

    async def watch(self) -> Report:
        """Play the whole run; the report has that of each zone, and the figures of the groups."""
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._watch(session)) for session in self._plan.sessions]
            end_s = await self._record_until_back()
            for task in tasks:
                task.cancel()
        return {
            "zones": {zone.name: self._report_of(zone.name) for zone in ZONES},
            "groups": measure_groups(self.timelines, self._plan.fault, end_s, self._lowest_kbps),
        }

    async def _watch(self, session: Session) -> None:
        await sleep_until(self._start + session.begin_s)
        recorder = _Recorder(self._plan, session, self._start, self._startups[session.home])
        self._recorders.append(recorder)
        await recorder.viewer.watch(self._start + session.end_s)

    async def _record_until_back(self) -> int:
        """Returns the length of the run."""
        fault = self._plan.fault
        for end_s in range(1, self._plan.seconds_max + 1):
            await self._measure_lateness(end_s - 1)
            for recorder in self._recorders:
                if end_s <= recorder.timeline.session.end_s:
                    recorder.record_second(end_s - 1)
            affected = [viewer for viewer in self.timelines if fault.affects(viewer.session.place)]
            starts_s = end_s - 2 * STEADY_S, end_s - STEADY_S
            if all(
                at_s >= fault.repair_at_s and are_back(affected, at_s, self._lowest_kbps) for at_s in starts_s
            ):
                break
        return end_s

    async def _measure_lateness(self, second: int) -> None:
        """Returns when that second is over."""
        for step in range(1, round(1 / _TIMER_S) + 1):
            due = self._start + second + step * _TIMER_S
            await sleep_until(due)
            self._lateness.record(time.monotonic() - due)

    def _report_of(self, zone: str) -> dict[str, Any]:
        """Those parts of a load test's report that the comparison reads."""
        counts = Counter[str]()
        for recorder in self._recorders:
            if recorder.timeline.session.home == zone:
                counts.update(recorder.counts)
        return {
            "counts": dict(counts),
            "stalls": {"seconds": counts["stalled_s"]},
            "histograms": {"startup": self._startups[zone].encode()},
            "lateness_ms": self._lateness.figures(),
        }


def _draw(timeline: Timeline, ladder_kbps: tuple[float, ...]) -> str:
    """Two lines with a character for each second: the zone's initial, and the rendition from 1 on or # for a stall."""
    session = timeline.session
    seconds = timeline.seconds.values()
    indent = " " * min(timeline.seconds, default=0)
    zones = "".join(second.zone[:1] or "." for second in seconds)
    renditions = "".join(
        "#" if second.stalled_s else str(sum(kbps <= second.kbps for kbps in ladder_kbps))
        for second in seconds
    )
    return f"{session.address:12}{session.place:14}{indent}{zones}\n{session.player:26}{indent}{renditions}\n"


async def _main(files: Files) -> None:
    plan = msgspec.json.decode(files.audience.read_bytes(), type=Plan)
    ladder_kbps = read_ladder().variants_kbps
    start = float(await wait_for_start(files)) - time.time() + time.monotonic()
    audience = _Audience(plan, start, ladder_kbps[0])
    report = await audience.watch()
    timelines = sorted(audience.timelines, key=lambda viewer: plan.sessions.index(viewer.session))
    picture = "".join(_draw(viewer, ladder_kbps) for viewer in timelines)
    write_whole(files.report.with_name("timelines.txt"), picture.encode())
    write_whole(files.report.with_name("timelines.json"), msgspec.json.encode(timelines))
    write_whole(files.report, msgspec.json.encode(report))


if __name__ == "__main__":
    gc.set_threshold(*GC_THRESHOLDS)
    uvloop.run(_main(files_of(Path(sys.argv[1]))))
    signal.pause()  # the comparison takes a program that ends for a failure
