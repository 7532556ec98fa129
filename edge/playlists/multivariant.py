"""The variants of HLS multivariant playlists: their bitrates, and playlists from which some variants are removed."""

from collections.abc import Collection, Container
from typing import NamedTuple

from edge.playlists.hls import IFRAME_VARIANT, VARIANT, Stream, parse_multivariant

_AUDIO = frozenset(
    {"mp4a", "ac-3", "ec-3", "ac-4", "opus", "flac", "alac", "mhm1", "mha1", "dtsc", "dtse", "dtsx", "iamf"}
)
_TEXT = frozenset({"wvtt", "stpp"})
_SAME_DECODER = {"avc3": "avc1", "hev1": "hvc1", "dvhe": "dvh1", "mp4a.a5": "ac-3", "mp4a.a6": "ec-3"}
_AUDIO_KBPS = range(16, 201)  # at these, a variant without CODECS and RESOLUTION may have no picture


class Family(NamedTuple):
    """What a device needs to play a variant. Players change only among the variants of one family."""

    video: str = "unknown"  # codecs without their profiles; empty: there may be no picture
    audio: str = ""
    video_range: str = "SDR"


class Variant(NamedTuple):
    """One variant of a multivariant playlist."""

    uri: str  # as written in the playlist
    kbps: int  # peak bitrate (BANDWIDTH), kilobits a second; 0: not given
    playable: bool = True  # False: I-frames only
    family: Family = Family()


def parse_variants(text: str) -> tuple[Variant, ...]:
    """The variants of a multivariant playlist, in their order; those without a URI are left out."""
    streams = parse_multivariant(text).streams
    return tuple(
        Variant(stream.uri, _kbps(stream), stream.tag == VARIANT, family_of(stream))
        for stream in streams
        if stream.uri and stream.tag in (VARIANT, IFRAME_VARIANT)
    )


def allowed_uris(variants: Collection[Variant], cap_kbps: int) -> frozenset[str]:
    """URIs of the variants up to a bitrate, kilobits a second, and of the lowest playable one of each family.

    The lowest one may be listed several times, e.g. once for each pathway.
    """
    lowest_kbps: dict[Family, int] = {}
    for variant in variants:
        if variant.playable:
            lowest_kbps[variant.family] = min(variant.kbps, lowest_kbps.get(variant.family, variant.kbps))
    return frozenset(
        variant.uri
        for variant in variants
        if variant.kbps <= cap_kbps or (variant.playable and variant.kbps == lowest_kbps[variant.family])
    )


def remove_variants(text: str, allowed: Container[str]) -> str:
    """A multivariant playlist without the variants whose URI is not `allowed`. Other lines stay as they are."""
    removed = set[int]()
    for stream in parse_multivariant(text).streams:
        if stream.uri and stream.tag in (VARIANT, IFRAME_VARIANT) and stream.uri not in allowed:
            removed.update(stream.lines)
    return "\n".join(line for number, line in enumerate(text.split("\n")) if number not in removed)


def family_of(stream: Stream) -> Family:
    """That of a variant."""
    attributes = stream.attributes
    codecs = {_decoder(codec) for codec in attributes.text("CODECS").lower().split(",")} - {""}
    video = ",".join(sorted(codecs - _AUDIO - _TEXT))
    if not video and ("RESOLUTION" in attributes or (not codecs and _kbps(stream) not in _AUDIO_KBPS)):
        video = "unknown"
    return Family(video, ",".join(sorted(codecs & _AUDIO)), attributes.text("VIDEO-RANGE") or "SDR")


def _decoder(codec: str) -> str:
    """A codec (RFC 6381) without profile and level, e.g. avc1 for avc3.4d401e."""
    name = codec.strip().partition(".")[0]
    return _SAME_DECODER.get(codec.strip()) or _SAME_DECODER.get(name, name)


def _kbps(stream: Stream) -> int:
    """The peak bitrate, rounded up."""
    return -(-int(stream.attributes.number("BANDWIDTH")) // 1000)
