"""The fields of a scenario file."""

from typing import Annotated, Literal

from msgspec import Meta, Struct

from edge.demo.match.events import DAY_S, Event, Share, Span, Time
from loadtest.load.scenario.faults import Fault

Operator = Literal["<=", ">=", "=="]
Text = Annotated[str, Meta(min_length=1, max_length=400)]
Label = Annotated[str, Meta(max_length=32)]
Points = tuple[tuple[float, float], ...]  # seconds, and a value then; in order of time
VIEWERS_MAX = 1e9
CITIES_MAX = 64
NODES_MAX = 5000
ENDLESS_SESSION_S = 1e10  # viewers leave only when their number falls


class Rung(Struct, frozen=True, forbid_unknown_fields=True):
    """One bitrate, and the share of the viewers who use it if nothing is wrong."""

    name: Annotated[str, Meta(min_length=1, max_length=20)]
    kbps: Annotated[float, Meta(gt=0, le=1_000_000)]
    share: Share


class Network(Struct, frozen=True, forbid_unknown_fields=True):
    """One kind of access network, and the share of the viewers who use it."""

    name: Annotated[str, Meta(min_length=1, max_length=20)]
    share: Share
    kbps: Annotated[float, Meta(gt=0, le=10_000_000)]  # throughput of one viewer
    # Without connection in each minute; only `drive` simulates it.
    outage_s: Annotated[float, Meta(ge=0, lt=60)] = 0


class CityDetails(Struct, frozen=True, forbid_unknown_fields=True):
    """Where a city is, and the provider of its nodes."""

    name: Label
    lat: Annotated[float, Meta(ge=-90, le=90)] | None = None
    lon: Annotated[float, Meta(ge=-180, le=180)] | None = None
    region: Label = ""
    isp: Label = ""


class Fleet(Struct, frozen=True, forbid_unknown_fields=True):
    """The nodes, which are in the cities in proportion to their viewers."""

    nodes: Annotated[int, Meta(ge=1, le=NODES_MAX)] = 0  # 0: as many as the peak needs
    capacity: Annotated[int, Meta(ge=1, le=10_000_000)] = 0  # viewers of a node on average; 0: as measured
    cores: Annotated[int, Meta(ge=1, le=1024)] = 16  # of a node, for the measured capacity


class Audience(Struct, frozen=True, forbid_unknown_fields=True):
    """The viewers."""

    peak: Annotated[float, Meta(gt=0, le=VIEWERS_MAX)] = 0  # viewers; 0 in a file: that of the curve
    rung: Annotated[tuple[Rung, ...], Meta(min_length=1, max_length=12)] = (Rung("top", 2000, 1.0),)
    cities: dict[str, Share] = {}  # of all viewers; built-in cities that are not named share the rest
    city: Annotated[tuple[CityDetails, ...], Meta(max_length=CITIES_MAX)] = ()
    network: Annotated[tuple[Network, ...], Meta(max_length=12)] = ()  # empty: fast enough for all bitrates
    start: Share = 0.0  # of the peak, at the beginning
    session_s: Span = 2400  # mean length of a session; another viewer follows each who leaves; assumption
    segment_s: Annotated[float, Meta(ge=1, le=12)] = 4
    patience_s: Span = 120  # mean time until a refused viewer gives up; assumption


class Source(Struct, frozen=True, forbid_unknown_fields=True):
    """A publication from which figures come."""

    what: Text
    where: Text


class Assumption(Struct, frozen=True, forbid_unknown_fields=True):
    """A field whose value nobody published, and why it has this value."""

    field: Text
    why: Text


class Published(Struct, frozen=True, forbid_unknown_fields=True):
    """A published figure, from which the curve may differ by 5%."""

    at_s: Time
    figure: Literal["viewers", "growth-per-min", "kbps-per-viewer"]
    value: Annotated[float, Meta(gt=0)]
    source: Text  # `where` of a source


class Expect(Struct, frozen=True, forbid_unknown_fields=True):
    """A figure that a run must reach."""

    figure: str  # one of `loadtest.load.scenario.figures`
    op: Operator
    value: float

    def holds(self, found: float) -> bool:
        """Whether a measured value is as expected."""
        return {"<=": found <= self.value, ">=": found >= self.value, "==": found == self.value}[self.op]


class Scenario(Struct, frozen=True, forbid_unknown_fields=True):
    """One file."""

    title: Text = ""
    for_s: Annotated[float, Meta(gt=0, le=DAY_S)] = 0  # 0 in a file: the length of the curve
    fleet: Fleet = Fleet()
    audience: Audience = Audience()
    curve: Annotated[str, Meta(max_length=1000)] = ""  # a CSV file of viewers over time, in place of events
    event: Annotated[tuple[Event, ...], Meta(max_length=200)] = ()
    source: Annotated[tuple[Source, ...], Meta(max_length=50)] = ()
    expect: Annotated[tuple[Expect, ...], Meta(max_length=50)] = ()
    fault: Annotated[tuple[Fault, ...], Meta(max_length=50)] = ()
    assumption: Annotated[tuple[Assumption, ...], Meta(max_length=50)] = ()
    published: Annotated[tuple[Published, ...], Meta(max_length=50)] = ()
    name: str = ""  # the file's; not written in it
    points: Points = ()  # of the curve, as shares of the peak; not written in the file
