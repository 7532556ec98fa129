"""The viewers of one process or node, in a form from which the census removes those that others have too.

A client is a session, or an address with a User-Agent. A label is the stream that it watches, or why it was refused.
Clients with a low hash are listed one by one, so all nodes list the same ones. Of the rest there are only sums.
"""

import heapq
from collections.abc import Sequence
from typing import Annotated, NamedTuple
from zlib import crc32

from msgspec import Meta, Struct

from edge.model import Streams
from edge.state.viewers.players import TrackCopies
from edge.state.viewers.usage import OTHER

HASHES = 2**32
LISTED_MAX = 1024  # clients
LABELS_MAX = 256  # of the rest

Amount = Annotated[float, Meta(ge=0, le=1e10)]


class Selection(NamedTuple):
    """Which clients are listed."""

    secret: int = 0  # the same on all nodes; without it, a client could choose names that fill the list
    watching_below: int = 0  # a hash
    refused_below: int = 0


class Client(Struct, array_like=True, gc=False):
    """A listed client."""

    hashed: int
    players: Annotated[dict[str, Streams], Meta(min_length=1)]  # by label
    idle_s: Amount  # since its last request
    weight: Amount = 1.0  # the share that counts of the viewers at its address
    has_left: bool = False  # it has missed a live segment, and is about to be forgotten
    copies: list[TrackCopies] = []
    sessions: list[int] = []  # of a refused one: the checksums of those that are different players


class Rest(Struct, array_like=True, gc=False):
    """The clients with one label that are not listed."""

    clients: Amount = 0.0
    further_players: Amount = 0.0  # beyond the first of each client
    left: Amount = 0.0  # see `Client.has_left`


class Count(Struct):
    """All clients."""

    below: int  # the hash up to which they are listed
    listed: Annotated[list[Client], Meta(max_length=LISTED_MAX)] = []
    rest: Annotated[dict[str, Rest], Meta(max_length=LABELS_MAX + 1)] = {}

    def add_unlisted(self, players: dict[str, int], weight: float, *, has_left: bool = False) -> None:
        """Add a client, or `weight` equal ones, to the rest."""
        for label, count in players.items():
            self._add_rest(label, Rest(weight, weight * max(0, count - 1), weight * count * has_left))

    @classmethod
    def merge(cls, counts: Sequence[Count], below: int = HASHES) -> Count:
        """The sum of several counts. A client stays listed only if its hash is below `below` and every count's limit.

        Beyond `LISTED_MAX`, the highest hashes join the rest. Beyond `LABELS_MAX`, the smallest labels join `OTHER`.
        """
        clients = [client for count in counts for client in count.listed]
        too_many = sorted(client.hashed for client in clients)[LISTED_MAX:]
        merged = cls(min([below, *(count.below for count in counts), *too_many[:1]]))
        for client in clients:
            if client.hashed < merged.below:
                merged.listed.append(client)
            else:
                merged.add_unlisted(client.players, client.weight, has_left=client.has_left)
        for count in counts:
            for label, rest in count.rest.items():
                merged._add_rest(label, rest)
        sizes = {label: rest.clients + rest.further_players for label, rest in merged.rest.items()}
        for label in heapq.nsmallest(len(sizes) - LABELS_MAX, sizes, key=sizes.__getitem__):
            merged._add_rest(OTHER, merged.rest.pop(label))
        return merged

    def _add_rest(self, label: str, added: Rest) -> None:
        rest = self.rest.setdefault(label, Rest())
        rest.clients += added.clients
        rest.further_players += added.further_players
        rest.left += added.left


class ViewerCounts(NamedTuple):
    """Those who watch, and those who were refused."""

    watching: Count
    refused: Count


def checksum_of(name: str) -> int:
    """A number for a name that is equal in all processes."""
    return crc32(name.encode(errors="surrogateescape"))


def hash_of(checksum: int, secret: int) -> int:
    """The hash of a client."""
    return checksum * (secret | 1) % HASHES
