"""The viewers of this node: who sent a request lately, and how many of them count.

One client can invent any number of sessions (`edge.state.viewers.unproven`). So of the viewers at one address, at most
`UNPROVEN_MAX` count whatever they receive, and at most `RANGE_UNPROVEN_MAX` of a range of addresses. The others count
as far as these receive enough data for them, as the viewers behind a carrier's NAT or a load balancer do. An IPv6
network of 64 bits is one address. Sessions that request no media are no load. Players without a session share the name
of their client, and `edge.state.viewers.players` counts them.

A proxy may spread a viewer's requests over several nodes. Each of them then counts only a share of its viewers, which
follows from samples that the nodes compare (`edge.decide.routing.zone_address.own_share`).

A copy is one complete download of a live segment. Several copies of a segment under one name show several players.
"""

import math
from collections import Counter, OrderedDict
from collections.abc import Mapping
from operator import attrgetter

from msgspec import Struct

from edge.state.networks import client_network, wider_network
from edge.state.viewers.counts import (
    HASHES,
    LISTED_MAX,
    Client,
    Count,
    Sampling,
    Selection,
    checksum_of,
    hash_of,
    limit_for,
)
from edge.state.viewers.players import UNKNOWN_OBJECT, SegmentCopies, StreamObject, Track
from edge.state.viewers.session_health import TROUBLE, State
from edge.state.viewers.unproven import UNPROVEN_MAX, Crowds, IdleSessions
from edge.state.viewers.usage import OTHER

# A live player sends a request per segment, so it has missed about three when it no longer counts.
VIEWER_TTL_S = 10.0
_LEFT_AFTER_MIN_S = 4.5  # of silence
_SHORT_SEGMENT_S = 6.5  # with longer ones, no silence below `VIEWER_TTL_S` shows that a viewer has left
_UNKNOWN_WAITS_S = 1.0  # by then it is known whether a new viewer plays such segments
VIEWERS_MAX = 1 << 20  # each takes 300 bytes, or 2 kB if it plays without a session
RANGE_UNPROVEN_MAX = 256  # of 24 bits, or 48 with IPv6; so one viewer at each IPv4 address always counts
VIEWER_MIN_KBPS = 100  # less than the lowest bitrate of usual video
_RANGE_VIEWER_MIN_KBPS = 25  # less than that of usual audio
_RADIO_FACTOR = 8  # the bytes of a variant with a lower bitrate count at most so often
PER_ADDRESS_MAX = 4096  # viewers kept of an address that receives too little data for them
_LISTED_AT_FIRST = LISTED_MAX * 5 // 4  # so that chance never leaves fewer than `LISTED_MAX`
_KBIT_PER_BYTE = 0.008


class _Viewer(Struct, gc=False):
    checksum: int
    address: str
    began_at: float
    requested_at: float = -math.inf
    stream: str = OTHER
    every_s: float = math.inf  # see `StreamObject`
    has_played: bool = False
    copies: SegmentCopies | None = None
    by_stream: dict[str, int] | None = None  # its players, if there are several
    players: int = 0

    def as_client(self, hashed: int, weight: float, now: float, *, state: State) -> Client:
        """The entry for a list.

        That a viewer has left shows only when two segments are missed, 3.5 s later with segments of 2 s. A new viewer
        waits as long before it counts. So the count is that of 3.5 s ago, however many come and go.
        """
        idle_s = max(0.0, now - self.requested_at)
        left_after_s = min(VIEWER_TTL_S, max(_LEFT_AFTER_MIN_S, 2 * self.every_s + 0.5))
        waits_s = left_after_s - self.every_s / 2 if self.every_s <= _SHORT_SEGMENT_S else _UNKNOWN_WAITS_S
        if state in (State.STUCK, State.FAILED):  # such viewers count until they are forgotten
            waits_s = VIEWER_TTL_S - 1
        return Client(
            hashed,
            self.by_stream or {self.stream: 1},
            round(idle_s, 1),
            weight,
            has_left=idle_s >= left_after_s,
            copies=self.copies.by_track(self.requested_at) if self.copies else [],
            is_new=now < self.began_at + waits_s,
            is_troubled=state in TROUBLE,
        )


class Viewers:
    """Distinct viewers of the last `VIEWER_TTL_S`, at most `VIEWERS_MAX`."""

    def __init__(self) -> None:
        self._viewers = OrderedDict[str, _Viewer]()  # by name, in the order of their latest requests
        self._players = 0  # of all viewers; one name may stand for several
        self._addresses = Crowds(UNPROVEN_MAX, VIEWER_MIN_KBPS)
        self._ranges = Crowds(RANGE_UNPROVEN_MAX, _RANGE_VIEWER_MIN_KBPS)
        self.idle = IdleSessions()
        self.overflowed = 0  # viewers that were not added or were evicted, because of a limit
        self.share, self._secret = Sampling()

    def record(
        self,
        name: str,
        now: float,
        address: str = "",
        size_bytes: int = 0,
        sent: StreamObject = UNKNOWN_OBJECT,
        *,
        is_copy: bool = False,
    ) -> bool:
        """Note a request; return whether its viewer is new. It is False too if the address has no room for one.

        Args:
            name: of the viewer.
            now: the time.
            address: of the viewer; empty if it is not known, and then not limited.
            size_bytes: of the response, without what `add_bytes` counts.
            sent: the object.
            is_copy: whether all of it was sent, to a viewer whose name other players may have too.
        """
        known = self._viewers.get(name)
        viewer = known or self._add(name, client_network(address), now)
        if viewer is None:
            self.overflowed += 1
            return False
        idle_s = now - viewer.requested_at
        viewer.requested_at = now
        self._viewers.move_to_end(name)
        track = sent.track
        viewer.stream = track.stream or viewer.stream
        viewer.every_s = sent.every_s or viewer.every_s
        if track.segment_s:
            viewer.has_played = True  # it is a live segment
            # Copies take memory and time, so they are kept only once a client requests as often as a player.
            if is_copy and (viewer.copies or idle_s < 2 * track.segment_s):
                viewer.copies = viewer.copies or SegmentCopies()
                viewer.copies.add(sent, now)
        if viewer.copies and (players := viewer.copies.recount(now)) is not None:
            viewer.by_stream = players
            self._set_players(viewer, sum(players.values()) or 1, now)
        if self._addresses.received or self._ranges.received:
            self._prove(viewer.address, _proving_kbit(size_bytes, track), now)
        return known is None

    def add_bytes(self, address: str, size_bytes: int, now: float) -> None:
        """Count bytes that an address received."""
        if self._addresses.received or self._ranges.received:
            self._prove(client_network(address), _KBIT_PER_BYTE * size_bytes, now)

    def remove(self, name: str) -> None:
        """Forget a viewer, if it is known."""
        if viewer := self._viewers.pop(name, None):
            self._set_players(viewer, 0, viewer.requested_at)
            self.idle.remove(name)

    def is_active(self, name: str, now: float) -> bool:
        """Whether a viewer sent a request in the last `VIEWER_TTL_S`."""
        viewer = self._viewers.get(name)
        return viewer is not None and viewer.requested_at > now - VIEWER_TTL_S

    def has_played(self, name: str) -> bool:
        """Whether a viewer is known, and has got a live segment."""
        return name in self._viewers and self._viewers[name].has_played

    def stream_of(self, name: str) -> str:
        """The stream of a viewer's last request. If players share its name, it may belong to any of them."""
        return viewer.stream if (viewer := self._viewers.get(name)) else OTHER

    def count(self, now: float, share: float | None = None) -> int:
        """Forget the viewers that have expired, and return for how many the others count with a share, or `share`."""
        while self._viewers and not self.is_active(oldest := next(iter(self._viewers)), now):
            self.remove(oldest)
        # A session may be unproven in all three ways, and must not be taken off twice.
        players = self._players - max(
            self._addresses.uncounted(now), self._ranges.uncounted(now), self.idle.uncounted(now)
        )
        if players <= 0:
            return 0
        # Other nodes may have the same names, so each name counts only with the share. Further players behind a name
        # count in full, because they follow from copies that only this node has sent.
        names = min(players, len(self._viewers))
        further_players = players - names
        return max(1, round(names * (share or self.share)) + further_players)

    def __len__(self) -> int:
        return len(self._viewers)

    def use(self, sampling: Sampling) -> None:
        """Take over the node's share and the cluster's secret."""
        self.share = self._addresses.share = self._ranges.share = sampling.share
        self._secret = sampling.secret

    def hash_of(self, name: str) -> int:
        """The hash by which a viewer is sampled; above every limit if the viewer is not known."""
        return hash_of(viewer.checksum, self._secret) if (viewer := self._viewers.get(name)) else HASHES

    def by_stream(self, selection: Selection, now: float, states: Mapping[int, State] = {}) -> Count:
        """The active viewers, without regard to `share`. `states` has those of the sample, by hash.

        There may be a million. So all are first counted by stream in one quick pass, and only the unusual ones are
        then taken out and handled one by one: those that are listed, have several players, or count less.
        """
        self.count(now)
        count = Count(min(selection.watching_below, limit_for(len(self), _LISTED_AT_FIRST)))
        is_range_unproven = self._ranges.uncounted(now) > 0
        doubtful = self._addresses.sizes if is_range_unproven else self._addresses.received
        shares = ((address, self._credible_share(address, now)) for address in doubtful)
        weights = {address: share for address, share in shares if share < 1}
        viewers = dict.values(self._viewers)  # several times faster than in order
        ordinary = Counter(map(attrgetter("stream"), viewers))
        unusual = [
            viewer
            for viewer in viewers
            if viewer.by_stream
            or (weights and viewer.address in weights)
            or hash_of(viewer.checksum, selection.secret) < count.below
        ]
        alike = []  # unlisted single players, which are added in bulk
        for viewer in unusual:
            ordinary[viewer.stream] -= 1
            weight = weights.get(viewer.address, 1.0)
            if (hashed := hash_of(viewer.checksum, selection.secret)) < count.below:
                count.listed.append(
                    viewer.as_client(hashed, weight, now, state=states.get(hashed, State.WELL))
                )
            elif viewer.by_stream:
                count.add_unlisted(viewer.by_stream, weight)
            else:
                alike.append((viewer.stream, weight))
        for (stream, weight), clients in Counter(alike).items():
            count.add_unlisted({stream: 1}, weight * clients)
        for stream, clients in (+ordinary).items():
            count.add_unlisted({stream: 1}, clients)
        return Count.merge([count])

    def weight(self, name: str, now: float) -> float:
        """For how many players the name of an active viewer counts."""
        viewer = self._viewers[name]
        return viewer.players * self._credible_share(viewer.address, now)

    def _credible_share(self, address: str, now: float) -> float:
        in_range = self._ranges.credible_share(wider_network(address), now) if self._ranges.received else 1.0
        return min(in_range, self._addresses.credible_share(address, now))

    def _prove(self, address: str, kbit: float, now: float) -> None:
        """A crowd proves its viewers by the data that it receives."""
        if received := self._addresses.received.get(address):
            received.add(kbit, now)
        if self._ranges.received and (received := self._ranges.received.get(wider_network(address))):
            received.add(kbit, now)

    def _add(self, name: str, address: str, now: float) -> _Viewer | None:
        """Add a viewer; None if its address has too many. At `VIEWERS_MAX`, the longest silent viewer is evicted."""
        size = self._addresses.sizes.get(address, 0)
        if size >= PER_ADDRESS_MAX and size >= self._addresses.credible(address, now):
            return None
        if len(self._viewers) >= VIEWERS_MAX:
            self.remove(next(iter(self._viewers)))
            self.overflowed += 1
        viewer = self._viewers[name] = _Viewer(checksum_of(name), address, now)
        self._set_players(viewer, 1, now)
        if address:
            self.idle.add(name, address, now)
        return viewer

    def _set_players(self, viewer: _Viewer, players: int, now: float) -> None:
        """Change the number of a viewer's players, and with it the totals."""
        added = players - viewer.players
        viewer.players = players
        self._players += added
        if viewer.address:
            self._addresses.add(viewer.address, added, now)
            self._ranges.add(wider_network(viewer.address), added, now)


def _proving_kbit(size_bytes: int, track: Track) -> float:
    """For how much data a response counts when a crowd has to prove its viewers.

    A radio stream has less than `VIEWER_MIN_KBPS`, and comes in bursts. So a small segment counts up to
    `_RADIO_FACTOR` times, unless it is only the audio or the subtitles beside a video.
    """
    kbit = _KBIT_PER_BYTE * size_bytes
    enough_kbit = 2 * VIEWER_MIN_KBPS * track.segment_s
    if kbit >= enough_kbit or (track.is_listed and not track.is_variant):
        return kbit
    return min(_RADIO_FACTOR * kbit, enough_kbit)
