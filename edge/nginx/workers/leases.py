"""Which responses get a `Lease`, and for how long."""

import time

from msgspec.structs import replace

from edge.http.request import Client, Request
from edge.http.response import Lease, Response, Vary
from edge.public.playlists.session_start import BEGIN_SESSIONS

# The time in which nginx stores a response. A worker forwards at most 20 equal requests a second.
MOMENT_S = 0.05
LEASE_MAX_S = 1.0
_FOR_ALL = Lease(vary=Vary.NOTHING)


def final_lease(request: Request, response: Response) -> Lease | None:
    """The lease of a response that is ready for nginx; None if no other viewer may get it."""
    if (lease := _lease_of(request, response)) is None:
        return None
    vary = lease.vary
    for_s = min(lease.for_s, LEASE_MAX_S)
    if stored := response.stored:
        is_playlist = stored.format is not None and response.status == 200
        for_s = max(MOMENT_S, min(for_s, stored.ttl_s(time.monotonic()))) if is_playlist else MOMENT_S
        if stored.lifetime.fresh_s <= 0:
            for_s = 0.0
        if stored.varies or stored.digest or stored.key != request.key.text:
            vary |= Vary.FIELDS
    if response.is_failure or response.headers.get("X-Accel-Expires", "0") != "0":
        for_s = min(for_s, MOMENT_S)
    return replace(lease, vary=vary, for_s=for_s)


def _lease_of(request: Request, response: Response) -> Lease | None:
    stored = response.stored
    if stored is None:
        return response.lease or (_FOR_ALL if response.is_failure and not request.forwarded else None)
    if stored.personal or request.client is not Client.FRONT:  # other requests still have their conditions
        return None
    begins_session = stored.status == 200 and stored.format in BEGIN_SESSIONS
    return response.lease if begins_session else _FOR_ALL
