"""The viewers that were refused lately. Each counts once, however often they try.

A player that is loaded again has a new session. So the sessions of one address and User-Agent are one viewer, except
for those that show a player of their own: they have played, or try again after a later one has begun.
"""

from collections import Counter, OrderedDict
from typing import NamedTuple

from msgspec import Struct

from edge.state.viewers.counts import Client, Count, Selection, checksum_of, hash_of

REFUSED_FOR_S = 30.0
REFUSED_MAX = 1 << 16
PER_ADDRESS_MAX = 256  # one client can invent any number of sessions


class Refusal(NamedTuple):
    """The client of a refused request, and the reason."""

    address: str
    client: str  # address and User-Agent
    reason: str


class _Sessions(Struct, gc=False):
    """The refused sessions of one client that have the same reason."""

    checksum: int  # of the client's name
    latest: str = ""  # the session that was refused last
    refused_at: float = 0.0
    count: int = 0  # sessions
    distinct: dict[str, None] = {}  # those that have shown to be players of their own

    @property
    def players(self) -> int:
        return len(self.distinct) or min(1, self.count)


class RefusedViewers:
    """Distinct viewers that were refused in the last `REFUSED_FOR_S`, and not served since."""

    def __init__(self) -> None:
        # Viewer → time and details of its last refusal, the oldest first
        self._last = OrderedDict[str, tuple[float, Refusal]]()
        self._sessions: dict[Refusal, _Sessions] = {}
        self._by_address = Counter[str]()  # entries of `_last`, for `PER_ADDRESS_MAX`
        self._by_reason = Counter[str]()  # distinct players
        self.overflowed = 0  # refusals beyond one of the limits

    def add(self, viewer: str, refusal: Refusal, now: float, *, has_played: bool = False) -> None:
        """Note that a viewer was refused. `viewer` is its session, or without one the same as `refusal.client`.

        It replaces the viewer's earlier refusal. Beyond `REFUSED_MAX` or `PER_ADDRESS_MAX`, only `overflowed` counts
        it.
        """
        sessions = self._sessions.get(refusal) or _Sessions(checksum_of(refusal.client), viewer)
        has_session = viewer != refusal.client  # a player may name its session in only some requests
        # It tries again after a later session has begun, so both run at the same time.
        overlaps = viewer in self._last and viewer != sessions.latest
        is_distinct = has_session and (has_played or overlaps or viewer in sessions.distinct)
        self.remove(viewer)
        if len(self._last) >= REFUSED_MAX or self._by_address[refusal.address] >= PER_ADDRESS_MAX:
            self.overflowed += 1
            return
        self._last[viewer] = (now, refusal)
        self._sessions[refusal] = sessions
        self._by_address[refusal.address] += 1
        before = sessions.players
        sessions.count += 1
        sessions.refused_at = now
        if has_session:
            sessions.latest = viewer
        if is_distinct:
            sessions.distinct[viewer] = None
        self._by_reason[refusal.reason] += sessions.players - before

    def remove(self, viewer: str) -> None:
        """Forget a viewer, if it is known."""
        if viewer not in self._last:
            return
        _, refusal = self._last.pop(viewer)
        sessions = self._sessions[refusal]
        before = sessions.players
        sessions.count -= 1
        sessions.distinct.pop(viewer, None)
        self._by_reason[refusal.reason] += sessions.players - before
        if not sessions.count:
            del self._sessions[refusal]
        self._by_address[refusal.address] -= 1
        if not self._by_address[refusal.address]:
            del self._by_address[refusal.address]

    def by_reason(self, now: float) -> Counter[str]:
        """Forget the refusals older than `REFUSED_FOR_S`, and count the remaining viewers by reason."""
        while self._last:
            oldest, (refused_at, _) = next(iter(self._last.items()))
            if refused_at > now - REFUSED_FOR_S:
                break
            self.remove(oldest)
        return +self._by_reason  # a copy without the zeros

    def count(self, selection: Selection, now: float) -> Count:
        """As `by_reason`, but in the form that the census compares between nodes.

        Clients whose hash is below the limit of `selection` are listed one by one. Of the others there are only sums.
        """
        unlisted = self.by_reason(now)
        count = Count(selection.refused_below)
        for refusal, sessions in self._sessions.items():
            if (hashed := hash_of(sessions.checksum, selection.secret)) < count.below:
                players = {refusal.reason: sessions.players}
                idle_s = round(now - sessions.refused_at, 1)
                distinct = list(map(checksum_of, sessions.distinct))
                count.listed.append(Client(hashed, players, idle_s, sessions=distinct))
                unlisted -= Counter(players)
        for reason, viewers in unlisted.items():
            count.add_unlisted({reason: 1}, viewers)
        return Count.merge([count])
