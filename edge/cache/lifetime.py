"""Freshness lifetimes: RFC 9111, with CDN-Cache-Control (RFC 9213), and short limits for live playlists."""

import math
import re
from collections.abc import Mapping
from functools import lru_cache

from edge.cache.settings import CacheSettings
from edge.http.fields import joined_field, parse_http_date, unmodified_s
from edge.http.keys import Kind, kind_of, path_of
from edge.http.response import Lifetime
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist

PLAYLIST_TYPES = ("mpegurl", "dash+xml")  # in content types
_PLAYLIST_TYPE = re.compile("|".join(map(re.escape, PLAYLIST_TYPES)))
PLAYLIST_MIN_S = 0.5
PLAYLIST_MAX_S = 5.0
PLAYLIST_DEFAULT_S = 1.0  # for playlists without a target duration, or that cannot be parsed
ENDED_MAX_S = 3600.0  # for playlists that do not change
# Without an explicit lifetime, a response stays fresh for a tenth of its age (RFC 9111 §4.2.2) within these limits. An
# encoder that restarts uses the names of its first segments again, so new ones are revalidated soon.
HEURISTIC_MIN_S = 4.0
HEURISTIC_MAX_S = 3600.0
UNVALIDATED_S = 10.0  # without Last-Modified and ETag, each revalidation transfers the whole object
NEGATIVE_S = 1.0  # for errors: a missing segment may appear within a second
LIVE_NEGATIVE_S = 0.5  # for missing live objects; the shortest segments take one second
_RELOAD_SEGMENTS = 6  # longest lifetime of a blocking reload, in target durations (RFC 8216bis appendix B.1)
_DIRECTIVE = re.compile(r"[?&]_HLS_(msn|part)=(\d+)")
_STORABLE = frozenset({200, 301, 308, 403, 404, 410})
_REDIRECTS = frozenset({302, 303, 307})  # storable only with an explicit lifetime
_SECONDS_MAX = 2**31  # of delta-seconds (RFC 9111 §1.2.2)
_NOT_MEDIA = ("text/plain", "text/html", "json")  # content types of clocks and other services
_NEEDS_VALIDATION = frozenset({"no-cache", "must-revalidate", "proxy-revalidate", "s-maxage"})
_PERSONAL = frozenset({"no-store", "private"})
# With one of these, the response to a request with credentials is for others, too (RFC 9111 §3.5).
_FOR_ALL = frozenset({"public", "s-maxage", "must-revalidate"})
# A dictionary of structured fields (RFC 8941 §3.2), with the value types that directives have.
_VALUE = r"(?:-?\d{1,15}(?:\.\d{1,3})?|\"(?:[^\"\\]|\\.)*\"|[A-Za-z*][\w!#$%&'*+.^`|~:/-]*|\?[01])"
_PARAMETERS = rf"(?:; *[a-z*][a-z0-9_.*-]*(?:={_VALUE})?)*"
_MEMBER = re.compile(rf"([a-z*][a-z0-9_.*-]*)(?:=({_VALUE}))?{_PARAMETERS}", re.ASCII)
_DICTIONARY = re.compile(rf"{_MEMBER.pattern}(?:[ \t]*,[ \t]*{_MEMBER.pattern})*", re.ASCII)


def parse_directives(value: str) -> dict[str, str]:
    """The directives of a Cache-Control field, with their arguments; "" if there is none.

    The first of several equal directives counts (RFC 9111 §4.2.1).
    """
    directives: dict[str, str] = {}
    for part in value.split(","):
        name, _, argument = part.strip().partition("=")
        if name:
            directives.setdefault(name.lower(), argument.strip('" '))
    return directives


def lifetime(
    target: str, status: int, headers: Mapping[str, str], playlist: Playlist | None, settings: CacheSettings
) -> Lifetime | None:
    """How long a response may be used; None if it must not be stored.

    `headers` are case-insensitive. `playlist` is None for media, and for playlists that cannot be parsed.
    """
    control, is_targeted = _control(headers)
    if is_personal(status, headers) or not (status in _STORABLE or status in _REDIRECTS):
        return None
    kind = Kind.PLAYLIST if playlist or is_playlist(target, headers) else kind_of(target)
    fresh_s = _explicit_lifetime_s(control, {} if is_targeted else headers)
    if fresh_s is None:
        fresh_s = _default_lifetime_s(target, kind, status, headers, playlist)
    min_s, max_s = playlist_lifetimes_s(target, playlist) if kind is Kind.PLAYLIST else (0.0, math.inf)
    # A live playlist is soon too old. Its player has to learn of a failure while it can still change to a backup.
    usual_if_error_s = min(max_s, settings.stale_if_error_object_s)
    if control.keys() & _NEEDS_VALIDATION:
        while_revalidate_s = 0.0
        if_error_s = 0.0
    else:
        while_revalidate_s = _parse_seconds(control.get("stale-while-revalidate")) or 0.0
        if_error_s = _or(_parse_seconds(control.get("stale-if-error")), usual_if_error_s)
    if status != 200:
        return Lifetime(min(fresh_s, NEGATIVE_S) if kind is Kind.PLAYLIST else fresh_s)
    fresh_s = min(max(fresh_s, min_s), max_s)
    return Lifetime(fresh_s, min(while_revalidate_s, max_s - fresh_s), if_error_s)


def is_personal(status: int, headers: Mapping[str, str], *, with_credentials: bool = False) -> bool:
    """Whether only the request that caused a response may get it, although others wait for the same URL."""
    control, _ = _control(headers)
    if with_credentials and not control.keys() & _FOR_ALL:
        return True
    if "Set-Cookie" in headers or control.keys() & _PERSONAL or "*" in joined_field(headers, "Vary"):
        return True
    return status in _REDIRECTS and not _explicit_lifetime_s(control, headers)


def is_playlist(path: str, headers: Mapping[str, str]) -> bool:
    """Whether a response is a playlist by its name or its type."""
    content_type = headers.get("Content-Type", "").lower()
    return kind_of(path) is Kind.PLAYLIST or _PLAYLIST_TYPE.search(content_type) is not None


def has_lifetime(headers: Mapping[str, str]) -> bool:
    """Whether a response has fields for its lifetime. A 304 without them leaves the stored lifetime as it is."""
    return "Cache-Control" in headers or "CDN-Cache-Control" in headers or "Expires" in headers


def parse_age(headers: Mapping[str, str]) -> float:
    """The Age field, seconds (RFC 9111 §5.1); 0 if it is absent or malformed."""
    return _parse_seconds(headers.get("Age")) or 0.0


def viewer_cache_control(field: str, life: Lifetime) -> str:
    """The origin's Cache-Control `field` of a playlist, changed so that viewers store it no longer than this cache."""
    control = parse_directives(field)
    if "no-cache" in control:
        return field
    control.pop("stale-while-revalidate", None)
    max_s = int(life.fresh_s)
    for name in ("max-age", "s-maxage"):
        if name in control or name == "max-age":
            control[name] = str(int(min(_or(_parse_seconds(control.get(name)), max_s), max_s)))
    return ", ".join(f"{name}={argument}" if argument else name for name, argument in control.items())


def playlist_lifetimes_s(target: str, playlist: Playlist | None) -> tuple[float, float]:
    """The shortest and the longest freshness lifetime of a playlist, seconds.

    The longest is half the target duration for a live one, since players reload it that often (RFC 8216 §6.3.4).
    Multivariant and ended playlists do not change. Neither does the answer to a blocking reload, whose URL names a
    version: it is right for all players that ask a moment later, even if the origin says `no-cache`.
    """
    match playlist:
        case MultivariantPlaylist() | MediaPlaylist(ended=True) | Mpd(live=False):
            return 0.0, ENDED_MAX_S
        case MediaPlaylist() if _has_requested_version(target, playlist):
            min_s = _half_segment_s(playlist)
            return min_s, max(min_s, min(_RELOAD_SEGMENTS * playlist.target_duration_s, ENDED_MAX_S))
    return 0.0, _half_segment_s(playlist)


def _has_requested_version(target: str, playlist: MediaPlaylist) -> bool:
    """Whether a playlist has the segment or part that a blocking reload waits for. Origins may ignore the wish."""
    wanted = {name: int(number) for name, number in _DIRECTIVE.findall(target)}
    return "msn" in wanted and playlist.end > (wanted["msn"], wanted.get("part", math.inf))


def _half_segment_s(playlist: Playlist | None) -> float:
    match playlist:
        case MediaPlaylist(target_duration_s=segment_s) if segment_s > 0:
            pass
        case Mpd(segment_s=float(segment_s)):
            pass
        case _:
            return PLAYLIST_DEFAULT_S
    return min(PLAYLIST_MAX_S, max(PLAYLIST_MIN_S, segment_s / 2))


def _explicit_lifetime_s(control: Mapping[str, str], headers: Mapping[str, str]) -> float | None:
    """The lifetime that the origin states, by precedence (RFC 9111 §4.2.1); None if it states none."""
    if "no-cache" in control:
        return 0.0
    for name in ("s-maxage", "max-age"):
        if name in control:
            return _parse_seconds(control[name]) or 0.0  # an invalid one counts as stale (RFC 9111 §4.2.1)
    expires = parse_http_date(headers.get("Expires"))
    date = parse_http_date(headers.get("Date"))
    if expires and date:
        return max(0.0, (expires - date).total_seconds())
    return 0.0 if "Expires" in headers else None


def _default_lifetime_s(
    target: str, kind: Kind, status: int, headers: Mapping[str, str], playlist: Playlist | None
) -> float:
    """The lifetime of a response whose origin states none."""
    if status != 200:
        return NEGATIVE_S
    if kind is Kind.PLAYLIST:  # an ended one may be live again soon: encoders end it when they are restarted
        return PLAYLIST_MAX_S if isinstance(playlist, MultivariantPlaylist) else _half_segment_s(playlist)
    content_type = headers.get("Content-Type", "").lower()
    if kind is Kind.OTHER and any(name in content_type for name in _NOT_MEDIA):
        return 0.0
    if (age_s := unmodified_s(headers)) is None:
        has_validator = parse_http_date(headers.get("Last-Modified")) or headers.get("ETag")
        return HEURISTIC_MIN_S if has_validator else UNVALIDATED_S
    if kind is Kind.INIT or path_of(target).endswith(".key"):  # it is old when the encoder restarts
        return HEURISTIC_MIN_S
    return min(HEURISTIC_MAX_S, max(HEURISTIC_MIN_S, age_s / 10))


def _control(headers: Mapping[str, str]) -> tuple[Mapping[str, str], bool]:
    """The directives that count for this cache, and whether they are targeted at CDNs."""
    return _parse_control(joined_field(headers, "CDN-Cache-Control"), joined_field(headers, "Cache-Control"))


@lru_cache(maxsize=8)  # a fill asks several times, and origins send few different values
def _parse_control(for_cdns: str, for_all: str) -> tuple[Mapping[str, str], bool]:
    if _DICTIONARY.fullmatch(for_cdns.strip()):  # a malformed field is ignored (RFC 9213 §2.1)
        return {name: value.strip('"') for name, value in _MEMBER.findall(for_cdns)}, True
    return parse_directives(for_all), False


def _parse_seconds(text: str | None) -> float | None:
    if not (text and text.isascii() and text.isdigit()):
        return None
    return float(min(int(text[:20]), _SECONDS_MAX))


def _or(value: float | None, default: float) -> float:
    return default if value is None else value
