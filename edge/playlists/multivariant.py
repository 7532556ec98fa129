"""The variants of HLS multivariant playlists: their bitrates, and playlists from which some variants are removed."""

from collections.abc import Container
from typing import NamedTuple

from edge.playlists.hls import IFRAME_VARIANT, VARIANT, Stream, parse_multivariant


class Variant(NamedTuple):
    """One variant of a multivariant playlist."""

    uri: str  # as written in the playlist
    kbps: int  # peak bitrate (BANDWIDTH), kilobits a second; 0: not given
    playable: bool = True  # False: I-frames only


def parse_variants(text: str) -> tuple[Variant, ...]:
    """The variants of a multivariant playlist, in their order; those without a URI are left out."""
    streams = parse_multivariant(text).streams
    return tuple(
        Variant(stream.uri, _kbps(stream), stream.tag == VARIANT)
        for stream in streams
        if stream.uri and stream.tag in (VARIANT, IFRAME_VARIANT)
    )


def lowest_variant(variants: tuple[Variant, ...]) -> Variant | None:
    """The playable variant with the lowest bitrate, the first of equals. It is never removed."""
    return min((one for one in variants if one.playable), key=lambda one: one.kbps, default=None)


def allowed_uris(variants: tuple[Variant, ...], cap_kbps: int) -> frozenset[str]:
    """URIs of the variants up to a bitrate, kilobits a second. The lowest one is always allowed.

    The lowest one may be listed several times, e.g. once for each pathway.
    """
    lowest_one = lowest_variant(variants)
    lowest_kbps = lowest_one.kbps if lowest_one else 0
    return frozenset(
        one.uri for one in variants if one.kbps <= cap_kbps or (one.playable and one.kbps == lowest_kbps)
    )


def remove_variants(text: str, allowed: Container[str]) -> str:
    """A multivariant playlist without the variants whose URI is not `allowed`. Other lines stay as they are."""
    removed = set[int]()
    for stream in parse_multivariant(text).streams:
        if stream.uri and stream.tag in (VARIANT, IFRAME_VARIANT) and stream.uri not in allowed:
            removed.update(stream.lines)
    return "\n".join(line for number, line in enumerate(text.split("\n")) if number not in removed)


def _kbps(stream: Stream) -> int:
    """The peak bitrate, rounded up."""
    return -(-int(stream.attributes.number("BANDWIDTH")) // 1000)
