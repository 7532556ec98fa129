"""The data that the cache works on: requests, stored responses and responses."""

import math
from collections.abc import Mapping
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import force_setattr

from edge.cache.disk.body import FileBody, FileSpan
from edge.cache.fills.large_body import LargeBody
from edge.cache.fills.streaming_body import StreamingBody, StreamingSpan
from edge.cache.playlists.hls import SEGMENT_BYTES, MediaPlaylist
from edge.cache.playlists.parse import Playlist

_OVERHEAD_BYTES = 1024  # memory for a stored response besides its key, body, tags and playlist
_TAG_OVERHEAD_BYTES = 300  # memory for a tag that only one response has, with its index entry


class Lifetime(Struct, frozen=True, gc=False, array_like=True):
    """How long a response may be used, in seconds of age."""

    fresh_s: float  # freshness lifetime (RFC 9111 §4.2)
    stale_while_revalidate_s: float = 0.0  # then, it may be served while it is revalidated (RFC 5861)
    stale_if_error_s: float = 0.0  # or if revalidating it fails


class CacheRequest(Struct, frozen=True, eq=False, gc=False):
    """A request as the cache needs it. A struct, because creating a dataclass takes five times longer."""

    method: str
    path: str  # raw, percent-encoded as received
    query: str  # raw, without the question mark
    headers: Mapping[str, str]  # case-insensitive
    from_peer: bool = False  # sent by another node of the cluster for one of its viewers
    from_front: bool = False  # sent by the nginx in front of this node, which needs `CacheResponse.stored`


class StoredResponse(Struct, frozen=True, eq=False, gc=False):
    """A response of the origin that is stored, or about to be.

    It contains no reference cycles, so the garbage collector can skip it. Otherwise pauses would grow with the cache.
    """

    key: str
    status: int
    headers: Mapping[str, str]  # of every response to viewers
    body: bytes | FileBody | LargeBody | StreamingBody  # streaming only during the fill
    etag: str
    last_modified: str
    stored_at: float  # the cache's clock
    initial_age_s: float  # its age when it was received (RFC 9111 §4.2.3)
    lifetime: Lifetime
    tags: tuple[str, ...] = ()  # surrogate keys
    playlist: Playlist | None = None  # the parsed body; None if it is not a playlist, or was read from disk
    stale_from: float = math.inf  # the cache's clock; set by a soft purge. Nothing else ever changes.
    changed_at: float = 0.0  # the cache's clock, when the body changed last
    varies: bool = False  # there are variants for other languages
    digest: str = ""  # of the forwarded fields that it is for, see `forwarded_digest`
    personal: bool = False  # only for the request that caused it; never stored

    @property
    def memory_bytes(self) -> int:
        """Approximate memory that it takes."""
        tags = sum(len(tag) + _TAG_OVERHEAD_BYTES for tag in self.tags)
        segments = len(self.playlist.segments) if isinstance(self.playlist, MediaPlaylist) else 0
        body = 0 if isinstance(self.body, LargeBody) else len(self.body)  # slices are stored by themselves
        return len(self.key) + body + tags + segments * SEGMENT_BYTES + _OVERHEAD_BYTES

    def age_s(self, now: float) -> float:
        """Seconds since the origin generated or validated it."""
        return self.initial_age_s + now - self.stored_at

    def ttl_s(self, now: float) -> float:
        """Seconds for which it stays fresh; negative once it is stale."""
        ttl, left = self.lifetime.fresh_s - self.age_s(now), self.stale_from - now
        return ttl if ttl < left else left  # faster than min(), and every hit gets here

    def expire(self, now: float) -> None:
        """Make it stale from now on. Periods in which it may be served stale begin now, too.

        This changes it in place, because a soft purge may match 100,000 responses. A 304 can renew its lifetime.
        """
        if now < self.stale_from:
            force_setattr(self, "stale_from", now)


class PrewarmResult(NamedTuple):
    """The result of fetching an object before a viewer requests it."""

    response: StoredResponse | None  # None: the fill failed
    filled_bytes: int = 0  # 0: it was stored already
    reason: str = ""  # why it is not stored; empty if it is


class CacheResponse(Struct, frozen=True, eq=False, gc=False):
    """A response to a viewer, another node or nginx. For HEAD, it includes the body that is not to be sent."""

    status: int
    headers: Mapping[str, str]
    body: bytes | memoryview | FileSpan | StreamingSpan = b""
    stored: StoredResponse | None = None  # what it was created from; only for nginx, and in a 304
