"""Decides what the cache keeps of a live stream: the newest version of a playlist, and segments that are complete.

An encoder may write a segment under its final name. So a copy counts as complete only if it was requested from an
origin that had listed it. Other copies are revalidated once a playlist lists the segment.
"""

import logging
import math
from collections.abc import Callable
from dataclasses import dataclass

from msgspec.structs import replace

from edge.cache.broadcasts import Broadcasts
from edge.cache.live import LiveStreams
from edge.cache.purge import Purge
from edge.cache.storing import NewResponse
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import MISSING, Fetch, Listing, Source, UpstreamResponse
from edge.cache.upstream.streams import Streams
from edge.decide.origins.timelines import Version, compare
from edge.http.keys import CacheKey, linked_target, without_directives
from edge.http.response import Completeness, StoredResponse
from edge.playlists.parse import init_uris
from edge.playlists.timeline import timeline_of

log = logging.getLogger(__name__)


@dataclass(eq=False, repr=False)
class Versions:
    """The live playlists and segments of one cache."""

    store: TieredStore  # has the copies
    live: LiveStreams  # learns what playlists list
    streams: Streams  # learn from which origins they come
    clock: Callable[[], float]  # the cache's
    purge_front: Callable[[Purge], None]  # removes an object from a cache in front of this one
    announce_restart: Callable[[Purge], None]  # lets the other nodes revalidate, too

    def __post_init__(self) -> None:
        self.broadcasts = Broadcasts()

    def describe(self, fetch: Fetch) -> Fetch:
        """A request with what playlists say of its object. What another node has said counts if that knows more."""
        own = self.live.expected(fetch.key)
        is_own_better = own is not None and (
            fetch.expected is None or (own.is_listed and not fetch.is_listed)
        )
        if fetch.source.origin and not (is_own_better and own and own.is_listed):
            source = self.streams.media_source(fetch.source.stream, fetch.source.origin)
        else:
            source = self.streams.source_of(fetch.key)
        return replace(fetch, expected=own if is_own_better else fetch.expected, source=source)

    def newest(
        self, key: CacheKey, received: UpstreamResponse, new: NewResponse, before: StoredResponse | None
    ) -> NewResponse:
        """`new`, or the stored playlist if that is newer. After a restart, old objects of the stream become stale."""
        response = new.response
        now = self.clock()
        if response.playlist or self.streams.is_playlist(key):
            self.streams.on_filled(key, received)
            self._revalidate_if_restarted(key, response, is_from_origin=received.age_s is None)
        if not (before and before.playlist and response.playlist):
            return new
        if response.personal or before.digest != response.digest:
            return new
        is_other = "" not in (response.origin, before.origin) and response.origin != before.origin
        # An old copy of another cache says nothing about the encoder.
        stalled_s = now - response.age_s(now) - before.advanced_at
        source = self.streams.media_source(self.streams.name_of(key.path), response.origin)
        if is_other and source.is_exclusive:
            return new
        timelines = timeline_of(response.playlist), timeline_of(before.playlist)
        version = compare(*timelines, stalled_s, is_other_origin=is_other)
        if version is Version.OUTDATED and before.stale_from == math.inf:
            age_s = min(before.age_s(now), response.age_s(now))
            return NewResponse(replace(before, stored_at=now, initial_age_s=age_s), storable=True)
        return new

    def _revalidate_if_restarted(
        self, key: CacheKey, playlist: StoredResponse, *, is_from_origin: bool
    ) -> None:
        """Other nodes may have old objects without knowing the playlist, so the one that asks the origin tells them."""
        streams = self.streams
        now = self.clock()
        stream = streams.name_of(key.path)
        is_exclusive = streams.media_source(stream, playlist.origin).is_exclusive
        purges = self.broadcasts.outdated_by(
            key, playlist, now - playlist.age_s(now), is_exclusive=is_exclusive
        )
        if not (purges and streams.claim_restart(key, is_moved=is_exclusive)):
            return
        log.info(
            "the encoder of %s may have restarted; revalidating %s",
            key.path,
            ", ".join(purge.value for purge in purges),
        )
        is_for_all = is_from_origin and (is_exclusive or without_directives(key.target) == key.path)
        for purge in purges:
            streams.revalidate(purge)
            if purge.value == key.path:
                streams.revalidate_entry(stream)
            elif is_for_all:
                self.announce_restart(purge)

    def learn(self, key: CacheKey, playlist: StoredResponse) -> list[str]:
        """Take over the version of a playlist that viewers get; return the keys of its last segments and parts."""
        listed = self.live.learn(key.target, playlist.playlist)
        inits = [linked_target(key.target, uri) for uri in init_uris(playlist.playlist)]
        self.streams.learn(key.target, playlist.playlist, playlist.origin, [*listed, *inits])
        source = self.streams.media_source(self.streams.name_of(key.path), playlist.origin)
        for stored in filter(None, map(self.store.peek, listed)):
            if not (stored.completeness is Completeness.EARLY and self.live.is_upcoming(stored.key)):
                self.confirm(stored, source)
        for stored in filter(None, map(self.store.peek, inits)):
            if stored.status in MISSING:
                self.store.drop(stored.key)
            else:
                self.confirm_init(stored, source)
        return listed

    def completeness(self, fetch: Fetch, response: UpstreamResponse) -> Completeness:
        """What is known of the response to a request."""
        if response.completeness is not Completeness.UNKNOWN:
            return response.completeness
        is_growing = fetch.expected is not None and fetch.expected.listing is Listing.GROWING
        is_early = fetch.is_listed or is_growing or self.live.is_upcoming(fetch.key.target)
        return Completeness.EARLY if is_early else Completeness.UNKNOWN

    def is_overtaken(self, fetch: Fetch, new: StoredResponse, stale: StoredResponse | None) -> bool:
        """Whether a playlist has listed a segment since it was requested, so that its copy must not be stored."""
        if fetch.is_listed or new.completeness is Completeness.LISTED or fetch.key.slice:
            return False
        stored = self.store.peek(new.key)
        expected = self.live.expected(fetch.key)
        has_better = stored not in (None, stale) and stored and stored.completeness is Completeness.LISTED
        return bool(has_better) or (expected is not None and expected.is_listed)

    def confirm(self, stored: StoredResponse, source: Source) -> StoredResponse | None:
        """What is left of a stored response for a segment that is listed now: itself, a stale copy, or nothing."""
        if stored.status in MISSING:
            self.store.drop(stored.key)
            return None
        is_foreign = stored.origin != source.origin and source.is_exclusive
        if stored.status != 200 or (stored.completeness is Completeness.LISTED and not is_foreign):
            return stored
        return self._make_stale(stored)

    def confirm_init(self, stored: StoredResponse, source: Source) -> StoredResponse:
        """The same for an initialization segment. Even aligned encoders may write different ones."""
        is_foreign = stored.status == 200 and stored.origin not in ("", source.origin) and source.origin
        return self._make_stale(stored) if is_foreign else stored

    def _make_stale(self, stored: StoredResponse) -> StoredResponse:
        if stored.completeness is Completeness.EARLY and not stored.lifetime.fresh_s:
            return stored
        self.purge_front(Purge("url", stored.key))
        lifetime = replace(stored.lifetime, fresh_s=0.0, stale_while_revalidate_s=0.0)
        self.store.put(stale := replace(stored, lifetime=lifetime, completeness=Completeness.EARLY))
        return stale
