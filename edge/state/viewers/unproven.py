"""Finds the viewers who may be invented. Players name their own sessions (CMCD), so a client can have any number.

`Crowds` bounds what one address or one range of addresses can claim without receiving data for it. `IdleSessions` finds
those who request no media, from however many addresses they come.
"""

import math
from collections import OrderedDict

from edge.state.bounded import BoundedDict
from edge.state.networks import wider_network
from edge.state.smoothing import RATE_TAU_S, DecayingSum

UNPROVEN_MAX = 16
_UPDATE_EVERY_S = 0.25
_START_S = 4.0  # a player has its first segment by then
_CREDIT_S = 10.0  # other nodes distrust a count that falls sooner after it has risen
_MEMORY_FACTOR = 20.0  # slows the decay of a `DecayingSum` to a minute
_START_WEIGHT = 0.25  # so a fifth of all sessions may come to nothing
_PROVIDERS_MAX = 4096
_ALL = ""


class Crowds:
    """The players of each network. A crowd is a network with more than `free` of them.

    Args:
        free: so many count whatever they receive.
        viewer_kbps: one more counts for each such rate that the network receives.
    """

    def __init__(self, free: int, viewer_kbps: float) -> None:
        self._free = free
        self._viewer_kbps = viewer_kbps
        self.sizes: dict[str, int] = {}
        self.received = dict[str, DecayingSum]()  # network of a crowd → the kbit that it has got lately
        self.share = 1.0  # of a viewer's data, the share that this node sends
        self._uncounted = 0
        self._updated_at = -math.inf

    def add(self, network: str, players: int, now: float) -> None:
        """Change the number of a network's players."""
        size = self.sizes[network] = self.sizes.get(network, 0) + players
        if size > self._free:
            self.received.setdefault(network, DecayingSum())
            if players > 0:
                self._uncounted += max(0, min(players, size - self.credible(network, now)))
        elif players < 0:
            self.received.pop(network, None)
            if not size:
                del self.sizes[network]

    def credible(self, network: str, now: float) -> int:
        """How many players of a network may count."""
        kbps = received.rate(now) if (received := self.received.get(network)) else 0.0
        return self._free + int(kbps / self._viewer_kbps / self.share)

    def credible_share(self, network: str, now: float) -> float:
        """The share of a network's players that count."""
        return (
            min(1.0, self.credible(network, now) / self.sizes[network]) if network in self.received else 1.0
        )

    def uncounted(self, now: float) -> int:
        """How many players of all crowds receive too little data."""
        if not self.received or now - self._updated_at >= _UPDATE_EVERY_S:
            self._updated_at = now if self.received else -math.inf
            self._uncounted = sum(
                max(0, self.sizes[crowd] - self.credible(crowd, now)) for crowd in self.received
            )
        return self._uncounted


class IdleSessions:
    """The sessions that have requested no media so far.

    A new session counts on credit, so that a rush fills a node at once. It gets no credit if many sessions of its
    provider have lately stayed idle, and then counts from its first segment on. A provider is a network of 16 bits, or
    of 32 with IPv6.
    """

    def __init__(self) -> None:
        self._providers: dict[str, str] = {}  # of all idle sessions, by name
        # When sessions began: those that are younger than `_START_S`, and those that count on credit.
        self._starting = OrderedDict[str, float]()
        self._credited = OrderedDict[str, float]()
        # Sessions that have stayed idle, less those that have played; by provider, and for all.
        self._debts = BoundedDict[str, DecayingSum](_PROVIDERS_MAX)

    def add(self, name: str, network: str, now: float) -> None:
        """Note a new session of a `client_network`."""
        self._expire(now)
        provider = self._providers[name] = wider_network(network, 2)
        self._starting[name] = now
        # While many providers are in debt together, each is suspect from its first idle session on.
        debt_max = 0.5 if self._debt(_ALL, now) > UNPROVEN_MAX else UNPROVEN_MAX
        if self._debt(provider, now) <= debt_max:
            self._credited[name] = now

    def on_media(self, name: str, now: float) -> None:
        """A session has requested media. If it was only slow to start, its provider's debt is taken back."""
        if provider := self._providers.get(name):
            self._add_debt(provider, -_START_WEIGHT if name in self._starting else -1.0, now)
            self.remove(name)

    def remove(self, name: str) -> None:
        """Forget a session, if it is known."""
        if self._providers.pop(name, None):
            self._starting.pop(name, None)
            self._credited.pop(name, None)

    def uncounted(self, now: float) -> int:
        """How many sessions are idle and have no credit, beyond the `UNPROVEN_MAX` that count in any case."""
        self._expire(now)
        return max(0, len(self._providers) - len(self._credited) - UNPROVEN_MAX)

    def _expire(self, now: float) -> None:
        while self._starting and next(iter(self._starting.values())) <= now - _START_S:
            name, _ = self._starting.popitem(last=False)
            self._add_debt(self._providers[name], 1.0, now)
        while self._credited and next(iter(self._credited.values())) <= now - _CREDIT_S:
            self._credited.popitem(last=False)

    def _debt(self, provider: str, now: float) -> float:
        debt = self._debts.get(provider)
        return debt.rate(now / _MEMORY_FACTOR) * RATE_TAU_S if debt else 0.0

    def _add_debt(self, provider: str, sessions: float, now: float) -> None:
        for key in (provider, _ALL):
            debt = self._debts.get(key) or DecayingSum()
            debt.add(sessions, now / _MEMORY_FACTOR)
            self._debts.put(key, debt)
