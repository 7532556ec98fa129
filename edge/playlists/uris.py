"""Changes the URIs in playlists, MPDs, MPD patches, asset lists and lists of thumbnails.

It works on bytes and leaves all others as they are, because long playlists must not be parsed for each viewer. URIs
that may lead to other hosts are never changed: a token in them would leak, and a path of this cluster would be wrong.
"""

import html
import re
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from functools import lru_cache

import orjson

from edge.config.services import matches_host
from edge.playlists.parse import HLS, PICTURE_CUE, Format

Change = Callable[[bytes], bytes]  # gets and returns a URI as it is written; in XML, & is &amp;

_DEFAULT_PORTS = {"http": ":80", "https": ":443"}
_AUTHORITY = re.compile(r"[a-z][a-z0-9+.-]{0,32}:(?://[^/?#]*)?|//[^/?#]*")
_MAY_HAVE_HOST = re.compile(rb"[:\\{&\t\r\n]|//")
_STAYS_BELOW = re.compile(rb"(?!/|.*\.\.)[^:?&\\]*(?:\?.*)?", re.DOTALL)
_AS_BROWSERS_READ = str.maketrans("\\", "/", "\t\r\n")
# URI, and names that end with it, such as X-ASSET-URI. Each begins with fixed text, which Python finds fast.
_HLS_ATTRIBUTES = (re.compile(rb'(URI=")([^"\r\n]+)'), re.compile(rb'(X-ASSET-LIST=")([^"\r\n]+)'))
_JSON_URI = re.compile(rb'("(?:RELOAD-)?URI"\s*:\s*)("(?:[^"\\]++|\\.)*+")')
_LEVELS = (b"Period", b"AdaptationSet", b"Representation")  # they can have BaseURLs, as the root can
_WITH_TEXT = (b"BaseURL", b"Location", b"PatchLocation", b"ContentSteering")
_SEGMENTS = (
    b"SegmentTemplate",
    b"SegmentURL",
    b"Initialization",
    b"RepresentationIndex",
    b"BitstreamSwitching",
)
_OTHERS = (b"SegmentList", b"EventStream", b"UTCTiming")  # with xlink:href, as levels may have it, or a clock
_REPLACE = b"replace"  # an operation of a patch
# Not an XML parser: players accept MPDs that are not well-formed, and long timelines need not be read.
_MPD_TAG = re.compile(
    rb"""<(?:!--.*?(?:-->|\Z)|(?P<end>/?)(?:[\w.-]+:)?(?P<name>%s)(?=[\s/>])"""
    rb"""(?:[^<>"']++|"[^"<]*+"|'[^'<]*+')*+>)"""
    % b"|".join((*_LEVELS, *_WITH_TEXT, *_SEGMENTS, *_OTHERS, _REPLACE)),
    re.DOTALL,
)
_MPD_LINK = re.compile(rb"\s\w+:href\s*=\s*[\"']([^\"'<>]+)")
_MPD_ATTRIBUTE = re.compile(
    rb"\s(?:media|initialization|index|bitstreamSwitching|sourceURL)\s*=\s*[\"']([^\"'<>]+)"
)
_CLOCK = re.compile(rb"(?=.*?urn:mpeg:dash:utc:http).*?\svalue\s*=\s*[\"']([^\"'<>\s]+)", re.DOTALL)
_REPLACES_LOCATION = re.compile(rb"/(?:Patch)?Location(?:\[\d+\])?(?:/text\(\))?[\"']")
_MPD_TEXT = re.compile(rb"\s*+([^\s<]*+(?:\s++[^\s<]++)*+)\s*+</")
_MPD_CDATA = re.compile(rb"\s*+<!\[CDATA\[([^<]*)\]\]>\s*+</")


@dataclass(frozen=True, slots=True)
class Hosts:
    """The servers whose URIs are changed, besides the one that a document comes from."""

    urls: Collection[str] = ()  # scheme and host, see `normal_authority`
    names: Collection[str] = ()  # in lower case, e.g. *.example.com

    def has(self, uri: bytes, *, has_base: bool = True) -> bool:
        """Whether a URI leads to them for certain; `has_base`: whether one without a host does."""
        if not _MAY_HAVE_HOST.search(uri):  # thousands of lines end here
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
            scheme in _DEFAULT_PORTS and any(matches_host(name, host) for name in self.names)
        )


@lru_cache(maxsize=1024)
def normal_authority(url: str) -> str:
    """Scheme and host in lower case, without the scheme's default port."""
    url = url.lower()
    return url.removesuffix(_DEFAULT_PORTS.get(url.partition(":")[0], "-"))


def map_uris(body: bytes, form: Format, hosts: Hosts, change: Change) -> bytes:
    """A document in which `change` has replaced each URI that leads to `hosts`."""
    if form in HLS:
        return map_all_hls_uris(body, lambda uri: change(uri) if hosts.has(uri) else uri)
    if form is Format.THUMBNAILS:
        return PICTURE_CUE.sub(lambda cue: cue[1] + change(cue[2]) if hosts.has(cue[2]) else cue[0], body)
    if form is Format.JSON:
        return _JSON_URI.sub(lambda match: match[1] + _map_string(match[2], hosts, change), body)
    return _replace(body, _own_mpd_uris(body, hosts, is_patch=form is Format.PATCH), change)


def follows_its_base(mpd: bytes, hosts: Hosts) -> bool:
    """Whether all URIs of an MPD that lead to `hosts` stay below the BaseURLs of its root, and these below its folder.

    Then `map_mpd_bases` can move all of them. Its Location may lead anywhere.
    """
    if b"ContentSteering" in mpd or b"serviceLocation" in mpd:
        return False
    return all(
        name == b"Location" or (name in (b"BaseURL", *_SEGMENTS) and _STAYS_BELOW.fullmatch(uri[1]))
        for uri, name, _ in _own_mpd_uris(mpd, hosts, is_patch=False)
    )


def map_mpd_bases(
    mpd: bytes, hosts: Hosts, change: Change, names: Collection[bytes] = (b"BaseURL", b"Location")
) -> bytes:
    """As `map_uris`, only for the Locations of an MPD and the BaseURLs of its root, or one of these `names`."""
    uris = _own_mpd_uris(mpd, hosts, is_patch=False)
    return _replace(mpd, [uri for uri in uris if uri[1] in names and uri[2].parent is None], change)


def has_absolute_uris(body: bytes, form: Format) -> bool:
    """Whether a document may have URIs that begin with a slash or a scheme. This is much faster than `map_uris`."""
    return form not in HLS or any(start in body for start in (b"\n/", b'="/', b"\nhttp", b'="http'))


def has_own_base(mpd: bytes, hosts: Hosts) -> bool:
    """Whether relative URIs in a new period of an MPD would lead to `hosts`."""
    return _read_mpd(mpd, hosts, is_patch=False)[0].is_own


def map_all_hls_uris(body: bytes, change: Change) -> bytes:
    """As `map_uris`, wherever they lead."""
    for attribute in _HLS_ATTRIBUTES:
        body = attribute.sub(lambda match: match[1] + change(match[2]), body)
    head, mark, rest = body.partition(b"#EXTM3U")
    lines = (mark + rest).splitlines(keepends=True)  # each with its own line end
    for number, line in enumerate(lines):
        if line[:1] != b"#" and (uri := line.strip()) and uri[:1] != b"#":
            lines[number] = line.replace(uri, change(uri), 1)
    return head + b"".join(lines)


def _map_string(literal: bytes, hosts: Hosts, change: Change) -> bytes:
    """A string of JSON, which may have escapes."""
    try:
        uri = orjson.loads(literal).encode()
    except orjson.JSONDecodeError:
        return literal
    changed = change(uri) if uri and hosts.has(uri) else uri
    return literal if changed == uri else orjson.dumps(changed.decode(errors="replace"))


@dataclass(slots=True)
class _Level:
    """An element of an MPD that can have BaseURLs."""

    parent: _Level | None
    inherits: bool = True  # False: a period in a patch, which does not tell the BaseURLs of the MPD
    bases: list[bytes | None] = field(default_factory=list)  # None: it cannot be read
    has_base: bool = True  # whether all BaseURLs that it inherits lead to the hosts
    is_own: bool = True  # whether all its BaseURLs do, or else those that it inherits
    are_children_own: bool | None = None  # None: it has none

    @property
    def has_own_segments(self) -> bool:
        """Whether its templates lead to the hosts in all representations that inherit them."""
        return self.is_own if self.are_children_own is None else self.are_children_own


_Found = list[tuple[re.Match[bytes], bytes, _Level]]  # URIs as group 1, each with its element and level


def _own_mpd_uris(body: bytes, hosts: Hosts, *, is_patch: bool) -> _Found:
    """The URIs in an MPD that lead to `hosts`, whichever BaseURL a player chooses."""

    def has_base(name: bytes, level: _Level) -> bool:
        if name == b"BaseURL":
            return level.has_base
        if name in _SEGMENTS:
            return level.has_own_segments
        # Players differ in the base of links and clocks.
        return is_patch or name in _WITH_TEXT or level.is_own

    _, uris = _read_mpd(body, hosts, is_patch=is_patch)
    return [uri for uri in uris if hosts.has(uri[0][1], has_base=has_base(*uri[1:]))]


def _replace(body: bytes, uris: _Found, change: Change) -> bytes:
    pieces = []
    copied_to = 0
    for uri, _, _ in uris:
        pieces += [body[copied_to : uri.start(1)], change(uri[1])]
        copied_to = uri.end(1)
    return b"".join([*pieces, body[copied_to:]])


def _read_mpd(body: bytes, hosts: Hosts, *, is_patch: bool) -> tuple[_Level, _Found]:
    """The root and the URIs of an MPD or a patch. Outside of whole periods, a patch does not tell the BaseURL."""
    level = _Level(None, has_base=not is_patch)
    levels = [level]
    uris = _Found()
    for tag in _MPD_TAG.finditer(body):
        name = tag["name"]
        is_empty = tag[0].endswith(b"/>")
        if tag["end"] or not name:
            level = (level.parent or level) if name in _LEVELS else level
        elif name == b"UTCTiming":
            uris += [(uri, name, level)] if (uri := _CLOCK.match(body, *tag.span())) else []
        elif name not in (*_WITH_TEXT, _REPLACE):
            attribute = _MPD_ATTRIBUTE if name in _SEGMENTS else _MPD_LINK
            uris += [(uri, name, level) for uri in attribute.finditer(body, *tag.span())]
            if name in _LEVELS:
                levels.append(_Level(level, inherits=not (is_patch and name == b"Period")))
                level = level if is_empty else levels[-1]
        elif not is_empty and (name != _REPLACE or _REPLACES_LOCATION.search(tag[0])):
            text = _MPD_TEXT.match(body, tag.end())
            uris += [(text, name, level)] if text and text[1] else []
            if name == b"BaseURL":
                text = text or _MPD_CDATA.match(body, tag.end())
                level.bases.append(text[1] if text else None)
    _resolve(levels, hosts)
    return levels[0], uris


def _resolve(levels: list[_Level], hosts: Hosts) -> None:
    """Find out which of the levels, which are in the order of the MPD, lead to `hosts`."""
    for level in levels:
        if level.parent and level.inherits:
            level.has_base = level.parent.is_own
        level.is_own = all(
            uri is not None and hosts.has(uri, has_base=level.has_base) for uri in level.bases or [b""]
        )
    for level in reversed(levels):
        if level.parent and level.inherits:
            level.parent.are_children_own = (
                level.parent.are_children_own is not False and level.has_own_segments
            )
