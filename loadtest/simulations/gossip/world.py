"""Simulated hosts that run the production node; they can be paused, crashed, and started again elsewhere."""

import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.gossip.trust.signatures import UNSIGNED, Signing
from edge.model import Address, GossipEvent, Load, Member, Status, incarnation_of
from edge.wire.keys import KeyRing
from loadtest.simulations.gossip.bulk_transfer import BulkTransfer
from loadtest.simulations.gossip.cities import Place, one_way_delay_s, places
from loadtest.simulations.gossip.clock import Clock
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.network import Network
from loadtest.simulations.gossip.shared_members import SharedMembers

CLUSTER = "sim"
EPOCH_S = 1_795_000_000  # the wall clock when virtual time is 0
INBOX_MAX = 700  # full datagrams that fit the 1 MB buffer of a socket
PORT, BACKUP_PORT = 7700, 7709
SATELLITE_S = 0.3  # one-way delay of the backup path, over a geostationary satellite
_RING = KeyRing.insecure(CLUSTER)


@dataclass(slots=True, eq=False)
class Host:
    """One machine: its place, its clock, and its process if one runs."""

    name: str
    place: Place
    address: Address
    skew_s: float = 0.0  # how far its wall clock is ahead
    drift: float = 1.0  # seconds that its monotonic clock counts in a virtual second
    node: GossipNode | None = None
    paused: bool = False
    start_count: int = 0
    started_at: float = 0.0  # virtual time of the start of its process
    public_url: str = ""  # in its member record, instead of the usual one
    wakes_at: float = float("inf")  # when its next timer is due, in virtual time
    inbox: deque[tuple[bytes, Address]] = field(default_factory=lambda: deque(maxlen=INBOX_MAX))

    def local_time(self, now: float) -> float:
        """What its monotonic clock shows at the virtual time `now`."""
        return now * self.drift

    def wall_offset_s(self, now: float) -> float:
        """Its wall clock minus its monotonic clock."""
        return EPOCH_S + self.skew_s + now - self.local_time(now)


class World:
    """Hosts on a network, whose nodes all have the same `config`.

    With `icmp_errors` a machine whose process is dead answers datagrams with an ICMP error. With `backup` every host
    has a second path, by satellite.
    """

    def __init__(
        self,
        seed: int,
        config: GossipConfig | None = None,
        *,
        icmp_errors: bool = False,
        backup: bool = False,
    ) -> None:
        self.seed = seed
        self.config = config or GossipConfig()
        self.clock = Clock()
        self.network = Network(self.clock, seed, self.delay_s, self._deliver)
        self.backup = Network(self.clock, seed, lambda _source, _target: SATELLITE_S, self._deliver_backup)
        self.hosts: dict[str, Host] = {}
        self.on_event: Callable[[Host, GossipEvent], None] = lambda _host, _event: None
        self.on_start: Callable[[Host], None] = lambda _host: None  # before the first step of a process
        self.after_step: Callable[[Host], None] | None = None
        self.on_duplicate: Callable[[Host, int], None] = lambda _host, _replays_before: None
        self.icmp_errors = icmp_errors
        self.ring = _RING  # of processes that are started from now on
        self.signing: Callable[[Host], Signing] = lambda _host: UNSIGNED
        self.sessions = 0  # encrypted ones; each process has one
        self._has_backup = backup
        self._at: dict[Address, Host] = {}
        self._delays: dict[tuple[str, str], float] = {}

    @property
    def now(self) -> float:
        """Virtual seconds."""
        return self.clock.now

    def host_at(self, address: Address) -> Host | None:
        """The host that had this address last."""
        return self._at.get(address)

    def running(self) -> list[Host]:
        """Hosts whose process runs and is not paused."""
        return [host for host in self.hosts.values() if host.node and not host.paused]

    def add_hosts(self, count: int, place_of: Callable[[int], Place] | None = None) -> None:
        """Create the hosts edge-0, edge-1 … in the cities by their shares, or where `place_of` says."""
        chosen = [place_of(number) for number in range(count)] if place_of else places(count)
        for number, place in enumerate(chosen):
            address = Address(f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}", PORT)
            host = Host(f"edge-{number}", place, address)
            self.hosts[host.name] = host

    def member(self, host: Host) -> Member:
        """The member record with which the next process of a host starts."""
        ip = host.address.host
        return Member(
            name=host.name,
            incarnation=incarnation_of(EPOCH_S + int(self.now + host.skew_s)),
            status=Status.ALIVE,
            host=ip,
            port=host.address.port,
            admin=f"http://{ip}:7701",
            public=host.public_url or f"http://{ip}:7780",
            region=host.place.region,
            zone=host.place.city,
            isp=host.place.isp,
            backup_host=ip if self._has_backup else "",
            backup_port=BACKUP_PORT if self._has_backup else 0,
        )

    def start(self, name: str, seeds: list[Address]) -> GossipNode:
        """Start a process on a host."""
        return self.start_process(self.hosts[name], seeds, name)

    def start_process(self, host: Host, seeds: list[Address], label: str) -> GossipNode:
        """Start a process on a host that need not be one of `hosts`; `label` tells its random numbers from others'."""
        host.start_count += 1
        host.started_at = self.now
        self.sessions += 1
        rng = random.Random(f"{self.seed}:node:{label}:{host.start_count}")
        identity = Identity(
            member=self.member(host),
            cluster=CLUSTER,
            ring=self.ring,
            session=rng.randbytes(8),
            wall_offset_s=host.wall_offset_s(self.now),
            signing=self.signing(host),
        )
        host.node = GossipNode(identity, self.config, rng, host.local_time(self.now))
        host.paused, host.wakes_at = False, float("inf")
        self._at[host.address] = host
        self.on_start(host)
        host.node.set_seeds(seeds, host.local_time(self.now))
        self.flush(host)
        return host.node

    def start_all(self) -> None:
        """Start a process on every host; all know each other."""
        for name in self.hosts:
            self.start(name, [])
        self.introduce_all()

    def introduce_all(self) -> None:
        """Give every process, which must know no others yet, the member records of all."""
        records = [host.node.member for host in self.hosts.values() if host.node]
        shared: dict[float, SharedMembers] = {}  # by the time at which they were merged
        for host in self.hosts.values():
            if host.node:
                now = host.local_time(self.now)
                if now not in shared:
                    shared[now] = SharedMembers(records, now)
                shared[now].fill(core_of(host.node).members, host.node.member)
                self.flush(host)

    def crash(self, name: str) -> None:
        """End the process of a host without notice to others."""
        self.end_process(self.hosts[name])

    def end_process(self, host: Host) -> None:
        """The same for a host that need not be one of `hosts`."""
        host.node = None
        host.wakes_at = float("inf")
        host.inbox.clear()

    def move(self, name: str, address: Address) -> None:
        """Give a host another address, from its next process on."""
        host = self.hosts[name]
        assert host.node is None
        if self._at.get(host.address) is host:  # otherwise another host already uses its old address
            del self._at[host.address]
        host.address = address

    def pause(self, name: str) -> None:
        """Stop the process of a host; its socket keeps what arrives, up to its buffer size."""
        self.hosts[name].paused = True

    def resume(self, name: str) -> None:
        """Continue the process of a host, which first handles late timers and the socket's buffer."""
        host = self.hosts[name]
        if not (host.node and host.paused):
            return
        host.paused, host.wakes_at = False, float("inf")
        waiting, host.inbox = list(host.inbox), deque(maxlen=INBOX_MAX)
        now = host.local_time(self.now)
        host.node.handle_timer(now)
        for data, source in waiting:
            host.node.receive_datagram(data, source, now)
        self.flush(host)

    def update_load(self, host: Host, load: Load) -> None:
        """Change the load that the node of a host reports."""
        if host.node and not host.paused:
            host.node.update_load(load, host.local_time(self.now))
            self.flush(host)

    def run(self, seconds: float) -> None:
        """Let virtual time pass."""
        self.clock.run(self.now + seconds)

    def run_until(
        self, condition: Callable[[], bool], timeout_s: float, step_s: float = 0.01
    ) -> float | None:
        """Let time pass until `condition` is true; seconds that it took, or None after `timeout_s`."""
        start = self.now
        while not condition():
            if self.now - start >= timeout_s:
                return None
            self.run(step_s)
        return self.now - start

    def flush(self, host: Host) -> None:
        """After a call to the node of a host: send its datagrams, take its events, and set its timer."""
        node = host.node
        if node is None:
            return
        for data, target in node.datagrams_to_send(host.local_time(self.now)):
            self.network.send(host.address, target, data)
        for data, target in node.backup.datagrams():
            self.backup.send(Address(host.address.host, BACKUP_PORT), target, data)
        while event := node.next_event():
            self.on_event(host, event)
        if fetch := node.bulk.next():
            BulkTransfer(self, host, fetch).start()
        due = node.next_timer()
        if due is not None:
            when = due / host.drift
            if when < host.wakes_at - 1e-9:
                host.wakes_at = when
                self.clock.call_at(when, lambda: self._wake(host, node, when))
        if self.after_step:
            self.after_step(host)

    def _wake(self, host: Host, node: GossipNode, when: float) -> None:
        if host.node is not node or host.wakes_at != when or host.paused:
            return
        host.wakes_at = float("inf")
        node.handle_timer(host.local_time(self.now) + 1e-9)
        self.flush(host)

    def _deliver(self, source: Address, target: Address, data: bytes, copy: bool) -> None:
        host = self._at.get(target)
        if host is None or host.node is None:
            if self.icmp_errors and host is not None:
                self._refuse(source, target)
            return
        if host.paused:
            host.inbox.append((data, source))
            return
        before = host.node.replays if copy else 0
        host.node.receive_datagram(data, source, host.local_time(self.now))
        if copy:
            self.on_duplicate(host, before)
        self.flush(host)

    def _deliver_backup(self, source: Address, target: Address, data: bytes, _copy: bool) -> None:
        host = self._at.get(Address(target.host, PORT))
        if host and host.node and not host.paused:
            host.node.backup.receive(data, source, host.local_time(self.now))
            self.flush(host)

    def _refuse(self, source: Address, target: Address) -> None:
        sender = self._at.get(source)
        if sender and sender.node and not sender.paused:
            sender.node.report_refused(target, sender.local_time(self.now))
            self.flush(sender)

    def delay_s(self, source: Address, target: Address) -> float:
        """One-way delay between two addresses."""
        a, b = self._at.get(source), self._at.get(target)
        if a is None or b is None:
            return 0.01
        key = (a.place.city, b.place.city)
        if (known := self._delays.get(key)) is None:
            known = self._delays[key] = one_way_delay_s(a.place, b.place)
        return known
