"""`GET /v1/echo`: what this node makes of the caller's own request, and its time. `edge doctor` reads it."""

from collections.abc import Callable

import msgspec

from edge.http.fields import joined_field
from edge.http.request import Request
from edge.http.response import NO_STORE, Response
from edge.model import Member
from edge.public.proxies import forwarded_addresses

ECHO_PATH = "/v1/echo"
_ADDRESS_HEADERS = ("X-Forwarded-For", "Forwarded", "X-Real-IP")


class Echo(msgspec.Struct, frozen=True):
    """The body of the response."""

    node: str
    time: float  # seconds since 1970
    address: str  # that counts as the viewer's
    scheme: str
    country: str  # of the address; empty if it is unknown
    from_trusted_proxy: bool
    ignored_headers: tuple[
        str, ...
    ]  # names of those in which a proxy names the viewer, and that do not count
    zone_address: str = ""  # of the node; empty if it has none
    address_is_proxy: bool = False  # `address` is not trusted, and the header names another one before it


class EchoApi:
    """Answers requests for `ECHO_PATH`.

    Args:
        member: this node.
        wall: seconds since 1970.
        address_header: the one that counts from trusted proxies.
        country_of: an address.
    """

    def __init__(
        self, member: Member, wall: Callable[[], float], address_header: str, country_of: Callable[[str], str]
    ) -> None:
        self._member = member
        self._wall = wall
        self._address_header = address_header
        self._country_of = country_of

    def answer(self, request: Request) -> Response:
        """The response. It has no CORS headers, so that pages cannot use it to locate their visitors."""
        header = self._address_header
        is_read = request.is_proxied and header in request.headers
        named = forwarded_addresses(header, joined_field(request.headers, header)) if is_read else []
        echo = Echo(
            node=self._member.name,
            zone_address=self._member.zone_url,
            time=round(self._wall(), 3),
            address=request.address.encode(errors="replace").decode(),
            scheme=request.scheme,
            country=self._country_of(request.address),
            from_trusted_proxy=request.is_proxied,
            address_is_proxy=bool(named) and named[0] != request.address,
            ignored_headers=()
            if is_read
            else tuple(name for name in _ADDRESS_HEADERS if name in request.headers),
        )
        return Response(200, {"Content-Type": "application/json", **NO_STORE}, msgspec.json.encode(echo))
