"""Monitors the origins, also those of services: sends health checks if `origin.check_path` is set, and reports changes.

`edge.decide.origins.choice` decides which origins are usable, from these checks and from failed fills.
"""

import asyncio
import math
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import aiohttp
from yarl import URL

from edge.cache.counters import CacheCounters
from edge.cache.upstream.bucket import ERROR_MAX_BYTES, object_name
from edge.cache.upstream.fetch import MISSING, UpstreamError
from edge.cache.upstream.origin import Origin, Origins
from edge.config import OriginConfig
from edge.config.origins import OriginServer
from edge.decide.origins.choice import OriginPool, OriginState
from edge.http_client import create_client
from edge.model import GossipEvent, UrgentEvent

REPORT_EVERY_S = 0.5
_CUT_OFF_S = 15  # after the last fill that shows it; longer than a segment
_JITTER = 0.1
_HEALTHY = range(200, 400)


@dataclass(eq=False, repr=False)
class OriginMonitor:
    """The origins of one node."""

    upstreams: Origins  # have the origins with their states
    config: OriginConfig  # of the health checks
    on_event: Callable[[GossipEvent], None]  # called when an origin goes up or down
    counters: CacheCounters
    zone: str

    def __post_init__(self) -> None:
        self._down: set[OriginState] = set()

    async def run(self) -> None:
        """Check and report until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._report())
            group.create_task(self._report_cut_off())
            group.create_task(self._check_all() if self.config.check_path else self._probe_untried())

    def status(self) -> list[dict[str, Any]]:
        """State and counters of each origin."""
        now = time.monotonic()
        return [
            self._origin_status(state, pool, now) | {"service": service}
            for state, (service, pool) in self.upstreams.states.items()
        ]

    async def _report(self) -> None:
        """Emit an event whenever an origin goes down or comes up."""
        while True:
            now = time.monotonic()
            origins = self.upstreams.states
            self._down.intersection_update(origins)
            for state, (_, pool) in origins.items():
                name = state.server.name
                is_up = pool.is_up(state)
                if is_up and state in self._down:
                    self._down.remove(state)
                    self.on_event(GossipEvent("origin", name, f"origin {name} is up", now))
                elif not is_up and state not in self._down:
                    self._down.add(state)
                    self.on_event(
                        UrgentEvent("origin", name, f"origin {name} is down: {_reason(state)}", now)
                    )
            await asyncio.sleep(REPORT_EVERY_S)

    async def _report_cut_off(self) -> None:
        """Fills that other zones answer first never fail, so no origin counts as down although none can be reached."""
        who = f"nodes in zone {self.zone}"
        counted = 0
        while True:
            await asyncio.sleep(REPORT_EVERY_S)
            if self.counters.cut_off_fills > counted:
                text = f"{who} get nothing from the origins; they fetch through other zones"
                self.on_event(UrgentEvent("cut-off", self.zone, text, time.monotonic()))
                while self.counters.cut_off_fills > counted:
                    counted = self.counters.cut_off_fills
                    await asyncio.sleep(_CUT_OFF_S)
                text = f"{who} no longer need other zones, last used {_CUT_OFF_S} s ago"
                self.on_event(GossipEvent("cut-off", self.zone, text, time.monotonic()))

    async def _probe_untried(self) -> None:
        """Probe paused origins that get no fills. Without health checks, they would count as down for ever."""
        while True:
            await asyncio.sleep(REPORT_EVERY_S)
            for state, (service, _) in self.upstreams.states.items():
                if state.is_untried(time.monotonic()):
                    self.upstreams.by_service[service].probe_if_due(state)

    async def _check_all(self) -> None:
        """Keep one task of health checks running for each origin."""
        timeout = aiohttp.ClientTimeout(total=self.config.check_timeout_s)
        # A new connection for each check: an open one may lead to a server that has left this address.
        connector = aiohttp.TCPConnector(force_close=True)
        async with (
            create_client(timeout=timeout, connector=connector) as http,
            asyncio.TaskGroup() as group,
        ):
            checks: dict[OriginState, asyncio.Task[None]] = {}
            while True:  # services come and go
                origins = self.upstreams.states
                for state in [origin for origin in checks if origin not in origins]:
                    checks.pop(state).cancel()
                for state, (service, pool) in origins.items():
                    if state not in checks:
                        checks[state] = group.create_task(self._check(http, state, service, pool))
                await asyncio.sleep(REPORT_EVERY_S)

    async def _check(
        self, http: aiohttp.ClientSession, state: OriginState, service: str, pool: OriginPool
    ) -> None:
        """Send health checks to one origin until cancelled, and report each result to its pool."""
        while True:
            # The service may just have been removed. "" names the origins that belong to no service.
            origin = self.upstreams.by_service.get(service) or self.upstreams.by_service[""]
            try:
                is_healthy = await self._is_healthy(http, origin, state.server)
            except aiohttp.ClientError, TimeoutError, UpstreamError:
                is_healthy = False
            pool.on_check(state, is_healthy, time.monotonic())
            await asyncio.sleep(self.config.check_s * random.uniform(1 - _JITTER, 1 + _JITTER))

    async def _is_healthy(self, http: aiohttp.ClientSession, origin: Origin, server: OriginServer) -> bool:
        """Send one check. An object store (bucket) has no health page, so it passes if it accepts the credentials.

        Only the body of its error tells a missing object from refused credentials.
        """
        path = self.config.check_path
        bucket = origin.bucket_at(server)
        url = URL(server.url + path, encoded=True)
        headers = {"User-Agent": "edge", **origin.fields}
        if bucket:
            url, headers = bucket.request(object_name(path) or "healthz", headers)
        tls_name = origin.tls.name if url.scheme == "https" else None
        async with http.get(
            url, allow_redirects=False, headers=headers, server_hostname=tls_name
        ) as response:
            if bucket is None:
                return response.status in _HEALTHY
            try:
                body = await response.content.readexactly(ERROR_MAX_BYTES)
            except asyncio.IncompleteReadError as shorter:
                body = shorter.partial
            bucket.check(response.status, body)  # raises `UpstreamError` for a refusal
            return response.status in _HEALTHY or response.status in MISSING

    def _origin_status(self, state: OriginState, pool: OriginPool, now: float) -> dict[str, Any]:
        """One entry of `status`. `last_failure_s` is the time since the last failure."""
        is_up = pool.is_up(state)
        retry_in_s = None if state.paused_until is None else round(max(0.0, state.paused_until - now), 1)
        return {
            "url": state.server.name,
            "priority": state.server.priority,
            "weight": state.server.weight,
            "up": is_up,
            "reason": "" if is_up else _reason(state),
            "retry_in_s": retry_in_s,
            "requests": state.requests,
            "failures": sum(state.failures_by_reason.values()),
            "checks": state.checks,
            "checks_failed": state.checks_failed,
            "error_ratio": round(state.error_ratio, 3),
            "latency_ms": None if state.latency_s is None else round(1000 * state.latency_s, 1),
            "last_failure_s": None if state.last_failure == -math.inf else round(now - state.last_failure, 1),
        }


def _reason(state: OriginState) -> str:
    """Why an origin is down."""
    reasons = []
    if state.paused_until is not None:
        reasons.append(f"{state.failures_in_row} fills failed in a row, last by {state.last_reason}")
    if state.check_failures_in_row:
        reasons.append(f"{state.check_failures_in_row} checks failed in a row")
    return ", ".join(reasons)
