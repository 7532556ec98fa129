"""Recognises playlists that a web server has read while the packager was writing them."""

import re

from edge.playlists.parse import HLS, Format

_BOM = b"\xef\xbb\xbf"
_END_BYTES = 4096
_XML_END = re.compile(
    rb"</(?:[\w.-]{1,32}:)?(?:MPD|Patch)\s{0,64}>|<(?:[\w.-]{1,32}:)?(?:MPD|Patch)\b[^<>]*+(?<=/)>"
)
_BEFORE_URI = (b"#EXTINF", b"#EXT-X-STREAM-INF", b"#EXT-X-BYTERANGE")


def is_truncated(body: bytes, form: Format | None, before: bytes = b"") -> bool:
    """Whether a playlist is empty or cut off. HLS has no end mark, so a cut after a segment gives an older version.

    Args:
        body: of a response that is a playlist by its content, type or name.
        form: by its content.
        before: an earlier version from the same packager. If that ends its last line, a whole one does, too.
    """
    end = body[-_END_BYTES:].removeprefix(_BOM).strip()
    if b"#EXTM3U".startswith(end):
        return end != b"#EXTM3U" or bool(before)
    if form not in HLS:
        return (form is not None or end.startswith(b"<")) and not _XML_END.search(end)
    last_line = end.rpartition(b"\n")[2]
    if last_line.startswith(_BEFORE_URI):
        return True
    if body.endswith(b"\n") or last_line == b"#EXT-X-ENDLIST":
        return False
    return before.endswith(b"\n") or (last_line.startswith(b"#EXT") and last_line.count(b'"') % 2 == 1)
