"""Requests an object again, and says why it is not cached. That its first request was a miss is normal."""

import re
from collections.abc import Sequence
from urllib.parse import unquote

from edge.cache.lifetime import parse_directives
from edge.doctor.cache_status import cache_status
from edge.doctor.report import Diagnosis, Level
from edge.doctor.sessions import RECIPES
from edge.doctor.stream import Media
from edge.doctor.transport import Reply
from edge.doctor.urls import query_of, shown, with_fields
from edge.doctor.viewer import Viewer
from edge.http.explain import BY_NGINX, NOT_STORED
from edge.http.fields import field_lines, joined_field
from edge.http.keys import object_query

REPEATS = 3
_QUICK_S = 0.4  # less than the shortest lifetime of a live playlist
_NAMES_MAX = 4
_PER_VIEWER = re.compile("user-agent|cookie", re.IGNORECASE)  # the headers in which the two viewers differ
_RELOAD = "If this lasts, reload nginx with the current settings: `edge nginx --reload`."
_NEEDED = f"The origin needs this query. If it has a session or a token, turn these off there; see {RECIPES}."
# Other reasons are normal: multivariant playlists, playlists with a viewer's token, files that still grow.
_NGINX_REASONS = {
    "vary": (
        "it has variants (Vary)",
        "Remove Vary at the origin, or that header from forward_headers of the service.",
    ),
    "key": ("nginx and the node read its URL differently", "Avoid `//` and escaped characters in paths."),
    "headers": ("its headers exceed 32 KiB", "Let the origin send fewer headers."),
    "large": (
        "it is too large for one piece",
        "Let the origin send ETag or Last-Modified, and support ranges.",
    ),
    "services": ("nginx has other services than the node", _RELOAD),
    "unchecked": ("nginx would serve it without checking the viewer", _RELOAD),
    "full": (
        "the volume is full",
        "Free space in nginx.folder, or change nginx.max_bytes or nginx.disk_high.",
    ),
    "pace": ("its cache is full, and it writes at its limit", "Raise nginx.max_bytes or nginx.fill_bytes_s."),
}


async def check_repeats(viewer: Viewer, first: Reply, byte_range: str = "", *, is_playlist: bool) -> bool:
    """Request an object again where it came from; return whether that was a hit."""
    report = viewer.report
    replies = [first]
    for _ in range(REPEATS):
        reply = await viewer.get(first.url, byte_range)
        if reply is None or reply.status >= 300:
            return False
        replies.append(reply)
        if cache_status(reply).is_hit and NOT_STORED not in reply.headers:
            break
    last = replies[-1]
    status = cache_status(replies[-1])
    if not status.node:
        text = f"{shown(last.url)} has no Cache-Status of a node, so caching was not checked."
        remedy = (
            "Use the URL of the cluster, not of the origin or another CDN, and let proxies pass this header."
        )
        report.add("warning", "cache", text, remedy, cause="no status")
        return False
    is_hit = any(cache_status(repeat).is_hit for repeat in replies)
    reason = last.headers.get(NOT_STORED, "")
    if reason.startswith(BY_NGINX) and (known := _NGINX_REASONS.get(reason.removeprefix(BY_NGINX))):
        text = f"nginx does not store {shown(last.url)}, so each request costs a worker process: {known[0]}."
        report.add("warning", "cache", text, known[1], cause=reason)
    elif is_hit and not is_playlist:
        report.add("ok", "cache", "A segment is a hit when it is requested again.")
    elif not is_hit and not status.failure and (fault := _fault(report, replies[1:])):
        level: Level = "warning" if is_playlist else "problem"
        text = f"Each request for {shown(last.url)} reaches the origin: {fault[0]}."
        report.add(level, "cache", text, fault[1], cause=fault[0])
    elif not is_hit and not is_playlist:
        report.add("note", "cache", "No repeated request was a hit. They may have reached different nodes.")
    return is_hit


async def check_other_viewer(other: Viewer, first: Reply, listed: Media, again: Media) -> None:
    """Check that another viewer gets a cached segment. Their playlists have it as `listed` and `again`."""
    fields = [_key_fields(media.url) for media in (listed, again)]
    segment = Media(first.url, listed.byte_range)
    given = fields[0] & _key_fields(other.entry)
    if inherited := _names(other.report, given):
        text = f"Segments get {inherited} from the query of the URL. Viewers with other values do not share them."
        remedy = f'If it names a viewer or a session, set query = "except {inherited}" for the service.'
        is_needed = await _is_needed(other, given, Media(other.entry), segment)
        other.report.add("note", "cache", text, _NEEDED if is_needed else remedy)
    differing = _names(other.report, fields[0] ^ fields[1])
    url = f"{first.url.partition('?')[0]}?{query_of(again.url)}" if differing else first.url
    if (reply := await other.get(url, listed.byte_range)) is None or reply.status >= 300:
        return
    status = cache_status(reply)
    report = other.report
    if status.is_hit or status.node != cache_status(first).node or status.parameters.get("fwd") == "stale":
        return
    if differing:
        remedy = f'Set query = "except {differing}" for the service, if the content does not depend on it.'
        report.add(
            "problem",
            "cache",
            f"Viewers do not share {shown(url)}: its query differs in {differing} each time the playlist is loaded.",
            _NEEDED if await _is_needed(other, fields[0] ^ fields[1], segment) else remedy,
        )
    elif _PER_VIEWER.search(vary := joined_field(reply.headers, "Vary")):
        report.add(
            "warning",
            "cache",
            f"Viewers with different players do not share {shown(url)}: the origin sends Vary: {report.quote(vary)}.",
            "Remove Vary at the origin, or that header from forward_headers of the service.",
        )


async def _is_needed(viewer: Viewer, fields: set[str], *objects: Media) -> bool:
    """Whether the origin refuses an object without these fields. What `query` leaves out does not reach it."""
    removed = dict.fromkeys(field.partition("=")[0] for field in fields)
    replies = [await viewer.get(with_fields(media.url, removed), media.byte_range) for media in objects]
    return any(reply and reply.status >= 300 and cache_status(reply).node for reply in replies)


def _key_fields(url: str) -> set[str]:
    """The fields of the query that are part of the cache key by default."""
    return set(object_query(query_of(url)).split("&")) - {""}


def _names(report: Diagnosis, fields: set[str]) -> str:
    """The names of some fields. One without a value may itself be a token."""
    names = {unquote(field.partition("=")[0]) if "=" in field else "…" for field in fields}
    return report.quote(",".join(sorted(names)[:_NAMES_MAX]))


def _fault(report: Diagnosis, repeats: Sequence[Reply]) -> tuple[str, str] | None:
    """Why none of the responses was a hit, and the remedy; None if that may be normal."""
    last = repeats[-1]
    reason = last.headers.get(NOT_STORED, "")
    control = parse_directives(joined_field(last.headers, "Cache-Control"))
    if reason == "cookie":
        names = [line.partition("=")[0] for line in field_lines(last.headers, "Set-Cookie")][:_NAMES_MAX]
        remedy = (
            "If it is a cookie of the origin's load balancer, add its name to ignore_cookies of the service."
        )
        return f"the origin sets a cookie ({report.quote(', '.join(names))})", remedy
    if reason in ("private", "credentials"):
        return _personal_fault(last, reason, [name for name in ("private", "no-store") if name in control])
    if reason == "size":
        remedy = (
            "Raise cache.object_max_bytes and cache.memory_bytes. Or let the origin send Content-Length, "
            "so that it is stored in slices."
        )
        return "it is too large to be stored", remedy
    statuses = [cache_status(repeat) for repeat in repeats]
    if len({status.node for status in statuses}) > 1:  # behind a load balancer, each node has its first miss
        return None
    remedy = "Let the origin send Cache-Control with a max-age, or set ttl_min_s of the service."
    if "no-cache" in control:
        return "the origin sends Cache-Control: no-cache", remedy
    if all(status.parameters.get("fwd") == "uri-miss" for status in statuses):
        return (
            "the node finds no copy",
            "Check that no proxy in front adds to the query, and cache.memory_bytes.",
        )
    lifetime = control.get("s-maxage", control.get("max-age"))
    is_quick = sum(repeat.duration_s for repeat in repeats) < _QUICK_S
    if lifetime == "0" and (is_quick or not last.body.lstrip().startswith((b"#EXTM3U", b"<"))):
        return "its lifetime is 0 (max-age=0)", remedy
    if is_quick:
        return "it is stale at once, because of Expires, Age, CDN-Cache-Control or ttl_max_s", remedy
    return None


def _personal_fault(reply: Reply, reason: str, directives: list[str]) -> tuple[str, str]:
    remedy = "Let the origin send Cache-Control: public with a max-age"
    if "*" in joined_field(reply.headers, "Vary"):
        return "the origin sends Vary: *", "Remove this header at the origin."
    if reason == "credentials":
        fault = "the origin gets the viewer's Cookie or Authorization, and does not call its response public"
        return fault, f"{remedy}, or remove these headers from forward_headers of the service."
    if directives:  # last, because the node itself makes a paid object private
        return (
            f"the origin sends Cache-Control: {', '.join(directives)}",
            f"{remedy}. ttl_min_s does not override this.",
        )
    return "the origin sends CDN-Cache-Control with private or no-store", "Give it a max-age instead."
