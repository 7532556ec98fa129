"""The variants of HLS multivariant playlists: their bitrates, and playlists from which some variants are removed."""

from collections import OrderedDict
from collections.abc import Container
from typing import NamedTuple, TypeGuard

from edge.cache.keys import linked_target
from edge.cache.playlists.hls import IFRAME_VARIANT, VARIANT, Stream, has_variants, parse_multivariant

PLAYLISTS_MAX = 512  # whose variants are remembered
VARIANTS_MAX = 64  # of one playlist that are


class Variant(NamedTuple):
    """One variant of a multivariant playlist."""

    uri: str  # as written in the playlist
    kbps: int  # peak bitrate (BANDWIDTH), kilobits a second; 0: not given
    playable: bool = True  # False: I-frames only


def is_multivariant(body: object) -> TypeGuard[bytes]:
    """Whether a body is a multivariant playlist that is in memory."""
    return isinstance(body, bytes) and body.startswith(b"#EXTM3U") and has_variants(body)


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


class VariantBitrate(NamedTuple):
    """The bitrate of a variant's media playlist."""

    kbps: int
    lowest: bool  # no other variant of the same stream has a lower one


class VariantIndex:
    """The bitrates of media playlists, as multivariant playlists give them; of the last `PLAYLISTS_MAX` of these."""

    def __init__(self) -> None:
        # By path of a multivariant playlist: its body, and the bitrates of its variants by path.
        self._playlists = OrderedDict[str, tuple[bytes, dict[str, VariantBitrate]]]()
        self._bitrates = dict[str, VariantBitrate]()

    def learn(self, path: str, body: bytes) -> None:
        """Note the variants of a multivariant playlist. An unchanged one costs a comparison."""
        if (known := self._playlists.get(path)) and known[0] == body:
            self._playlists.move_to_end(path)
            return
        self._forget(path)
        variants = parse_variants(body.decode(errors="replace"))[:VARIANTS_MAX]
        lowest_one = lowest_variant(variants)
        lowest_kbps = lowest_one.kbps if lowest_one else 0
        bitrates = {
            linked_target(path, one.uri): VariantBitrate(one.kbps, one.kbps == lowest_kbps)
            for one in variants
            if one.playable
        }
        self._playlists[path] = (body, bitrates)
        self._bitrates |= bitrates
        if len(self._playlists) > PLAYLISTS_MAX:
            self._forget(next(iter(self._playlists)))

    def bitrate(self, path: str) -> VariantBitrate | None:
        """The bitrate of the media playlist at a raw path and query; None if no multivariant playlist lists it."""
        return self._bitrates.get(path)

    def knows(self, path: str) -> bool:
        """Whether a raw path is a known multivariant playlist or a variant of one."""
        return path in self._playlists or path in self._bitrates

    def first_variant(self, path: str) -> str:
        """The path of the first variant of a multivariant playlist; empty if it is not known."""
        return next(iter(self._playlists.get(path, (b"", {}))[1]), "")

    def _forget(self, path: str) -> None:
        for variant_path in self._playlists.pop(path, (b"", {}))[1]:
            self._bitrates.pop(variant_path, None)

    def __len__(self) -> int:
        return len(self._playlists)


def _kbps(stream: Stream) -> int:
    """The peak bitrate, rounded up."""
    return -(-int(stream.attributes.number("BANDWIDTH")) // 1000)
