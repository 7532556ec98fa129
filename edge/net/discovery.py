"""Resolves the names of the seeds regularly.

A headless Service resolves to the addresses of all pods, which change over time. If a name does not resolve, this is
logged once and counted, and tried again. `edge.kubernetes` can add addresses from another source.
"""

import asyncio
import logging
import random
import socket
from collections.abc import Callable
from dataclasses import dataclass

from edge.model import Address

log = logging.getLogger(__name__)

_ADDRESSES_MAX = 256
_LOOKUP_TIMEOUT_S = 5.0
_RETRY_S = 1.0  # first interval after a failure; it doubles up to the normal one
_ALONE_INTERVAL_S = 2.0  # if no other node is known, e.g. because pods that start together are not in DNS yet


@dataclass(eq=False, repr=False)
class Discovery:
    """Finds the addresses of the seeds."""

    seeds: list[Address]  # with host names or numeric addresses
    # Called with all addresses, sorted, after each round and each `set_listed`.
    on_addresses: Callable[[list[Address]], None]
    every_s: float = 60.0  # seconds between rounds (± 10 %) while all names resolve
    # Whether this node knows no other one; the interval is shorter then.
    is_alone: Callable[[], bool] = lambda: False

    def __post_init__(self) -> None:
        self._retry_s = _RETRY_S
        self._errors: dict[Address, str] = {}  # of seeds that do not resolve
        self._resolved: dict[Address, list[Address]] = {}  # by seed; the last successful result
        self._listed: list[Address] = []
        self.failures = 0

    async def run(self) -> None:
        """Resolve until cancelled."""
        while True:
            for seed in self.seeds:
                await self._lookup(seed)
            self._report()
            await asyncio.sleep(random.uniform(0.9, 1.1) * self._interval_s())

    def set_listed(self, addresses: list[Address]) -> None:
        """Replace the addresses from another source."""
        if addresses != self._listed:
            self._listed = addresses
            self._report()

    def addresses(self) -> list[Address]:
        """All addresses that are known now, sorted."""
        return sorted({*self._listed, *self.resolved(self.seeds)})[:_ADDRESSES_MAX]

    def resolved(self, seeds: list[Address]) -> list[Address]:
        """The addresses of some seeds."""
        return [address for seed in seeds for address in self._resolved.get(seed, ())]

    def unresolved(self) -> list[Address]:
        """The seeds of which no address is known."""
        return [seed for seed in self.seeds if seed not in self._resolved]

    def _report(self) -> None:
        self.on_addresses(self.addresses())

    def _interval_s(self) -> float:
        normal_s = min(_ALONE_INTERVAL_S, self.every_s) if self.is_alone() else self.every_s
        if not self._errors:
            self._retry_s = _RETRY_S
            return normal_s
        interval_s, self._retry_s = self._retry_s, min(self.every_s, 2 * self._retry_s)
        return min(interval_s, normal_s)

    async def _lookup(self, seed: Address) -> None:
        """Resolve one seed. If that fails, its previous addresses are kept: the name server may be unreachable."""
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(_LOOKUP_TIMEOUT_S):
                results = await loop.getaddrinfo(seed.host, seed.port, type=socket.SOCK_DGRAM)
        except (OSError, UnicodeError) as error:  # TimeoutError is an OSError
            self.failures += 1
            reason = str(error) or "timeout"
            if self._errors.get(seed) != reason:
                log.warning("seed %s cannot be resolved (%s); trying again", seed, reason)
                self._errors[seed] = reason
            return
        if self._errors.pop(seed, None):
            log.info("seed %s can be resolved again", seed)
        self._resolved[seed] = [Address(str(result[4][0]), seed.port) for result in results]
