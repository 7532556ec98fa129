"""Content steering for HLS (RFC 8216bis §4.4.6.6, §7): multivariant playlists that name several nodes.

Each variant and rendition is repeated for each node, with absolute URIs, as a pathway. The originals stay as the
pathway "."; their URIs are relative, so they lead to whichever node served the playlist, and are the last fallback.

A steering manifest can name further nodes. Players then clone a pathway and replace the host in its URIs, but neither
port nor scheme. So there is one more pathway for each scheme and port, to be cloned.
"""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple
from urllib.parse import urljoin, urlsplit

from edge.playlists.hls import RENDITION, VARIANT, Stream, has_variants, parse_multivariant

DEFAULT_PATHWAY = "."  # the pathway of streams that name none
STEERED_MAX_BYTES = 256 * 1024  # steering is not added to a longer playlist
_ANY_HOST = "http://host"
_STEERING = "#EXT-X-CONTENT-STEERING"
_GROUPS = ("AUDIO", "VIDEO", "SUBTITLES")  # attributes that refer to renditions with URIs


class Pathway(NamedTuple):
    """A node or another CDN that players may use."""

    ident: str  # of the pathway
    url: str  # http(s)://host:port, with the path prefix of a proxy
    scope: str = ""  # beginning of the path at nodes that this host does not have

    def locate(self, path: str, uri: str) -> str:
        """The URL there of a URI without a host, in the playlist at a path inside the cluster."""
        return self.url + urljoin(_ANY_HOST + path, uri).removeprefix(_ANY_HOST).removeprefix(self.scope)


class SteeringInfo(NamedTuple):
    """What a playlist says of steering."""

    server_uri: str  # URI of the steering manifest
    pathways: tuple[Pathway, ...]  # the preferred one first
    clone_bases: tuple[Pathway, ...] = ()  # to be cloned, see `clone_base_id`


def clone_base_id(url: str) -> str:
    """The id of the pathway that can be cloned for a node at `url`; empty if its URL has a path."""
    parts = urlsplit(url)
    if parts.path.strip("/") or not parts.hostname:
        return ""
    return f"{parts.scheme}-{parts.port or {'http': 80, 'https': 443}.get(parts.scheme, 0)}"


class _CannotSteerError(ValueError):
    """Steering cannot be added to this playlist."""


def add_hls_steering(body: bytes, path: str, steering: SteeringInfo) -> bytes | None:
    """A multivariant playlist with steering added. Lines with unknown tags stay.

    `path` is its raw path, the same on every node.

    Returns:
        None if this is not a multivariant playlist, is malformed, names hosts or pathways itself, or has redundant
        variants. hls.js makes pathways of these, and would keep only the first in a pathway of ours.
    """
    if len(body) > STEERED_MAX_BYTES or not body.startswith(b"#EXTM3U") or not has_variants(body):
        return None
    try:
        path = path.replace('"', "%22")  # it is written into quoted attributes
        text = body.decode().replace("\r\n", "\n").rstrip("\n")
        lines = text.split("\n")
        # Closed captions are part of the video: they have no URI, and one entry is enough for all pathways.
        streams = [
            stream
            for stream in parse_multivariant(text).streams
            if stream.attributes.text("TYPE") != "CLOSED-CAPTIONS"
        ]
        for stream in streams:
            _check_stream(stream, lines[stream.lines[0]])
        head, tail = _other_lines(lines, streams)
    except _CannotSteerError, UnicodeDecodeError:
        return None
    variants = {(_likeness(stream), stream.uri) for stream in streams if stream.tag == VARIANT}
    if len(dict(variants)) < len(variants):  # some are alike, but have different URIs
        return None
    _add_stable_ids(streams, lines)
    first_pathway = steering.pathways[0].ident if steering.pathways else DEFAULT_PATHWAY
    head.insert(1, f'{_STEERING}:SERVER-URI="{steering.server_uri}",PATHWAY-ID="{first_pathway}"')
    pathways = (*steering.pathways, *steering.clone_bases)
    copies = [line for pathway in pathways for stream in streams for line in _copy(stream, pathway, path)]
    originals = [line for stream in streams for line in map(lines.__getitem__, stream.lines)]
    return "\n".join([*head, *copies, *originals, *tail, ""]).encode()


def _check_stream(stream: Stream, line: str) -> None:
    """Make sure that a copy of `stream` for another host means the same.

    Raises:
        _CannotSteerError: its attributes are malformed, or it has a host or a pathway already.
    """
    parsed = f"{stream.tag}:{stream.attributes}"
    if "".join(line.split()) != "".join(parsed.split()) or "" in stream.attributes.values():
        raise _CannotSteerError(line)
    if "PATHWAY-ID" in stream.attributes:
        raise _CannotSteerError(line)
    if stream.tag == VARIANT or "URI" in stream.attributes:
        try:
            parts = urlsplit(stream.uri)
        except ValueError:
            raise _CannotSteerError(line) from None
        if not stream.uri or parts.scheme or parts.netloc:
            raise _CannotSteerError(line)


def _other_lines(lines: list[str], streams: list[Stream]) -> tuple[list[str], list[str]]:
    """The lines before the first stream, and those after it that belong to no stream.

    Raises:
        _CannotSteerError: the playlist has steering already, variables that URIs may use, or a variant without a URI.
    """
    numbers = {number for stream in streams for number in stream.lines}
    others = [number for number in range(len(lines)) if number not in numbers]
    for number in others:
        if lines[number].strip().partition(":")[0] in ("#EXT-X-DEFINE", _STEERING, VARIANT):
            raise _CannotSteerError(lines[number])
    first_line = min(numbers, default=len(lines))
    head = [lines[number] for number in others if number < first_line]
    return head, [lines[number] for number in others if number > first_line]


def _add_stable_ids(streams: list[Stream], lines: list[str]) -> None:
    """Give ids to streams that differ only in their group or URI, also in `lines`.

    Media3 finds the copies of a stream by its other attributes, and rejects a playlist if two in a pathway are alike.
    """
    counts = Counter(map(_likeness, streams))
    for number, stream in enumerate(streams):
        name = "STABLE-RENDITION-ID" if stream.tag == RENDITION else "STABLE-VARIANT-ID"
        if counts[_likeness(stream)] > 1 and name not in stream.attributes:
            stream.attributes[name] = f'"edge-{number}"'
            lines[stream.lines[0]] = f"{lines[stream.lines[0]].rstrip()},{name}={stream.attributes[name]}"


def _likeness(stream: Stream) -> tuple[str, ...]:
    names = ("TYPE", "NAME") if stream.tag == RENDITION else ("BANDWIDTH", "RESOLUTION", "CODECS")
    return (stream.tag, *map(stream.attributes.text, names))


def _copy(stream: Stream, pathway: Pathway, path: str) -> Iterator[str]:
    """The lines that describe `stream` on another node."""
    changed: dict[str, str] = {}
    if stream.tag == RENDITION:
        changed["GROUP-ID"] = f"{stream.attributes.text('GROUP-ID')}~{pathway.ident}"
    else:
        for name in _GROUPS:
            if name in stream.attributes:
                changed[name] = f"{stream.attributes.text(name)}~{pathway.ident}"
        changed["PATHWAY-ID"] = pathway.ident
    if "URI" in stream.attributes:
        changed["URI"] = pathway.locate(path, stream.uri)
    attributes = {**stream.attributes, **{name: f'"{value}"' for name, value in changed.items()}}
    yield f"{stream.tag}:{','.join(f'{name}={value}' for name, value in attributes.items())}"
    if stream.tag == VARIANT:
        yield pathway.locate(path, stream.uri)
