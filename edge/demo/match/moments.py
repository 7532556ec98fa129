"""The moments of a match that the buttons of the live page start, and the audience that follows from them."""

from typing import NamedTuple

from edge.demo.cities import CITIES
from edge.demo.match.curve import Curve
from edge.demo.match.events import Crowd, Event, Innings, LastOver, Rain, StarWalksIn, Toss, Wicket
from edge.model import ConfigError

SPEED = 60.0  # a minute of the match takes a second
PEAK_LOAD = 1.25  # of the cluster's capacity; so many viewers fit only at lower bitrates
_CHANGE_S = 600.0  # in which the last over's crowd comes, and the usual audience returns
_LULL_S = 1800.0  # from the toss until play begins


class Moment(NamedTuple):
    """A button."""

    name: str
    title: str  # begins a sentence
    events: tuple[Event, ...]
    lasts_s: float  # of the demo; then the usual audience returns
    crowd: str = ""  # name of the event that an operator would schedule; empty: viewers leave
    crowd_after_s: float = 0.0  # when it comes, seconds of the demo


MOMENTS = (
    Moment("toss", "Toss", (Toss(0), Innings(_LULL_S)), 60, "play", _LULL_S / SPEED),
    Moment("star-walks-in", "A star walks in", (StarWalksIn(0, share=0.7),), 60, "crowd"),
    Moment("wicket", "A wicket", (Wicket(0),), 30),
    Moment("last-over", "Last over", (LastOver(0, share=1.0, over_s=_CHANGE_S),), 50, "crowd"),
    Moment("rain", "Rain", (Rain(0),), 40),
)


class MatchAudience:
    """How many viewers want to watch. All times are in seconds of the demo, from any start.

    Args:
        viewers: their number while nothing special happens.
        arrive_s: how long the first ones take to arrive.
    """

    def __init__(self, viewers: int, arrive_s: float) -> None:
        self.peak = round(PEAK_LOAD * sum(city.capacity(viewers) for city in CITIES))
        self._usual = viewers / self.peak
        self.latest: Moment | None = None
        self.latest_at = 0.0
        self._curve = Curve(0.0, [Crowd(0, share=self._usual, over_s=arrive_s * SPEED)])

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
        back = Crowd(moment.lasts_s * SPEED, share=self._usual, over_s=_CHANGE_S)
        self._curve = Curve(share, [*moment.events, back])
        self.latest = moment
        self.latest_at = now
        return moment
