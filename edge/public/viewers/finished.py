"""The record of a viewer's request and its response. Counts and the access log follow from it with both backends.

The main process creates it from its own response, and a worker from a line of nginx's log.
"""

import time
from collections.abc import Mapping

from msgspec import Struct

from edge.http.cmcd import FIELDS
from edge.http.keys import Kind
from edge.http.request import Request, client_name
from edge.http.response import Response
from edge.state.orders.revocations import Holder

# The viewer was redirected or refused. 444 is nginx's status for a connection that it has closed.
_NOT_SERVED = frozenset({302, 307, 400, 403, 414, 444, 503})
_SERVER_ERRORS_FROM = 500
_MEDIA_SENT = frozenset({200, 206})
_NO_HOLDER = Holder()


class Finished(Struct, gc=False):
    """One request. Create it by position, because this happens for each hit."""

    method: str
    path: str  # inside the cluster, without marks
    target: str  # the key of the object
    kind: Kind
    service: str  # its name; empty if there is none
    is_routed: bool  # it came to /v1/route/<path>
    address: str  # of the viewer
    user_agent: str
    session: str  # of CMCD
    token_id: str
    subscriber_id: str
    status: int
    cache_status: str  # the field of the response
    size_bytes: int  # of the body, as far as it was sent
    cmcd: str = ""  # the raw argument of the query
    headers: Mapping[str, str] = {}  # at least those of CMCD
    byte_range: str = ""  # the Range field
    key_reference: str = ""  # see `TokenUse.record`
    began_s: float = 0.0  # exact times, by any one clock
    ended_s: float = 0.0

    @classmethod
    def of(cls, request: Request, response: Response, size_bytes: int) -> Finished:
        """That of a request which this process answers."""
        key = request.key
        holder = response.holder or _NO_HOLDER
        return cls(
            request.method, request.path, key.target, key.kind, key.service.name, request.is_routed,
            request.address, request.user_agent, request.session,
            holder.token_id, holder.subscriber_id,
            response.status, response.headers.get("Cache-Status", ""), size_bytes, request.cmcd, request.headers,
            request.headers.get("Range", ""), response.key_reference, request.received_at, time.monotonic(),
        )  # fmt: skip

    @property
    def is_served(self) -> bool:
        """Whether it counts as load of this node, if it was a request for an object."""
        return self.status not in _NOT_SERVED

    @property
    def is_whole(self) -> bool:
        """Whether a whole object was sent. ffmpeg and VLC request it as a range. nginx may not log the method."""
        is_complete = self.status == 200 or (self.status == 206 and self.byte_range == "bytes=0-")
        return is_complete and (self.size_bytes > 0 or self.method == "GET")

    @property
    def viewer(self) -> str:
        """The name that tells viewers apart."""
        return self.session or client_name(self.address, self.user_agent)

    @property
    def is_guest(self) -> bool:
        """Whether the viewer gets only its playlists here. It counts at the node that sends its media."""
        return self.is_routed and self.kind is Kind.PLAYLIST

    @property
    def segment(self) -> str | None:
        """The target, if a segment was sent. Only these count for popularity."""
        return self.target if self.kind is Kind.SEGMENT and self.status in _MEDIA_SENT else None

    @property
    def wants_media(self) -> bool:
        """Whether media was sent, or would have been if its origin worked. Some media has no suffix that says so."""
        is_media = self.kind is Kind.SEGMENT or self.kind is Kind.OTHER
        return (
            is_media
            and self.method != "HEAD"
            and (self.status in _MEDIA_SENT or self.status >= _SERVER_ERRORS_FROM)
        )

    @property
    def cmcd_fields(self) -> list[str]:
        """The values of the CMCD headers, for `cmcd.parse`."""
        return [self.headers.get(name, "") for name in FIELDS]

    @property
    def client(self) -> str:
        """Address and User-Agent, for a segment. What few clients request may be personal, and is not prefetched."""
        return client_name(self.address, self.user_agent) if self.kind is Kind.SEGMENT else ""
