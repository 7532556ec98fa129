"""How fast an urgent event reaches all nodes, and what that costs."""

import random
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.model import Address, EventKind
from edge.wire.compress import default_compressor
from edge.wire.frame import Decryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import EventMessage, decode
from loadtest.simulations.gossip.measure import joined_cluster, percentile
from loadtest.simulations.gossip.world import CLUSTER, Host, World

_TTL_S = 3600


class EventArrivals:
    """Creates durable events, and notes when each node receives them."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._created_at: list[float] = []
        self._arrived_at: list[dict[str, float]] = []
        world.after_step = self._take_events

    def create(self, name: str) -> None:
        """Create an event at the node `name`."""
        host = self._world.hosts[name]
        assert host.node
        key = f"/event/{len(self._created_at)}"
        self._created_at.append(self._world.now)
        self._arrived_at.append({})
        host.node.create_event(EventKind.USER, key, "", _TTL_S, host.local_time(self._world.now))
        self._world.flush(host)

    def delays(self, index: int) -> list[float]:
        """Seconds from the creation of an event until each node that has it received it, ascending."""
        return sorted(at - self._created_at[index] for at in self._arrived_at[index].values())

    def _take_events(self, host: Host) -> None:
        while host.node and (event := host.node.next_durable()):
            self._arrived_at[int(event.key.rpartition("/")[2])].setdefault(host.name, self._world.now)


class EventDatagrams:
    """Counts the datagrams on the network that carry a durable event."""

    def __init__(self, world: World) -> None:
        self.count = 0
        ring, sessions_max = KeyRing.insecure(CLUSTER), 2 * len(world.hosts)
        self._decryptor = Decryptor(ring, CLUSTER, default_compressor(), sessions_max=sessions_max)
        world.network.on_send = self._on_send

    def _on_send(self, _source: Address, _target: Address, data: bytes) -> None:
        self.count += any(isinstance(one, EventMessage) for one in decode(self._decryptor.decrypt(data)))


@dataclass(frozen=True, slots=True)
class EventSpread:
    """Medians over several events."""

    to_95_s: float  # until 95% of the nodes have the event
    to_all_s: float
    datagrams: float  # that carry the event, for each node
    missed: int  # pairs of a node and an event that it never received


def measure_event_spread(nodes: int, events: int, *, loss: float, settle_s: float = 2.0) -> EventSpread:
    """Create an event a second at random nodes of a cluster that is quiet otherwise."""
    world = joined_cluster(nodes, GossipConfig(), loss=loss)
    arrivals, rng = EventArrivals(world), random.Random("events")
    world.run(settle_s)
    datagrams = EventDatagrams(world)
    for _ in range(events):
        arrivals.create(rng.choice(list(world.hosts)))
        world.run(1.0)
    world.run(2.0)
    all_delays = [arrivals.delays(index) for index in range(events)]
    complete = [delays[-1] for delays in all_delays if len(delays) == nodes]
    return EventSpread(
        to_95_s=percentile([delays[int(0.95 * nodes) - 1] for delays in all_delays], 0.5),
        to_all_s=percentile(complete, 0.5) if complete else float("inf"),
        datagrams=datagrams.count / nodes / events,
        missed=sum(nodes - len(delays) for delays in all_delays),
    )
