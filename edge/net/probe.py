"""Connects to a server as a viewer would, at one of its IP addresses, and notes what the viewer gets."""

import asyncio
import socket
import ssl
import time
from contextlib import closing, suppress
from functools import cache
from urllib.parse import urlsplit

from msgspec import Struct

PROBE_S = 2.0
ADDRESSES_MAX = 8
_ANSWER_MAX_BYTES = 4096
_LOOKUP_S = 5.0


class Probe(Struct, frozen=True):
    """The result of a probe."""

    has_failed: bool  # a viewer would not get in
    validity: tuple[float, float] | None = None  # when the certificate begins and ends, Unix time


async def look_up(url: str) -> list[str]:
    """The IP addresses of the host in a URL; none if that is not known."""
    with suppress(OSError, UnicodeError):
        async with asyncio.timeout(_LOOKUP_S):
            loop = asyncio.get_running_loop()
            found = await loop.getaddrinfo(urlsplit(url).hostname, None, type=socket.SOCK_STREAM)
            return sorted({str(address[0]) for *_, address in found})[:ADDRESSES_MAX]
    return []


async def probe(url: str, ip: str) -> Probe:
    """Request the URL of a readiness check. A node that drains still serves, so its answer passes too.

    Nodes may not know the authority that viewers trust. So of the certificate, only the dates are checked.
    """
    parts = urlsplit(url)
    validity = None
    try:
        async with asyncio.timeout(PROBE_S):
            reader, writer = await _connect(url, ip, "http/1.1")
            with closing(writer):
                validity = _validity(writer)
                head = f"GET {parts.path} HTTP/1.1\r\nHost: {parts.netloc}\r\nUser-Agent: edge\r\n"
                writer.write(f"{head}Connection: close\r\n\r\n".encode())
                answer = b""
                while piece := await reader.read(_ANSWER_MAX_BYTES - len(answer)):
                    answer += piece
    except OSError, ValueError:
        return Probe(has_failed=True, validity=validity)
    is_ready = answer.partition(b" ")[2].startswith(b"200") or answer.endswith(b"\r\n\r\ndraining\n")
    has_expired = validity is not None and validity[1] < time.time()
    return Probe(has_expired or not is_ready, validity)


async def negotiate(url: str, ip: str) -> str | None:
    """The protocol that a browser would get, such as h2; None if there is no connection."""
    with suppress(OSError, ValueError):
        async with asyncio.timeout(PROBE_S):
            _, writer = await _connect(url, ip, "h2", "http/1.1")
            with closing(writer):
                tls = writer.get_extra_info("ssl_object")
                return (tls and tls.selected_alpn_protocol()) or "http/1.1"
    return None


async def _connect(url: str, ip: str, *protocols: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    parts = urlsplit(url)
    if parts.scheme != "https":
        return await asyncio.open_connection(ip, parts.port or 80)
    context = _context(protocols)
    return await asyncio.open_connection(ip, parts.port or 443, ssl=context, server_hostname=parts.hostname)


@cache
def _context(protocols: tuple[str, ...]) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # nothing secret is sent
    context.set_alpn_protocols(protocols)
    return context


def _validity(writer: asyncio.StreamWriter) -> tuple[float, float] | None:
    if not (tls := writer.get_extra_info("ssl_object")):
        return None
    from cryptography import x509  # noqa: PLC0415  (it takes 1.5 MB)

    certificate = x509.load_der_x509_certificate(tls.getpeercert(binary_form=True))
    return certificate.not_valid_before_utc.timestamp(), certificate.not_valid_after_utc.timestamp()
