"""Load shedding: which requests the public port refuses while service is degraded, and the bitrate it suggests."""

import random
import time
from collections.abc import Callable

from aiohttp import web

from edge.cache.cache import EdgeCache
from edge.cache.http import viewer_of
from edge.cache.keys import object_target, without_directives
from edge.cache.lifetime import Kind, kind_of
from edge.cache.playlists.live_windows import Content
from edge.cache.playlists.multivariant import VariantIndex
from edge.cache.respond import CORS
from edge.decide.admission import retry_after_s
from edge.decide.cdns import Need
from edge.decide.degradation import REFUSALS, DegradationPolicy, RequestInfo, refusal_reason
from edge.public.cdns import CdnRedirects
from edge.state.traffic import Traffic


class LoadShedder:
    """Applies the degradation policy to viewers' requests.

    Args:
        name: of this node.
        capacity: viewers that this node can serve.
        cache: knows which objects are stored, and which are live.
        traffic: knows the current viewers.
        rng: spreads the retries of refused viewers over time.
    """

    def __init__(
        self,
        name: str,
        capacity: int,
        cache: EdgeCache,
        traffic: Traffic,
        rng: random.Random | None = None,
    ) -> None:
        self._name = name
        self._rng = rng or random.Random()
        self._cache = cache
        self._traffic = traffic
        self.capacity = capacity  # lowered to the safe load while the node runs
        self.holds: Callable[[str], bool] = cache.holds  # replaced by the backend's, which adds nginx
        self.policy = DegradationPolicy()
        self.cdns: CdnRedirects | None = None
        self.quality_kbps: int | None = None  # bitrate cap for this node's zone
        self.ladders = VariantIndex()  # admission of their viewers is decided with the multivariant playlist
        self.refused = dict.fromkeys(REFUSALS, 0)

    def refusal(self, request: web.BaseRequest, path: str) -> web.Response | None:
        """A 503 response if the request is refused; for playlists a redirect to another CDN, if there is one."""
        policy = self.policy
        if policy.admits_all or request.method not in ("GET", "HEAD"):
            return None
        now, target = time.monotonic(), object_target(path, request.rel_url.raw_query_string)
        info = RequestInfo(
            playlist=kind_of(path) is Kind.PLAYLIST,
            admitted=self.ladders.knows(without_directives(target)),
            live=self._cache.content(target) is Content.LIVE,
            cached=self.holds(target),
            running=policy.cached_only and self._cache.is_in_running_stream(path),
            watching=self._traffic.is_watching(viewer_of(request), now),
            load=self._traffic.viewer_count(now) / self.capacity if self.capacity else 0.0,
        )
        if not (reason := refusal_reason(policy, info)):
            return None
        if info.playlist and self.cdns:
            found = self.cdns.find(
                Need.OVERFLOW, request, f"{path}?{request.rel_url.raw_query_string}", viewer_of(request)
            )
            if found:
                return web.Response(status=302, headers=CORS | found.headers)
        self.refused[reason] += 1
        headers = {
            **CORS,
            "Retry-After": str(retry_after_s(policy.retry_after_s, self._rng)),
            "Cache-Control": "no-store",
            "Cache-Status": f'"{self._name}"; detail=degraded_{reason}',
        }
        return web.Response(status=503, text=f"{REFUSALS[reason]}\n", headers=headers)

    def add_bitrate_hint(self, response: web.StreamResponse) -> None:
        """Ask the player to stay below the bitrate cap, if there is one (CTA-5006, key `mb`, kbit/s)."""
        policy_kbps, zone_kbps = self.policy.cap_kbps, self.quality_kbps
        if policy_kbps is None and zone_kbps is None:
            return
        cap_kbps = min(kbps for kbps in (policy_kbps, zone_kbps) if kbps is not None)
        response.headers["CMSD-Dynamic"] = f'"{self._name}";mb={cap_kbps}'
