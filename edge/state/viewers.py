"""The viewers of this node: who sent a request lately, and how many of them count.

Players name their sessions themselves (CMCD), so one client can invent any number. Of the viewers at one address, at
most `UNPROVEN_MAX` count whatever they receive. The others count as far as the address receives enough data for them,
as the viewers behind a carrier's NAT or a load balancer do. An IPv6 network of 64 bits is one address.

A proxy may spread a viewer's requests over several nodes. Each of them then counts only a share of its viewers, which
follows from samples that the nodes compare (`edge.decide.zone_address.own_share`).
"""

import heapq
import math
from collections import OrderedDict
from typing import NamedTuple
from zlib import crc32

from edge.state.decaying_sum import DecayingSum
from edge.state.networks import client_network

# A live player sends a request per segment, so it has missed about three when it no longer counts.
VIEWER_TTL_S = 10.0
VIEWERS_MAX = 1 << 20  # each takes some 300 bytes, and a request every `VIEWER_TTL_S`
UNPROVEN_MAX = 16
VIEWER_MIN_KBPS = 100  # less than the lowest bitrate of usual video
PER_ADDRESS_MAX = 4096  # viewers kept of an address that receives too little data for them
SAMPLE_SIZE = 1024
HASHES = 2**32
_UPDATE_EVERY_S = 0.25
_KBIT_PER_BYTE = 0.008

# The `SAMPLE_SIZE` lowest hashes of the viewers' names, so that all nodes select the same viewers. Each has the share
# of its address's viewers that count.
ViewerSample = dict[int, float]


class Sampling(NamedTuple):
    """What a process that counts viewers gets when it is asked for a sample."""

    share: float  # for how much each viewer counts at this node
    secret: int  # the same on all nodes; without it, a client could choose names that fill the sample


class Viewers:
    """Distinct viewers of the last `VIEWER_TTL_S`, at most `VIEWERS_MAX`."""

    def __init__(self) -> None:
        self._last: OrderedDict[str, float] = OrderedDict()  # time of each viewer's latest request
        self._addresses: dict[str, str] = {}  # by viewer
        self._sizes: dict[str, int] = {}  # number of viewers, by address
        # Received kbit, by address with more than `UNPROVEN_MAX` viewers
        self._crowds: dict[str, DecayingSum] = {}
        self._uncounted = 0  # viewers of crowds that receive too little data
        self._updated_at = -math.inf
        self.overflowed = 0
        self._share = 1.0

    @property
    def share(self) -> float:
        """Of a viewer's requests, the share that this node gets."""
        return self._share

    def record(self, viewer: str, now: float, address: str = "", size_bytes: int = 0) -> bool:
        """Note a request; return whether its viewer is new.

        Args:
            viewer: its name.
            now: the time.
            address: of the viewer; empty if it is not known, and then not limited.
            size_bytes: of the response, without what `add_bytes` counts.
        """
        is_new = viewer not in self._last
        if is_new and not self._add(viewer, client_network(address), now):
            self.overflowed += 1
            return False
        self._last[viewer] = now
        self._last.move_to_end(viewer)
        if len(self._last) > VIEWERS_MAX:
            self._remove_oldest()
            self.overflowed += 1
        if self._crowds and (received := self._crowds.get(self._addresses.get(viewer, ""))):
            received.add(_KBIT_PER_BYTE * size_bytes, now)
        return is_new

    def add_bytes(self, address: str, size_bytes: int, now: float) -> None:
        """Count bytes that an address received."""
        if self._crowds and (received := self._crowds.get(client_network(address))):
            received.add(_KBIT_PER_BYTE * size_bytes, now)

    def remove(self, viewer: str) -> None:
        """Forget a viewer, if it is known."""
        if viewer in self._last:
            self._last.move_to_end(viewer, last=False)
            self._remove_oldest()

    def is_active(self, viewer: str, now: float) -> bool:
        """Whether a viewer sent a request in the last `VIEWER_TTL_S`."""
        return self._last.get(viewer, -math.inf) > now - VIEWER_TTL_S

    def count(self, now: float) -> int:
        """Return the number of active viewers that count."""
        while self._last and next(iter(self._last.values())) <= now - VIEWER_TTL_S:
            self._remove_oldest()
        if self._crowds and now - self._updated_at >= _UPDATE_EVERY_S:
            self._updated_at = now
            excess = [self._sizes[address] - self._credible(address, now) for address in self._crowds]
            self._uncounted = sum([count for count in excess if count > 0])
        counted = len(self._last) - self._uncounted
        return max(1, round(counted * self._share)) if counted > 0 else 0

    def sample(self, sampling: Sampling, now: float) -> ViewerSample:
        """Count with a new share from now on, and return a sample of the active viewers."""
        self._share = sampling.share
        factor = sampling.secret | 1
        self.count(now)

        def hashed(viewer: str) -> int:
            return crc32(viewer.encode(errors="surrogateescape")) * factor % HASHES

        lowest = heapq.nsmallest(SAMPLE_SIZE, self._last, key=hashed)
        return {hashed(viewer): self.weight(viewer, now) for viewer in lowest}

    def weight(self, viewer: str, now: float) -> float:
        """The share that counts of the viewers at a viewer's address."""
        address = self._addresses.get(viewer, "")
        return (
            min(1.0, self._credible(address, now) / self._sizes[address]) if address in self._crowds else 1.0
        )

    def _credible(self, address: str, now: float) -> int:
        """How many viewers of a crowd count. They receive only a share of their data here."""
        return UNPROVEN_MAX + int(self._crowds[address].rate(now) / VIEWER_MIN_KBPS / self._share)

    def _add(self, viewer: str, address: str, now: float) -> bool:
        """Add a viewer to its address; False if there are too many."""
        if not address:
            return True
        size = self._sizes.get(address, 0)
        if size >= UNPROVEN_MAX:
            if address not in self._crowds:
                self._crowds[address] = DecayingSum()
            if size >= max(PER_ADDRESS_MAX, self._credible(address, now)):
                return False
            self._uncounted += 1  # until the next update
        self._sizes[address] = size + 1
        self._addresses[viewer] = address
        return True

    def _remove_oldest(self) -> None:
        viewer, _ = self._last.popitem(last=False)
        if address := self._addresses.pop(viewer, ""):
            size = self._sizes[address] = self._sizes[address] - 1
            if size <= UNPROVEN_MAX:
                self._crowds.pop(address, None)
            if not size:
                del self._sizes[address]
        if not self._crowds:
            self._uncounted = 0
