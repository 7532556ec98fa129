"""Limits the datagrams that this node processes, for each sender and in total.

Above a limit, messages about members, probes and durable events are still processed, but only a tenth of the load and
popularity reports. Datagrams of a sender that exceeds its limit by far are dropped before they are decrypted, so they
cost next to nothing. Only authenticated datagrams count, so nobody without a key can make this node drop the datagrams
of another sender.
"""

from collections import OrderedDict

from edge.model import Address
from edge.state.token_bucket import TokenBucket
from edge.wire.errors import DecodeError, Drop

SENDER_PER_S = 50.0
TOTAL_PER_S = 1000.0
TOTAL_PER_MEMBER_S = 1.0  # added to the total, because a large cluster has more urgent updates
NODE_SENDS_PER_S = 80.0  # to all peers together; in a small cluster each of them gets a large part
BURST_S = 2.0  # limits allow bursts of this many seconds' worth
SENDERS_MAX = 4096
REPORT_SHARE = 0.1  # of the load and popularity reports, processed above a limit
OVERLOAD_S = 30.0  # after the total limit was exceeded
FLOOD_S = 4.0  # a sender floods once it has sent this many seconds' worth of datagrams above its limit
FLOOD_OVER_S = 5.0  # after the last dropped datagram
AUTHENTICATED = (Drop.INFLATE, Drop.DECODE)  # invalid contents, but encrypted with a key of the cluster


class RateLimiter:
    """Decides which datagrams to process in full, in part or not at all."""

    def __init__(self, now: float) -> None:
        self._senders: OrderedDict[Address, TokenBucket] = OrderedDict()
        self._excess: dict[Address, TokenBucket] = {}  # of senders above their limit; empty while they flood
        self._total = TokenBucket(TOTAL_PER_S, TOTAL_PER_S * BURST_S, now)
        self._overloaded_until = float("-inf")
        self._floods: dict[Address, float] = {}  # time of the last dropped datagram
        self._new_floods: list[Address] = []
        self.limited = 0  # datagrams that were processed only in part

    def check_flood(self, sender: Address, now: float) -> None:
        """Check a datagram before it is decrypted.

        Raises:
            DecodeError: the sender floods this node.
        """
        excess = self._excess.get(sender)
        if excess is None or excess.tokens(now) >= 0:
            return
        if sender not in self._floods:
            self._new_floods.append(sender)
        self._floods[sender] = now
        raise DecodeError(Drop.FLOOD)

    def flood_changes(self, now: float) -> list[tuple[Address, bool]]:
        """Return the senders that have started (True) or stopped (False) to flood since the last call."""
        started, self._new_floods = self._new_floods, []
        stopped = [sender for sender, at in self._floods.items() if now - at > FLOOD_OVER_S]
        for sender in stopped:
            del self._floods[sender]
        return [(sender, True) for sender in started] + [(sender, False) for sender in stopped]

    def admit(self, sender: Address, members: int, now: float) -> bool:
        """Count an authenticated datagram. Return False if it is above a limit."""
        rate = max(SENDER_PER_S, 4 * NODE_SENDS_PER_S / max(1, members - 1))
        bucket = self._senders.get(sender)
        if bucket is None:
            bucket = self._senders[sender] = TokenBucket(rate, rate * BURST_S, now)
            if len(self._senders) > SENDERS_MAX:
                oldest, _ = self._senders.popitem(last=False)
                self._excess.pop(oldest, None)
        elif bucket.rate != rate:
            bucket.rate = rate
            bucket.burst = rate * BURST_S
        admitted = bucket.take(now)
        if not admitted:
            excess = self._excess.setdefault(sender, TokenBucket(rate, rate * FLOOD_S, now))
            excess.tokens(now)
            excess.spend(1)
        total_rate = TOTAL_PER_S + TOTAL_PER_MEMBER_S * members
        if self._total.rate != total_rate:
            self._total.rate = total_rate
            self._total.burst = total_rate * BURST_S
        if not self._total.take(now):
            self._overloaded_until = now + OVERLOAD_S
            admitted = False
        self.limited += not admitted
        return admitted

    def overloaded(self, now: float) -> bool:
        """Whether the total limit was exceeded within the last `OVERLOAD_S`."""
        return now < self._overloaded_until
