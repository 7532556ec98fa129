"""What the origin and the viewers record. No figure comes from the caches. Times are Unix seconds."""

from msgspec import Struct


class Fetch(Struct, frozen=True):
    """A response of the origin."""

    at_s: float
    client: str  # address
    path: str
    size: int  # bytes of its body


class Sent(Struct):
    """A request of a viewer."""

    at_s: float
    path: str
    headers_ms: int | None = None  # until the response began
    cache: str = ""  # what the response says about hit or miss


class Visit(Struct, frozen=True):
    """A session of a viewer."""

    path: str
    late_ms: float  # by which the machine began it late
    start_ms: float  # until the first picture, or until the end if none came
    has_started: bool
    requests: list[Sent]
