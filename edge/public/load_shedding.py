"""The phase `shed`: which requests are refused while service is degraded."""

import math
import random
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.decide.admission import retry_after_s
from edge.decide.cdns import Need
from edge.decide.degradation import REFUSALS, RequestInfo, refusal_reason
from edge.http.keys import CacheKey, Kind, without_directives
from edge.http.request import Request
from edge.http.response import DEGRADED, Lease, Response, add_to, count, text_response
from edge.public.audience import Audience
from edge.public.cdns import CdnRedirects
from edge.public.sessions import Sessions
from edge.state.traffic import Traffic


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
        return None if self.audience.policy.admits_all else self._refuse_when_degraded(request)

    def _refuse_when_degraded(self, request: Request) -> Response | None:
        policy, capacity = self.audience.policy, self.audience.safe_load.capacity
        now, key, is_watching = time.monotonic(), request.key, self._sessions.is_watching(request)
        info = replace(
            request_info(key, self._live, is_cached=self._holds(key.target), is_watching=is_watching),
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


def request_info(key: CacheKey, live: LiveStreams, *, is_cached: bool, is_watching: bool) -> RequestInfo:
    """A request as it would be at a full node. If a policy allows that, it allows the request at any load."""
    return RequestInfo(
        playlist=key.kind is Kind.PLAYLIST,
        admitted=False,
        live=live.content(key.target) is Content.LIVE,
        cached=is_cached,
        # Whole folders count, because a viewer may have a newer playlist from another node.
        running=live.has_live_folder(key.path) or live.is_watched(key.path),
        watching=is_watching,
        load=math.inf,
    )
