"""The phase `shed`: which requests are refused while service is degraded."""

import random
import time
from collections.abc import Callable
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
from edge.public.overload.protection import Audience
from edge.public.routing.cdns import CdnRedirects
from edge.state.overload.traffic import Traffic


class LoadShedder:
    """Applies the degradation policy to viewers' requests.

    Args:
        name: of this node.
        rng: spreads the retries of refused viewers over time.
    """

    def __init__(
        self,
        name: str,
        rng: random.Random,
        *,
        audience: Audience,
        sessions: Sessions,
        live: LiveStreams,
        holds: Callable[[str], bool],  # whether a cache of this node has a target
        traffic: Traffic,
        cdns: CdnRedirects,
    ) -> None:
        self.audience = audience
        self._name = name
        self._rng = rng
        self._sessions = sessions
        self._live = live
        self._holds = holds
        self._traffic = traffic
        self._cdns = cdns
        self.refused = audience.shed

    def shed(self, request: Request) -> Response | None:
        """The response if a request is refused, or for playlists a redirect to another CDN."""
        policy = self.audience.policy
        capacity = self.audience.safe_load_max.capacity
        now = time.monotonic()
        key = request.key
        info = RequestInfo(
            playlist=key.kind is Kind.PLAYLIST,
            live=self._live.content(key.target) is Content.LIVE,
            cached=self._holds(key.target),
            running=self._live.is_running(key.path),
            watching=self._sessions.is_watching(request),
            admitted=self._sessions.ladders.knows(without_directives(key.target)),
            load=self._traffic.viewer_count(now) / capacity if capacity else 0.0,
        )
        if not (reason := refusal_reason(policy, info)):
            return None
        if info.playlist and (found := self._cdns.find(Need.OVERFLOW, request)):
            return text_response(302, "", found.headers)
        headers = {
            "Retry-After": str(retry_after_s(policy.retry_after_s, self._rng)),
            "Cache-Status": f'"{self._name}"; detail=degraded_{reason}',
        }
        response = text_response(503, f"{REFUSALS[reason]}\n", headers)
        response.refusal = DEGRADED
        if not (info.playlist and self._cdns.selector.states):
            response.lease = Lease(retry_after_s=policy.retry_after_s)
        count(response, partial(add_to, self.refused, reason))
        return response
