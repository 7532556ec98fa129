"""The rules of hls.js 1.7 with its default options. They apply to DASH as well."""

import random
import time
from collections import Counter

from edge.player.abr import Adaptation
from edge.player.load_policy import FRAGMENT, PLAYLIST, is_temporary
from edge.player.rules import Action, Failure, Rules, Step
from edge.player.steering import Steering
from edge.player.stream import Segment, Stream, TrackPosition


class HlsJs(Rules):
    """Video and audio share the retries."""

    policy = None
    is_strict = False
    follows_cmsd = True  # as Shaka Player does
    abandons_slow_segments = True
    loads_init_with_segment = True
    loads_video_first = True

    def __init__(self, stream: Stream, adaptation: Adaptation, rng: random.Random) -> None:
        super().__init__(stream, adaptation, rng)
        self._playlist_errors = 0
        self._updates = 0  # of the stream, at the last error of a playlist
        self._segment_errors = Counter[float]()  # by the bitrate of the video

    def on_playlist_error(self, failure: Failure) -> Step:
        """See `Rules`."""
        has_bitrates = failure.track.kind != "a" and self._stream.protocol == "HLS"  # an MPD has all bitrates
        retries = self._playlist_errors if self._stream.updates == self._updates else 0
        self._playlist_errors = retries + 1
        self._updates = self._stream.updates
        delay_s = PLAYLIST.retry_delay_s(failure.problem, retries)
        if has_bitrates and delay_s is not None and is_temporary(failure.problem):
            return Step(Action.RETRY, delay_s)
        if has_bitrates and self._adaptation.switch_after_error(self.pathway, time.monotonic()):
            self._playlist_errors = 0
            return Step(Action.OTHER_BITRATE)
        return self._other_pathway() or _retry_or_end(delay_s)

    def on_segment_error(self, failure: Failure, segment: Segment) -> Step:
        """See `Rules`."""
        pathway = self.pathway
        now = time.monotonic()
        delay_s = FRAGMENT.retry_delay_s(failure.problem, self._segment_errors.total())
        self._segment_errors[pathway.variants[self._adaptation.variant(pathway, now)].kbps] += 1
        if delay_s is not None and is_temporary(failure.problem):
            return Step(Action.RETRY, delay_s)
        if failure.track.kind != "a" and self._adaptation.switch_after_error(pathway, now):
            return Step(Action.OTHER_BITRATE)
        return self._other_pathway() or (Step(Action.SKIP) if segment.can_skip else _retry_or_end(delay_s))

    def on_segment(self, track: TrackPosition, segment: Segment) -> None:
        """See `Rules`."""
        if track.kind != "a":
            self._segment_errors.pop(segment.kbps, None)

    def _create_steering(self) -> Steering:
        return Steering(self._stream.presentation, self._stream.protocol)

    def _other_pathway(self) -> Step | None:
        if not self.steering.switch_after_error():
            return None
        self._segment_errors.clear()
        return Step(Action.OTHER_PATHWAY)


def _retry_or_end(delay_s: float | None) -> Step:
    return Step(Action.FATAL) if delay_s is None else Step(Action.RETRY, delay_s)
