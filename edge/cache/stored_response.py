"""Creates stored responses from the origin's responses, and conditional requests from stored responses."""

import math
from collections.abc import Callable, Mapping
from itertools import product
from typing import NamedTuple

from msgspec.structs import replace
from multidict import MultiMapping

from edge.cache.counters import CacheCounters
from edge.cache.disk.body import FileBody
from edge.cache.fills.large_body import LargeBody
from edge.cache.fills.streaming_body import StreamingBody
from edge.cache.fills.upstream import is_blocking_reload
from edge.cache.fills.upstream_response import UpstreamResponse
from edge.cache.lifetime import (
    LIVE_NEGATIVE_S,
    NEGATIVE_S,
    UNVALIDATED_S,
    Kind,
    has_lifetime,
    is_personal,
    is_playlist,
    joined_field,
    kind_of,
    lifetime,
    parse_age,
    playlist_lifetime_max_s,
    viewer_cache_control,
)
from edge.cache.objects import Lifetime, StoredResponse
from edge.cache.playlists.live_windows import Content, LiveWindows
from edge.cache.playlists.parse import Playlist, looks_like_playlist, parse_playlist
from edge.cache.purge import has_tags, parse_tags
from edge.cache.respond import CORS
from edge.cache.settings import CacheSettings
from edge.cache.variants import forwarded_digest, varies_by_language

_CACHE_STATUS_MAX = 512  # characters
# Fields that the cache reads, under the names that it uses.
_KNOWN_FIELDS = (
    *("Cache-Control", "CMSD-Static", "Content-Encoding", "Content-Language", "Content-Type"),
    *("Date", "ETag", "Expires", "Last-Modified", "Location", "Vary"),
)
_KNOWN_LISTS = frozenset({"Cache-Control", "CMSD-Static", "Vary"})
# Fields that this cache sets itself, and those of one connection (RFC 9110 §7.6.1).
_OWN_FIELDS = frozenset(
    (
        *(
            "accept-ranges",
            "age",
            "alt-svc",
            "cache-status",
            "cache-tag",
            "cdn-cache-control",
            "content-length",
        ),
        *("content-range", "server", "set-cookie", "surrogate-control", "surrogate-key", "via"),
        *("connection", "keep-alive", "proxy-authenticate", "proxy-authentication-info", "proxy-connection"),
        *("te", "trailer", "transfer-encoding", "upgrade"),
        *(name.lower() for name in _KNOWN_FIELDS),
    )
)
_OWN_PREFIXES = ("access-control-", "edge-", "x-accel-")  # CORS; fields between nodes and for nginx
_USE_ONCE = Lifetime(0.0)


class NewResponse(NamedTuple):
    """A response of the origin, and whether it may be stored."""

    response: StoredResponse
    storable: bool


class ResponseBuilder:
    """Creates stored responses.

    Args:
        settings: limits.
        windows: which objects are live.
        counters: of the cache.
        clock: seconds, monotonic.
    """

    def __init__(
        self,
        settings: CacheSettings,
        windows: LiveWindows,
        counters: CacheCounters,
        clock: Callable[[], float],
    ) -> None:
        self._settings = settings
        self._windows = windows
        self._counters = counters
        self._clock = clock

    def create(
        self,
        key: str,
        response: UpstreamResponse,
        *,
        renewed: StoredResponse | None = None,
        replaced: StoredResponse | None = None,
    ) -> NewResponse:
        """Create the response to store.

        Args:
            key: cache key.
            response: of the origin.
            renewed: the stored response, if the origin answered with 304 (RFC 9111 §4.3.4).
            replaced: the stored response, if the origin sent a new one.
        """
        status, body = (renewed.status, renewed.body) if renewed else (response.status, response.body)
        before = renewed or replaced
        playlist = playlist_of(key, body, before)
        life = lifetime(key, status, response.headers, playlist, self._settings)
        received = response.headers
        if renewed and not has_lifetime(response.headers):
            if life is None:  # the 304 confirms the body for all viewers, but its fields may be about one
                received = {"Date": received.get("Date", "")}
            life = replace(
                renewed.lifetime, fresh_s=max(renewed.lifetime.fresh_s, life.fresh_s if life else 0.0)
            )
        elif life and status == 404:
            life = Lifetime(min(life.fresh_s, self._missing_lifetime_s(key)))
        elif life and life.fresh_s <= UNVALIDATED_S and not has_lifetime(response.headers):
            life = replace(life, fresh_s=min(life.fresh_s, self._restart_s(key)))
        personal = life is None and is_personal(status, response.headers)
        listed = is_playlist(key, response.headers, playlist)
        if life:
            max_s = playlist_lifetime_max_s(playlist) if listed else math.inf
            life = self._settings.services.bound(key, status, life, max_s)
        headers = viewer_headers(received, renewed, personal=personal)
        if life and listed:
            headers["Cache-Control"] = viewer_cache_control(headers.get("Cache-Control", ""), life)
        stored_response = StoredResponse(
            key=key,
            status=status,
            headers=headers,
            body=body,
            etag=headers.get("ETag", ""),
            last_modified=headers.get("Last-Modified", ""),
            stored_at=self._clock(),
            initial_age_s=initial_age_s(key, response),
            lifetime=life or _USE_ONCE,
            tags=self._tags(response.headers, renewed),
            playlist=playlist,
            changed_at=before.changed_at if before and body == before.body else self._clock(),
            varies=varies_by_language(headers),
            digest=forwarded_digest(status, headers.get("Vary", "")),
            personal=personal,
        )
        return NewResponse(stored_response, life is not None)

    def _restart_s(self, key: str) -> float:
        """After which time an encoder that restarts may use the name of a new object again, seconds."""
        return 2 * self._windows.target_s(key) or math.inf

    def _missing_lifetime_s(self, key: str) -> float:
        """The longest lifetime of a 404, seconds: short for what belongs to a live stream, as it may exist soon."""
        if segment_s := self._windows.upcoming_s(key):
            return min(NEGATIVE_S, segment_s / 4)
        return math.inf if self._windows.content(key) is Content.VOD else LIVE_NEGATIVE_S

    def _tags(self, headers: Mapping[str, str], renewed: StoredResponse | None) -> tuple[str, ...]:
        if renewed and not has_tags(headers):
            return renewed.tags
        tags = parse_tags(headers)
        self._counters.tags_ignored += tags.ignored
        return tags.valid


def initial_age_s(key: str, response: UpstreamResponse) -> float:
    """The age of a response when its header was received (RFC 9111 §4.2.3).

    The delay of a blocking playlist reload does not count: the origin generates the playlist at the end of it.
    """
    if response.age_s is not None:
        return response.age_s
    return parse_age(response.headers) + (0.0 if is_blocking_reload(key) else response.delay_s)


def upstream_cache_status(headers: Mapping[str, str]) -> str:
    """The Cache-Status field of the caches that a response came through; "" if it is absent or very long."""
    field = headers.get("Cache-Status", "")
    return field if len(field) <= _CACHE_STATUS_MAX else ""


def playlist_of(
    key: str, body: bytes | FileBody | LargeBody | StreamingBody, before: StoredResponse | None
) -> Playlist | None:
    """The parsed playlist if `body` is one; None for media.

    Args:
        key: cache key.
        body: of the response.
        before: the stored response that this one renews or replaces. What was parsed for it is used again.
    """
    if not isinstance(body, bytes) or not (kind_of(key) is Kind.PLAYLIST or looks_like_playlist(body)):
        return None
    if before is None or before.playlist is None or not isinstance(before.body, bytes):
        return parse_playlist(body)
    return before.playlist if body == before.body else parse_playlist(body, before.body, before.playlist)


def conditions(stale: StoredResponse | None) -> dict[str, str]:
    """The fields that make a request conditional on the validator of a stored response."""
    if stale is None or stale.status != 200:
        return {}
    validators = {"If-None-Match": stale.etag, "If-Modified-Since": stale.last_modified}
    return {name: value for name, value in validators.items() if value}


def viewer_headers(
    received: Mapping[str, str], before: StoredResponse | None, *, personal: bool = False
) -> dict[str, str]:
    """The header fields of all responses to viewers: those of the origin, except for what this cache says itself.

    Args:
        received: fields of the origin's response.
        before: the stored response that a 304 renews; its fields stay if the 304 does not have them.
        personal: the response is for one viewer, who gets its cookies too.
    """
    headers = {**(before.headers if before else {}), **CORS, "Accept-Ranges": "bytes"}
    for name in _KNOWN_FIELDS:
        if value := joined_field(received, name) if name in _KNOWN_LISTS else received.get(name):
            headers[name] = value
    for_connection = {name.strip().lower() for name in joined_field(received, "Connection").split(",")}
    for name in dict.fromkeys(received):
        lowered = name.lower()
        if (
            lowered not in _OWN_FIELDS
            and lowered not in for_connection
            and not lowered.startswith(_OWN_PREFIXES)
        ):
            headers[name.title()] = joined_field(received, name)
    if personal:
        headers |= _cookies(received)
    return headers


def _cookies(received: Mapping[str, str]) -> dict[str, str]:
    """All Set-Cookie lines. They cannot be joined, so each has its own spelling of the name, which ignores case."""
    lines = received.getall("Set-Cookie", ()) if isinstance(received, MultiMapping) else ()
    spellings = product(*((letter, letter.upper()) for letter in "cookie"))
    return {f"Set-{''.join(spelling)}": line for spelling, line in zip(spellings, lines, strict=False)}
