"""Which sources of fills work, as far as this node has seen: the origin, and other nodes.

Only a comparison tells that a source fails: another one delivered an object that it did not. If the origin is down for
everybody, all sources fail alike. Nodes then still ask the owner of an object, so that the origin gets few requests
when it returns.

The shield is a zone through which all other zones fetch from the origin. A held request is one that a source may delay
on purpose. To hedge is to ask a second source because the first is slow; the patience is the time until then.
"""

import random
from collections.abc import Iterable
from dataclasses import dataclass

from edge.config import OriginConfig
from edge.decide.origins.circuit_breaker import CircuitBreaker
from edge.decide.origins.link import RTT_MAX_S
from edge.state.token_bucket import TokenBucket

ORIGIN = ""  # name of the origin; the others are names of nodes
PATIENCE_MIN_S = 0.25
PATIENCE_MAX_S = 2.0
_PATIENCE_FIRST_S = 1.0  # while nothing has been measured
_SHIELD_PATIENCE_MIN_S = 0.5  # its misses take longer than its hits, which may be most of its answers
_HELD_TRIAL_AFTER_S = 10.0  # a held request takes longer to tell that the shield is still slow
_MISS_ROUND_TRIPS = 3.5  # to the origin, with a new connection and TLS
_HEDGES_BURST = 32.0
_SOURCES_MAX = 1024


@dataclass(slots=True)
class _Delay:
    """The time to an answer, smoothed as TCP does it (RFC 6298).

    The patience is the mean plus four deviations: 0.3 s for answers after 100 ms that vary by 50 ms.
    """

    mean_s: float | None = None
    deviation_s: float = 0.0

    @property
    def patience_s(self) -> float:
        if self.mean_s is None:
            return _PATIENCE_FIRST_S
        return min(PATIENCE_MAX_S, max(PATIENCE_MIN_S, self.mean_s + 4 * self.deviation_s))

    def add(self, took_s: float) -> None:
        if self.mean_s is None:
            self.mean_s = took_s
            self.deviation_s = took_s / 2
        else:
            self.deviation_s += (abs(self.mean_s - took_s) - self.deviation_s) / 4
            self.mean_s += (took_s - self.mean_s) / 8


@dataclass(eq=False, repr=False)
class ShieldHealth:
    """A circuit breaker for the whole shield zone, whose nodes share one link.

    It opens at the first slow answer. Finding out for each node that it is slow would use up the players' buffers.
    """

    config: OriginConfig  # for how long the shield is paused
    rng: random.Random  # for the jitter of pauses

    def __post_init__(self) -> None:
        self._breaker = CircuitBreaker()
        self._delay = _Delay()

    @property
    def patience_s(self) -> float:
        """How long to wait for the shield before the next source is asked as well."""
        return max(_SHIELD_PATIENCE_MIN_S, self._delay.patience_s)

    def admit(self, now: float, *, is_held: bool) -> bool:
        """Whether a request goes to the shield. After a pause one tries it, preferably one that is not held."""
        paused_until = self._breaker.paused_until
        is_early = is_held and paused_until is not None and now < paused_until + _HELD_TRIAL_AFTER_S
        if is_early or not self._breaker.may_try(now):
            return False
        self._breaker.on_request(now)
        return True

    def on_answer(self, took_s: float | None) -> None:
        """The shield answered after `took_s`; None if it may have held the request."""
        self._breaker.on_success()
        if took_s is not None:
            self._delay.add(took_s)

    def on_overtaken(self, now: float) -> None:
        """A source that was asked later has answered first."""
        self._breaker.on_abort()
        if self._breaker.may_try(now):
            self._breaker.pause(now, self.config, self.rng)


@dataclass(eq=False, repr=False)
class SourceHealth:
    """The circuit breaker of each source, and when a second source is asked."""

    config: OriginConfig  # when a source counts as failing, and for how long it is paused
    hedged_share: float  # share of the fills that may ask a second source because the first is slow
    rng: random.Random  # for the jitter of pauses

    def __post_init__(self) -> None:
        self._breakers: dict[str, CircuitBreaker] = {}  # of sources that failed since they last answered
        self._hedges = TokenBucket(0.0, _HEDGES_BURST, now=0.0)  # grows with each fill, and not with time
        self._delay = _Delay()
        self._origin_rtt_s: float | None = None  # the origin's fastest answer, at most `RTT_MAX_S`
        self.shield = ShieldHealth(self.config, self.rng)

    @property
    def patience_s(self) -> float:
        """How long to wait for a source before another one is asked as well. It allows for a miss at a far origin."""
        return max(self._delay.patience_s, _MISS_ROUND_TRIPS * (self._origin_rtt_s or 0.0))

    def may_hedge(self) -> bool:
        """Whether the budget allows to ask another source because the first is slow."""
        return self._hedges.take(0.0)

    def failing(self, now: float) -> frozenset[str]:
        """The sources that are passed over at the moment."""
        return frozenset(name for name, breaker in self._breakers.items() if not breaker.may_try(now))

    def on_request(self, source: str, now: float) -> None:
        """A source is asked. Report the result to one of the methods below."""
        if breaker := self._breakers.get(source):
            breaker.on_request(now)

    def on_answer(self, source: str, took_s: float, worse: Iterable[str], now: float) -> None:
        """Record an answer: close the source's circuit breaker, and add to the budget for hedging.

        The sources in `worse` were asked earlier, and have failed or not answered yet. Each of them gets a failure.
        """
        self._hedges.add(self.hedged_share)
        self._breakers.pop(source, None)
        self._delay.add(took_s)
        if source == ORIGIN:  # the many hits of near nodes must not make a far origin look slow
            self._origin_rtt_s = min(took_s, RTT_MAX_S if self._origin_rtt_s is None else self._origin_rtt_s)
        for name in worse:
            self._breaker(name).record_failure(now, self.config, self.rng)

    def on_unreachable(self, node: str, now: float) -> None:
        """Pause a node that takes no connection. That is its own fault, so no comparison is needed."""
        breaker = self._breaker(node)
        is_on_trial = breaker.trial_until > now
        if breaker.may_try(now) or is_on_trial:  # a running pause is not extended
            breaker.pause(now, self.config, self.rng)

    def on_no_result(self, source: str) -> None:
        """A request ended without telling whether the source works."""
        if breaker := self._breakers.get(source):
            breaker.on_abort()

    def _breaker(self, name: str) -> CircuitBreaker:
        if name not in self._breakers and len(self._breakers) >= _SOURCES_MAX:
            self._breakers.clear()
        return self._breakers.setdefault(name, CircuitBreaker())
