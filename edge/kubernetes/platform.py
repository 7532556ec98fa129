"""Connects a node to Kubernetes: its zone, the addresses of other pods, deleted pods, Events, and saved orders.

If gossip suspects a node and its pod was deleted, the suspicion is confirmed at once. If gossip does not suspect it, a
deletion only causes an urgent probe: a wrong list must not remove nodes that answer.
"""

import asyncio
import dataclasses
import logging
import pathlib
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import TYPE_CHECKING

from edge.config import Config, KubernetesConfig
from edge.gossip import GossipNode
from edge.kubernetes.endpoints import ServicePods
from edge.kubernetes.events import EventType, EventWriter, Pod
from edge.kubernetes.orders import OrdersConfigMap
from edge.kubernetes.resources import ApiError
from edge.kubernetes.watch import SliceWatcher
from edge.model import Address, ConfigError, Durable, GossipEvent, Status, UrgentEvent
from edge.net.sockets import resolve
from edge.net.tasks import TaskSupervisor
from edge.state.orders.revocations import Revocations
from edge.state.view import ClusterView

if TYPE_CHECKING:
    from edge.kubernetes.api import Api

log = logging.getLogger(__name__)

NAMESPACE_FILE = pathlib.Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
ZONE_WAIT_S = 2.0  # a pod appears in the EndpointSlices about a second after its start
DELETED_S = 60.0  # a deletion confirms suspicions for this time
DELETED_MAX = 1024
FLUSH_S = 1.0  # for sending the last Events at shutdown
LOSS_MIN_S = 2.0  # a slow pod, or old gossip after a cut, makes nodes seem lost for a moment
_PARTITION = ""  # beside the names of zones
# The reason of the Kubernetes Event, by the kind of a node's event and whether that is urgent.
_REASONS = {
    ("conflict", True): "NameConflict",
    ("zone-address", True): "ZoneAddressDead",
    ("zone-address", False): "ZoneAddressBack",
    ("origin", True): "OriginDown",
    ("origin", False): "OriginUp",
}


@dataclass(frozen=True, slots=True)
class AttachedNode:
    """The running node."""

    gossip: GossipNode
    # Called with the gossip addresses of all pods after each change.
    on_addresses: Callable[[list[Address]], None]
    pump: Callable[[], None]  # must be called after a change of `gossip`
    revocations: Revocations


class Kubernetes:
    """Discovery, Events and saved orders for one pod. `host` is its numeric address."""

    def __init__(self, api: Api, config: KubernetesConfig, host: str) -> None:
        self._api = api
        self._config = config
        self._node: AttachedNode | None = None
        self._orders: OrdersConfigMap | None = None
        self._deleted: dict[Address, float] = {}  # time of deletion, in this order
        self._losses: dict[str, asyncio.TimerHandle] = {}  # by zone; each writes its Event when it has lasted
        self.pods = ServicePods(host, config.node_name)
        self.watch = SliceWatcher(api, config.service, self.pods, self._on_pods_changed)
        self.event_writer = EventWriter(api.create_event, self._pod)
        self.confirmed_suspicions = 0  # by a deleted pod
        self.order_errors: Counter[str] = Counter()  # by one of `edge.kubernetes.orders.REASONS`
        self.tasks = TaskSupervisor()  # not the node's, because they start before it and end after it
        self.tasks.start("kubernetes-pods", self.watch.run)
        self.tasks.start("kubernetes-events", self.event_writer.run)

    def attach(self, node: AttachedNode) -> None:
        """Start to report pods to a node, and to restore and save its orders."""
        self._node = node
        self._on_pods_changed([])
        if name := self._config.orders_config_map:
            self._orders = OrdersConfigMap(
                self._api, name, node.gossip, node.revocations, pump=node.pump, errors=self.order_errors
            )
            self.tasks.start("kubernetes-orders", self._orders.run)

    @property
    def lacks_orders(self) -> bool:
        """Whether the ConfigMap may have orders that the node has not read yet."""
        return self._orders is not None and self._orders.is_pending

    @property
    def has_orders(self) -> bool:
        """Whether the node has read the ConfigMap, which all pods of the release share."""
        return self._orders is not None and self._orders.is_read

    def outside(self, seeds: list[Address]) -> list[Address]:
        """These seeds without the name of the release's own Service."""
        own = f"{self._config.service}.{self._config.namespace}."
        return [seed for seed in seeds if not seed.host.startswith(own)]

    async def save_orders(self, event: Durable) -> str:
        """Write an operator's event to `kubernetes.orders_config_map`, within 3 s.

        Returns:
            "" if it is saved or need not be; else a sentence that says why it is not, and what to do.
        """
        return await self._orders.save(event) if self._orders else ""

    async def close(self) -> None:
        """Send the last Events, for up to `FLUSH_S`, and stop."""
        for timer in self._losses.values():
            timer.cancel()
        await self.event_writer.flush(FLUSH_S)
        await self.tasks.stop()

    async def zone(self) -> str:
        """The zone of this pod, from the EndpointSlices or the label of its machine; empty if not known in time.

        This is called before the node starts, so that it never announces a wrong zone and attracts viewers from there.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(ZONE_WAIT_S):
                await self.watch.progress.wait()
                if self.pods.zone is None and (label := await self._machine_zone()):
                    return label
                while self.pods.zone is None and not self.watch.is_denied:
                    self.watch.progress.clear()
                    await self.watch.progress.wait()
        return self.pods.zone or ""

    async def _machine_zone(self) -> str:
        machine = self._config.node_name
        try:
            return await self._api.zone_of(machine) if machine else ""
        except ApiError as error:  # the ClusterRole for it is optional, so this is not a warning
            log.info("kubernetes: the zone of machine %s cannot be read (%s)", machine, error)
            return ""

    def write(self, reason: str, message: str, type: EventType = "Normal") -> None:
        """Create an Event for the pod (`EventWriter.write`), if `kubernetes.events` is on."""
        if self._config.events:
            self.event_writer.write(reason, message, type)

    def on_gossip_event(self, event: GossipEvent) -> None:
        """Create Events for what operators must know, and confirm the suspicion of a node whose pod was deleted."""
        is_urgent = isinstance(event, UrgentEvent)
        if reason := _REASONS.get((event.kind, is_urgent)):
            self.write(reason, event.text, "Warning" if is_urgent else "Normal")
        elif event.kind == "partition":
            self._begin_loss(_PARTITION, "Partition", event.text)
        elif event.kind == "healed":
            self._end_loss(_PARTITION, "PartitionOver", event.text)
        may_be_back = self._losses and event.kind in ("alive", "joined")
        if self._node and (may_be_back or event.kind in ("unreachable", "island")):
            self._report_zones(self._node.gossip.view())
        elif event.kind == "suspect" and self._deleted and self._node:
            suspect = self._node.gossip.view().node(event.node)
            if suspect and self._is_deleted(suspect.member.address):
                asyncio.get_running_loop().call_soon(self._report_deleted, [suspect.member.address])

    def _report_zones(self, view: ClusterView) -> None:
        """A zone is lost when none of its nodes answers. One whose nodes have all shut down is not."""
        cut_off = {zone for zone, _ in view.partition.lost_zones} if view.partition else set()
        failed = {node.member.zone for node in view.nodes if node.member.status is Status.UNREACHABLE}
        alive = {node.member.zone for node in view.alive}
        for zone in sorted((cut_off | failed) - alive - {""}):
            self._begin_loss(zone, "ZoneLost", f"no node of the zone {zone} answers this pod")
        for zone in sorted(alive - {""}):
            self._end_loss(zone, "ZoneBack", f"the zone {zone} answers again")

    def _begin_loss(self, what: str, reason: str, message: str) -> None:
        if what not in self._losses:
            loop = asyncio.get_running_loop()
            self._losses[what] = loop.call_later(LOSS_MIN_S, self.write, reason, message, "Warning")

    def _end_loss(self, what: str, reason: str, message: str) -> None:
        if timer := self._losses.pop(what, None):
            if timer.when() <= asyncio.get_running_loop().time():
                self.write(reason, message)
            timer.cancel()

    def _on_pods_changed(self, removed: list[Address]) -> None:
        if self._node is None:
            return
        self._node.on_addresses(self.pods.addresses)
        if removed and self.pods.own_pod:  # a Service without this pod is no evidence about others
            self._deleted |= dict.fromkeys(removed, time.monotonic())
        listed = {*self.pods.addresses} if self._deleted else set()
        deleted = [
            (address, at)
            for address, at in self._deleted.items()
            if address not in listed and self._is_deleted(address)
        ]
        self._deleted = dict(deleted[-DELETED_MAX:])
        self._report_deleted([address for address in removed if address in self._deleted])

    def _is_deleted(self, address: Address) -> bool:
        return time.monotonic() - self._deleted.get(address, float("-inf")) < DELETED_S

    def _report_deleted(self, addresses: list[Address]) -> None:
        if self._node is None:
            return
        for address in addresses:
            if self._node.gossip.report_deleted(address, time.monotonic()):
                self.confirmed_suspicions += 1
        self._node.pump()

    def _pod(self) -> Pod:
        own = self.pods.own_pod
        return Pod(self._config.pod, self._config.namespace, own.uid if own else "", self._config.node_name)


@asynccontextmanager
async def connect_kubernetes(config: Config) -> AsyncIterator[Kubernetes | None]:
    """Connect to the API server; None if discovery is off.

    Raises:
        ConfigError: a setting is missing, or there are no credentials for the API server.
    """
    if not config.kubernetes.discovery:
        yield None
        return
    from edge.kubernetes.api import connect  # noqa: PLC0415  # a library of 25 MB

    settings = _complete_settings(config)
    host = resolve(
        Address.parse(config.gossip.bind, "gossip.bind"), "gossip.bind", socket.SOCK_DGRAM
    ).address.host
    if ip_address(host).is_unspecified:
        advertised = Address.parse(config.gossip.advertise, "gossip.advertise")
        host = resolve(advertised, "gossip.advertise", socket.SOCK_DGRAM).address.host
    async with connect(settings.namespace) as api:
        kubernetes = Kubernetes(api, settings, host)
        try:
            yield kubernetes
        finally:
            await kubernetes.close()


async def with_kubernetes_zone(config: Config, kubernetes: Kubernetes | None) -> Config:
    """Take `node.zone` from Kubernetes, unless it is set."""
    if config.node.zone or not kubernetes:
        return config
    return dataclasses.replace(config, node=dataclasses.replace(config.node, zone=await kubernetes.zone()))


def _complete_settings(config: Config) -> KubernetesConfig:
    """The Kubernetes settings with defaults for `namespace` and `pod`."""
    section = config.kubernetes
    if not section.service:
        raise ConfigError(
            "kubernetes.service",
            "is required if kubernetes.discovery is on",
            "set it to the name of the headless Service",
        )
    namespace = section.namespace
    if not namespace:
        try:
            namespace = NAMESPACE_FILE.read_text(encoding="utf-8").strip()
        except OSError as error:
            raise ConfigError(
                "kubernetes.namespace",
                f"is not set, and {NAMESPACE_FILE} cannot be read: {error.strerror}",
                "set it to the namespace of this pod",
            ) from None
    return dataclasses.replace(section, namespace=namespace, pod=section.pod or config.node.name)
