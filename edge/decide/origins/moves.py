"""A live stream that has left an origin, and the durable event that tells other nodes. The newest of a stream counts.

Requests may fail because of a zone's own link. So a move for that reason holds only in the zone that has made it.
An operator can also choose the usual origin of a stream, which is where it stays and returns to.
"""

from enum import StrEnum

import msgspec
from msgspec import Struct

from edge.decide.orders import origin_changes
from edge.model import Durable, EventKind

KEY_PREFIX = "stream/"
RESTART_PREFIX = (
    "restart/"  # followed by a path to revalidate; the body says whether that is a url or a prefix
)
CHOICE_PREFIX = (
    f"{origin_changes.KEY_PREFIX}stream:"  # followed by a path; saved like other changes of origins
)
_IN_ZONE = "?zone="
MOVE_TTL_S = 120  # the node that has moved a stream renews that while it is needed


class Reason(StrEnum):
    """What is wrong with a stream at an origin. The values are labels of metrics."""

    FROZEN = "frozen"  # its playlist does not advance
    GONE = "gone"  # its playlist does not exist
    FAILING = "failing"  # requests for its playlist fail
    ENDED = "ended"  # while another origin goes on
    RESTARTED = "restarted"  # with numbers or names that viewers cannot follow


class Move(Struct, frozen=True):
    """Says from which origin nodes fetch a stream. Origins are named by their URLs."""

    to: str  # empty: the stream has returned to its usual origin
    left: str  # empty: it follows from a `Choice`
    reason: Reason
    playlist: str  # path of the one at which it was noticed
    since: float  # when that last advanced at the origin that it has left, Unix time
    aligned: bool  # whether viewers can go on, because numbers and names are the same

    @property
    def is_chosen(self) -> bool:
        """Whether an operator has caused it."""
        return not self.left

    @property
    def body(self) -> str:
        """Body of its durable event."""
        return msgspec.json.encode(self).decode()


class Choice(Struct, frozen=True):
    """The usual origin of a stream, as an operator wants it."""

    path: str  # of one of its playlists, inside the cluster
    origin: str  # empty: priorities and weights decide again
    at: float  # Unix time

    @property
    def key(self) -> str:
        """Key of its durable event."""
        return CHOICE_PREFIX + self.path

    @property
    def body(self) -> str:
        """Body of its durable event."""
        return msgspec.json.encode(self).decode()


def parse_choice(event: Durable) -> Choice | None:
    """The choice in a durable event; None if it holds none, or cannot be read."""
    if event.kind is not EventKind.OVERRIDE or not event.key.startswith(CHOICE_PREFIX):
        return None
    try:
        return msgspec.json.decode(event.body, type=Choice)
    except msgspec.DecodeError:
        return None


def event_key(stream: str, move: Move, zone: str) -> str:
    """Key of the durable event for the move of a stream, which is named by a path, by a node in a zone."""
    return KEY_PREFIX + stream.removeprefix("/") + (_IN_ZONE + zone if move.reason is Reason.FAILING else "")


def parse_move(event: Durable, zone: str) -> tuple[str, Move] | None:
    """The stream and the move in an event with `KEY_PREFIX`; None if it is for another zone, or cannot be read."""
    path, is_local, only_in = event.key.removeprefix(KEY_PREFIX).partition(_IN_ZONE)
    if is_local and only_in != zone:
        return None
    try:
        return f"/{path}", msgspec.json.decode(event.body, type=Move)
    except msgspec.DecodeError:
        return None
