"""The figures of one run, from the logs of the origin and of the cold zone's viewers."""

from collections.abc import Sequence
from pathlib import PurePosixPath

from msgspec import Struct

from edge.demo.origin.media import Library
from loadtest.checks.comparison.first_viewer.logs import Fetch, Visit
from loadtest.checks.comparison.first_viewer.plan import COLD_ZONE, EMPTY_ZONE, Trial
from loadtest.checks.comparison.topology import FAR_RTT_MS, Zone
from loadtest.load.drive.verdicts import LATENESS_MAX_MS

_TO_ORIGIN_S = FAR_RTT_MS / 1000  # the least time in which a viewer's request gets there: half of two links


class Outcome(Struct, frozen=True, kw_only=True):
    """One run of a case with a system. Bytes are those of segments and init segments."""

    case: str
    system: str
    first_ms: float  # the first viewer's time to start
    warm_ms: float  # that of the fastest viewer
    failed_starts: int
    prefetched_bytes: int  # by the cold zone, until all viewers had come
    used_bytes: int  # of these
    empty_zone_bytes: int
    lowest_bytes: int  # of the lowest renditions, in the part of the stream that the empty zone fetched
    is_too_slow: bool

    @property
    def wait_ms(self) -> float:
        """How long the first viewer waited for the caches."""
        return self.first_ms - self.warm_ms


def measure(
    trial: Trial, visits: Sequence[Visit], fetches: Sequence[Fetch], library: Library, *, was_busy: bool
) -> Outcome:
    """`visits` and `fetches` are those of all runs of the system, in the order of time."""
    visits = [visit for visit in visits if visit.path.startswith(trial.folder)]
    requested_s: dict[str, float] = {}
    for sent in (sent for visit in visits for sent in visit.requests):
        requested_s[sent.path] = min(sent.at_s, requested_s.get(sent.path, sent.at_s))
    prefetches = [
        fetch
        for fetch in _media_of(trial, COLD_ZONE, fetches)
        if fetch.at_s < min(trial.arrived_s, requested_s.get(fetch.path, trial.arrived_s) + _TO_ORIGIN_S)
    ]
    used = {fetch.path: fetch.size for fetch in prefetches if fetch.path in requested_s}  # a copy is waste
    unneeded = _media_of(trial, EMPTY_ZONE, fetches)
    return Outcome(
        case=trial.case.name,
        system=trial.system.name,
        first_ms=visits[0].start_ms,
        warm_ms=min((visit.start_ms for visit in visits if visit.has_started), default=0.0),
        failed_starts=sum(not visit.has_started for visit in visits),
        prefetched_bytes=sum(fetch.size for fetch in prefetches),
        used_bytes=sum(used.values()),
        empty_zone_bytes=sum(fetch.size for fetch in unneeded),
        lowest_bytes=_lowest_bytes(library, {PurePosixPath(fetch.path).stem for fetch in unneeded}),
        is_too_slow=was_busy or any(visit.late_ms > LATENESS_MAX_MS for visit in visits),
    )


def _media_of(trial: Trial, zone: Zone, fetches: Sequence[Fetch]) -> list[Fetch]:
    caches = {host.address for host in zone.caches}
    own = (fetch for fetch in fetches if fetch.client in caches and fetch.path.startswith(trial.folder))
    return [fetch for fetch in own if fetch.size and not fetch.path.endswith(".m3u8")]


def _lowest_bytes(library: Library, names: set[str]) -> int:
    """The size of the segments with these names in the lowest video rendition and in each language."""
    video = min(
        (track for track in library.tracks if track.kind == "video"), key=lambda track: track.peak_bps
    )
    tracks = [video, *(track for track in library.tracks if track.kind == "audio")]
    return sum(
        len(track.init if name == "init" else library.segment(track, int(name)))
        for track in tracks
        for name in names
    )
