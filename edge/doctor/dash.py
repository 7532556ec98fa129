"""Chooses what to request of an MPD."""

import math

from edge.doctor.stream import PATHWAYS_MAX, SEGMENTS_MAX, TRACKS_MAX, SteeringTag, TrackPlaylist, media_of
from edge.doctor.urls import resolve
from edge.player.mpd import Representation, Run, read_mpd
from edge.player.stream import Resource

_FIRST_BYTES = "0-65535"  # of a representation that is one file
_LATE_SEGMENTS = 2  # by the clock, players stay this far behind the newest segment


class FetchedMpd:
    """An MPD from a URL, at a time in seconds since 1970.

    Raises:
        PlaybackError, ValueError: it is malformed; also from its methods.
    """

    def __init__(self, url: str, body: bytes, now: float) -> None:
        mpd = self._mpd = read_mpd(body)
        begun = [period for period in mpd.periods if mpd.began + period.begin_s <= now]
        self._period = begun[-1] if mpd.is_live and begun else mpd.periods[0]
        self._url = url
        self._began = mpd.began + self._period.begin_s
        self._elapsed_s = now - self._began

    def tracks(self) -> list[TrackPlaylist]:
        """The first representation of each adaptation set, then others."""
        sets = self._period.sets
        listed = [
            *(adaptation_set[0] for adaptation_set in sets),
            *(other for adaptation_set in sets for other in adaptation_set[1:]),
        ]
        return [
            self._track(representation, self._mpd.bases[self._mpd.first_pathway])
            for representation in listed[:TRACKS_MAX]
        ]

    def steering(self) -> SteeringTag | None:
        """Its content steering."""
        if not self._mpd.steering_uri:
            return None
        steering = SteeringTag(resolve(self._url, self._mpd.steering_uri))
        for name, base in list(self._mpd.bases.items())[:PATHWAYS_MAX]:
            if (track := self._track(self._period.videos[0], base)).segments:
                steering.pathways[name] = track.init or track.first_played
        return steering

    def _track(self, source: Representation, base_uri: str) -> TrackPlaylist:
        base = resolve(self._url, base_uri)
        url = resolve(self._url, self._mpd.locations[0])
        is_live = self._mpd.is_live
        if not (source.runs or source.has_timeline or source.resources):
            whole = media_of(base, Resource(source.base, _FIRST_BYTES))
            return TrackPlaylist(url=url, init=None, segments=[whole], is_live=False, segment_s=0)
        steps = self._steps(source)
        listed = [segment for run, step in steps if (segment := source.segment(run, step))]
        resources = (
            [segment.resource for segment in listed] if source.runs else source.resources[:SEGMENTS_MAX]
        )
        ends_at = None
        position = source.first_number + (steps[-1][1] if steps else len(source.resources))
        if source.has_timeline and listed:
            ends_at = self._began + listed[-1].begin_s + listed[-1].seconds
            position = int(1000 * ends_at)
        return TrackPlaylist(
            url=url,
            init=source.init and media_of(base, source.init),
            segments=[media_of(base, resource) for resource in resources],
            is_live=is_live,
            segment_s=listed[-1].seconds if listed else 0,
            position=position,
            ends_at=ends_at,
            is_by_clock=is_live and not source.has_timeline and bool(source.template),
        )

    def _steps(self, source: Representation) -> list[tuple[Run, int]]:
        """The last segments of a live stream, or else the first one; each as a run and its index there."""
        if not self._mpd.is_live:
            return [(run, 0) for run in source.runs[:1]]
        steps: list[tuple[Run, int]] = []
        for run in source.runs[-SEGMENTS_MAX:]:
            count = run.length
            if count == math.inf:
                count = (self._elapsed_s * source.timescale + source.offset - run.time) // run.duration
                count -= 0 if source.has_timeline else _LATE_SEGMENTS
            steps += ((run, step) for step in range(max(0, int(count) - SEGMENTS_MAX), int(count)))
        return steps[-SEGMENTS_MAX:]
