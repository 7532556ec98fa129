"""Responses: those that are stored, and those that are sent."""

import math
from collections.abc import Callable, Hashable, Mapping
from enum import Enum, IntFlag

from msgspec import Struct
from msgspec.structs import force_setattr

from edge.http.body import Body, LargeBody
from edge.http.cors import CORS
from edge.playlists.hls import SEGMENT_BYTES, MediaPlaylist
from edge.playlists.parse import Format, Playlist
from edge.state.orders.revocations import Holder

NO_STORE = {"Cache-Control": "no-store"}
_OVERHEAD_BYTES = 1024  # memory for a stored response besides its key, body, tags and playlist
_TAG_OVERHEAD_BYTES = 300  # memory for a tag that only one response has, with its index entry


class Lifetime(Struct, frozen=True, gc=False, array_like=True):
    """How long a response may be used, in seconds of age."""

    fresh_s: float  # freshness lifetime (RFC 9111 §4.2)
    stale_while_revalidate_s: float = 0.0  # then, it may be served while it is revalidated (RFC 5861)
    stale_if_error_s: float = 0.0  # or if revalidating it fails


class Completeness(Enum):
    """Whether the encoder had finished a segment when it was fetched."""

    UNKNOWN = "unknown"  # or it is no live segment
    EARLY = "early"  # perhaps not, so it is used for a moment only
    LISTED = "listed"  # its origin had listed it


class StoredResponse(Struct, frozen=True, eq=False, gc=False):
    """A response of the origin that is stored, or about to be.

    It contains no reference cycles, so the garbage collector can skip it. Otherwise pauses would grow with the cache.
    """

    key: str
    status: int
    headers: Mapping[str, str]  # of every response to viewers; each name has one spelling
    body: bytes | Body | LargeBody
    etag: str
    last_modified: str
    stored_at: float  # the cache's clock
    initial_age_s: float  # its age when it was received (RFC 9111 §4.2.3)
    lifetime: Lifetime
    tags: tuple[str, ...] = ()  # surrogate keys
    format: Format | None = None  # of a body in memory that has URIs; None for media
    playlist: Playlist | None = None  # the parsed body; None if it is not a playlist, or was read from disk
    stale_from: float = math.inf  # the cache's clock; set by a soft purge. Nothing else ever changes.
    advanced_at: float = 0.0  # the cache's clock, when the playlist last had something new
    origin: str = ""  # name of the one that it is from; empty if that is not known
    completeness: Completeness = Completeness.UNKNOWN
    varies: bool = False  # there are variants for other languages
    digest: str = ""  # of the forwarded fields that it is for, see `forwarded_digest`
    personal: bool = False  # only for the request that caused it; never stored
    cookies: tuple[str, ...] = ()  # Set-Cookie lines of a personal one

    @property
    def memory_bytes(self) -> int:
        """Approximate memory that it takes."""
        tags = sum(len(tag) + _TAG_OVERHEAD_BYTES for tag in self.tags)
        segments = len(self.playlist.segments) if isinstance(self.playlist, MediaPlaylist) else 0
        body = 0 if isinstance(self.body, LargeBody) else len(self.body)  # slices are stored by themselves
        return len(self.key) + body + tags + segments * SEGMENT_BYTES + _OVERHEAD_BYTES

    def is_shorter_than(self, size_bytes: int) -> bool:
        """Whether it is a file of a known size that is smaller."""
        size = self.body.size if isinstance(self.body, Body) else len(self.body)
        return self.status == 200 and size is not None and size < size_bytes

    def age_s(self, now: float) -> float:
        """Seconds since the origin generated or validated it."""
        return self.initial_age_s + now - self.stored_at

    def ttl_s(self, now: float) -> float:
        """Seconds for which it stays fresh; negative once it is stale."""
        ttl = self.lifetime.fresh_s - self.age_s(now)
        left = self.stale_from - now
        return ttl if ttl < left else left  # faster than min(), and every hit gets here

    def expire(self, now: float) -> None:
        """Make it stale from now on. Periods in which it may be served stale begin now, too.

        This changes it in place, because a soft purge may match 100,000 responses. A 304 can renew its lifetime.
        """
        if now < self.stale_from:
            force_setattr(self, "stale_from", now)


FULL = "full"
DEGRADED = "degraded"


class Vary(IntFlag):
    """What two viewers of one object need to have in common to get the same response."""

    NOTHING = 0
    PLACE = (
        1  # zone, region and provider; also whether they are watching or were just redirected, and their CDNs
    )
    SHARD = 2
    FIELDS = 4  # Accept-Language, and what the service forwards


class Lease(Struct, kw_only=True):
    """Lets a worker process give one viewer's response to others, its followers."""

    vary: Vary = Vary.PLACE
    viewers_max: float = math.inf  # of followers
    for_s: float = 1.0  # 0: only for those who have waited for the response
    starts_session: bool = False  # on this node
    node_url: str = ""  # of a redirect; followers go there with their own token and query
    cdn: str = ""  # the same for a redirect to the CDN of this name
    cdn_traits: Hashable = None  # `CdnOptions.traits` that followers need; None: no other CDN was considered
    retry_after_s: int = 0  # of a refusal; each follower gets its own time, from this to twice as much
    counters: tuple[Callable[[int], None], ...] = ()  # to be called with the number of followers
    number: int = 0  # stands for the counters in other processes
    edits: tuple[str, ...] = ()  # followers count for these in `Editor.counts`


class Pace(Struct, frozen=True, gc=False):
    """How slowly an object is sent."""

    size_bytes: int  # of the whole object; an estimate while that is not known
    duration_s: float  # from the request to its last byte
    pause_s: float  # from the request until more than its head is sent; nginx sends evenly instead


class Response(Struct, eq=False, gc=False):
    """The response to one request; phases change it in place. For HEAD, it includes the body that is not sent."""

    status: int
    headers: dict[str, str]
    body: bytes | memoryview | Body = b""
    stored: StoredResponse | None = None  # what it was created from; None: this node has generated it
    cookies: tuple[str, ...] = ()  # Set-Cookie lines, which cannot be joined
    is_personal: bool = False  # other viewers need another one, although they share `stored`
    is_failure: bool = False  # a fill has failed, so a cache in front may serve a stale response instead
    has_token: bool = False  # its body or its Location has the viewer's token, or a placeholder for it
    lease: Lease | None = None
    pace: Pace | None = None  # while a bitrate cap applies
    holder: Holder | None = None  # of the viewer's token, valid or not; for the access log
    refusal: str = ""  # why the viewer is refused: a reason of the phase `authorize`, `FULL` or `DEGRADED`
    key_reference: str = ""  # of a valid token; see `TokenUse.record`


def count(response: Response, counter: Callable[[int], None]) -> None:
    """Count a response now, and again for each viewer who gets it later."""
    counter(1)
    if response.lease:
        response.lease.counters += (counter,)


def add_to(counts: dict[str, int], name: str, number: int) -> None:
    """A counter for `count`."""
    counts[name] = counts.get(name, 0) + number


def text_response(status: int, text: str, headers: Mapping[str, str] | None = None) -> Response:
    """A response that this node generates, with a text for people. Unless `headers` say so, no cache may store it."""
    content_type = {"Content-Type": "text/plain; charset=utf-8"} if text else {}
    return Response(status, {**CORS, **NO_STORE, **content_type, **(headers or {})}, text.encode())


def failure_response(status: int, text: str) -> Response:
    """A `text_response` for a request that may succeed in a moment."""
    response = text_response(status, text, {"Retry-After": "1"})
    response.is_failure = True
    return response
