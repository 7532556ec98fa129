"""What viewers count while they play."""

from collections import Counter, defaultdict
from dataclasses import dataclass, field

KINDS = ("route", "playlist", "segment", "steering")  # of requests


@dataclass(slots=True)
class Counts:
    """Sums of one or more viewers. The methods do nothing; a subclass may keep what they get."""

    # Requests, bytes …
    counts: defaultdict[str, float] = field(default_factory=lambda: defaultdict(int), init=False)
    rungs: Counter[str] = field(default_factory=Counter, init=False)  # segments by bitrate

    def on_response(self, kind: str, seconds: float) -> None:
        """The latency of a request of one of `KINDS`, from when it was due."""

    def on_failure(self, reason: str, due: float) -> None:
        """A request that was due at a time, monotonic seconds, has failed now."""

    def on_served(self, host: str) -> None:
        """A server has answered."""

    def on_video(self, url: str, kbps: float) -> None:
        """A video segment of the rendition with this bitrate has come from a URL."""

    def on_startup(self, seconds: float) -> None:
        """A viewer has the first picture after this time."""
