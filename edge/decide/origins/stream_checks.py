"""What would happen if the encoder of a stream died, as `edge origins` and `edge doctor` tell it."""

from enum import StrEnum

from msgspec import Struct

CHECKS_PATH = "/v1/origins/check"
CHECK_MAX_S = 22.0


class StateAtOrigin(StrEnum):
    """How a stream is at an origin."""

    LIVE = "live"  # it was seen to advance
    UNPROVEN = "unproven"  # it is a live playlist; whether it advances is not known
    FROZEN = "frozen"
    ENDED = "ended"
    MISSING = "missing"
    INCOMPLETE = "incomplete"  # it lacks a rendition that viewers play
    FAILING = "failing"
    UNREADABLE = "unreadable"  # a refusal, a redirect, or no playlist


MEANINGS = {
    StateAtOrigin.LIVE: "has the stream",
    StateAtOrigin.UNPROVEN: "has the stream, but was not seen to advance",
    StateAtOrigin.FROZEN: "has the stream, but it does not advance",
    StateAtOrigin.ENDED: "has a stream that has ended",
    StateAtOrigin.MISSING: "lacks the stream",
    StateAtOrigin.INCOMPLETE: "lacks a rendition, or has other names",
    StateAtOrigin.FAILING: "fails",
    StateAtOrigin.UNREADABLE: "gives the node itself no playlist",
}


class AtOrigin(Struct, frozen=True):
    """A stream at one origin."""

    url: str
    state: StateAtOrigin
    aligned: bool | None = None  # with the origin in use; None if unknown, and for that origin itself


class StreamCheck(Struct, frozen=True):
    """How well a stream is protected."""

    stream: str
    reason: str = ""  # why `noticed` is not True
    noticed: bool | None = None  # whether nodes would notice a dead encoder; None if unknown
    origins: tuple[AtOrigin, ...] = ()  # the one in use, then its backups
    is_low_latency: bool = False  # it is HLS with parts


class StreamChecks(Struct, frozen=True):
    """The response of the admin port."""

    streams: list[StreamCheck]
    omitted: int = 0  # live streams that were not checked, because there are too many
