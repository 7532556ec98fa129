"""The sample of viewers, and the form in which nodes compare theirs.

A client is a session, or an address with a User-Agent. A label is the stream that it watches, or why it was refused.
The sample has the clients whose hash is below a limit, so all nodes choose the same ones. A count lists these one by
one. Of the rest it has only sums.
"""

import heapq
from collections import Counter
from collections.abc import Sequence
from typing import Annotated, NamedTuple
from zlib import crc32

from msgspec import Meta, Struct

from edge.model import Streams
from edge.state.viewers.players import TrackCopies
from edge.state.viewers.usage import OTHER

HASHES = 2**32
SAMPLE_SIZE = 512  # clients: of one process for their health, and of the whole cluster for the census
LISTED_MAX = 1024  # clients
LABELS_MAX = 256  # of the rest

Amount = Annotated[float, Meta(ge=0, le=1e10)]


class Sampling(NamedTuple):
    """What all processes of a node need to know about their viewers."""

    share: float = 1.0  # of a viewer's requests, the share that this node gets
    secret: int = 0x9E3779B1  # see `Selection`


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
    has_left: bool = False  # it has missed a live segment
    copies: list[TrackCopies] = []
    sessions: list[int] = []  # of a refused one: the checksums of those that are different players
    is_new: bool = False  # it has come to this node so lately that it does not count yet
    is_troubled: bool = False


class Rest(Struct, array_like=True, gc=False):
    """The clients with one label that are not listed."""

    clients: Amount = 0.0
    further_players: Amount = 0.0  # beyond the first of each client


class Count(Struct):
    """All clients."""

    below: int  # the hash up to which they are listed
    listed: Annotated[list[Client], Meta(max_length=LISTED_MAX)] = []
    rest: Annotated[dict[str, Rest], Meta(max_length=LABELS_MAX + 1)] = {}

    def add_unlisted(self, players: dict[str, int], weight: float) -> None:
        """Add a client, or `weight` equal ones, to the rest."""
        for label, count in players.items():
            self._add_rest(label, Rest(weight, weight * max(0, count - 1)))

    def clients(self) -> Counter[str]:
        """All clients by label, whether they count or not."""
        listed = Counter(label for client in self.listed for label in client.players)
        return listed + Counter({label: round(rest.clients) for label, rest in self.rest.items()})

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
                merged.add_unlisted(client.players, client.weight)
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


def limit_for(clients: int, size: int = SAMPLE_SIZE) -> int:
    """The hash below which about `size` of so many clients are: for 512 of 5,120, a tenth of `HASHES`."""
    return HASHES * size // max(size, clients)
