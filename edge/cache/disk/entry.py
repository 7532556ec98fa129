"""What is kept in memory for each response on disk, and the conversion between stored responses and files."""

from collections.abc import Callable
from typing import NamedTuple

from msgspec import Struct

from edge.cache.disk.body import FileBody
from edge.cache.disk.files import ObjectHeader
from edge.cache.disk.layout import Meta
from edge.cache.index import IndexedStore
from edge.cache.settings import CacheSettings
from edge.http.keys import digest_of
from edge.http.response import StoredResponse
from edge.http.variants import varies_by_language
from edge.playlists.parse import format_of

_NEVER = float("inf")


class DiskEntry(Struct, eq=False, gc=False):
    """A response that is on disk or will be."""

    serial: int  # number of its file
    tags: tuple[str, ...]
    body_bytes: int
    stale_from: float = _NEVER  # the cache's clock; set by a soft purge
    pending: StoredResponse | None = None  # the response itself, until it is written
    verified: bool = False  # whether this process has checked the digest of a body that stays on disk

    def expire(self, now: float) -> None:
        """Make it stale from now on."""
        self.stale_from = min(now, self.stale_from)
        if self.pending:
            self.pending.expire(now)


class EntryIndex(IndexedStore[DiskEntry]):
    """The responses on disk. Eviction works as in memory.

    `on_left` removes the file of an entry, and `on_stale` marks it after a soft purge.
    """

    def __init__(
        self,
        settings: CacheSettings,
        on_left: Callable[[str, DiskEntry], None],
        on_stale: Callable[[DiskEntry], None],
    ) -> None:
        super().__init__(settings.disk_max_bytes, settings.disk_objects_max, settings.purge_slice)
        self._on_left = on_left
        self._on_stale = on_stale

    def _on_removed(self, key: str, value: DiskEntry) -> None:
        super()._on_removed(key, value)
        self._on_left(key, value)

    def _expire(self, value: DiskEntry, now: float) -> None:
        if now < value.stale_from:
            value.expire(now)
            self._on_stale(value)


class Clocks(NamedTuple):
    """Converts between the cache's clock, which starts with the process, and the wall clock, which files use."""

    wall_ahead_s: float

    def to_wall(self, seconds: float) -> float:
        """A time of the cache's clock as wall-clock time."""
        return seconds + self.wall_ahead_s

    def to_cache(self, seconds: float) -> float:
        """A wall-clock time as time of the cache's clock."""
        return seconds - self.wall_ahead_s


def to_meta(response: StoredResponse, clocks: Clocks, purges: int) -> Meta:
    """The metadata for the file of a response; `purges` is the number of the latest purge."""
    return Meta(
        key=response.key,
        status=response.status,
        headers=dict(response.headers),
        etag=response.etag,
        last_modified=response.last_modified,
        stored_at=clocks.to_wall(response.stored_at),
        initial_age_s=response.initial_age_s,
        lifetime=response.lifetime,
        tags=response.tags,
        purges=purges,
    )


def to_stored_response(
    header: ObjectHeader, body: bytes | FileBody, clocks: Clocks, now: float
) -> StoredResponse:
    """The response in a file. If the wall clock was set back, it counts as stored now, not in the future."""
    meta = header.meta
    return StoredResponse(
        key=meta.key,
        status=meta.status,
        headers=meta.headers,
        body=body,
        etag=meta.etag,
        last_modified=meta.last_modified,
        stored_at=min(now, clocks.to_cache(meta.stored_at)),
        initial_age_s=meta.initial_age_s,
        lifetime=meta.lifetime,
        tags=meta.tags,
        format=format_of(body) if isinstance(body, bytes) else None,
        varies=varies_by_language(meta.headers),
        digest=digest_of(meta.key),
        stale_from=clocks.to_cache(header.stale_from),
    )
