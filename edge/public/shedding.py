"""The phase `shed`: which requests are refused while service is degraded."""

import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.decide.overload.admission import retry_after_s
from edge.decide.overload.policy import REFUSALS, RequestInfo, refusal_reason
from edge.decide.routing.cdns import Need
from edge.http.keys import Kind, without_directives
from edge.http.request import Request
from edge.http.response import DEGRADED, Lease, Response, add_to, count, text_response
from edge.public.admission import Sessions
from edge.public.routing.cdns import CdnRedirects


@dataclass(frozen=True, slots=True)
class LoadShedder:
    """Applies the degradation policy to viewers' requests."""

    sessions: Sessions
    live: LiveStreams
    holds: Callable[[str], bool]  # whether a cache of this node has a target
    cdns: CdnRedirects
    rng: random.Random  # spreads the retries of refused viewers over time

    def shed(self, request: Request) -> Response | None:
        """The response if a request is refused, or for playlists a redirect to another CDN."""
        overload = self.sessions.overload
        policy = overload.policy
        capacity = overload.judge.capacity_max.viewers
        key = request.key
        info = RequestInfo(
            playlist=key.kind is Kind.PLAYLIST,
            live=self.live.content(key.target) is Content.LIVE,
            cached=self.holds(key.target),
            running=self.live.is_running(key.path),
            watching=self.sessions.is_watching(request),
            admitted=overload.ladders.knows(without_directives(key.target)),
            load=overload.traffic.viewer_count(time.monotonic()) / capacity if capacity else 0.0,
        )
        if not (reason := refusal_reason(policy, info)):
            return None
        if info.playlist and (found := self.cdns.find(Need.OVERFLOW, request)):
            return found.redirect()
        headers = {
            "Retry-After": str(retry_after_s(policy.retry_after_s, self.rng)),
            "Cache-Status": f'"{overload.config.node.name}"; detail=degraded_{reason}',
        }
        response = text_response(503, f"{REFUSALS[reason]}\n", headers)
        response.refusal = DEGRADED
        response.lease = Lease(retry_after_s=policy.retry_after_s)
        count(response, partial(add_to, overload.shed, reason))
        return response
