"""Whether viewers get their media more slowly than before, judged from their requests.

A proxy or the kernel takes a response at once, so its duration says nothing. But a viewer's next request does:

- A live HLS player requests a segment as soon as a playlist lists it. The time between the two is a round trip, and
  grows when packets wait in the queue of a full link.
- A player that gets less than it plays falls behind.
- A player that expects to get less steps down to a lower variant.

The first two mean that the viewer waits. The third also follows from packet loss, so it proves less.
"""

import math
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from edge.state.viewers.session_health import Segment

NETWORKS_MIN = 4  # in which viewers must slow down; fewer may have bad links of their own
_QUEUE_S = 0.03  # by which a round trip must be longer than usual
# The usual round trip follows each new one by this share, but only slowly while the viewer waits.
_FOLLOW = 0.2
_FOLLOW_LONG = 0.01
_DURATION_ERROR = 1.05  # durations are means, and their errors must not add up
_STEP_COUNTS_S = 30.0
_KBIT_PER_BYTE = 0.008


class Slowdown(NamedTuple):
    """Sums of the bitrates that some viewers had before they slowed down. So slow phones hardly count."""

    kbps: float = 0.0  # of all
    waiting_kbps: float = 0.0  # of those who wait
    slowed_kbps: float = 0.0  # of these, and of those who have stepped down
    networks: frozenset[str] = frozenset()  # in which some have slowed down; at most `NETWORKS_MIN`

    @property
    def shares(self) -> tuple[float, float]:
        """Of those who wait, and of all who have slowed down."""
        return (self.waiting_kbps / self.kbps, self.slowed_kbps / self.kbps) if self.kbps else (0.0, 0.0)

    @classmethod
    def total(cls, parts: Iterable[Slowdown], divisor: int = 1) -> Slowdown:
        """The sum of some. With their number as the `divisor`, it is their mean."""
        *sums, networks = zip(cls(), *parts, strict=True)
        kbps, waiting_kbps, slowed_kbps = (sum(values) / divisor for values in sums)
        some_networks = sorted(frozenset[str]().union(*networks))[:NETWORKS_MIN]
        return cls(kbps, waiting_kbps, slowed_kbps, frozenset(some_networks))


@dataclass(slots=True, eq=False)
class SessionSpeed:
    """The signs of one session."""

    provider: str
    network: str  # see `wider_network`
    _listed_s: float = 0.0  # when it got a playlist, if it has requested no media since
    _round_trips: int = 0  # that were measured
    _usual_s: float = 0.0  # the usual round trip
    _long_round_trips: int = 0  # in a row
    _last: Segment | None = None  # of the track that shows its speed
    _last_at: float = 0.0
    _kbps: float = 0.0  # of that segment
    _behind_s: float = 0.0  # by which its latest segments have taken longer than they play
    _former_kbps: float = 0.0  # before its steps down
    _stepped_at: float = -math.inf

    @property
    def _meets_queue(self) -> bool:
        return self._long_round_trips >= 2

    def on_playlist(self, ended_s: float) -> None:
        """A playlist was sent."""
        self._listed_s = ended_s

    def on_media(self, began_s: float) -> None:
        """A request for media has arrived."""
        listed_s, self._listed_s = self._listed_s, 0.0
        if not 0 < listed_s <= began_s:
            return
        round_trip_s = began_s - listed_s
        self._round_trips += 1
        # The playlist may have been that of another track, so a single round trip can be far too short or too long.
        if self._round_trips <= 2:
            self._usual_s = max(self._usual_s, round_trip_s)
        is_long = round_trip_s > self._usual_s + _QUEUE_S
        self._long_round_trips = self._long_round_trips + 1 if is_long else 0
        change_s = min(round_trip_s - self._usual_s, 2 * _QUEUE_S)
        self._usual_s += change_s * (_FOLLOW_LONG if self._meets_queue else _FOLLOW)

    def on_segment(self, segment: Segment, size_bytes: int, now: float) -> None:
        """A live segment was sent. Those of variants count, or else those of the session's first track."""
        last = self._last
        if last and segment.track != last.track and not segment.is_variant:
            return
        kbps = _KBIT_PER_BYTE * size_bytes / segment.duration_s
        if last and segment.track != last.track:
            # Only a change of variant is a step, because any segment can be small.
            self._former_kbps = self._bitrate_kbps(now)
            self._stepped_at = now if kbps < self._kbps else -math.inf
        if last and last.number is not None and segment.number is not None:
            # Segments in between may have come from other nodes. Other variants may have other numbers.
            segments = abs(segment.number - last.number) / segment.step if segment.track == last.track else 1
            longer_s = now - self._last_at - segments * segment.duration_s * _DURATION_ERROR
            self._behind_s = min(max(0.0, self._behind_s + longer_s), 2 * segment.duration_s)
        self._last = segment
        self._last_at = now
        self._kbps = kbps

    def slowdown(self, now: float) -> Slowdown | None:
        """None until it has got a live segment."""
        if self._last is None:
            return None
        # Players learn of a segment up to one duration after it has appeared, so only a longer delay counts.
        waits = self._meets_queue or self._behind_s > self._last.duration_s
        has_slowed = waits or now < self._stepped_at + _STEP_COUNTS_S
        kbps = self._bitrate_kbps(now)
        return Slowdown(kbps, kbps * waits, kbps * has_slowed, frozenset([self.network] * has_slowed))

    def _bitrate_kbps(self, now: float) -> float:
        return self._former_kbps if now < self._stepped_at + _STEP_COUNTS_S else self._kbps


def slowdowns(sessions: Iterable[SessionSpeed], now: float) -> dict[str, Slowdown]:
    """The slowdown by provider. Each network counts as one viewer, however many sessions it has."""
    by_network = defaultdict[tuple[str, str], list[Slowdown]](list)
    for session in sessions:
        if slowdown := session.slowdown(now):
            by_network[session.provider, session.network].append(slowdown)
    return sum_slowdowns(
        (provider, Slowdown.total(parts, len(parts))) for (provider, _), parts in by_network.items()
    )


def sum_slowdowns(parts: Iterable[tuple[str, Slowdown]]) -> dict[str, Slowdown]:
    """The sum for each provider."""
    by_provider = defaultdict[str, list[Slowdown]](list)
    for provider, slowdown in parts:
        by_provider[provider].append(slowdown)
    return {provider: Slowdown.total(own) for provider, own in by_provider.items()}
