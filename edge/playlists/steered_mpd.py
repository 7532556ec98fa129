"""Content steering for MPDs (MPEG-DASH with ETSI TS 103 998): MPDs that name several nodes.

The parser (expat) says where elements are. New elements are inserted in the order of the schema (ISO/IEC 23009-1, 6th
edition), and other elements stay as they were. Document types are refused, because they could define entities. An MPD
that cannot be steered is served unchanged.

Media3 ignores ContentSteering, and chooses among BaseURLs at random unless they have the priorities of DVB-DASH (ETSI
TS 103 285 §10.8.2). So each version of the MPD also has the order of the nodes in that form.
"""

import re
import zlib
from dataclasses import dataclass, field
from typing import Never
from urllib.parse import urlsplit
from xml.parsers import expat
from xml.sax.saxutils import escape, quoteattr

from edge.playlists.dash import mpd_of_root
from edge.playlists.steered_hls import DEFAULT_PATHWAY, STEERED_MAX_BYTES, SteeringInfo

_TAG = re.compile(rb"""<[^<>"']*(?:"[^"]*"[^<>"']*|'[^']*'[^<>"']*)*>""")
_DEPTH_MAX = 64  # nested elements
_ATTRIBUTE = re.compile(rb"""\s([^\s=]+)\s*=\s*("[^"]*"|'[^']*')""")
DVB_NAMESPACE = "urn:dvb:dash:dash-extensions:2014-1"
DVB_PROFILES = "urn:dvb:dash:profile:dvb-dash:"  # how their names begin
_PRIORITIES_PER_RANK = 1_000_000


class _CannotSteerError(ValueError):
    """Steering cannot be added to this MPD."""


@dataclass(slots=True)
class _Layout:
    """Where the elements of an MPD are, as offsets in its bytes."""

    body: bytes
    prefix: str = ""  # of the namespace, with its colon
    attributes: dict[str, str] = field(default_factory=dict)  # of the root element
    root_tag: tuple[int, int] = (0, 0)  # start and end
    has_inner_base_url: bool = False  # a relative one, in a period or below
    has_backup: bool = False  # some element has several BaseURLs
    base_url_at: int = 0  # where BaseURL belongs: after all ProgramInformation
    steering_at: int = 0  # where ContentSteering belongs: after all other elements of its namespace
    live: bool = False
    has_location: bool = False  # it says where to request updates
    base_urls: list[tuple[int, int, str]] = field(default_factory=list)  # start, end, URL
    path: list[str] = field(default_factory=list)  # names of the open elements
    text: str = ""
    _closed: str = ""  # name of the last element that has ended, unless another has begun since
    _child: re.Match[bytes] | None = None  # start tag of the last child of the root element

    def on_start(self, parser: expat.XMLParserType, name: str, attributes: dict[str, str]) -> None:
        """Handle a start tag."""
        self.path.append(name.rpartition(":")[2])
        offset = parser.CurrentByteIndex
        if len(self.path) > _DEPTH_MAX:
            raise _CannotSteerError("too many nested elements")
        if len(self.path) == 1:
            if self.path != ["MPD"] or not (tag := _TAG.match(self.body, offset)) or tag[0].endswith(b"/>"):
                raise _CannotSteerError(name)
            self.prefix = name.removesuffix("MPD")
            self.attributes = attributes
            self.root_tag = tag.span()
            self.base_url_at = self.steering_at = tag.end()
            self.live = mpd_of_root(attributes).live
        elif self.path[-1] == "ContentSteering":
            raise _CannotSteerError(name)
        elif self.path[-1] == "BaseURL":
            if len(self.path) == 2 and "serviceLocation" in attributes:
                raise _CannotSteerError(name)
            self.text = ""
            self.has_backup |= self._closed == "BaseURL"
        self._closed = ""
        if len(self.path) == 2:
            self._child = _TAG.match(self.body, offset)
        self.has_location = self.has_location or self.path[1:] == ["Location"]

    def on_end(self, parser: expat.XMLParserType, name: str) -> None:
        """Handle an end tag, or the end of an empty element."""
        if len(self.path) == 2 and (start := self._child):
            end = start.end()
            if not start[0].endswith(b"/>"):
                end = self.body.find(b">", parser.CurrentByteIndex) + 1
            if self.path[1] == "BaseURL":
                self.base_urls.append((start.start(), end, self.text.strip()))
            elif name == f"{self.prefix}ProgramInformation":
                self.base_url_at = end
            if name == self.prefix + self.path[1]:
                self.steering_at = end
        elif self.path[-1] == "BaseURL" and "://" not in self.text:
            self.has_inner_base_url = True
        self._closed = self.path.pop()

    def on_text(self, text: str) -> None:
        """Handle text between tags."""
        if self.path[-1:] == ["BaseURL"]:
            self.text += text


def add_mpd_steering(
    body: bytes, path: str, steering: SteeringInfo, reload_uris: tuple[str, ...]
) -> bytes | None:
    """An MPD with steering added. `path` is its raw path, the same on every node.

    Players request updates of a live MPD at `reload_uris`, unless it has a Location itself.

    Returns:
        None if this is not an MPD, is malformed, names hosts or service locations itself, or has alternative BaseURLs.
        Steering lets players choose among nodes, and no longer among those.
    """
    if len(body) > STEERED_MAX_BYTES or b"MPD" not in body:
        return None
    try:
        layout = _parse(body)
        base_url = _check_relative(layout.base_urls[0][2]) if layout.base_urls else ""
    except _CannotSteerError, expat.ExpatError:
        return None
    if layout.has_backup or len(layout.base_urls) > 1:
        return None

    def element(name: str, text: str, **attributes: str) -> str:
        written = "".join(f" {key}={quoteattr(value)}" for key, value in attributes.items())
        return f"<{layout.prefix}{name}{written}>{escape(text)}</{layout.prefix}{name}>"

    located = [
        (pathway.ident, pathway.locate(path, base_url or "."))
        for pathway in (*steering.pathways, *steering.clone_bases)
    ]
    # With the DVB profile, Media3 gives a relative BaseURL the priority of its parent. Inner ones need that, but one of
    # the MPD itself would then come before all nodes.
    has_profile = DVB_PROFILES in layout.attributes.get("profiles", "")
    if not (located and (has_profile or layout.has_inner_base_url)):
        located.append((DEFAULT_PATHWAY, base_url or "./"))
    added = [
        element("BaseURL", url, **_priority(rank, ident), serviceLocation=ident)
        for rank, (ident, url) in enumerate(located, 1)
    ]
    if layout.live and not layout.has_location:
        added += [element("Location", uri) for uri in reload_uris]
    first = steering.pathways[0].ident if steering.pathways else DEFAULT_PATHWAY
    server = element(
        "ContentSteering", steering.server_uri, defaultServiceLocation=first, queryBeforeStart="true"
    )
    return _replace(
        body,
        [
            *([_adding_dvb_profile(layout)] if layout.has_inner_base_url and not has_profile else []),
            (layout.base_url_at, layout.base_url_at, "".join(f"\n  {element}" for element in added)),
            *((start, end, "") for start, end, _ in layout.base_urls),
            (layout.steering_at, layout.steering_at, f"\n  {server}"),
        ],
    )


def _priority(rank: int, pathway: str) -> dict[str, str]:
    """The attributes that give a BaseURL its rank. Media3 knows them only with this prefix.

    After a failure it avoids the priority as well as the pathway. So the next pathway that gets this rank must have
    another number.
    """
    number = rank * _PRIORITIES_PER_RANK + zlib.crc32(pathway.encode()) % _PRIORITIES_PER_RANK
    return {"xmlns:dvb": DVB_NAMESPACE, "dvb:priority": str(number)}


def _adding_dvb_profile(layout: _Layout) -> tuple[int, int, str]:
    """The change for `_replace` that adds DVB-DASH to the profiles of an MPD."""
    profile = f"{DVB_PROFILES}2014"
    start, end = layout.root_tag
    for attribute in _ATTRIBUTE.finditer(layout.body, start, end):
        if attribute[1] == b"profiles":
            return attribute.end() - 1, attribute.end() - 1, f",{profile}"
    return end - 1, end - 1, f' profiles="{profile}"'


def with_base_and_location(body: bytes, name: str) -> bytes | None:
    """An MPD that states what players assume: its folder as BaseURL and, if it is live, its own name as Location.

    Returns:
        None if it is malformed, or has steering.
    """
    try:
        layout = _parse(body)
    except _CannotSteerError, expat.ExpatError:
        return None
    base_url, location = (f"{layout.prefix}{element}" for element in ("BaseURL", "Location"))
    added = "" if layout.base_urls else f"\n  <{base_url}>./</{base_url}>"
    if layout.live and not layout.has_location:
        added += f"\n  <{location}>{escape(name)}</{location}>"
    at = layout.base_urls[-1][1] if layout.base_urls else layout.base_url_at
    return _replace(body, [(at, at, added)])


def _parse(body: bytes) -> _Layout:
    """Find the elements of an MPD.

    Raises:
        _CannotSteerError: this is not an MPD, or it has a document type or an encoding other than UTF-8.
        expat.ExpatError: this is not well-formed XML.
    """
    layout = _Layout(body)
    parser = expat.ParserCreate("utf-8")
    parser.StartElementHandler = lambda name, attributes: layout.on_start(parser, name, attributes)
    parser.EndElementHandler = lambda name: layout.on_end(parser, name)
    parser.CharacterDataHandler = layout.on_text
    parser.XmlDeclHandler = _check_encoding
    parser.StartDoctypeDeclHandler = _refuse_doctype
    parser.Parse(body, True)
    return layout


def _check_encoding(_version: str, encoding: str | None, _standalone: int) -> None:
    """The inserted elements are UTF-8, so the MPD must be UTF-8 as well."""
    if encoding and encoding.lower() != "utf-8":
        raise _CannotSteerError(encoding)


def _refuse_doctype(*_: object) -> Never:
    raise _CannotSteerError("document type")


def _check_relative(url: str) -> str:
    """`url`, if it exists on every node, because it names no host."""
    try:
        parts = urlsplit(url)
    except ValueError:
        raise _CannotSteerError(url) from None
    if parts.scheme or parts.netloc:
        raise _CannotSteerError(url)
    return url


def _replace(body: bytes, changes: list[tuple[int, int, str]]) -> bytes:
    """The MPD with other texts in some places, each given as start, end and text."""
    pieces = []
    copied_to = 0
    for start, end, text in sorted(changes, key=lambda change: change[:2]):
        pieces += [body[copied_to:start], text.encode()]
        copied_to = end
    return b"".join([*pieces, body[copied_to:]])
