"""Tells workers which other viewers may have a response, and counts these viewers when a worker reports them."""

import itertools
import sys
import time
from collections import Counter
from collections.abc import Callable, Mapping

from edge.cache.base import NodeCache
from edge.http.body import Body
from edge.http.request import Client, Request
from edge.http.response import Lease, Response, Vary
from edge.nginx.workers.messages import Account, Sharing, Uses
from edge.public.session_start import BEGIN_SESSIONS
from edge.state.bounded import BoundedDict

# The time in which nginx stores a response. A worker forwards at most 20 equal requests a second.
MOMENT_S = 0.05
_HELD_MAX_S = 1.0
_GRANTS_MAX = 16_384
_FOR_OBJECT = Lease(vary=Vary.NOTHING)


class Grants:
    """The counters of the decisions that workers may use again.

    Args:
        cache: counts the uses of objects.
        edits: counts those of edited playlists, as `Editor.counts` does.
    """

    def __init__(self, cache: NodeCache, edits: Counter[str]) -> None:
        self._cache, self.edits = cache, edits
        self._numbers = itertools.count(1)
        self._counters = BoundedDict[int, tuple[Callable[[int], None], ...]](_GRANTS_MAX)

    def register(self, lease: Lease | None) -> None:
        """Replace the counters of a decision by a number, which a worker can get."""
        if lease and lease.counters:
            lease.number = next(self._numbers)
            self._counters.put(lease.number, lease.counters)
            lease.counters = ()

    def count(self, reported: Mapping[Account, Uses]) -> None:
        """Count the viewers who have shared responses in a worker."""
        totals, services = self._cache.counters, self._cache.services
        for account, uses in reported.items():
            viewers = uses.waited + uses.later
            for counter in self._counters.get(account.number, ()):
                counter(viewers)
            for name in account.edits:
                self.edits[name] += viewers
            if account.service is not None:
                for counters in (totals, services.counters.get(account.service, services.others)):
                    counters.requests += viewers
                    counters.hits += viewers if account.is_hit else uses.later
                    counters.served_bytes += uses.size_bytes


def sharing_of(request: Request, response: Response | None, name: str) -> Sharing:
    """What the viewer's worker may do with a response of the node `name`; None: nginx is to get no valid one."""
    sent = response or Response(502, {}, is_failure=True)
    lease = _lease_of(request, sent) if request.relay and request.relay.is_current else None
    sharing = _grant(request, sent, lease, name) if lease else Sharing()
    sharing.has_token, sharing.is_dropped = sent.has_token, response is None
    sharing.is_whole, sharing.refusal = not isinstance(sent.body, Body), sent.refusal
    return sharing


def _grant(request: Request, response: Response, lease: Lease, name: str) -> Sharing:
    stored, status = response.stored, response.headers.get("Cache-Status", "")
    for_s = min(lease.for_s, _HELD_MAX_S)
    if stored:
        is_playlist = stored.format is not None and response.status == 200
        for_s = max(MOMENT_S, min(for_s, stored.ttl_s(time.monotonic()))) if is_playlist else MOMENT_S
        for_s = for_s if stored.lifetime.fresh_s > 0 else 0.0
    if response.is_failure or response.headers.get("X-Accel-Expires", "0") != "0":
        for_s = min(for_s, MOMENT_S)
    is_hit = "fwd=" not in status.rpartition(",")[2]
    waited = status if is_hit or status.endswith("collapsed") else f"{status}; collapsed"
    is_fresh = stored is not None and "detail=" not in status and not is_hit
    is_variant = stored and (stored.varies or stored.digest or stored.key != request.key.text)
    return Sharing(
        account=Account(lease.number, request.key.service.name if stored else None, is_hit, lease.edits),
        vary=lease.vary | Vary.FIELDS if is_variant else lease.vary,
        viewers_max=int(min(lease.viewers_max, sys.maxsize)),
        for_s=for_s,
        starts_session=lease.starts_session,
        node_url=lease.node_url,
        retry_after_s=lease.retry_after_s,
        cache_status=(waited, f'"{name}"; hit' if is_fresh else status),
    )


def _lease_of(request: Request, response: Response) -> Lease | None:
    """Which other viewers may get the same response; None: nobody."""
    stored = response.stored
    if stored is None:
        return response.lease or (_FOR_OBJECT if response.is_failure and not request.forwarded else None)
    if stored.personal or request.client is not Client.FRONT:  # other requests still have their conditions
        return None
    begins_session = stored.status == 200 and stored.format in BEGIN_SESSIONS
    return response.lease if begins_session else _FOR_OBJECT
