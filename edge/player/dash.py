"""Follows a DASH stream: which segment is next, when it is available, and when to reload the MPD."""

import asyncio
import math
import time
from email.utils import parsedate_to_datetime

from edge.player.client import Response
from edge.player.load_policy import PLAYLIST
from edge.player.mpd import Listed, Mpd, Period, Representation, parse_mpd
from edge.player.penalties import Penalties
from edge.player.requester import Request, Requester, sleep_until
from edge.player.segment_index import add_index
from edge.player.stream import (
    BEHIND_WINDOW,
    START_BEHIND,
    TARGET_MAX_S,
    TARGET_MIN_S,
    Choice,
    InvalidStreamError,
    Pathway,
    Presentation,
    Rendition,
    Resource,
    Segment,
    TrackPosition,
    resolve_url,
)

_AUDIO = "audio"  # the only group
_CLOCK_TOLERANCE_S = 2.0  # `Date` has whole seconds
_INDEXES_MAX = 64
_TAIL_S = 0.05  # a template names no segment that begins this shortly before the end of its period


class DashStream:
    """A DASH stream at one node. All tracks share its MPD."""

    protocol = "DASH"

    def __init__(self, requester: Requester, response: Response, language: int) -> None:
        self._requester = requester
        self._language = language
        self._indexed: dict[tuple[str, str], Representation] = {}
        self._reloading = asyncio.Lock()
        self._requested = time.monotonic()
        self._has_changed = True
        self.updates = 0
        self._failed_locations = Penalties[str]()
        self._keep(response)

    async def next_segment(
        self, track: TrackPosition, choose: Choice, other: TrackPosition | None
    ) -> Segment:
        """See `Stream`."""
        while True:
            await self._reload_after(max(self._mpd.update_s, track.target_s))
            mpd = self._mpd
            rendition = choose()
            track.target_s = min(max(mpd.segment_s, TARGET_MIN_S), TARGET_MAX_S)
            position = track.position = self._position_of(track, other)
            found = await self._find(track, rendition, position)
            if found is None and not mpd.is_live:
                if position <= self._start(track):
                    raise InvalidStreamError("the MPD has no segments")
                track.position = self._start(track)
            elif found is None:
                pause_s = track.target_s / (1 if self._has_changed else 2)
                await sleep_until(self._requested + pause_s)
                await self._reload_after(pause_s)
            else:
                period, representation, listed = found
                end_s = period.begin_s + listed.begin_s + listed.seconds
                wait_s = end_s - representation.early_s - self._now_s() if mpd.is_live else 0.0
                if wait_s <= 0:
                    return self._segment(rendition, representation, listed, end_s)
                await asyncio.sleep(min(wait_s, track.target_s))

    async def refresh(self, track: TrackPosition) -> None:
        """See `Stream`."""
        await self._reload_after(max(self._mpd.update_s, track.target_s))

    def forget(self, track: TrackPosition) -> None:
        """See `Stream`. Nothing ties a track to a representation."""

    def switch_location(self) -> bool:
        """Avoid the URL at which the MPD has failed; whether it names another one."""
        self._failed_locations.add(self._url)
        if is_left := self._url not in self._failed_locations:
            self._requested = -math.inf
        return is_left

    @property
    def _url(self) -> str:
        return next(
            (location for location in self._locations if location not in self._failed_locations),
            self._locations[0],
        )

    def _segment(self, rendition: Rendition, source: Representation, listed: Listed, end_s: float) -> Segment:
        resource, *needs = (
            Resource(resolve_url(rendition.url, relative.url), relative.byte_range)
            for relative in (listed.resource, source.init)
            if relative
        )
        may_be_late = self.is_live and not listed.is_listed and self._now_s() - end_s < listed.seconds
        next_position = end_s - listed.seconds / 2  # other representations may have slightly other times
        can_skip = self.is_live and self._now_s() - end_s >= listed.seconds
        return Segment(
            resource,
            listed.seconds,
            rendition.kbps,
            next_position,
            tuple(needs),
            False,
            may_be_late,
            can_skip,
        )

    async def _find(
        self, track: TrackPosition, rendition: Rendition, position: float
    ) -> tuple[Period, Representation, Listed] | None:
        """The first segment at or after a position, in the representation of its period that is most alike."""
        for period in self._mpd.periods:
            if position >= period.end_s:
                continue
            if track.kind == "a" and period.audios:
                representation = period.audios[self._language % len(period.audios)]
            else:
                representation = min(
                    period.videos, key=lambda video: abs(video.bandwidth / 1000 - rendition.kbps)
                )
            if representation.index_range:
                representation = await self._with_index(representation, rendition)
            listed = representation.find(position - period.begin_s)
            if listed and period.begin_s + listed.begin_s < period.end_s - _TAIL_S:
                return period, representation, listed
        return None

    async def _with_index(self, representation: Representation, rendition: Rendition) -> Representation:
        key = representation.base, representation.index_range
        if key not in self._indexed:
            if len(self._indexed) >= _INDEXES_MAX:
                self._indexed.clear()
            resource = Resource(resolve_url(rendition.url, representation.base), representation.index_range)
            response = await self._requester.send(Request(resource, "index"))
            self._indexed[key] = add_index(representation, response.body)
        return self._indexed[key]

    def _position_of(self, track: TrackPosition, other: TrackPosition | None) -> float:
        if track.position is None:
            track.first = self._start(track) if other is None or other.first is None else other.first
            return track.first
        if self.is_live and track.position < min(self._now_s() - self._mpd.window_s, self._start(track)):
            track.on_fault(BEHIND_WINDOW)
            track.skipped += 1
            return self._start(track)
        return track.position

    def _start(self, track: TrackPosition) -> float:
        """The position at which playback begins: some segments before the live edge, and within the window."""
        mpd = self._mpd
        if not mpd.is_live:
            return mpd.periods[0].begin_s - track.target_s
        edge_s = min(self._now_s(), mpd.periods[-1].begin_s + mpd.periods[-1].videos[0].end_s)
        delay_s = min(max(mpd.delay_s, START_BEHIND * track.target_s), mpd.window_s - track.target_s)
        return edge_s - max(delay_s, track.target_s) - track.target_s / 2

    def _now_s(self) -> float:
        """The time of a live presentation."""
        return time.time() + self._clock_offset_s - self._mpd.began

    async def _reload_after(self, age_s: float) -> None:
        async with self._reloading:
            now = time.monotonic()
            if self.is_live and now - self._requested >= age_s - 0.01:
                before = self._mpd
                self._requested = now
                self._keep(
                    await self._requester.send(Request(Resource(self._url), "playlist", policy=PLAYLIST))
                )
                self.updates += 1
                self._has_changed = self._mpd.periods != before.periods

    def _keep(self, response: Response) -> None:
        mpd = self._mpd = parse_mpd(response.body)
        self._locations = [resolve_url(response.url, location) for location in mpd.locations]
        self._clock_offset_s = clock_offset_s(
            response.headers.get("Date", ""), response.headers.get("Age", "")
        )
        self.is_live = mpd.is_live
        self.presentation = _presentation(mpd, response.url, self._now_s() if mpd.is_live else -math.inf)


def clock_offset_s(date: str, age: str) -> float:
    """What to add to this machine's clock, by the headers of a response; 0 unless it is clearly wrong.

    Some caches keep the origin's `Date` and others renew it, so the server's time is between that and `Age` later.
    """
    try:
        earliest = parsedate_to_datetime(date).timestamp() - time.time()
    except ValueError:
        return 0.0
    offset_s = min(max(0.0, earliest), earliest + 1 + (float(age) if age.isdecimal() else 0.0))
    return offset_s if abs(offset_s) > _CLOCK_TOLERANCE_S else 0.0


def _presentation(mpd: Mpd, url: str, now_s: float) -> Presentation:
    """The renditions of the current period, at each base URL."""
    period = next((candidate for candidate in mpd.periods if now_s < candidate.end_s), mpd.periods[-1])
    pathways = {}
    for name, uri in mpd.bases.items():
        base = resolve_url(url, uri)
        variants = tuple(Rendition(video.bandwidth / 1000, base, _AUDIO) for video in period.videos)
        pathways[name] = Pathway(variants, {_AUDIO: (Rendition(0.0, base),)} if period.audios else {})
    steering_url = mpd.steering_uri and resolve_url(url, mpd.steering_uri)
    return Presentation(pathways, mpd.first_pathway, steering_url, priorities=mpd.priorities)
