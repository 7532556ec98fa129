"""What a fill asks for, what it gets, and why it may fail."""

import asyncio
import math
from collections.abc import Mapping
from enum import Enum, StrEnum
from typing import Self

from msgspec import Struct
from msgspec.structs import replace
from multidict import CIMultiDict

from edge.cache.shared_limit import FillClaim
from edge.http.body import ArrivingBody, LargeBody
from edge.http.keys import CacheKey
from edge.http.request import Forwarded
from edge.http.response import Completeness, StoredResponse
from edge.playlists.parse import Playlist

# For an object that does not exist. Buckets that may not be listed answer 403.
MISSING = frozenset({403, 404})
# For a playlist that a stream has lost. MediaMTX answers 401.
GONE = MISSING | {401, 410}
DELIVERED = frozenset({200, 206, 304})
_CONDITIONS = ("If-None-Match", "If-Modified-Since")


class Failure(StrEnum):
    """Why there is no usable response. The values are labels of metrics."""

    # The fault of a server or of the connection to it
    CONNECT = "connect"
    CONNECT_TIMEOUT = "connect_timeout"
    TLS = "tls"
    BROKEN = "broken"
    TIMEOUT = "timeout"
    SLOW = "slow"  # given up before the deadline, for another origin or a stale response
    STATUS_429 = "status_429"
    STATUS_500 = "status_500"
    STATUS_502 = "status_502"
    STATUS_503 = "status_503"
    STATUS_504 = "status_504"
    STATUS_5XX = "status_5xx"
    BUCKET_REFUSED = "bucket_refused"  # because of the keys, the region, the clock or the bucket's name
    # Responses that cannot be used
    NOT_YET = "not_yet"  # 503 for a blocking reload: the playlist has not advanced (RFC 8216bis §6.2.5.2)
    TOO_LARGE = "too_large"
    NOT_ASKED_FOR = "not_asked_for"  # a 206 or 304
    BAD_URL = "bad_url"
    BAD_REDIRECT = "bad_redirect"
    TOO_MANY_REDIRECTS = "too_many_redirects"
    CHANGED = "changed"  # a part of another version
    NO_RANGES = "no_ranges"
    TRUNCATED = "truncated"  # a playlist that is cut off or empty, or an empty live segment
    NOT_MEDIA = "not_media"  # an error page with status 200
    NOT_ALIGNED = "not_aligned"  # the origin of a stream fails, and the next lacks it or has other numbers
    # Of other nodes
    STRANGER = "stranger"  # it does not accept this node as a member
    OTHER_SERVICE = "other_service"  # it does not know the service; or this node has removed it
    PURGED = "purged"  # its copy is older than a purge
    CIRCULAR = "circular"  # only nodes that wait for this fill might still have the object
    NOBODY_TO_ASK = "nobody_to_ask"
    # Of this node
    NO_MEMORY = "no_memory"
    TOO_MANY_FILLS = "too_many_fills"
    THIN_LINK = "thin_link"  # the link to the origin is needed for other objects
    CLOSING = "closing"

    @property
    def status(self) -> int:
        """The status of the responses to viewers."""
        return _STATUSES.get(self, 502)

    @property
    def is_unconnected(self) -> bool:
        """Whether the server did not receive the request."""
        return self in (Failure.CONNECT, Failure.CONNECT_TIMEOUT, Failure.TLS)

    @property
    def is_status(self) -> bool:
        """Whether the server has answered with an error."""
        return self.startswith("status_")

    @property
    def is_repeatable(self) -> bool:
        """Whether the same server may be asked again at once."""
        return self in _REPEATABLE

    @property
    def is_bad_content(self) -> bool:
        """Whether the server works, but has a useless file. That says nothing about its other files."""
        return self in (Failure.TRUNCATED, Failure.NOT_MEDIA)

    @property
    def is_servers_fault(self) -> bool:
        """Whether it counts against the health of the server."""
        return self.is_unconnected or self.is_repeatable or self in _OTHER_FAULTS


_REPEATABLE = {
    Failure.BROKEN,
    Failure.CONNECT,
    *(Failure(f"status_{status}") for status in (500, 502, 503, 504)),
}
_OTHER_FAULTS = {
    Failure.TIMEOUT,
    Failure.SLOW,
    Failure.STATUS_429,
    Failure.STATUS_5XX,
    Failure.BUCKET_REFUSED,
}
_STATUSES = {
    Failure.STATUS_429: 429,
    Failure.THIN_LINK: 503,
    **dict.fromkeys((Failure.NOT_YET, Failure.NO_MEMORY, Failure.TOO_MANY_FILLS, Failure.CLOSING), 503),
    **dict.fromkeys((Failure.CONNECT_TIMEOUT, Failure.TIMEOUT, Failure.SLOW), 504),
}


class UpstreamError(Exception):
    """There is no usable response."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure.value)
        self.failure = failure


class CdnLoop(Struct, frozen=True, gc=False):
    """The CDN-Loop field of a request (RFC 8586), which the origin may refuse."""

    field: str = ""
    client: str = ""  # the part from a viewer or another CDN; requests with the same one share refusals

    @classmethod
    def of(cls, value: str, *, from_peer: bool) -> Self:
        """The field of a request; another node has added its own name at the end."""
        return cls(value, value.rpartition(",")[0].strip() if from_peer else value)

    @property
    def from_peer(self) -> bool:
        """Whether another node has added its name."""
        return self.field != self.client

    @property
    def caches(self) -> list[str]:
        """The names of the caches that the request has passed."""
        return [entry.partition(";")[0].strip() for entry in self.field.split(",")] if self.field else []

    def after(self, name: str) -> CdnLoop:
        """The field with one more cache."""
        return CdnLoop(f"{self.field}, {name}" if self.field else name, self.client)


NO_LOOP = CdnLoop()


class Listing(Enum):
    """What a live playlist says of a segment."""

    LISTED = "listed"  # it exists, but an origin may lag
    NEXT = "next"  # it will exist soon
    GROWING = "growing"  # its first parts exist, as ranges of its bytes
    HINTED = "hinted"  # a preload hint: the origin holds the request until it exists


class Expected(Struct, frozen=True, gc=False):
    """A segment that exists, or will soon, although an origin may say that it is missing."""

    listing: Listing
    segment_s: float  # target duration

    @property
    def is_listed(self) -> bool:
        """Whether the origin that has announced it sends all of it."""
        return self.listing in (Listing.LISTED, Listing.HINTED)


class Source(Struct, frozen=True, gc=False):
    """Where an object of a live stream comes from."""

    stream: str = ""  # see `edge.cache.upstream.streams`; empty: it belongs to none that is known
    origin: str = ""  # name of the one to ask first; for media, the one whose playlist leads to it
    is_exclusive: bool = False  # the objects of other origins differ, although they may have the same names


NO_SOURCE = Source()


class Fetch(Struct, frozen=True):
    """An upstream request for one object, before an origin or another node is chosen for it."""

    key: CacheKey
    forwarded: Forwarded = {}
    cdn_loop: CdnLoop = NO_LOOP
    needed: float = 0  # bytes of the body that a range needs, counted from the start; 0 without a range
    size_min: int = 0  # bytes that a file which grows must have for that range
    expected: Expected | None = None
    fields: Mapping[str, str] = {}  # conditions and range
    deadline: float = math.inf  # the event loop's time until which a response has to begin, with all attempts
    is_prefetch: bool = False  # no viewer has asked for the object yet
    is_probe: bool = False  # it tells whether an origin works at all
    claim: FillClaim | None = None  # that of its fill; None: it is part of no fill
    reload_s: float = math.inf  # how long it usually takes if it is a blocking reload
    source: Source = NO_SOURCE
    stale: StoredResponse | None = None  # the version that the conditions in `fields` are about
    has_alternative: bool = False  # another source can be asked if this one is slow
    # It is for a live playlist that has advanced until now, or whose backup is not aligned.
    is_played: bool = False

    @property
    def is_listed(self) -> bool:
        """Whether it is for a segment that a playlist lists."""
        return self.expected is not None and self.expected.is_listed

    @property
    def is_of_stream(self) -> bool:
        """Whether a live stream needs the object. Any other URL may be the invention of one viewer."""
        return self.is_listed or self.is_played

    @property
    def viewer_fields(self) -> dict[str, str]:
        """The fields of the viewer that the origin gets."""
        language = {"Accept-Language": self.key.languages} if self.key.languages else {}
        return language | {name: value for name, value in self.forwarded.items() if value is not None}

    @property
    def is_individual(self) -> bool:
        """Whether the origin learns anything about the viewer, so that a refusal may be only for this viewer."""
        return self.cdn_loop.client != "" or any(value is not None for value in self.forwarded.values())

    @property
    def origin_hold_s(self) -> float:
        """For how long an origin may delay its response on purpose, seconds."""
        if self.key.is_blocking_reload:
            return math.inf
        is_held = self.expected and self.expected.listing in (Listing.HINTED, Listing.GROWING)
        return self.expected.segment_s if self.expected and is_held else 0.0

    @property
    def node_hold_s(self) -> float:
        """The same for other nodes, which also wait for the next segment."""
        is_next = self.expected and self.expected.listing is Listing.NEXT
        return self.expected.segment_s / 2 if self.expected and is_next else self.origin_hold_s

    @property
    def shield_hold_s(self) -> float:
        """The same for the shield. A blocking reload is limited, because the origin can be asked instead."""
        return self.reload_s if self.key.is_blocking_reload else self.node_hold_s

    @property
    def left_s(self) -> float:
        """Seconds until the deadline."""
        return self.deadline - asyncio.get_running_loop().time()

    def for_origin(self, name: str) -> Fetch:
        """Without conditions if they are about the file of another origin, whose validators may be equal by chance."""
        if not (name and self.stale) or self.stale.origin in ("", name):
            return self
        return replace(
            self, fields={field: value for field, value in self.fields.items() if field not in _CONDITIONS}
        )

    def within(self, seconds: float) -> Fetch:
        """A copy whose deadline is `seconds` from now."""
        return replace(self, deadline=asyncio.get_running_loop().time() + seconds)


class UpstreamResponse(Struct, frozen=True):
    """A response of an origin or another node."""

    status: int
    headers: CIMultiDict[str]
    body: bytes | ArrivingBody | LargeBody
    delay_s: float = 0.0  # from the request to the response header
    age_s: float | None = None  # exact age, which only other nodes give; None: see the Age field
    origin: str = ""  # name of the one that it is from; empty if a node does not say
    stream: str = ""  # what a node calls the stream of a playlist
    completeness: Completeness = Completeness.UNKNOWN  # as far as the source of the response shows it
    playlist: Playlist | None = None  # the parsed body; for a 304, that of the stale response

    def discard(self) -> None:
        """Do not receive the rest of the body."""
        if isinstance(self.body, ArrivingBody):
            self.body.cancel()
