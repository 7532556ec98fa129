"""The rules of Media3 1.11 (ExoPlayer) with its default options."""

import math
import random
import time
from collections import Counter
from collections.abc import Callable

from edge.player.abr import Adaptation
from edge.player.client import Response
from edge.player.dash import DashStream
from edge.player.load_policy import MEDIA3_ANY
from edge.player.penalties import Penalties
from edge.player.requester import Request, Requester
from edge.player.rules import Action, Failure, Rules, Step
from edge.player.steering import Steering
from edge.player.stream import Pathway, PlaybackError, Presentation, Segment, Stream, TrackPosition

_CAUSE_FALLBACK = frozenset(f"status {status}" for status in (403, 404, 410, 416, 500, 503))
_AVOID_BITRATE_S = 60.0
_PAUSE_MAX_S = 5.0


class Media3(Rules):
    """Only some statuses lead to another server, and no timeout does. An error is fatal once the buffer is empty."""

    policy = MEDIA3_ANY
    is_strict = True
    follows_cmsd = False
    abandons_slow_segments = False
    loads_init_with_segment = False
    loads_video_first = False

    def __init__(self, stream: Stream, adaptation: Adaptation, rng: random.Random) -> None:
        super().__init__(stream, adaptation, rng)
        self._playlist_errors = Counter[str]()  # by kind of track
        self._segment_errors = Counter[str]()

    def on_playlist_error(self, failure: Failure) -> Step:
        """See `Rules`."""
        if not isinstance(self._stream, DashStream):
            return self._fall_back(failure) or _retry(failure, self._playlist_errors)
        if failure.problem in _CAUSE_FALLBACK and self._stream.switch_location():
            return Step(Action.RETRY)
        return _retry(failure, self._playlist_errors)

    def on_segment_error(self, failure: Failure, segment: Segment) -> Step:  # noqa: ARG002
        """See `Rules`. No segment is skipped."""
        return self._fall_back(failure) or _retry(failure, self._segment_errors)

    def on_segment(self, track: TrackPosition, segment: Segment) -> None:  # noqa: ARG002
        """See `Rules`."""
        del self._playlist_errors[track.kind], self._segment_errors[track.kind]

    def _create_steering(self) -> Steering:
        if isinstance(self._stream, DashStream):
            return _BaseUrls(self._stream.presentation, self._rng)
        return _HlsSteering(self._stream.presentation, "HLS")

    def _fall_back(self, failure: Failure) -> Step | None:
        if failure.problem not in _CAUSE_FALLBACK:
            return None
        if self.steering.server_url:
            return self._other_bitrate(failure.track) or self._other_pathway()
        return self._other_pathway() or self._other_bitrate(failure.track)

    def _other_bitrate(self, track: TrackPosition) -> Step | None:
        now = time.monotonic()
        if track.kind != "a" and self._adaptation.switch_after_error(self.pathway, now, _AVOID_BITRATE_S):
            return Step(Action.OTHER_BITRATE)
        return None

    def _other_pathway(self) -> Step | None:
        return Step(Action.OTHER_PATHWAY) if self.steering.switch_after_error() else None


def _retry(failure: Failure, errors: Counter[str]) -> Step:
    """A request is repeated three times, and then as long as the buffer lasts."""
    retries = errors[failure.track.kind]
    errors[failure.track.kind] += 1
    if failure.problem and (delay_s := MEDIA3_ANY.retry_delay_s(failure.problem, retries)) is not None:
        return Step(Action.RETRY, delay_s)
    delay_s = min(retries, _PAUSE_MAX_S) if failure.problem else failure.track.target_s / 2
    return Step(Action.RETRY, delay_s) if delay_s < failure.buffer_s else Step(Action.FATAL)


class _HlsSteering(Steering):
    """A steered stream changes its pathway only once a manifest has come, and a `data:` URI gives none."""

    def switch_after_error(self) -> bool:
        return bool(self._priority or not self.server_url) and super().switch_after_error()

    async def _send(self, requester: Requester, request: Request) -> Response:
        return await requester.send(request)

    async def _follow_inline(self, requester: Requester, _on_switch: Callable[[], None]) -> bool:
        requester.count_failure(PlaybackError("bad steering"))
        return False


class _BaseUrls(Steering):
    """DASH has no content steering. The lowest `dvb:priority` of the newest MPD counts, and chance among equal ones."""

    def __init__(self, presentation: Presentation, rng: random.Random) -> None:
        super().__init__(presentation._replace(steering_url=""), "DASH")
        self._chance = rng.random()
        self._priorities: dict[str, float] = {}
        self._failed_priorities = Penalties[float]()

    def pathway(self, presentation: Presentation) -> Pathway:
        given = dict(presentation.priorities)
        self._priorities = {name: given.get(name, -math.inf) for name in presentation.pathways}
        usable = self._usable() or self._priorities
        best = sorted(name for name, priority in usable.items() if priority == min(usable.values()))
        self.current = best[int(self._chance * len(best))]
        return presentation.pathways[self.current]

    def switch_after_error(self) -> bool:
        if len(set(self._usable().values())) < 2:
            return False
        self._failed.add(self.current)
        self._failed_priorities.add(self._priorities[self.current])
        return True

    def _usable(self) -> dict[str, float]:
        return {
            name: priority
            for name, priority in self._priorities.items()
            if name not in self._failed and priority not in self._failed_priorities
        }
