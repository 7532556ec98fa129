"""Creates stored responses from the origin's responses, and conditional requests from stored responses."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from edge.cache.counters import CacheCounters
from edge.cache.lifetime import (
    ENDED_MAX_S,
    LIVE_NEGATIVE_S,
    NEGATIVE_S,
    PLAYLIST_MAX_S,
    UNVALIDATED_S,
    has_lifetime,
    is_personal,
    is_playlist,
    lifetime,
    parse_age,
    playlist_lifetimes_s,
    viewer_cache_control,
)
from edge.cache.live import LiveStreams
from edge.cache.purge import has_tags, parse_tags
from edge.cache.settings import CacheSettings
from edge.cache.upstream.fetch import MISSING, Fetch, UpstreamResponse
from edge.cache.upstream.peer import is_stale_copy
from edge.cache.windows import Content
from edge.decide.origins.timelines import has_advanced
from edge.http.cors import CORS, keep_policy
from edge.http.fields import field_lines, joined_field, unmodified_s
from edge.http.request import Forwarded, has_credentials
from edge.http.response import Completeness, Lifetime, StoredResponse
from edge.http.variants import forwarded_digest, varies_by_language
from edge.playlists.parse import PARSED, Playlist, format_of, parse_playlist
from edge.playlists.timeline import timeline_of

# Fields that the cache reads, under the names that it uses.
_FOR_CACHING = ("Date", "ETag", "Expires", "Last-Modified")
_KNOWN_FIELDS = (*_FOR_CACHING, "Content-Encoding", "Content-Language", "Content-Type", "Location")
_KNOWN_LISTS = ("Cache-Control", "CMSD-Static", "Vary")
# Fields that this cache sets itself, and those of one connection (RFC 9110 §7.6.1).
_OWN_FIELDS = frozenset(
    {"accept-ranges", "age", "alt-svc", "cache-status", "cache-tag", "cdn-cache-control", "content-length"}
    | {"content-range", "server", "set-cookie", "surrogate-control", "surrogate-key", "via"}
    | {"connection", "keep-alive", "proxy-authenticate", "proxy-authentication-info", "proxy-connection"}
    | {"te", "trailer", "transfer-encoding", "upgrade"}
    | {name.lower() for name in (*_KNOWN_FIELDS, *_KNOWN_LISTS)}
)
_OWN_PREFIXES = ("access-control-", "edge-", "x-accel-")  # CORS; fields between nodes and for nginx
_USE_ONCE = Lifetime(0.0)


class NewResponse(NamedTuple):
    """A response of the origin, and whether it may be stored."""

    response: StoredResponse
    storable: bool


@dataclass(eq=False, repr=False)
class ResponseBuilder:
    """Creates stored responses."""

    settings: CacheSettings
    live: LiveStreams
    counters: CacheCounters
    clock: Callable[[], float]

    def create(self, fetch: Fetch, response: UpstreamResponse, completeness: Completeness) -> NewResponse:
        """Create the response to store in place of the stale one. A 304 renews that one (RFC 9111 §4.3.4)."""
        key = fetch.key
        received = response.headers
        before = fetch.stale
        renewed = before if response.status == 304 else None
        status, body = (renewed.status, renewed.body) if renewed else (response.status, response.body)
        form = format_of(body) if isinstance(body, bytes) and not key.slice else None
        playlist = response.playlist
        if renewed and not playlist and isinstance(body, bytes) and form in PARSED:  # it was read from disk
            playlist = parse_playlist(body)
        personal = is_personal(status, received, with_credentials=has_credentials(fetch.forwarded))
        life = None if personal else lifetime(key.target, status, received, playlist, self.settings)
        fields: Mapping[str, str] = received
        if renewed and not has_lifetime(received):
            if personal:  # the 304 confirms the body for all viewers, but its fields may be about one
                fields = {"Date": received.get("Date", "")}
                personal = False
            kept = life if life and renewed.completeness is Completeness.EARLY else renewed.lifetime
            life = replace(kept, fresh_s=max(kept.fresh_s, life.fresh_s if life else 0))
        elif life:
            life = self._for_live_stream(fetch, status, life, is_explicit=has_lifetime(received))
        headers = _viewer_headers(fields, renewed, fetch.forwarded)
        listed = form in PARSED or is_playlist(key.path, headers)
        if life:
            max_s = playlist_lifetimes_s(key.target, playlist)[1] if listed else math.inf
            if max_s == ENDED_MAX_S and self.live.has_been_live(key.target):  # its encoder may start again
                max_s = PLAYLIST_MAX_S
                life = _shortened(life, PLAYLIST_MAX_S)
            min_s = min(key.service.ttl_min_s, max_s) if status == 200 else 0.0
            life = replace(life, fresh_s=min(max(life.fresh_s, min_s), key.service.ttl_max_s))
        completeness = completeness if status == 200 else Completeness.UNKNOWN
        if life and completeness is Completeness.EARLY:
            # Another encoder may have other content under a name that no playlist has listed.
            is_foreign = fetch.source.origin not in ("", response.origin) and not fetch.is_listed
            life = _USE_ONCE if is_foreign else Lifetime(min(life.fresh_s, LIVE_NEGATIVE_S))
        if life and listed:
            headers["Cache-Control"] = viewer_cache_control(headers.get("Cache-Control", ""), life)
        stored = StoredResponse(
            key=key.text,
            status=status,
            headers=headers,
            body=body,
            etag=headers.get("ETag", ""),
            last_modified=headers.get("Last-Modified", ""),
            stored_at=self.clock(),
            initial_age_s=_initial_age_s(fetch, response, self.clock()),
            lifetime=life or _USE_ONCE,
            tags=self._tags(received, renewed),
            format=form,
            playlist=playlist,
            advanced_at=self._advanced_at(playlist, before),
            origin=response.origin,
            completeness=completeness,
            varies=varies_by_language(headers),
            digest=forwarded_digest(fetch.forwarded, status, headers.get("Vary", "")),
            personal=personal,
            cookies=tuple(field_lines(fields, "Set-Cookie")),
        )
        return NewResponse(stored, life is not None)

    def _advanced_at(self, playlist: Playlist | None, before: StoredResponse | None) -> float:
        if playlist and before and not has_advanced(timeline_of(playlist), timeline_of(before.playlist)):
            return before.advanced_at
        return self.clock()

    def _for_live_stream(
        self, fetch: Fetch, status: int, life: Lifetime, *, is_explicit: bool
    ) -> Lifetime | None:
        """A lifetime that is short enough for objects that may exist soon, or whose name an encoder may use again."""
        if status == 403 and fetch.is_individual:
            return None
        if status in MISSING:
            max_s = NEGATIVE_S if status == 403 else math.inf
            if fetch.expected:
                max_s = min(NEGATIVE_S, fetch.expected.segment_s / 4)
            elif self.live.content(fetch.key.target) is not Content.VOD:
                max_s = LIVE_NEGATIVE_S
            return Lifetime(min(life.fresh_s, max_s))
        if life.fresh_s <= UNVALIDATED_S and not is_explicit:
            return replace(
                life, fresh_s=min(life.fresh_s, 2 * self.live.target_s(fetch.key.path) or math.inf)
            )
        return life

    def _tags(self, headers: Mapping[str, str], renewed: StoredResponse | None) -> tuple[str, ...]:
        if renewed and not has_tags(headers):
            return renewed.tags
        tags = parse_tags(headers)
        self.counters.tags_ignored += tags.ignored
        return tags.valid


def conditions(stale: StoredResponse | None) -> dict[str, str]:
    """The fields that make a request conditional on the validators of a stored response."""
    if stale is None or stale.status != 200:
        return {}
    if "Content-Encoding" in stale.headers and is_playlist(stale.key, stale.headers):
        return {}  # it was stored compressed, and only a new copy can be edited
    # It may have changed again within the second of its Last-Modified (RFC 9110 §8.8.2.2).
    age_s = unmodified_s(stale.headers)
    modified = stale.last_modified if age_s is None or age_s >= 1 else ""
    validators = {"If-None-Match": stale.etag, "If-Modified-Since": modified}
    return {name: value for name, value in validators.items() if value}


def _shortened(life: Lifetime, fresh_s: float) -> Lifetime:
    """It is revalidated sooner, but serves for as long as before while the origin fails."""
    cut_s = max(0.0, life.fresh_s - fresh_s)
    return Lifetime(life.fresh_s - cut_s, 0.0, life.stale_if_error_s + cut_s)


def _initial_age_s(fetch: Fetch, response: UpstreamResponse, now: float) -> float:
    """The age of a response when its header was received (RFC 9111 §4.2.3).

    The delay of a held request does not count: the origin generates the response at the end of it.
    """
    if response.age_s is None:
        return parse_age(response.headers) + (0.0 if fetch.origin_hold_s else response.delay_s)
    if fetch.stale and is_stale_copy(response):
        # During an outage, nodes pass stale copies back and forth. Without the time in transit, Age would fall behind.
        return max(response.age_s, min(fetch.stale.age_s(now), response.age_s + response.delay_s))
    return response.age_s


def _viewer_headers(
    received: Mapping[str, str], renewed: StoredResponse | None, forwarded: Forwarded
) -> dict[str, str]:
    """The header fields of all responses to viewers: those of the origin, except for what this cache says itself.

    The fields of a response that a 304 renews stay if the 304 does not have them.
    """
    headers = {**(renewed.headers if renewed else CORS), "Accept-Ranges": "bytes"}
    for name in filter(received.__contains__, _KNOWN_FIELDS + _KNOWN_LISTS):
        value = joined_field(received, name) if name in _KNOWN_LISTS else received[name]
        if value and not (renewed and name == "Content-Encoding"):
            headers[name] = value
    for_connection = {name.strip().lower() for name in joined_field(received, "Connection").split(",")}
    for name in dict.fromkeys(received):
        lowered = name.lower()
        if not (lowered in _OWN_FIELDS or lowered in for_connection or lowered.startswith(_OWN_PREFIXES)):
            headers[name.title()] = joined_field(received, name)
    keep_policy(headers, received, has_seen_site=renewed is None and "Origin" in forwarded)
    return headers
