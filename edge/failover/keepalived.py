"""The configuration of keepalived, which moves floating addresses away from a machine that is lost or not ready."""

import ipaddress
import re
from collections.abc import Sequence
from typing import NamedTuple

from edge.failover.rendering import render_template
from edge.model import ConfigError, is_ip_address

IpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address

FIRST_ROUTER_ID = 51
HOSTS_MAX = 100  # each needs a priority of its own
_ROUTER_ID_MAX = 255
_PRIORITY_MAX = 250
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")
_INTERFACE_MAX = 15  # characters


class _Instance(NamedTuple):
    floating: IpAddress
    router_id: int
    priority: int  # of this host
    order: list[IpAddress]  # the first of these hosts that is ready has the address

    @property
    def filter(self) -> str:
        """The floating address as `ss` reads it."""
        return str(self.floating) if self.floating.version == 4 else f"[{self.floating}]"


def keepalived_config(
    hosts: Sequence[str],
    floating: Sequence[str],
    *,
    address: str,
    interface: str,
    port: int,
    tls: bool = False,
    first_router_id: int = FIRST_ROUTER_ID,
    user: str = "",
    keeps_order: bool = False,
) -> str:
    """The text of keepalived.conf for one host.

    Args:
        hosts: fixed IP addresses of all hosts that share the floating addresses: nodes, or HAProxy hosts.
        floating: the IP addresses that viewers use.
        address: the one of `hosts` that this file is for.
        interface: its network interface.
        port: at which this host answers /v1/ready.
        tls: whether that port has TLS.
        first_router_id: VRRP id of the lowest floating address; the others follow.
        user: user that runs the check; keepalived's default if empty.
        keeps_order: whether ids and owners follow the order of `floating`. Then a further one changes no other.

    Raises:
        ConfigError: a value is wrong. Names its flag of `edge failover-config keepalived`.
    """
    own = parse_host_address(address, "--address")
    fixed = sorted(_parse_all(hosts, "--host", own), key=int)
    moving = _parse_all(floating, "--floating", own)
    if not keeps_order:
        moving.sort(key=int)
    _check_addresses(own, fixed, moving)
    if not _NAME.fullmatch(interface) or len(interface) > _INTERFACE_MAX:
        raise ConfigError("--interface", f"{interface!r} is not an interface", "`ip address` lists them")
    if user and not _NAME.fullmatch(user):
        raise ConfigError("--user", f"{user!r} is not a name", "use letters, digits, '.', '-' and '_'")
    if not 1 <= first_router_id <= _ROUTER_ID_MAX + 1 - len(moving):
        problem = f"{len(moving)} ids from {first_router_id} on are not all between 1 and {_ROUTER_ID_MAX}"
        raise ConfigError("--first-router-id", problem, "use a lower one, or fewer floating addresses")
    step = HOSTS_MAX // len(fixed)  # a wide one lets the first successor act before the second
    instances = []
    for number, moving_address in enumerate(moving):
        order = _order(fixed, number)
        priority = _PRIORITY_MAX - step * order.index(own)
        instances.append(_Instance(moving_address, first_router_id + number, priority, order))
    loopback = "127.0.0.1" if own.version == 4 else "[::1]"
    return render_template(
        "keepalived.conf",
        address=own,
        peers=[host for host in fixed if host != own],
        interface=interface,
        instances=instances,
        ready_url=f"{'https' if tls else 'http'}://{loopback}:{port}/v1/ready",
        penalty=HOSTS_MAX,
        user=user,
    )


def _order(hosts: list[IpAddress], number: int) -> list[IpAddress]:
    """The owner of a floating address, and its successors. Further addresses of an owner go to other successors."""
    turn, owner = divmod(number, len(hosts))
    others = hosts[owner + 1 :] + hosts[:owner]
    first = turn % len(others)
    return [hosts[owner], *others[first:], *others[:first]]


def _check_addresses(own: IpAddress, fixed: list[IpAddress], moving: list[IpAddress]) -> None:
    if not 2 <= len(fixed) <= HOSTS_MAX:
        hint = f"name 2 to {HOSTS_MAX} hosts, including this one"
        raise ConfigError("--host", f"is given {len(fixed)} time{'s' * (len(fixed) != 1)}", hint)
    if own not in fixed:
        raise ConfigError("--address", f"{own} is not one of the hosts", f"add --host {own}")
    if not moving:
        raise ConfigError("--floating", "is missing", "name one unused IP address for each host")
    if both := [address for address in moving if address in fixed]:
        raise ConfigError("--floating", f"{both[0]} is the address of a host", "use one that no machine has")


def _parse_all(texts: Sequence[str], flag: str, own: IpAddress) -> list[IpAddress]:
    found: list[IpAddress] = []
    for text in texts:
        address = parse_host_address(text, flag)
        if address.version != own.version:
            hint = "VRRP needs one version for all addresses"
            raise ConfigError(
                flag, f"{address} is IPv{address.version}, and --address is IPv{own.version}", hint
            )
        if address in found:
            raise ConfigError(flag, f"{address} is named twice", "name each address once")
        found.append(address)
    return found


def parse_host_address(text: str, flag: str) -> IpAddress:
    """An address at which other machines can reach a host; raises ConfigError, which names `flag`."""
    address = ipaddress.ip_address(text) if is_ip_address(text) and "%" not in text else None
    if address is None or address.is_unspecified or address.is_multicast or address.is_loopback:
        hint = "use e.g. 10.0.0.1 or 2001:db8::1, without a port or prefix length"
        raise ConfigError(flag, f"{text!r} is not the IP address of a machine", hint)
    return address
