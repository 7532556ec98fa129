"""A live stream that has left an origin. The node that notices the fault tells all others.

Requests may fail because of a zone's own link. So a move for that reason holds only in the zone that has made it.
An operator can also choose the usual origin of a stream, which is where it stays and returns to.
"""

from enum import StrEnum
from typing import NamedTuple

from msgspec import Struct

MOVE_TTL_S = 120  # the node that has moved a stream renews that while it is needed


class StreamFault(StrEnum):
    """What is wrong with a stream at an origin. The values are labels of metrics."""

    FROZEN = "frozen"  # its playlist does not advance
    GONE = "gone"  # its playlist does not exist
    FAILING = "failing"  # requests for its playlist fail
    ENDED = "ended"  # while another origin goes on
    RESTARTED = "restarted"  # with numbers or names that viewers cannot follow


class Move(Struct, frozen=True):
    """Says from which origin nodes fetch a stream. Origins are named by their URLs."""

    to: str  # empty: the stream has returned to its usual origin
    left: str  # empty: it follows from a `OriginChoice`
    reason: StreamFault
    playlist: str  # path of the one at which it was noticed
    since: float  # when that last advanced at the origin that it has left, Unix time
    aligned: bool  # whether viewers can go on, because numbers and names are the same

    @property
    def is_chosen(self) -> bool:
        """Whether an operator has caused it."""
        return not self.left


class StreamMove(NamedTuple):
    """The move of a stream, as nodes tell each other."""

    stream: str  # a path that names it
    move: Move
    only_in: str | None = None  # the zone in which it holds; None: all zones

    @classmethod
    def decided_in(cls, zone: str, stream: str, move: Move) -> StreamMove:
        """That of a node in a zone."""
        return cls(stream, move, zone if move.reason is StreamFault.FAILING else None)


class OriginChoice(Struct, frozen=True):
    """The usual origin of a stream, as an operator wants it."""

    path: str  # of one of its playlists, inside the cluster
    origin: str  # empty: priorities and weights decide again
    at: float  # Unix time
