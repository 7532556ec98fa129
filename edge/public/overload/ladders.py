"""The bitrates of media playlists, as the multivariant playlists that viewers get give them.

A ladder is the list of variants in a multivariant playlist. A target is a raw path with its query. A variant is
withdrawn while the link to the origin is too thin for it. Nodes then withhold it, and all higher ones, from players.
"""

from collections import OrderedDict
from collections.abc import Collection, Container
from functools import lru_cache
from typing import NamedTuple

from edge.http.keys import linked_target
from edge.playlists.hls import RENDITION, parse_multivariant
from edge.playlists.multivariant import Variant, allowed_uris, parse_variants

PLAYLISTS_MAX = 512  # whose variants are remembered
VARIANTS_MAX = 64  # of one playlist that are


class Ladder(NamedTuple):
    """What a multivariant playlist lists."""

    variants: tuple[Variant, ...] = ()  # the playable ones, with targets in place of URIs
    targets: frozenset[str] = frozenset()  # of their media playlists, and those of audio and subtitles

    @property
    def range_kbps(self) -> tuple[int, int] | None:
        """The lowest and the highest bitrate. Variants without a picture count only if there are no others."""
        variants = [variant for variant in self.variants if variant.family.video] or self.variants
        rates = [variant.kbps for variant in variants if variant.kbps > 0]
        return (min(rates), max(rates)) if rates else None

    def limit_kbps(self, withdrawn: Container[str]) -> int | None:
        """The bitrate just below the lowest variant that is withdrawn; None if none is."""
        return min((variant.kbps - 1 for variant in self.variants if variant.uri in withdrawn), default=None)

    def may_withhold(self, target: str, cap_kbps: int | None) -> bool:
        """Whether a target is a variant above a cap, and its players have a lower one to go to."""
        is_variant = any(variant.uri == target for variant in self.variants)
        return cap_kbps is not None and is_variant and target not in allowed_uris(self.variants, cap_kbps)


class VariantIndex:
    """The ladders of the last `PLAYLISTS_MAX` multivariant playlists. Targets are raw paths with their queries.

    Several of them may list a media playlist, e.g. one for phones and one for television sets. It is withheld only if
    the players of all of them can do without it.
    """

    def __init__(self) -> None:
        self.playlists = OrderedDict[str, Ladder]()  # by target
        # Target of a media playlist → each ladder that lists it → how many multivariant playlists have that ladder.
        self._ladders = dict[str, dict[Ladder, int]]()

    def learn(self, path: str, ladder: Ladder) -> None:
        """Note the variants of a multivariant playlist. An unchanged one costs a comparison."""
        if self.playlists.get(path) == ladder:
            self.playlists.move_to_end(path)
            return
        self._forget(path)
        self.playlists[path] = ladder
        for target in ladder.targets:
            counts = self._ladders.setdefault(target, {})
            counts[ladder] = counts.get(ladder, 0) + 1
        if len(self.playlists) > PLAYLISTS_MAX:
            # The oldest one goes. But a viewer can invent any number of queries, so those get at most half of the room.
            with_query = [playlist for playlist in self.playlists if "?" in playlist]
            oldest = next(iter(self.playlists))
            self._forget(with_query[0] if len(with_query) > PLAYLISTS_MAX / 2 else oldest)

    def has_lower(self, target: str) -> bool:
        """Whether a media playlist is a known variant whose players have a lower video rendition to go to."""
        ladders = self._ladders.get(target, ())
        return bool(ladders) and all(
            ladder.may_withhold(target, 0)  # a cap of 0 allows only the lowest variants
            and all(variant.family.video for variant in ladder.variants if variant.uri == target)
            for ladder in ladders
        )

    def is_withheld(self, target: str, withdrawn: Container[str]) -> bool:
        """Whether a media playlist is a variant that is withdrawn or above such a one, and is not the last resort."""
        ladders = self._ladders.get(target, ())
        return bool(ladders) and all(
            ladder.may_withhold(target, ladder.limit_kbps(withdrawn)) for ladder in ladders
        )

    def limit_kbps(self, target: str, withdrawn: Container[str]) -> int | None:
        """The bitrate just below the withdrawn variants of the stream that a playlist of any kind belongs to."""
        known = self.playlists.get(target)
        ladders: Collection[Ladder] = (known,) if known else self._ladders.get(target, ())
        limits = (ladder.limit_kbps(withdrawn) for ladder in ladders)
        return min((kbps for kbps in limits if kbps is not None), default=None)

    def choices_kbps(self, target: str) -> tuple[int, ...]:
        """The bitrate of a variant, then those of all that its players can change to; empty if it is not known."""
        variants = [variant for ladder in self._ladders.get(target, ()) for variant in ladder.variants]
        listings = (variant for variant in variants if variant.uri == target)
        own = min(listings, key=lambda variant: variant.kbps, default=None)
        if own is None:
            return ()
        return (own.kbps, *{variant.kbps for variant in variants if variant.family == own.family})

    def knows(self, path: str) -> bool:
        """Whether a target is a known multivariant playlist or a variant of one."""
        ladders = self._ladders.get(path, ())
        return path in self.playlists or any(
            variant.uri == path for ladder in ladders for variant in ladder.variants
        )

    def first_variant(self, path: str) -> str:
        """The target of the first variant of a multivariant playlist; empty if it is not known."""
        known = self.playlists.get(path)
        return known.variants[0].uri if known and known.variants else ""

    def _forget(self, path: str) -> None:
        """Remove a multivariant playlist, and its ladder from the index of each media playlist that it lists."""
        ladder = self.playlists.pop(path, Ladder())
        for target in ladder.targets:
            counts = self._ladders[target]
            counts[ladder] -= 1
            if not counts[ladder]:
                del counts[ladder]
            if not counts:
                del self._ladders[target]

    def __len__(self) -> int:
        return len(self.playlists)


@lru_cache(maxsize=PLAYLISTS_MAX)
def read_ladder(path: str, body: bytes) -> Ladder:
    """The ladder of the multivariant playlist at a target. Variants beyond the first `VARIANTS_MAX` are left out."""
    text = body.decode(errors="replace")
    playable = [variant for variant in parse_variants(text) if variant.playable][:VARIANTS_MAX]
    variants = tuple(variant._replace(uri=linked_target(path, variant.uri)) for variant in playable)
    streams = parse_multivariant(text).streams
    rendition_uris = [stream.uri for stream in streams if stream.tag == RENDITION and stream.uri]
    targets = {variant.uri for variant in variants}
    targets |= {linked_target(path, uri) for uri in rendition_uris[:VARIANTS_MAX]}
    return Ladder(variants, frozenset(targets))
