"""How long the segments of live streams are, so that a process can tell whether a viewer gets them in time.

The table has seconds by one of these keys:

    /live/v240/#.m4s   the pattern of numbered segments (`edge.cache.segment_names.split_number`)
    /live/v240         the folder of other media of an HLS playlist, such as parts
    /live/             the folder of an MPD without a timeline, for all media in and below it
"""

import math
from collections.abc import Iterable, Mapping

from edge.state.bounded import TrackedDict

ENDED = math.inf  # in place of a duration
_TOLERANCE = 0.02  # a smaller change is not worth telling all processes


class Durations(TrackedDict[str, float]):
    """The table."""

    def learn(self, keys: Iterable[str], duration_s: float) -> None:
        """Set the duration for some keys."""
        for key in keys:
            if duration_s and not math.isclose(duration_s, self.get(key, 0), rel_tol=_TOLERANCE):
                self.put(key, duration_s)

    def end(self, keys: Iterable[str]) -> None:
        """Mark those of some keys as ended that were live."""
        self.learn([key for key in keys if key in self], ENDED)


def duration_of(key: str, durations: Mapping[str, float]) -> float:
    """The seconds for a key, or else for the nearest MPD above it; 0 if they are unknown."""
    end = len(key)
    while key not in durations and (end := key.rfind("/", 0, end)) >= 0:
        key = key[: end + 1]
    return durations.get(key, 0.0)
