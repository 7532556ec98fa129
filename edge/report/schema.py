"""A report, as `GET /v1/report` sends it. Times are seconds since 1970."""

from typing import Literal

from msgspec import Struct, field

PATH = "/v1/report"
SPAN_MAX_DAYS = 7
TIMEOUT_S = 210.0  # a node answers sooner, with what it has collected

Reason = Literal["no_answer", "no_curves", "gone", "not_recorded"]


class Audience(Struct, frozen=True):
    """The viewers of a stream, of the nodes of a zone, or of the cluster."""

    name: str  # empty: all, the other streams, or nodes without a zone
    peak_viewers: int | None  # None: not calculated
    peak_at: float | None
    viewer_minutes: float
    sent_bytes: int
    kbps: int | None  # bytes over viewer time


class Trouble(Struct, frozen=True):
    """Viewers in trouble, and refused ones."""

    share: float  # of all viewer time
    viewer_minutes: dict[str, float]  # by reason
    peak_viewers: int
    peak_at: float | None
    peak_refused: int
    peak_refused_at: float | None


class OtherCdn(Struct, frozen=True):
    """The sessions that nodes sent to another CDN. The bytes are estimated from its settings."""

    name: str
    sessions: int
    estimated_bytes: int


class Curve(Struct, frozen=True):
    """Points from the report's start on. Viewers are the highest value within a point, rates the mean."""

    step_s: int
    viewers: list[float]
    in_trouble: list[float]
    refused: list[float]
    kbps: list[int | None]  # of a viewer
    sent_kbps: list[int]
    origin_kbps: list[int]
    streams: dict[str, list[float]]  # viewers of those that were watched most


class Entry(Struct):
    """A line of the timeline."""

    at_s: float = field(name="time")
    kind: str
    text: str
    is_fault: bool = False
    end: float | None = None
    seen_by: list[str] = []  # empty: all nodes


class Missing(Struct, frozen=True):
    """A time for which the figures of a node are not in the report."""

    node: str  # empty: all nodes
    start: float
    end: float
    reason: Reason


class Report(Struct, frozen=True, kw_only=True):
    """Who watched what in a span of time, and what happened."""

    cluster: str
    event: str  # the name of the scheduled event, if it is about one
    start: float
    end: float
    nodes: list[str]  # that have answered, or of whose records others have copies
    total: Audience
    streams: list[Audience]
    zones: list[Audience]
    trouble: Trouble
    origin_bytes: int
    cdns: list[OtherCdn]
    curve: Curve
    timeline: list[Entry]
    missing: list[Missing]
    notes: list[str]  # other limits of this report, in words
