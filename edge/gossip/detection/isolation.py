"""Notices that the region of this node is cut off from all others, in a large cluster (`edge.gossip.regions`).

Probes find out about one member at a time, which takes long with thousands of them in other regions. But a node hears
from other regions several times a second, so it is unusual that all of them are silent at once. It then pings some of
their members, itself and through members of its own region. The region is cut off if none answers.
"""

import math
from collections.abc import Callable

from edge.gossip.core import Core
from edge.model import PRESENT, Member
from edge.wire.messages import Ping, PingReq, encode

_SILENT_PERIODS = 2  # of probes, in which about five datagrams are expected
_ROUND_S = 0.2
_ROUNDS = 3  # without an answer, after which the region is cut off; as many with one end that
_PINGS = 8  # in a round
_INDIRECT_PINGS = 3  # in a round
_IDLE_S = 1.0  # between two looks at the size of the cluster while it is not large


class RegionIsolation:
    """Watches whether this node hears from other regions. Calls `on_change` with the time when `is_cut_off` changes."""

    def __init__(self, core: Core, on_change: Callable[[float], None], now: float) -> None:
        self._core = core
        self._on_change = on_change
        self._silent_rounds = 0
        self._checked_at = now
        self.is_cut_off = False
        self.changed_at = -math.inf
        core.timers.at(now + _IDLE_S, self._check)

    def _check(self, now: float) -> None:
        core = self._core
        regions = self._core.regions
        if not regions.are_summed:
            regions.heard_at = now
            self._silent_rounds = 0
        elif regions.heard_at >= self._checked_at:
            self._silent_rounds = max(0, self._silent_rounds - 1)
        elif now - regions.heard_at >= self._silence_s(now):
            self._silent_rounds = min(_ROUNDS, self._silent_rounds + 1)
        self._checked_at = now
        if self._silent_rounds in (0, _ROUNDS) and self.is_cut_off != bool(self._silent_rounds):
            self.is_cut_off = bool(self._silent_rounds)
            self.changed_at = now
            self._on_change(now)
        if 0 < self._silent_rounds < _ROUNDS:
            self._ping_others()
        core.timers.at(now + (core.jitter(_ROUND_S) if regions.are_summed else _IDLE_S), self._check)

    def _silence_s(self, now: float) -> float:
        """Return the silence from which this node pings members of other regions."""
        members = self._core.members
        others = max(1, len(members) - self._core.regions.near)
        return _SILENT_PERIODS * self._core.intervals(now).probe_period_s * len(members) / others

    def _ping_others(self) -> None:
        core = self._core
        near = list[Member]()
        far = list[Member]()
        for member in core.others(*PRESENT):
            (near if member.region == core.me.region else far).append(member)
        for member in core.rng.sample(far, min(_PINGS, len(far))):
            core.outbox.send(member.address, encode(Ping(0, core.name, member.name)))
        count = min(_INDIRECT_PINGS, len(near), len(far))
        for helper, member in zip(core.rng.sample(near, count), core.rng.sample(far, count), strict=True):
            request = PingReq(0, core.name, member.name, member.address.host, member.address.port)
            core.outbox.send(helper.address, encode(request))
