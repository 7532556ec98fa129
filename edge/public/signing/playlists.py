"""Adds the token of a playlist to the URIs in it.

Cookies are not enough: they do not reach other nodes, and pages of other sites do not send them. URIs that may lead to
other hosts stay as they are, because a token is a secret of this cluster.
"""

import html
import re
from collections.abc import Collection
from dataclasses import dataclass, field

from edge.config import PACKAGE
from edge.config.services import matches_host
from edge.public.signing.token import has_compact_form
from edge.public.signing.uris import normal_authority

SIGNED_MAX_BYTES = 2 * 1024 * 1024  # longer playlists stay as they are
_PACKAGE = f"{PACKAGE}=".encode()
_AUTHORITY = re.compile(r"[a-z][a-z0-9+.-]{0,32}:(?://[^/?#]*)?|//[^/?#]*")
_MAY_HAVE_HOST = re.compile(rb"[:\\{&\t\r\n]|//")
_AS_BROWSERS_READ = str.maketrans("\\", "/", "\t\r\n")
_HLS_ATTRIBUTE = re.compile(rb'(URI=")(?<!-URI=")([^"\r\n]+)')  # Python finds its first letters fast
_NO_URI = (b"#", b"", b" ", b"\t")  # what lines without a URI begin with
_LEVELS = (b"Period", b"AdaptationSet", b"Representation")  # they can have BaseURLs, as the root can
_WITH_TEXT = (b"BaseURL", b"Location", b"PatchLocation")
_WITH_ATTRIBUTES = (
    b"SegmentTemplate",
    b"SegmentURL",
    b"Initialization",
    b"RepresentationIndex",
    b"BitstreamSwitching",
)
# Not an XML parser: players accept MPDs that are not well-formed, and long timelines need not be read.
_MPD_TAG = re.compile(
    rb"""<(?:!--.*?(?:-->|\Z)|(?P<end>/?)(?:[\w.-]+:)?(?P<name>%s)(?=[\s/>])(?:[^<>"']++|"[^"<]*+"|'[^'<]*+')*+>)"""
    % b"|".join(_LEVELS + _WITH_TEXT + _WITH_ATTRIBUTES),
    re.DOTALL,
)
_MPD_ATTRIBUTE = re.compile(
    rb"\s(?:media|initialization|index|bitstreamSwitching|sourceURL)\s*=\s*[\"']([^\"'<>]+)"
)
_MPD_TEXT = re.compile(rb"\s*+([^\s<]*+(?:\s++[^\s<]++)*+)\s*+</")
_MPD_CDATA = re.compile(rb"\s*+<!\[CDATA\[([^<]*)\]\]>\s*+</")


@dataclass(frozen=True, slots=True)
class _Cluster:
    """The addresses that may get a token."""

    urls: Collection[str]
    hosts: Collection[str]

    def has(self, uri: bytes, *, has_base: bool = True) -> bool:
        """Whether a URI leads here for certain; `has_base`: whether a relative one does."""
        if not _MAY_HAVE_HOST.search(uri):
            return has_base
        text = html.unescape(uri.decode("latin-1")).translate(_AS_BROWSERS_READ).strip().lower()
        start, variable, _ = text.partition("{$")
        if variable and (start == "/" or "https".startswith(start)):  # its value may complete a host
            return False
        if (found := _AUTHORITY.match(text)) is None:
            return has_base
        url = normal_authority(f"https:{found[0]}" if text.startswith("//") else found[0])
        scheme, _, host = url.partition("://")
        return url in self.urls or (
            scheme in ("http", "https") and any(matches_host(one, host) for one in self.hosts)
        )


@dataclass(slots=True)
class _Level:
    """An element of an MPD that can have BaseURLs."""

    parent: "_Level | None"
    bases: list[bytes | None] = field(default_factory=list)  # None: it cannot be read
    is_own: bool = True  # whether all its BaseURLs, or else those that it inherits, lead to this cluster
    are_children_own: bool | None = None  # None: it has none

    @property
    def has_own_segments(self) -> bool:
        """Whether its templates lead to this cluster in all representations that inherit them."""
        return self.is_own if self.are_children_own is None else self.are_children_own


def add_token(body: bytes, token: str, own_urls: Collection[str], own_hosts: Collection[str] = ()) -> bytes:
    """An HLS playlist or MPD whose URIs have the token in their query.

    Args:
        body: the playlist.
        token: a valid one.
        own_urls: scheme and host of all nodes, in normal form.
        own_hosts: other hosts that lead to this cluster, in lower case, e.g. *.example.com.
    """
    if not has_compact_form(token):
        return body
    cluster, is_hls = _Cluster(own_urls, own_hosts), body.startswith(b"#EXTM3U")
    alone, added = (mark + _PACKAGE + token.encode() for mark in (b"?", b"&" if is_hls else b"&amp;"))

    def suffix(uri: bytes) -> bytes:
        return alone if b"?" not in uri else b"" if _PACKAGE in uri else added

    def signed(uri: bytes) -> bytes:
        if not _MAY_HAVE_HOST.search(uri) and b"?" not in uri:  # thousands of lines end here
            return uri + alone
        return uri + suffix(uri) if cluster.has(uri) else uri

    if is_hls:
        line_end = b"\r\n" if b"\r\n" in body else b"\n"
        body = _HLS_ATTRIBUTE.sub(lambda match: match[1] + signed(match[2]), body)
        lines = body.replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        return line_end.join([line if line[:1] in _NO_URI else signed(line) for line in lines])
    pieces, copied_to = [], 0
    for uri in _own_mpd_uris(body, cluster):
        pieces += [body[copied_to : uri.end(1)], suffix(uri[1])]
        copied_to = uri.end(1)
    return b"".join([*pieces, body[copied_to:]])


def _own_mpd_uris(body: bytes, cluster: _Cluster) -> list[re.Match[bytes]]:
    """The URIs of files in an MPD that lead to this cluster, whichever BaseURL a player chooses; each is group 1."""
    level = _Level(None)
    levels, uris = [level], list[tuple[re.Match[bytes], bytes, _Level]]()
    for tag in _MPD_TAG.finditer(body):
        name, is_empty = tag["name"], tag[0].endswith(b"/>")
        if tag["end"]:
            level = (level.parent or level) if name in _LEVELS else level
        elif name in _LEVELS:
            levels.append(_Level(level))
            level = level if is_empty else levels[-1]
        elif name in _WITH_ATTRIBUTES:
            uris += [(uri, name, level) for uri in _MPD_ATTRIBUTE.finditer(body, *tag.span())]
        elif name in _WITH_TEXT and not is_empty:
            text = _MPD_TEXT.match(body, tag.end())
            if (
                text and text[1] and not text[1].endswith(b"/")
            ):  # relative URIs do not get the query of a folder
                uris.append((text, name, level))
            if name == b"BaseURL":
                text = text or _MPD_CDATA.match(body, tag.end())
                level.bases.append(text[1] if text else None)
    _resolve(levels, cluster)

    def has_base(name: bytes, level: _Level) -> bool:
        if name in _WITH_ATTRIBUTES:
            return level.has_own_segments
        return level.parent is None or level.parent.is_own

    return [uri for uri, name, level in uris if cluster.has(uri[1], has_base=has_base(name, level))]


def _resolve(levels: list[_Level], cluster: _Cluster) -> None:
    """Find out which of the levels, which are in the order of the MPD, lead to this cluster."""
    for level in levels:
        has_base = level.parent is None or level.parent.is_own
        level.is_own = all(
            uri is not None and cluster.has(uri, has_base=has_base) for uri in level.bases or [b""]
        )
    for level in reversed(levels):
        if level.parent:
            level.parent.are_children_own = (
                level.parent.are_children_own is not False and level.has_own_segments
            )
