"""The bitrates of media playlists, as the multivariant playlists that viewers get give them."""

from collections import OrderedDict
from typing import NamedTuple

from edge.http.keys import linked_target
from edge.playlists.multivariant import lowest_variant, parse_variants

PLAYLISTS_MAX = 512  # whose variants are remembered
VARIANTS_MAX = 64  # of one playlist that are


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
