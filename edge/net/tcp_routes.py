"""Gives Linux's default routes a larger initial congestion window, and BBR.

A route's settings apply to every program that accepts connections over it. This is `ip route change`, by rtnetlink(7),
because the image has no `ip`.
"""

import errno
import socket
import struct
from collections.abc import Iterator
from typing import NamedTuple

from edge.net.netlink import decode_attributes, encode_attributes, request

INITIAL_WINDOW = 32  # packets; Linux's default is 10

_ROUTE = struct.Struct("=8BI")
_NUMBER = struct.Struct("=i")

_RTM_NEWROUTE = 24
_RTM_GETROUTE = 26
_DUMP = 0x301  # NLM_F_REQUEST | NLM_F_DUMP
_REPLACE = 0x105  # NLM_F_REQUEST | NLM_F_ACK | NLM_F_REPLACE
_RTN_UNICAST = 1
_RTPROT_RA = 9
_RTNH_F_ONLINK = 4
_RTA_OIF = 4
_RTA_PRIORITY = 6
_RTA_METRICS = 8
_RTA_TABLE = 15
_RTA_NH_ID = 30
_RTA_NEXT_HOP = (4, 5, 9, 18, 21, 22)  # OIF, GATEWAY, MULTIPATH, VIA, ENCAP_TYPE, ENCAP
_RTAX_INITCWND = 11
_RTAX_CC_ALGO = 16
_FAMILIES: dict[int, str] = {socket.AF_INET: "IPv4", socket.AF_INET6: "IPv6"}


class _Header(NamedTuple):
    """Linux's `struct rtmsg`."""

    family: int
    destination_bits: int
    source_bits: int
    tos: int
    table: int
    protocol: int
    scope: int
    kind: int
    flags: int


class _Route(NamedTuple):
    header: _Header
    attributes: dict[int, bytes]

    @property
    def key(self) -> tuple[int, bytes, bytes | None]:
        """Linux replaces the first route that has this key."""
        return self.header.family, self.attributes[_RTA_TABLE], self.attributes.get(_RTA_PRIORITY)

    @property
    def name(self) -> str:
        index = self.attributes.get(_RTA_OIF)
        interface = socket.if_indextoname(*_NUMBER.unpack(index)) if index else "several paths"
        return f"{_FAMILIES[self.header.family]} default route over {interface}"


def tune_default_routes(*, undo: bool = False) -> Iterator[str]:
    """Change each default route of this network namespace, and yield a line about it. Values that are set stay.

    With `undo`, the values are removed that this would set.

    Raises:
        OSError: Linux refuses, e.g. without the capability NET_ADMIN.
    """
    routes = list(_default_routes())
    for route in routes:
        if route.header.protocol == _RTPROT_RA:  # its replacement would never expire
            yield f"{route.name}: unchanged, because router advertisements maintain it"
        elif sum(other.key == route.key for other in routes) > 1:
            yield f"{route.name}: unchanged, because another one has the same metric"
        else:
            yield f"{route.name}: {_untune(route) if undo else _tune(route)}"


def _default_routes() -> Iterator[_Route]:
    for body in request(socket.NETLINK_ROUTE, _RTM_GETROUTE, _DUMP, bytes(_ROUTE.size)):
        header = _Header(*_ROUTE.unpack_from(body))
        if header.family in _FAMILIES and header.kind == _RTN_UNICAST and not header.destination_bits:
            yield _Route(header, decode_attributes(body[_ROUTE.size :]))


def _tune(route: _Route) -> str:
    metrics = decode_attributes(route.attributes.get(_RTA_METRICS, b""))
    (window,) = _NUMBER.unpack(metrics.setdefault(_RTAX_INITCWND, _NUMBER.pack(INITIAL_WINDOW)))
    algorithm = metrics.get(_RTAX_CC_ALGO, b"bbr\0")
    try:
        _replace(route, metrics | {_RTAX_CC_ALGO: algorithm})
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        _replace(route, metrics)
        return f"initial window {window}; no BBR, because the kernel lacks the module tcp_bbr"
    return f"initial window {window}, congestion control {algorithm[:-1].decode()}"


def _untune(route: _Route) -> str:
    metrics = decode_attributes(route.attributes.get(_RTA_METRICS, b""))
    tuned = {_RTAX_INITCWND: _NUMBER.pack(INITIAL_WINDOW), _RTAX_CC_ALGO: b"bbr\0"}
    _replace(route, {kind: value for kind, value in metrics.items() if value != tuned.get(kind)})
    return "no longer tuned"


def _replace(route: _Route, metrics: dict[int, bytes]) -> None:
    # Linux reports more than it accepts: the state of the link, and the contents of a next hop that has an id.
    header = route.header._replace(flags=route.header.flags & _RTNH_F_ONLINK)
    omitted = _RTA_NEXT_HOP if _RTA_NH_ID in route.attributes else ()
    attributes = {kind: value for kind, value in route.attributes.items() if kind not in omitted}
    attributes[_RTA_METRICS] = encode_attributes(metrics)
    list(
        request(
            socket.NETLINK_ROUTE,
            _RTM_NEWROUTE,
            _REPLACE,
            _ROUTE.pack(*header) + encode_attributes(attributes),
        )
    )
