"""The own gossip addresses of nearby pods, whose member records have an address for nodes in other networks.

The gossip engine knows each member by the address in its record. If the cluster spans several Kubernetes clusters, that
may be a port of a machine or load balancer. Pods of the same Kubernetes cluster still reach each other directly.
"""

import functools
from collections.abc import Callable, Iterable
from urllib.parse import urlsplit

from edge.model import Address, Member


class NearAddresses:
    """Translates between the addresses in member records and the pods' own addresses.

    `member_at` returns the member with a gossip address, if there is one. Its admin URL tells which pod it is.
    """

    def __init__(self, member_at: Callable[[Address], Member | None]) -> None:
        self._member_at = member_at
        self._pods: dict[str, Address] = {}  # by host
        self._recorded: dict[Address, Address] = {}  # address in the record, by own address

    def set_pods(self, addresses: Iterable[Address]) -> None:
        """Replace the own addresses of the pods of this Kubernetes cluster."""
        self._pods = {address.host: address for address in addresses}
        self._recorded = {
            own: recorded for own, recorded in self._recorded.items() if self._pods.get(own.host) == own
        }

    def own(self, recorded: Address) -> Address:
        """Where to send a datagram for the member whose record has this address."""
        member = self._member_at(recorded) if self._pods else None
        own = self._pods.get(_host(member.admin)) if member else None
        if own is None or own == recorded:
            return recorded
        self._recorded[own] = recorded
        return own

    def recorded(self, source: Address) -> Address:
        """The address in the record of the member that sent a datagram from `source`."""
        return self._recorded.get(source, source)


@functools.lru_cache(maxsize=16_384)
def _host(url: str) -> str:
    return urlsplit(url).hostname or ""
