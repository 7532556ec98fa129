"""Recognizes an origin that gives each viewer URLs of their own, and says how to turn that off."""

import asyncio
import re
import secrets
from contextlib import suppress
from typing import NamedTuple

from edge.cache.lifetime import PLAYLIST_MAX_S
from edge.doctor.cache_status import cache_status
from edge.doctor.hls import Playlist
from edge.doctor.transport import Reply
from edge.doctor.urls import WOWZA_SESSION, file_of, key_fields, with_fields
from edge.doctor.viewer import Viewer
from edge.player.stream import PlaybackError
from edge.playlists.parse import Format, format_of

RECIPES = "docs/origin-recipes.md"
_PROBE_FIELD = "edge-doctor"  # with a new value, a request is a miss
_EXPIRY_S = PLAYLIST_MAX_S + 1.5  # of a multivariant playlist without a lifetime; nginx counts whole seconds
_SEARCHED_BYTES = 65_536
_ID_IN_NAME = re.compile(r"[0-9a-f]{8,}")
# For each server: what its first playlist or the URL of that has, with the id as a group, and its mode for CDNs.
_SERVERS = {
    "MediaMTX": (
        r"_stream\.m3u8\?\S{0,1000}?\bsession=([0-9a-f-]{36})|[?&]cookieCheck=1\b",
        "Set `hlsCDNSecret: SECRET` in mediamtx.yml. Write `Authorization: Bearer SECRET`, with the same secret, into "
        "the origin_headers_file of the service. MediaMTX then lets all viewers in, so protect a private stream with "
        "signed URLs.",
    ),
    "OvenMediaEngine": (
        r"_llhls\.m3u8\?session=(\d+_\w*)",
        "Set `<OriginMode>true</OriginMode>` in <LLHLS> of the application's <Publishers> in Server.xml, and "
        "`<ChunklistMaxAge>1</ChunklistMaxAge>` in its <CacheControl>.",
    ),
    "SRS": (
        r"[?&]hls_ctx=(\w+)",
        "Set `hls_ctx off;` and `hls_ts_ctx off;` in the section hls of its vhost.",
    ),
    "Wowza": (
        rf"\b(?:chunk|media)[\w-]{{0,100}}?{WOWZA_SESSION}",
        "Publish to an application of the type Live HTTP Origin, which has the property `httpOriginMode` on.",
    ),
}
_OTHER_REMEDY = "Turn off the sessions or tokens at the origin; many servers have a mode for CDNs."


class Session(NamedTuple):
    """The session that the origin has begun for a viewer."""

    server: str  # empty: unknown
    ids: list[str]  # as they stand in URLs; none if a cookie has the id
    other_fields: dict[str, str]  # the query fields of another session, if the server is unknown


async def find_session(viewer: Viewer, entry: Reply) -> Session | None:
    """The session in the first playlist. What the user's own URL has is none."""
    text = f"{entry.body[:_SEARCHED_BYTES].decode(errors='replace')}\n{entry.url}"
    for server, (sign, _) in _SERVERS.items():
        if (found := re.search(sign, text)) and (found[1] or found[0]) not in viewer.entry:
            return Session(server, [found[1]] if found[1] else [], {})
    if not (own := _possible_ids(viewer, entry)):
        return None
    # The playlist may be cached with its session, or be of an earlier broadcast. So compare two new ones.
    urls = [with_fields(viewer.entry, {_PROBE_FIELD: secrets.token_hex(4)}) for _ in range(2)]
    replies = [await viewer.get(url) for url in urls]
    if not all(reply and reply.status == 200 and not cache_status(reply).is_hit for reply in replies):
        await asyncio.sleep(_EXPIRY_S)  # the added field is refused, or the service leaves it out
        replies = [await viewer.get(viewer.entry), entry]
    first, second = (_possible_ids(viewer, reply) for reply in replies)
    names = [name for name in own if name in first and name in second and first[name] != second[name]]
    if not names:
        return None
    return Session("", [own[name] for name in names], {name: first[name] for name in names if name})


def _possible_ids(viewer: Viewer, reply: Reply | None) -> dict[str, str]:
    """The query fields that were added to the first rendition's URL, and under "" a long number in its file name."""
    if reply and reply.status == 200 and format_of(reply.body) is Format.MULTIVARIANT:
        with suppress(PlaybackError, ValueError, IndexError):
            url = Playlist(reply.url, reply.body).renditions()[0]
            given = key_fields(viewer.entry)
            added = {name: value for name, value in key_fields(url).items() if name not in given}
            return added | ({"": found[0]} if (found := _ID_IN_NAME.search(file_of(url))) else {})
    return {}


async def check_session(
    viewer: Viewer, session: Session, playlist: Reply | None, segment: Reply | None
) -> bool:
    """Report a session; return whether it keeps viewers from sharing segments. What has not played is None."""
    if playlist and session.other_fields and await _is_harmless(viewer, session, playlist):
        return False
    in_segments = (
        not segment or not session.ids or any(session_id in segment.url for session_id in session.ids)
    )
    origin = f"The origin ({session.server})" if session.server else "The origin"
    remedy = _SERVERS[session.server][1] if session.server else _OTHER_REMEDY
    viewer.report.add(
        "problem" if in_segments else "warning",
        "cache",
        f"{origin} gives each viewer a session, so they do not share {'segments' if in_segments else 'playlists'}.",
        f"{remedy} See {RECIPES}.",
    )
    return in_segments


async def _is_harmless(viewer: Viewer, session: Session, playlist: Reply) -> bool:
    """Whether the fields are the token of another CDN, or the service leaves them out of the cache key."""
    if not cache_status(playlist).node:
        return True
    again = await viewer.get(with_fields(playlist.url, session.other_fields))
    if again is None or again.status != 200:
        return False
    # A hit alone proves nothing: a node may prefetch the playlist of the other session.
    has_id = any(session_id.encode() in playlist.body for session_id in session.ids)
    status = cache_status(again)
    return not has_id and (status.is_hit or status.parameters.get("fwd") == "stale")
