"""What differs between kinds of players: where they load from, and what they do when that fails."""

import random
from abc import ABC, abstractmethod
from enum import Enum, auto
from typing import ClassVar, NamedTuple

from edge.player.abr import Adaptation
from edge.player.load_policy import LoadPolicy
from edge.player.steering import Steering
from edge.player.stream import Pathway, Segment, Stream, TrackPosition


class Action(Enum):
    """The answer to an error."""

    RETRY = auto()
    OTHER_BITRATE = auto()
    OTHER_PATHWAY = auto()
    SKIP = auto()  # the segment
    FATAL = auto()


class Step(NamedTuple):
    """An action, and the pause before it."""

    action: Action
    delay_s: float = 0.0


class Failure(NamedTuple):
    """An error of a track."""

    problem: str  # of a `RequestError`; empty if the fault is in what the server has sent
    track: TrackPosition
    buffer_s: float  # of that track


class Rules(ABC):
    """The rules of a kind of player, with what one viewer has learned about the stream at one URL."""

    policy: ClassVar[LoadPolicy | None]  # for all requests; None: each kind of request has its own
    is_strict: ClassVar[bool]  # see `TrackPosition`
    follows_cmsd: ClassVar[bool]
    abandons_slow_segments: ClassVar[bool]
    # The order of requests in HLS: whether a segment is requested together with its initialization section and key,
    # and whether live audio waits for the timestamps of the first video segment.
    loads_init_with_segment: ClassVar[bool]
    loads_video_first: ClassVar[bool]

    def __init__(self, stream: Stream, adaptation: Adaptation, rng: random.Random) -> None:
        self._stream = stream
        self._adaptation = adaptation
        self._rng = rng
        self.steering = self._create_steering()

    @property
    def pathway(self) -> Pathway:
        """The one in use."""
        return self.steering.pathway(self._stream.presentation)

    @abstractmethod
    def on_playlist_error(self, failure: Failure) -> Step:
        """The next step after a media playlist or the MPD has failed."""

    @abstractmethod
    def on_segment_error(self, failure: Failure, segment: Segment) -> Step:
        """The next step after a segment has failed."""

    @abstractmethod
    def on_segment(self, track: TrackPosition, segment: Segment) -> None:
        """Forget earlier errors, since a segment has come."""

    @abstractmethod
    def _create_steering(self) -> Steering: ...
