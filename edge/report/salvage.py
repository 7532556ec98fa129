"""Finds the whole records in the bytes of a damaged `report.db`.

SQLite reads nothing below a damaged page, and nothing at all after damage to the first one. This needs only the bytes
of each record itself. See "B-tree Pages" and "Record Format" in SQLite's "Database File Format".
"""

import io
import re
from collections.abc import Sequence

from edge.report.pacing import paced
from edge.report.records import Key, Notes, Row, Sums, decode

_PAGE_BYTES = 4096  # SQLite's default
_IN_PAGE_MAX_BYTES = _PAGE_BYTES - 35  # of a row; the rest is in a chain of other pages
_IN_PAGE_MIN_BYTES = (_PAGE_BYTES - 12) * 32 // 255 - 23
_LINK_BYTES = 4  # the number of the next page
_VARINT = rb"([\x80-\xff]{0,3}[\x00-\x7f])"
# The header of a row: its length, the types of a block of 3 bytes and an ident of 8, and the lengths of the rest.
_HEADER = re.compile(rb"(?=([\x06-\x0f]\x03\x06" + 3 * _VARINT + rb"))")


def find_rows(data: bytes, clusters: Sequence[str]) -> list[Row]:
    """The newest whole version of each record. `clusters` has the names for own records and for copies."""
    found: dict[Key, tuple[int, Row]] = {}
    for match in paced(_HEADER.finditer(data)):
        sizes = [len(match[1]), 3, 8, *(_size_of(match[group]) for group in (2, 3, 4))]
        if match[1][0] != sizes[0] or min(sizes) < 0:
            continue
        rest = io.BytesIO(_read_row(data, match.start(), sum(sizes)))
        _, block, ident, cluster, notes, sums = map(rest.read, sizes)
        name = cluster.decode(errors="replace")
        if name in clusters and (read := decode(notes, Notes)) and decode(sums, Sums) is not None:
            row = Row(
                int.from_bytes(block), int.from_bytes(ident, signed=True), notes, sums, name != clusters[0]
            )
            found[row.key] = max(found.get(row.key, (-1, row)), (read.serial, row))
    return [row for _, row in sorted(found.values(), key=lambda item: item[1].block)]


def _size_of(varint: bytes) -> int:
    """The length of a text or blob, from its type."""
    return (sum((byte & 0x7F) << 7 * place for place, byte in enumerate(reversed(varint))) - 12) // 2


def _read_row(data: bytes, start: int, size_bytes: int) -> bytes:
    if size_bytes <= _IN_PAGE_MAX_BYTES:
        return data[start : start + size_bytes]
    pages, rest_bytes = divmod(size_bytes - _IN_PAGE_MIN_BYTES, _PAGE_BYTES - _LINK_BYTES)
    if _IN_PAGE_MIN_BYTES + rest_bytes > _IN_PAGE_MAX_BYTES:
        pages += 1
        rest_bytes = 0
    link = start + _IN_PAGE_MIN_BYTES + rest_bytes
    parts = [data[start:link]]
    for _ in range(pages):
        link = (int.from_bytes(data[link : link + _LINK_BYTES]) - 1) * _PAGE_BYTES
        if not 0 < link < len(data):
            break
        parts.append(data[link + _LINK_BYTES : link + _PAGE_BYTES])
    return b"".join(parts)
