"""The moments of a match that the buttons of the live page start, and the audience that follows from them."""

from collections.abc import Callable
from typing import NamedTuple

from edge.demo.match.curve import Curve
from edge.demo.match.events import Crowd, Event, Innings, LastOver, Rain, StarWalksIn, Toss, Wicket
from edge.model import ConfigError

SPEED = 60.0  # a minute of the match takes a second
# Share of the peak that watches at first: 8 of 10.7 million watched the final of 2018 before its last overs.
IN_PLAY = 0.75
_LULL_S = 1800.0  # from the toss until play begins
_LAST_OVER = 0.1  # of the peak; three overs brought 1.1, 0.6 and 1.0 of 10.7 million in the final of 2018


class Moment(NamedTuple):
    """A button."""

    name: str
    title: str  # begins a sentence
    crowd: str  # name of the event that an operator would schedule for the crowd that comes; empty: viewers leave
    crowd_after_s: float  # when it comes, seconds of the demo
    events: Callable[[float], tuple[Event, ...]]  # that follow, by the share of the peak that watches now


MOMENTS = (
    Moment("toss", "Toss", "play", _LULL_S / SPEED, lambda _: (Toss(0), Innings(_LULL_S))),
    Moment("star-walks-in", "A star walks in", "crowd", 0, lambda _: (StarWalksIn(0, share=1.0),)),
    Moment("wicket", "A wicket", "", 0, lambda _: (Wicket(0),)),
    Moment(
        "last-over", "Last over", "crowd", 0, lambda share: (LastOver(0, share=min(1.0, share + _LAST_OVER)),)
    ),
    Moment("rain", "Rain", "", 0, lambda _: (Rain(0),)),
)


class MatchAudience:
    """How many viewers want to watch. All times are in seconds of the demo, from any start.

    Args:
        viewers: their number while nothing special happens.
        arrive_s: how long the first ones take to arrive.
    """

    def __init__(self, viewers: int, arrive_s: float) -> None:
        self.peak = round(viewers / IN_PLAY)
        self.latest: Moment | None = None
        self.latest_at = 0.0
        self._curve = Curve(0.0, [Crowd(0, share=IN_PLAY, over_s=arrive_s * SPEED)])

    def begin(self, now: float) -> None:
        """Let the first viewers arrive from now on."""
        self.latest_at = now

    def viewers(self, now: float) -> int:
        """How many want to watch."""
        return round(self.peak * self._curve.share(SPEED * (now - self.latest_at)))

    def start_moment(self, name: str, now: float) -> Moment:
        """Change the audience from now on.

        Raises:
            ConfigError: no such moment.
        """
        moment = next((known for known in MOMENTS if known.name == name), None)
        if moment is None:
            raise ConfigError(
                "moment", f"no {name}", f"known are {', '.join(known.name for known in MOMENTS)}"
            )
        share = self._curve.share(SPEED * (now - self.latest_at))
        self._curve = Curve(share, moment.events(share))
        self.latest = moment
        self.latest_at = now
        return moment
