"""Binds sockets, with a clear error if that fails."""

import errno
import fcntl
import ipaddress
import socket
import struct
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from edge.model import Address, ConfigError, is_ip_address
from edge.wire.frame import DATAGRAM_MAX_BYTES

# One more, so that a datagram that is too long is not truncated to a valid length.
RECEIVE_BYTES = DATAGRAM_MAX_BYTES + 1
_BACKLOG = 1024
_UDP_BUFFER_BYTES = 1 << 20  # for a burst of some hundred datagrams while the event loop is busy
_IP_RECVERR = getattr(socket, "IP_RECVERR", 11)  # Linux; Python has no constant for it
_IPV6_RECVERR = getattr(socket, "IPV6_RECVERR", 25)
_ERRORS_MAX = 64
_SIOCGIFADDR = 0x8915  # netdevice(7)
_INTERFACE_NAME_MAX = 15
_REACHABLE_SCOPES = ("00", "10")  # of IPv6 addresses: global, and loopback
_EXTENDED_ERROR = struct.Struct("=IBBBxII")  # errno, origin, type, code, info, data
_PORT_UNREACHABLE_V4 = (2, 3, 3)  # SO_EE_ORIGIN_ICMP, destination unreachable, port
_PORT_UNREACHABLE_V6 = (3, 1, 4)
_HINTS = {
    errno.EADDRINUSE: ("is in use", "choose another port, or port 0 for a free one"),
    errno.EADDRNOTAVAIL: (
        "is not an address of this machine",
        "use one of its addresses, or 0.0.0.0 for all",
    ),
    errno.EACCES: ("needs root privileges", "choose a port above 1023"),
}


class Resolved(NamedTuple):
    """A numeric address and its family."""

    family: socket.AddressFamily
    address: Address


def resolve(address: Address, field: str, kind: socket.SocketKind) -> Resolved:
    """Return the first numeric address of a host or network interface. This can block on DNS, so call it at start only.

    Raises:
        ConfigError: the host has no address.
    """
    host = interface_address(address.host) or address.host
    try:
        family, *_, sockaddr = socket.getaddrinfo(host, address.port, type=kind)[0]
    except (OSError, UnicodeError) as error:
        raise ConfigError(
            field, f"{address.host!r} has no address ({error})", "use an IP address or a known host name"
        ) from None
    return Resolved(family, Address(str(sockaddr[0]), address.port))


def interface_address(name: str) -> str:
    """The address of a network interface, IPv4 if it has one; empty if there is no such interface or address."""
    if len(name.encode()) > _INTERFACE_NAME_MAX:
        return ""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock, suppress(OSError):
        request = struct.pack("256s", name.encode())
        return socket.inet_ntoa(fcntl.ioctl(sock, _SIOCGIFADDR, request)[20:24])
    with suppress(OSError):
        for line in Path("/proc/net/if_inet6").read_text("ascii").splitlines():
            address, _, _, scope, _, interface = line.split()
            if interface == name and scope in _REACHABLE_SCOPES:
                return socket.inet_ntop(socket.AF_INET6, bytes.fromhex(address))
    return ""


def has_ipv6() -> bool:
    """Whether this machine or container has IPv6 addresses."""
    with suppress(OSError), socket.socket(socket.AF_INET6) as sock:
        sock.bind(("::1", 0))
        return True
    return False


def bind(
    address: Address, field: str, kind: socket.SocketKind, *, reports_errors: bool = True
) -> socket.socket:
    """Create a non-blocking socket that is bound to `address`; `reports_errors`: for `refused_addresses`.

    Raises:
        ConfigError: for `field`, if the address is in use, not local or not allowed.
    """
    if address.host == "::" and not has_ipv6():
        address = Address("0.0.0.0", address.port)  # noqa: S104
    resolved = resolve(address, field, kind)
    sock = socket.socket(resolved.family, kind)
    try:
        if kind is socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(resolved.address)
    except OSError as error:
        sock.close()
        problem, hint = _HINTS.get(
            error.errno or 0, (f"cannot be bound: {error.strerror}", "choose another address")
        )
        raise ConfigError(field, f"{address} {problem}", hint) from None
    if kind is socket.SOCK_STREAM:
        sock.listen(_BACKLOG)
    else:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _UDP_BUFFER_BYTES)
        if reports_errors:
            _enable_error_reports(sock)
    sock.setblocking(False)
    return sock


def _enable_error_reports(sock: socket.socket) -> None:
    """Enable error reports (ICMP) for sockets without a connection; see ip(7)."""
    if sock.family is socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, _IPV6_RECVERR, 1)
    else:
        sock.setsockopt(socket.IPPROTO_IP, _IP_RECVERR, 1)


def local_address(sock: socket.socket) -> Address:
    """The address of a socket, with the port that the system chose."""
    host, port = sock.getsockname()[:2]
    return Address(host, port)


def refused_addresses(sock: socket.socket) -> list[Address]:
    """Read the socket's error queue, and return the addresses at which no process listens.

    Only the peer itself can say that, by an ICMP error "port unreachable". The errors of routers, such as "host
    unreachable", are hints about the network (RFC 1122 §3.2.2.1).
    """
    refused = []
    for _ in range(_ERRORS_MAX):
        try:
            _, ancillary, _, address = sock.recvmsg(0, 512, socket.MSG_ERRQUEUE)
        except OSError:  # BlockingIOError: the queue is empty
            break
        if address and any(_is_port_unreachable(data, str(address[0])) for *_, data in ancillary):
            refused.append(Address(*address[:2]))
    return refused


def send_datagram(sock: socket.socket, data: bytes, address: Address) -> bool:
    """Send a datagram; False if that is impossible, for example because there is no route."""
    if not is_ip_address(address.host):  # looking up a name would block all requests
        return False
    for _ in range(2):
        try:
            sock.sendto(data, address)
        except OSError:  # it may be the error of an earlier datagram, and is now cleared
            continue
        return True
    return False


def _is_port_unreachable(error: bytes, peer: str) -> bool:
    """Whether an error (`struct sock_extended_err` and the address of its sender, see ip(7)) is from `peer` itself."""
    if len(error) < _EXTENDED_ERROR.size:
        return False
    _, origin, kind, code, _, _ = _EXTENDED_ERROR.unpack_from(error)
    sender = error[_EXTENDED_ERROR.size :]
    if (origin, kind, code) == _PORT_UNREACHABLE_V4 and len(sender) >= 8:
        return socket.inet_ntop(socket.AF_INET, sender[4:8]) == peer
    if (origin, kind, code) == _PORT_UNREACHABLE_V6 and len(sender) >= 24:
        return socket.inet_ntop(socket.AF_INET6, sender[8:24]) == peer.partition("%")[0]
    return False


def as_local(bound: Address) -> Address:
    """The address at which this machine reaches a server that may listen on all addresses."""
    loopback = {"0.0.0.0": "127.0.0.1", "::": "::1" if has_ipv6() else "127.0.0.1"}  # noqa: S104
    return Address(loopback.get(bound.host, bound.host), bound.port)


def is_from_this_machine(source: str, destination: str) -> bool:
    """Whether a connection between two IP addresses has begun here; `destination` is one of this machine."""
    family = socket.AF_INET6 if ":" in destination else socket.AF_INET
    try:
        if ipaddress.ip_address(source).is_loopback or source == destination:
            return True
        # For a secondary address, Linux takes the primary one as the source. Nothing is sent.
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((destination, 1))
            return bool(source == probe.getsockname()[0])
    except OSError, ValueError:
        return False
