"""TCP's congestion control on Linux: selects BBR for a listener, and reads what a connection uses."""

import ipaddress
import socket
import struct
from collections.abc import Iterable
from contextlib import suppress

from edge.model import Address
from edge.net import netlink

BBR = "bbr"  # also the beginning of the names of its later versions
MAKE_BBR_DEFAULT = (
    "echo net.ipv4.tcp_congestion_control=bbr | sudo tee /etc/sysctl.d/60-edge.conf "
    "&& sudo sysctl -p /etc/sysctl.d/60-edge.conf"
)
_NAME_MAX_BYTES = 16

# From sock_diag(7).
_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY = 20
_GET = 0x5  # NLM_F_REQUEST | NLM_F_ACK
_INET_DIAG_CONG = 4
_TCP_LISTEN = 10
_NO_COOKIE = -1
_QUESTION = struct.Struct("!BBB5xHH16s16s4xq")  # family, protocol, extensions, ports, addresses, cookie
_ANSWER = struct.Struct("=xB70x")  # state


def use_bbr(listeners: Iterable[socket.socket]) -> str:
    """Select BBR for the connections that these sockets accept.

    Returns a warning if the host refuses that for an address that other machines can reach; otherwise an empty string.
    """
    if not hasattr(socket, "TCP_CONGESTION"):
        return ""
    option = (socket.IPPROTO_TCP, socket.TCP_CONGESTION)
    warning = ""
    for listener in listeners:
        default = "the default"
        try:
            default = _name(listener.getsockopt(*option, _NAME_MAX_BYTES))
            if not default.startswith(BBR):
                listener.setsockopt(*option, BBR.encode())
        except OSError as error:
            remedy = "run `sudo modprobe tcp_bbr`"
            if isinstance(error, PermissionError):
                remedy = "add bbr to the sysctl net.ipv4.tcp_allowed_congestion_control"
            if not ipaddress.ip_address(listener.getsockname()[0]).is_loopback:
                warning = (
                    f"the host refuses BBR, so the port for viewers uses {default}, which is slower under packet "
                    f"loss; {remedy} on the host, and restart (docs/tls.md)"
                )
    return warning


def congestion_control(server: Address, client: Address) -> str:
    """What the server's end of a TCP connection uses, in any process of this network namespace; empty if unknown."""
    if not hasattr(socket, "AF_NETLINK"):
        return ""
    with suppress(OSError, ValueError, struct.error):
        family = socket.AF_INET6 if ":" in server.host else socket.AF_INET
        hosts = (socket.inet_pton(family, address.host) for address in (server, client))
        extensions = 1 << (_INET_DIAG_CONG - 1)
        question = _QUESTION.pack(
            family, socket.IPPROTO_TCP, extensions, server.port, client.port, *hosts, _NO_COOKIE
        )
        (answer,) = netlink.request(_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _GET, question)
        (state,) = _ANSWER.unpack_from(answer)
        if state != _TCP_LISTEN:  # without such a connection, Linux describes the listener of the port
            return _name(netlink.decode_attributes(answer[_ANSWER.size :]).get(_INET_DIAG_CONG, b""))
    return ""


def _name(padded: bytes) -> str:
    return padded.partition(b"\0")[0].decode()
