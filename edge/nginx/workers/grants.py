"""Tells workers which other viewers may have a response, and counts these viewers when a worker reports them."""

import itertools
import sys
import time
from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from edge.cache.cache import EdgeCache
from edge.config.services import Service
from edge.http.body import Body
from edge.http.request import Client, Request
from edge.http.response import Response, Reuse, Vary
from edge.nginx.protocol import SHARING
from edge.nginx.workers.messages import Sharing, Uses
from edge.playlists.parse import Format
from edge.public.front import Send
from edge.state.bounded import BoundedDict

# The time in which nginx stores a response. The main process answers at most 20 equal requests a second.
MOMENT_S = 0.05
_HELD_MAX_S = 1.0
_GRANTS_MAX = 16_384
_FOR_OBJECT = Reuse(vary=Vary.NOTHING)


class _Grant(NamedTuple):
    reuse: Reuse
    service: Service | None  # None: it is not an object
    is_hit: bool


class Grants:
    """The responses that workers may use again.

    Args:
        cache: counts their uses.
        name: of this node.
    """

    def __init__(self, cache: EdgeCache, name: str) -> None:
        self._cache, self._name = cache, name
        self._numbers = itertools.count(1)
        self._grants = BoundedDict[int, _Grant](_GRANTS_MAX)

    def sender(self, request: Request, send: Send, *, may_share: bool) -> Send:
        """`send` for a response to a worker."""

        async def send_with_sharing(response: Response | None) -> bool:
            sent = response or Response(502, {}, is_failure=True)
            reuse = _reuse_of(request, sent) if may_share else None
            sharing = self._grant(request, sent, reuse) if reuse else Sharing()
            sharing.has_token, sharing.is_dropped = sent.has_token, response is None
            sharing.is_whole = not isinstance(sent.body, Body)
            sent.headers[SHARING] = msgspec.json.encode(sharing).decode()
            return await send(sent)

        return send_with_sharing

    def count(self, reported: Mapping[int, Uses]) -> None:
        """Count the viewers who have got responses from a worker."""
        totals = self._cache.counters
        for number, uses in reported.items():
            if (grant := self._grants.get(number)) is None:
                continue
            viewers = uses.waited + uses.later
            for counter in grant.reuse.counters:
                counter(viewers)
            if grant.service:
                hits = viewers if grant.is_hit else uses.later
                for counters in (totals, self._cache.services.counters_of(grant.service)):
                    counters.requests += viewers
                    counters.hits += hits
                    counters.served_bytes += uses.size_bytes

    def _grant(self, request: Request, response: Response, reuse: Reuse) -> Sharing:
        stored, status = response.stored, response.headers.get("Cache-Status", "")
        for_s = min(reuse.for_s, _HELD_MAX_S)
        if stored:
            is_playlist = stored.format is not None and response.status == 200
            for_s = max(MOMENT_S, min(for_s, stored.ttl_s(time.monotonic()))) if is_playlist else MOMENT_S
            for_s = for_s if stored.lifetime.fresh_s > 0 else 0.0
        if response.is_failure or response.headers.get("X-Accel-Expires", "0") != "0":
            for_s = min(for_s, MOMENT_S)
        is_hit = "fwd=" not in status.rpartition(",")[2]
        number = next(self._numbers)
        self._grants.put(number, _Grant(reuse, request.key.service if stored else None, is_hit))
        waited = status if is_hit or status.endswith("collapsed") else f"{status}; collapsed"
        is_fresh = stored is not None and "detail=" not in status and not is_hit
        is_variant = stored and (stored.varies or stored.digest or stored.key != request.key.text)
        return Sharing(
            number=number,
            vary=reuse.vary | (Vary.FIELDS if is_variant else Vary.NOTHING),
            viewers_max=int(min(reuse.viewers_max, sys.maxsize)),
            for_s=for_s,
            starts_session=reuse.starts_session,
            node_url=reuse.node_url,
            retry_after_s=reuse.retry_after_s,
            is_live=self._cache.live.is_live(request.key),
            cache_status=(waited, f'"{self._name}"; hit' if is_fresh else status),
        )


def _reuse_of(request: Request, response: Response) -> Reuse | None:
    """Which other viewers may get the same response; None: nobody."""
    stored = response.stored
    if stored is None:
        return response.reuse or (_FOR_OBJECT if response.is_failure and not request.forwarded else None)
    if stored.personal or request.client is not Client.FRONT:  # other requests still have their conditions
        return None
    begins_session = stored.status == 200 and stored.format in (Format.MULTIVARIANT, Format.MPD)
    return response.reuse if begins_session else _FOR_OBJECT
