"""`GET /v1/echo`: what this node makes of the caller's own request, and its time. `edge doctor` reads it."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

import msgspec
from multidict import CIMultiDict

from edge.http.fields import joined_field
from edge.http.request import Request
from edge.http.response import NO_STORE, Response
from edge.model import Address, Member
from edge.net.congestion import congestion_control
from edge.public.viewers.proxies import forwarded_addresses

ECHO_PATH = "/v1/echo"
# The server's address, its port and the client's port, with spaces between them. nginx or `with_connection` sets it.
CONNECTION_HEADER = "Edge-Connection"
_ADDRESS_HEADERS = ("X-Forwarded-For", "Forwarded", "X-Real-IP")


class Echo(msgspec.Struct, frozen=True):
    """The body of the response."""

    node: str
    time: float  # seconds since 1970
    address: str  # that counts as the viewer's
    scheme: str
    country: str  # of the address; empty if it is unknown
    from_trusted_proxy: bool
    ignored_headers: tuple[str, ...]  # those in which a proxy names the viewer, but that do not count
    zone_address: str = ""  # of the node; empty if it has none
    address_is_proxy: bool = False  # `address` is not trusted, and the header names another one before it
    congestion_control: str = ""  # of the TCP connection from `address`; empty if it is unknown


@dataclass(eq=False, repr=False)
class EchoApi:
    """Answers requests for `ECHO_PATH`."""

    member: Member  # this node
    wall: Callable[[], float]  # seconds since 1970
    address_header: str  # the header in which trusted proxies name the viewer
    country_of: Callable[[str], str]  # finds the country of an address

    def answer(self, request: Request) -> Response:
        """The response. It has no CORS headers, so that pages cannot use it to locate their visitors."""
        header = self.address_header
        is_read = request.is_proxied and header in request.headers  # only a trusted proxy is believed
        named = forwarded_addresses(header, joined_field(request.headers, header)) if is_read else []
        sent = tuple(name for name in _ADDRESS_HEADERS if name in request.headers)
        echo = Echo(
            node=self.member.name,
            zone_address=self.member.zone_url,
            time=round(self.wall(), 3),
            address=request.address.encode(errors="replace").decode(),
            scheme=request.scheme,
            country=self.country_of(request.address),
            from_trusted_proxy=request.is_proxied,
            address_is_proxy=bool(named) and named[0] != request.address,
            congestion_control="" if request.is_proxied else _congestion_control(request),
            ignored_headers=() if is_read else sent,
        )
        return Response(200, {"Content-Type": "application/json", **NO_STORE}, msgspec.json.encode(echo))


def with_connection(request: Request, transport: asyncio.BaseTransport | None) -> Request:
    """The request with `CONNECTION_HEADER`, for a node without nginx."""
    server = transport and transport.get_extra_info("sockname")
    client = transport and transport.get_extra_info("peername")
    headers = CIMultiDict(request.headers)
    headers[CONNECTION_HEADER] = f"{server[0]} {server[1]} {client[1]}" if server and client else ""
    return msgspec.structs.replace(request, headers=headers)


def _congestion_control(request: Request) -> str:
    """The congestion control of the request's TCP connection; empty if it is unknown.

    The client's address is not taken from the header, so that nobody can ask about the connections of others.
    """
    try:
        host, port, client_port = request.headers.get(CONNECTION_HEADER, "").split()
        server = Address(host.removeprefix("::ffff:"), int(port))
        client = Address(request.address.removeprefix("::ffff:"), int(client_port))
    except ValueError:
        return ""
    return congestion_control(server, client)
