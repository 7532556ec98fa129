"""Reads the body of a response with status 200: parses playlists, and refuses what must not replace a whole object."""

import re

from msgspec.structs import replace

from edge.cache.lifetime import is_playlist
from edge.cache.upstream.bucket import missing_object
from edge.cache.upstream.fetch import Failure, Fetch, Listing, UpstreamError, UpstreamResponse
from edge.http.keys import MEDIA
from edge.http.response import StoredResponse
from edge.playlists.parse import PARSED, Playlist, format_of, parse_playlist
from edge.playlists.truncation import is_truncated

_HTML = re.compile(
    rb"(?:\xef\xbb\xbf)?\s{0,256}(?:<\?xml[^>]{0,128}>\s{0,64})?<(?:!doctype html|html|head|body|h1)\b",
    re.IGNORECASE,
)
_OTHER_TEXT = re.compile(rb'\s{0,256}(?:<\?xml |<Error>|\{\s{0,64}"[\w-]{1,64}"\s{0,8}:)')
_MAY_BE_EMPTY = (".vtt", ".webvtt")


def read_content(fetch: Fetch, response: UpstreamResponse, now: float) -> UpstreamResponse:
    """The response with its parsed playlist, if it has one; `now` is the cache's clock.

    Raises:
        UpstreamError: it is a truncated playlist, or an error page in place of a playlist or of media.
    """
    key = fetch.key
    body = response.body
    stale = fetch.stale
    if response.status == 304 and stale:
        return replace(response, playlist=stale.playlist)
    if (
        response.status != 200
        or not isinstance(body, bytes)
        or key.slice
        or "Content-Encoding" in response.headers
    ):
        return response
    form = format_of(body)
    if form in PARSED or (form is None and is_playlist(key.path, response.headers)):
        if _HTML.match(body):
            raise UpstreamError(Failure.NOT_MEDIA)
        # The comparison may be wrong, so it counts only while viewers can get the stored version instead.
        is_usable = (
            stale and stale.origin == response.origin and -stale.ttl_s(now) < stale.lifetime.stale_if_error_s
        )
        before = (
            stale.body if stale and is_usable and stale.playlist and isinstance(stale.body, bytes) else b""
        )
        if is_truncated(body, form, before):
            raise UpstreamError(Failure.TRUNCATED)
        return replace(response, playlist=_parse(body, stale) if form else None)
    is_empty = not body and fetch.expected is not None and not key.path.endswith(_MAY_BE_EMPTY)
    if key.kind in MEDIA and (is_empty or _HTML.match(body) or _OTHER_TEXT.match(body)):
        if fetch.expected and fetch.expected.listing is Listing.NEXT and not (stale and stale.status == 200):
            return replace(missing_object(), origin=response.origin, age_s=response.age_s)  # not written yet
        raise UpstreamError(Failure.NOT_MEDIA if body else Failure.TRUNCATED)
    return response


def _parse(body: bytes, before: StoredResponse | None) -> Playlist | None:
    return before.playlist if before and before.playlist and body == before.body else parse_playlist(body)
