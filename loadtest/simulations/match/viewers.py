"""Numbers of viewers by node, zone and language; those who look for a node; and those who were refused.

No decision here depends on provider or bitrate, so fixed shares of them hold for any number of viewers.
"""

import math
from dataclasses import dataclass

import numpy as np

from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.fleet import Floats
from loadtest.simulations.match.population import Population

_RETRY_S = 5.0  # mean time until a refused viewer tries again (`Retry-After` at level 3)


@dataclass(slots=True)
class Flow:
    """What happened to viewers in one second."""

    arrived: float = 0.0  # for the first time
    left: float = 0.0
    moved: float = 0.0  # had to look for another node
    refused: float = 0.0  # for the first time
    retried: float = 0.0  # after they were refused
    cut_off: float = 0.0  # found no node, although one had capacity
    unserved: float = 0.0  # had a node, and found no other one
    to_dead: float = 0.0  # were sent to a node that could not answer
    clipped: float = 0.0  # were sent to a node that was at its limit
    deferred: float = 0.0  # must wait because the simulation routes only so many in a second


class Viewers:
    """All viewers of a run; arrays are by zone and language, and `watching` by node first."""

    def __init__(self, audience: Audience, nodes: int, rng: np.random.Generator) -> None:
        self._audience = audience
        self._rng = rng
        self.population = Population(audience)
        self._shares = self.population.shares
        shape = self._shares.shape
        self.watching = np.zeros((nodes, *shape))
        self.new = np.zeros(shape)  # look for their first node
        self.never_refused = np.zeros(shape)  # among the new ones
        self.displaced = np.zeros(shape)  # had a node, and look for another
        self.refused = np.zeros(shape)  # will try again
        self.at_cdn = np.zeros(shape)  # watch at the overflow CDN

    @property
    def streams(self) -> Floats:
        """Viewers of each node."""
        total: Floats = self.watching.sum(axis=(1, 2))
        return total

    def update(self, wanted: float, flow: Flow) -> None:
        """Let a second pass: some leave and others arrive, so that there are `wanted` viewers in all."""
        before = float(self.watching.sum())
        self.watching *= math.exp(-1 / self._audience.session_s)
        self.at_cdn *= math.exp(-1 / self._audience.session_s)
        retry = self.refused * (1 - math.exp(-1 / _RETRY_S))
        self.refused = (self.refused - retry) * math.exp(-1 / self._audience.patience_s)
        target = wanted * self._shares
        waiting = self.new + self.displaced + self.refused + retry
        missing = target - (self.watching.sum(axis=0) + self.at_cdn + waiting)
        arrive = self._rng.poisson(np.maximum(missing, 0.0)).astype(np.float64)
        if (missing < 0).any():
            self._shrink(missing, target)
        self.new += arrive + retry
        self.never_refused += arrive
        flow.arrived += float(arrive.sum())
        flow.retried += float(retry.sum())
        flow.left += max(0.0, before - float(self.watching.sum()))

    def displace(self, shares: Floats, flow: Flow) -> None:
        """Let viewers look for another node: these shares, by node and zone of the viewers."""
        if not shares.any():
            return
        displaced = self.watching * shares[:, :, None]
        self.watching -= displaced
        self.displaced += displaced.sum(axis=0)
        flow.moved += float(displaced.sum())

    def jump(self, wanted: float) -> Floats:
        """Continue after a pause of the simulation: no viewer waits, and at most `wanted` have a node.

        Returns how many are missing then, by zone and language.
        """
        current, target = self.watching.sum(axis=0) + self.at_cdn, wanted * self._shares
        factor = np.minimum(1.0, np.divide(target, current, out=np.ones_like(target), where=current > 0))
        self.watching *= factor
        self.at_cdn *= factor
        for waiting in (self.new, self.never_refused, self.displaced, self.refused):
            waiting[:] = 0
        missing: Floats = np.maximum(0.0, target - self.watching.sum(axis=0) - self.at_cdn)
        return missing

    def _shrink(self, missing: Floats, target: Floats) -> None:
        """More leave than usual, in equal shares whether they have a node or not."""
        current = target - missing
        factor = np.where(
            missing < 0, np.divide(target, current, out=np.ones_like(current), where=current > 0), 1.0
        )
        self.watching *= factor
        for waiting in (self.new, self.never_refused, self.displaced, self.refused, self.at_cdn):
            np.multiply(waiting, factor, out=waiting)
