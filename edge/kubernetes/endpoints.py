"""The pods behind the headless Service, from its EndpointSlices."""

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from edge.kubernetes.resources import EndpointSlice
from edge.model import Address

PORT_NAME = "udp-gossip"
SLICES_MAX = 1024
PODS_MAX = 10_000  # the default limit of the member table


class ListedPod(NamedTuple):
    """A pod in an EndpointSlice."""

    address: Address
    zone: str
    machine: str  # the Kubernetes node that it runs on
    uid: str


@dataclass(eq=False, repr=False)
class ServicePods:
    """All pods in the slices, ready or not. Of a dual-stack Service, only addresses of this pod's family are used."""

    host: str  # the numeric address that this pod's gossip advertises
    machine: str  # the Kubernetes node that this pod runs on; empty if not known

    def __post_init__(self) -> None:
        self._slices: dict[str, list[ListedPod] | None] = {}  # None: no port has the name `PORT_NAME`
        self._pods: dict[Address, ListedPod] = {}
        self.ignored = 0  # slices and pods over the limits

    @property
    def lacks_port(self) -> bool:
        """Whether there are slices, but none has a port with the name `PORT_NAME`."""
        return bool(self._slices) and all(pods is None for pods in self._slices.values())

    @property
    def addresses(self) -> list[Address]:
        """The gossip addresses of the pods, sorted."""
        return sorted(self._pods)

    @property
    def own_pod(self) -> ListedPod | None:
        """This pod; None if it is not listed yet."""
        return next((pod for pod in self._pods.values() if pod.address.host == self.host), None)

    @property
    def zone(self) -> str | None:
        """The zone of the pods on this pod's machine; "" if they have none, None if no such pod is listed yet."""
        own = self.own_pod
        machine = self.machine or (own.machine if own else "")
        pods = [pod for pod in self._pods.values() if pod is own or (machine and pod.machine == machine)]
        return next((pod.zone for pod in pods if pod.zone), "") if pods else None

    def replace_all(self, slices: Iterable[EndpointSlice]) -> list[Address]:
        """Replace all slices. Return the addresses that are no longer listed."""
        self._slices = {}
        for endpoint_slice in slices:
            self._store(endpoint_slice)
        return self._update_pods()

    def update(self, endpoint_slice: EndpointSlice) -> list[Address]:
        """Add or replace a slice. Return the addresses that are no longer listed."""
        self._store(endpoint_slice)
        return self._update_pods()

    def remove(self, name: str) -> list[Address]:
        """Remove a slice. Return the addresses that are no longer listed."""
        self._slices.pop(name, None)
        return self._update_pods()

    def _store(self, endpoint_slice: EndpointSlice) -> None:
        name = endpoint_slice.metadata.name
        if name not in self._slices and len(self._slices) >= SLICES_MAX:
            self.ignored += 1
            return
        port = next((port.port for port in endpoint_slice.ports or () if port.name == PORT_NAME), None)
        self._slices[name] = None if port is None else list(self._read_pods(endpoint_slice, port))

    def _read_pods(self, endpoint_slice: EndpointSlice, port: int) -> Iterable[ListedPod]:
        version = 6 if ":" in self.host else 4
        for endpoint in endpoint_slice.endpoints or ():
            for text in endpoint.addresses:
                try:
                    address = ipaddress.ip_address(text)
                except ValueError:  # a host name (addressType FQDN)
                    continue
                if address.version == version:
                    uid = endpoint.target_ref.uid if endpoint.target_ref else ""
                    gossip = Address(str(address), port)
                    yield ListedPod(gossip, endpoint.zone or "", endpoint.node_name or "", uid)

    def _update_pods(self) -> list[Address]:
        before = self._pods
        pods = {pod.address: pod for name in sorted(self._slices) for pod in self._slices[name] or ()}
        while len(pods) > PODS_MAX:
            pods.popitem()
            self.ignored += 1
        self._pods = pods
        return [address for address in before if address not in pods]
