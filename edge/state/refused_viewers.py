"""The viewers that were refused lately. Each counts once, however often they try."""

from collections import Counter, OrderedDict
from typing import NamedTuple

REFUSED_FOR_S = 30.0
REFUSED_MAX = 1 << 16
PER_ADDRESS_MAX = 256  # one client can invent any number of sessions


class _Refusal(NamedTuple):
    at: float
    reason: str
    address: str


class RefusedViewers:
    """Distinct viewers that were refused in the last `REFUSED_FOR_S`, and not served since."""

    def __init__(self) -> None:
        self._last = OrderedDict[str, _Refusal]()  # by viewer, the oldest first
        self._by_address = Counter[str]()
        self._by_reason = Counter[str]()
        self.overflowed = 0  # refusals beyond one of the limits

    def add(self, viewer: str, address: str, reason: str, now: float) -> None:
        """Note a refusal."""
        self.remove(viewer)
        if len(self._last) >= REFUSED_MAX or self._by_address[address] >= PER_ADDRESS_MAX:
            self.overflowed += 1
            return
        self._last[viewer] = _Refusal(now, reason, address)
        self._by_address[address] += 1
        self._by_reason[reason] += 1

    def remove(self, viewer: str) -> None:
        """Forget a viewer, if it is known."""
        if viewer in self._last:
            _, reason, address = self._last.pop(viewer)
            self._by_reason[reason] -= 1
            self._by_address[address] -= 1
            if not self._by_address[address]:
                del self._by_address[address]

    def by_reason(self, now: float) -> Counter[str]:
        """How many there are, by the reason of their last refusal."""
        while self._last and self._last[oldest := next(iter(self._last))].at <= now - REFUSED_FOR_S:
            self.remove(oldest)
        return +self._by_reason
