"""A small virtual network for the gossip engine: real bytes and virtual time, without sockets.

`loadtest.simulations.gossip` is the complete simulator.
"""

import heapq
import itertools
import random
from dataclasses import dataclass, field

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.gossip.trust.signatures import UNSIGNED
from edge.model import Address, Load, Member, Status, incarnation_of
from edge.wire.keys import KeyRing

LATENCY_S = 0.005
TIMEOUT_S = 10.0
GENERATION = 1_795_000_000


def member(name, generation=GENERATION, port=7700, zone=""):
    """The record of a node with this name, which must be a number."""
    return Member(name, incarnation_of(generation), Status.ALIVE, f"10.0.0.{name}", port, zone=zone)


def load(streams=10):
    return Load(streams=streams, kbps=500 * streams, rps=streams, capacity=200, health=100, lag_ms=1)


@dataclass
class Network:
    """Nodes that exchange datagrams with a latency of 5 ms."""

    seed: int = 1
    loss: float = 0.0
    refuses: bool = False  # whether the machine of a crashed node answers with ICMP port unreachable
    config: GossipConfig = field(default_factory=GossipConfig)
    nodes: dict[str, GossipNode] = field(default_factory=dict)
    now: float = 0.0
    sent: list = field(default_factory=list)  # source, target, data
    is_blocked: object = lambda _source, _target: False  # called with two addresses

    def __post_init__(self):
        self._rng = random.Random(self.seed)
        self._serials = itertools.count()
        self._in_flight = []  # heap of arrival time, serial, source, target, data
        self._names = {}  # by address
        self._unread = {}  # datagrams and their sources, by name of a node in `stall`

    def start(self, me, *seeds, ring=None, cluster="test", ahead_s=0.0, signing=UNSIGNED):
        """Start a node whose clock is `ahead_s` ahead of the others'."""
        session = self._rng.randbytes(8)
        identity = Identity(me, cluster, ring or KeyRing.insecure(cluster), session, ahead_s, signing)
        node = GossipNode(identity, self.config, random.Random(f"{self.seed}:{me.name}"), self.now)
        self.nodes[me.name] = node
        self._names[me.address] = me.name
        node.set_seeds(list(seeds), self.now)
        return node

    def start_cluster(self, count, zones=1):
        """Start nodes named 1 to `count`, and wait until they know each other."""
        for number in range(1, count + 1):
            self.start(member(str(number), zone=f"z{number % zones}"), Address("10.0.0.1", 7700))
        self.run_until(self.all_joined)

    def crash(self, name):
        self._names = {address: one for address, one in self._names.items() if one != name}
        return self.nodes.pop(name)

    def rename(self, name, to):
        """Call a running node by another name here, so that a second process can start under its own."""
        self.nodes[to] = self.nodes.pop(name)
        self._names = {address: to if one == name else one for address, one in self._names.items()}
        return self.nodes[to]

    def pause(self, name):
        """Stop a node like SIGSTOP, and lose datagrams to it. Return a function that resumes it."""
        node = self.nodes.pop(name)
        return lambda: self.nodes.update({name: node})

    def stall(self, name, seconds):
        """Pause a node, whose socket keeps the datagrams. It runs its timers before it reads them."""
        self._unread[name] = []
        resume = self.pause(name)
        self.run(seconds)
        resume()
        self.nodes[name].handle_timer(self.now)
        for data, source in self._unread.pop(name):
            self.nodes[name].receive_datagram(data, source, self.now)

    def separate(self, *names):
        """Block all datagrams between these nodes and the others."""
        hosts = {self.nodes[name].member.host for name in names}
        self.is_blocked = lambda source, target: (source.host in hosts) != (target.host in hosts)

    def heal(self):
        """Block no datagrams any more."""
        self.is_blocked = lambda _source, _target: False

    def status(self, of, at):
        """The status of a member as node `at` sees it."""
        return self.nodes[at].status_of(of)

    def all_see(self, of, status):
        """Whether all other nodes see a member in this status."""
        return all(self.status(of, at) is status for at in self.nodes if at != of)

    def all_joined(self):
        """Whether all running nodes see each other alive, and no others."""
        return all(len(node.view().alive) == len(self.nodes) for node in self.nodes.values())

    def event_kinds(self, name):
        """Kinds of a node's events since the latest call."""
        return [event.kind for event in iter(self.nodes[name].next_event, None)]

    def run(self, seconds):
        end = self.now + seconds
        while self._step(end):
            pass
        self.now = end

    def run_until(self, condition, within_s=TIMEOUT_S):
        """Let time pass until `condition` is true. Return the seconds that it took."""
        start, end = self.now, self.now + within_s
        while not condition():
            assert self._step(end), f"not within {within_s} s"
        return self.now - start

    def _step(self, end):
        """Go to the next timer or datagram. Return False if there is none before `end`."""
        self._send()
        times = [when for node in self.nodes.values() if (when := node.next_timer()) is not None]
        times.append(self._in_flight[0][0] if self._in_flight else end + 1)
        self.now = max(self.now, min(times))
        if self.now > end:
            return False
        while self._in_flight and self._in_flight[0][0] <= self.now:
            self._deliver(*heapq.heappop(self._in_flight)[2:])
        for node in list(self.nodes.values()):
            node.handle_timer(self.now)
        return True

    def _send(self):
        for name, node in self.nodes.items():
            source = next(address for address, one in self._names.items() if one == name)
            for data, target in node.datagrams_to_send(self.now):
                self.sent.append((source, target, data))
                lost = self._rng.random() < self.loss
                if not (lost or self.is_blocked(source, target)):
                    arrival = self.now + LATENCY_S
                    heapq.heappush(self._in_flight, (arrival, next(self._serials), source, target, data))

    def _deliver(self, source, target, data):
        if (name := self._names.get(target)) is not None:
            if name in self._unread:
                self._unread[name].append((data, source))
            elif name in self.nodes:  # else it is paused
                self.nodes[name].receive_datagram(data, source, self.now)
        elif self.refuses and source in self._names:
            self.nodes[self._names[source]].report_refused(target, self.now)
