"""Sends one request, within limits for time and bytes."""

import os
import socket
import ssl
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import aiohttp
from aiohttp.connector import Connection
from aiohttp.http import HttpProcessingError
from yarl import URL

from edge.http_client import create_client, create_viewer_client
from edge.model import Address
from edge.net.congestion import congestion_control

TIMEOUT_S = 15.0  # longer than a node waits for its origin by default
CONNECT_TIMEOUT_S = 5.0
BODY_MAX_BYTES = 4 * 1024 * 1024  # the rest of a body is not read
ERRORS = (aiohttp.ClientError, HttpProcessingError, OSError, ValueError)  # of a request
_FIELD_MAX_BYTES = 72 * 1024  # nodes forward headers of up to 69 KB


@dataclass(frozen=True, slots=True)
class Reply:
    """A response, and the connection on which it came."""

    url: str
    status: int
    headers: Mapping[str, str]  # case-insensitive
    body: bytes  # at most `BODY_MAX_BYTES`
    sent_at: float  # seconds since 1970
    duration_s: float
    local_address: str
    server_address: str
    certificate: Mapping[str, Any]  # as `ssl.SSLSocket.getpeercert` gives it; empty without TLS
    congestion_control: str  # of the server's end; empty unless that is on this machine


class NoReplyError(Exception):
    """A request got no complete response. The message has neither the URL nor text of the server."""

    def __init__(self, reason: str, *, is_connected: bool = False, verify_code: int = 0) -> None:
        super().__init__(reason)
        self.is_connected = is_connected
        self.verify_code = verify_code  # OpenSSL's, if it has refused the certificate


class _Response(aiohttp.ClientResponse):
    """Keeps facts about its connection, which aiohttp releases as soon as a short body has arrived."""

    addresses = ("", "")
    certificate: Mapping[str, Any] = {}
    congestion_control = ""

    async def start(self, connection: Connection) -> aiohttp.ClientResponse:
        if transport := connection.transport:
            local, server = (transport.get_extra_info(name) or ("", 0) for name in ("sockname", "peername"))
            self.addresses = (local[0], server[0])
            self.certificate = transport.get_extra_info("peercert") or {}
            self.congestion_control = congestion_control(Address(*server[:2]), Address(*local[:2]))
        return await super().start(connection)


def open_client(tls: ssl.SSLContext, *, keeps_cookies: bool) -> aiohttp.ClientSession:
    """A client for `send`."""
    return (create_viewer_client if keeps_cookies else create_client)(
        connector=aiohttp.TCPConnector(ssl=tls),
        timeout=aiohttp.ClientTimeout(total=TIMEOUT_S, connect=CONNECT_TIMEOUT_S),
        response_class=_Response,
        max_field_size=_FIELD_MAX_BYTES,
    )


async def send(http: aiohttp.ClientSession, method: str, url: str, headers: Mapping[str, str]) -> Reply:
    """Send a request to a resolved URL. Redirects are not followed.

    Raises:
        NoReplyError: there is no complete response.
    """
    sent_at = time.time()
    started = time.monotonic()
    try:
        async with http.request(
            method, URL(url, encoded=True), headers=headers, allow_redirects=False
        ) as response:
            body = await read_body(response)
    except ERRORS as error:
        raise _no_reply(error) from None
    assert isinstance(response, _Response)
    duration_s = time.monotonic() - started
    return Reply(
        url,
        response.status,
        response.headers,
        body,
        sent_at,
        duration_s,
        *response.addresses,
        response.certificate,
        response.congestion_control,
    )


async def read_body(response: aiohttp.ClientResponse) -> bytes:
    """The body, up to `BODY_MAX_BYTES`."""
    body = bytearray()
    while len(body) < BODY_MAX_BYTES and (piece := await response.content.read(BODY_MAX_BYTES - len(body))):
        body += piece
    return bytes(body)


def _no_reply(error: Exception) -> NoReplyError:
    match error:
        case aiohttp.ClientConnectorCertificateError(
            certificate_error=ssl.SSLCertVerificationError() as refused
        ):
            return NoReplyError(refused.verify_message, verify_code=refused.verify_code)
        case aiohttp.ClientSSLError():
            return NoReplyError("the TLS handshake failed; the port may be one for http://")
        case aiohttp.ClientConnectorError(os_error=socket.gaierror()) | UnicodeError():
            return NoReplyError("its name does not resolve")
        case aiohttp.ClientConnectorError(errno=int(number)) if number > 0:
            return NoReplyError(os.strerror(number).lower())
        case aiohttp.ConnectionTimeoutError() | aiohttp.ClientConnectorError():
            return NoReplyError(f"no connection within {CONNECT_TIMEOUT_S:.0f} s")
        case TimeoutError():
            return NoReplyError(f"no complete response within {TIMEOUT_S:.0f} s", is_connected=True)
    return NoReplyError("the response broke off, or is not HTTP", is_connected=True)
