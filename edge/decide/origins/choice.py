"""Chooses the origin for each fill, and stops using origins that fail.

Of the origins with the lowest priority number that has a usable one, weighted rendezvous hashing chooses by path. So
all nodes request a path from the same origin, and its cache is used well. All objects of a live stream come from one
origin, which `edge.decide.origins.playlist_watch` chooses.

A fill is a request of the cache for an object that it lacks. A drained origin has weight 0, and is avoided.

Each origin has a circuit breaker. A viewer can make requests fail by their URL, and one stream may be off air. So it
opens only if no connection is possible, or if a probe fails too: the node's own requests for paths that have worked.

With health checks configured, an origin that fails them is not used, and a paused one is tried by a check instead of a
viewer's request. If no origin is usable, the one whose last failure is oldest is used, so that they take turns and a
recovery is noticed.
"""

import math
import random
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from edge.config.origins import OriginConfig, OriginServer
from edge.decide.origins.circuit_breaker import CircuitBreaker
from edge.decide.rendezvous import score

_PROBE_EVERY_S = 5.0  # while fills fail, but probes succeed
_UNTRIED_S = 5.0
_PROBED_MAX = 3  # streams
_MEAN_SHARE = 0.1  # of the latest value in moving means


class Health(NamedTuple):
    """The circuit breaker of an origin, for other processes of the node."""

    last_success: float
    failing_since: float  # the first of the failures in a row
    failures_in_row: int
    pauses_in_row: int
    paused_until: float | None
    good_paths: dict[str, str]


@dataclass(slots=True, eq=False)
class OriginState(CircuitBreaker):
    """Health and counters of one origin. Its circuit breaker counts fills."""

    server: OriginServer = field(kw_only=True)
    check_failures_in_row: int = 0
    last_failure: float = -math.inf
    last_success: float = -math.inf
    failing_since: float = -math.inf
    last_reason: str = ""
    # Stream → the last path that it has served, for probes
    good_paths: dict[str, str] = field(default_factory=dict)
    probe_at: float = -math.inf  # the earliest time for the next probe
    requests: int = 0
    checks: int = 0
    checks_failed: int = 0
    failures_by_reason: dict[str, int] = field(default_factory=dict)
    error_ratio: float = 0.0  # of the latest requests, a moving mean
    latency_s: float | None = None  # until a response begins, a moving mean
    has_news: bool = False  # its health or `good_paths` have changed since `take_report`

    @property
    def is_drained(self) -> bool:
        """Whether it gets no requests as long as there is another one."""
        return self.server.weight == 0

    def is_untried(self, now: float) -> bool:
        """Whether no fill has tried it since its pause ended a while ago, as with a backup that is not needed."""
        return self.paused_until is not None and not self.is_drained and self.may_try(now - _UNTRIED_S)

    def on_response(self, delay_s: float) -> None:
        """A response to a fill has begun after `delay_s`."""
        mean_s = delay_s if self.latency_s is None else self.latency_s
        self.latency_s = mean_s + _MEAN_SHARE * (delay_s - mean_s)

    def add_good_paths(self, paths: dict[str, str]) -> None:
        """Remember paths that the origin has served, by stream. Only those of the latest streams are kept."""
        earlier = [pair for pair in self.good_paths.items() if pair[0] not in paths]
        self.good_paths = dict([*earlier, *paths.items()][-_PROBED_MAX:])

    def take_report(self) -> OriginState | None:
        """A copy, if the origin was used since the last call. The counts of requests begin again at 0."""
        if not (self.has_news or self.requests):
            return None
        report = replace(self)
        self.has_news = False
        self.requests = 0
        self.failures_by_reason = {}
        return report

    def add_report(self, report: OriginState) -> None:
        """Add the result of another process's `take_report`: its counts, and what it has learned about the health."""
        self.requests += report.requests
        for reason, count in report.failures_by_reason.items():
            self.failures_by_reason[reason] = self.failures_by_reason.get(reason, 0) + count
        if not report.has_news:
            return
        has_fill_ended = max(report.last_success, report.last_failure) > -math.inf
        if has_fill_ended:
            self.error_ratio = report.error_ratio
            self.latency_s = report.latency_s
        if report.last_failure > self.last_failure:
            self.last_failure = report.last_failure
            self.last_reason = report.last_reason
        self.merge(report.health)

    @property
    def health(self) -> Health:
        """For `merge`."""
        return Health(
            self.last_success,
            self.failing_since,
            self.failures_in_row,
            self.pauses_in_row,
            self.paused_until,
            self.good_paths,
        )

    def merge(self, other: Health) -> None:
        """Combine this circuit breaker with that of the same origin in another process of the node.

        A success there that is newer than the first failure here closes the breaker. Failures there are taken over if
        they began after the last success, and have led to a later end of the pause, or are more.
        """
        if other.last_success > max(self.last_success, self.failing_since):
            self.on_success()
        self.add_good_paths(other.good_paths)
        self.last_success = max(self.last_success, other.last_success)
        own_severity = (self.paused_until or 0, self.failures_in_row)
        other_severity = (other.paused_until or 0, other.failures_in_row)
        if other_severity > own_severity and other.failing_since > self.last_success:
            self.failing_since = other.failing_since
            self.failures_in_row = other.failures_in_row
            self.pauses_in_row = other.pauses_in_row
            self.paused_until = other.paused_until


class OriginPool:
    """The origins of a service, at least one. `config` says when one counts as failing, and how long it is paused."""

    def __init__(self, servers: Sequence[OriginServer], config: OriginConfig, rng: random.Random) -> None:
        self._config = config
        self._rng = rng
        self.states = tuple(OriginState(server=server) for server in servers)

    def set_servers(self, servers: Sequence[OriginServer], known: Sequence[OriginState]) -> None:
        """Use these servers from now on. They keep the health and the counters that they have in `known`."""
        by_url = {state.server.url: state for state in known}
        self.states = tuple(_state_of(server, by_url.get(server.url)) for server in servers)

    def is_up(self, state: OriginState) -> bool:
        """Whether an origin is healthy; False until the trial after a pause has succeeded."""
        return state.paused_until is None and self.passes_checks(state)

    def choose(
        self, path: str, now: float, tried: Sequence[OriginState] = (), wanted: str = ""
    ) -> OriginState:
        """Choose the origin for a request. The one named `wanted` comes first, if it is usable.

        `tried` has those that have failed in this fill, in order. They are used again only if no other is usable.
        """
        if len(self.states) == 1:
            return self.states[0]
        if usable := [state for state in self.states if state not in tried and self.is_usable(state, now)]:
            return min(usable, key=lambda state: (state.server.name != wanted, *self._rank(path, state)))
        # No other origin is usable. Repeat the request at a healthy one, or else let the failing ones take turns.
        if tried and self.is_up(tried[-1]):
            return tried[-1]
        return min(
            self.states, key=lambda state: (state.is_drained, state.last_failure, *self._rank(path, state))
        )

    def ranked(self, path: str) -> list[str]:
        """The names of the origins that are not drained, or else of all, in their order for a path."""
        states = [state for state in self.states if not state.is_drained] or self.states
        if len(states) > 1:
            states = sorted(states, key=lambda state: self._rank(path, state))
        return [state.server.name for state in states]

    def named(self, name: str) -> OriginState | None:
        """The origin with a name."""
        for state in self.states:
            if state.server.name == name:
                return state
        return None

    def has_alternative(self, tried: Sequence[OriginState], now: float) -> bool:
        """Whether an origin that is not in `tried` is usable."""
        return any(state not in tried and self.is_usable(state, now) for state in self.states)

    def on_request(self, state: OriginState, now: float) -> None:
        """A fill sends a request. Report its result to `on_success`, `on_failure` or `OriginState.on_abort`."""
        state.requests += 1
        state.on_request(now)

    def on_success(self, state: OriginState, now: float) -> None:
        """The origin answered a fill."""
        state.error_ratio -= _MEAN_SHARE * state.error_ratio
        state.has_news = True
        state.last_success = now
        state.on_success()

    def on_failure(self, state: OriginState, reason: str, now: float, *, is_confirmed: bool = True) -> None:
        """Record a failed request. A confirmed failure is the origin's fault, and may pause it.

        An unconfirmed one may be due to the URL that a viewer has chosen. It is only counted, and the caller then asks
        `begin_probe` whether to test the origin.
        """
        state.failures_by_reason[reason] = state.failures_by_reason.get(reason, 0) + 1
        state.last_failure = now
        state.last_reason = reason
        state.error_ratio += _MEAN_SHARE * (1 - state.error_ratio)
        state.has_news = True
        if not state.failures_in_row:
            state.failing_since = now
        if is_confirmed:
            state.record_failure(now, self._config, self._rng)
        else:
            state.failures_in_row += 1

    def on_delivered(self, name: str, stream: str, path: str) -> None:
        """An object of an origin has arrived, perhaps through another node. Probes may ask for it."""
        if state := self.named(name):
            state.has_news |= stream not in state.good_paths
            state.add_good_paths({stream: path})

    def is_suspect(self, state: OriginState) -> bool:
        """Whether enough requests have failed in a row for a pause."""
        return state.failures_in_row >= self._config.failures

    def begin_probe(self, state: OriginState, now: float) -> bool:
        """Whether to probe an origin whose requests keep failing. If so, the next probe waits for `_PROBE_EVERY_S`."""
        due_at = max(state.probe_at, state.paused_until or -math.inf)
        if not self.is_suspect(state) or now < due_at:
            return False
        state.probe_at = now + _PROBE_EVERY_S
        return True

    def probe_paths(self, state: OriginState) -> list[str]:
        """Paths that an origin has served, or else another one has."""
        for candidate in (state, *self.states):
            if candidate.good_paths:
                return list(candidate.good_paths.values())
        return []

    def on_failed_probe(self, state: OriginState, now: float) -> None:
        """All requests of a probe have failed. Pause the origin, unless it is paused or a fill has succeeded since."""
        is_paused = state.paused_until is not None and now < state.paused_until
        if self.is_suspect(state) and not is_paused:
            state.has_news = True
            state.pause(now, self._config, self._rng)
        state.probe_at = now
        state.on_abort()

    @property
    def is_down(self) -> bool:
        """Whether no origin works."""
        return not any(self.is_up(state) for state in self.states if not state.is_drained)

    def on_check(self, state: OriginState, passed: bool, now: float) -> None:
        """A health check ended.

        A passed check ends a pause that has expired. The next pause is still longer, until a fill succeeds.
        """
        state.checks += 1
        state.checks_failed += not passed
        state.check_failures_in_row = 0 if passed else state.check_failures_in_row + 1
        if passed and state.paused_until is not None and now >= state.paused_until:
            state.failures_in_row = 0
            state.resume()

    def is_usable(self, state: OriginState, now: float) -> bool:
        """Whether an origin may get a request although there is another one."""
        if state.is_drained:
            return False
        if state.paused_until is None:
            return self.passes_checks(state)
        # With health checks, a check ends the pause, and no viewer's request is risked.
        return state.may_try(now) and not self._config.check_path

    def passes_checks(self, state: OriginState) -> bool:
        """Whether the health checks of an origin, if there are any, allow to use it."""
        return state.check_failures_in_row < self._config.failures

    def _rank(self, path: str, state: OriginState) -> tuple[int, float, str]:
        server = state.server
        return (server.priority, -score(path, server.name, max(1, server.weight)), server.name)


def _state_of(server: OriginServer, known: OriginState | None) -> OriginState:
    """The state of a server. It is copied if the priority or weight differs, since another pool may use `known`."""
    if known is None:
        return OriginState(server=server)
    if known.server == server:
        return known
    return replace(known, server=server, failures_by_reason=dict(known.failures_by_reason))
