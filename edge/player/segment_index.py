"""Reads the segment index of an MP4 file (ISO/IEC 14496-12 §8.16.3), which on-demand DASH uses."""

import struct

from edge.player.mpd import Representation, Run
from edge.player.stream import InvalidStreamError, Resource

_REFERENCE = struct.Struct(">III")  # type and size, duration, access point
_OTHER_INDEX = 1 << 31


def add_index(representation: Representation, body: bytes) -> Representation:
    """A representation with the segments of its `index_range`, whose bytes are `body`."""
    try:
        size, name, version, timescale = struct.unpack_from(">I4sB7xI", body)
        header = struct.Struct(">QQ2xH" if version else ">II2xH")
        time, gap, count = header.unpack_from(body, 20)
        references = [_REFERENCE.unpack_from(body, 20 + header.size + 12 * index) for index in range(count)]
        offset = int(representation.index_range.partition("-")[0]) + size + gap
    except struct.error, ValueError:
        raise InvalidStreamError("the segment index is incomplete") from None
    if (
        name != b"sidx"
        or not timescale
        or any(reference[0] & _OTHER_INDEX or not reference[1] for reference in references)
    ):
        raise InvalidStreamError("indexRange is not a simple MP4 segment index")
    runs = []
    resources = []
    for index, (length, duration, _) in enumerate(references):
        runs.append(Run(time, duration, 1, index))
        resources.append(Resource(representation.base, f"{offset}-{offset + length - 1}"))
        time = time + duration
        offset = offset + length
    period_offset = representation.offset * timescale // representation.timescale
    return representation._replace(
        timescale=timescale,
        offset=period_offset,
        runs=tuple(runs),
        resources=tuple(resources),
        index_range="",
    )
