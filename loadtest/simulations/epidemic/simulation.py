"""One durable event in the simulator: when each node receives it, by push, pull, push-pull or eager forwarding.

The nodes run production code. So that theory applies, we change three things:

- Gossip runs at its shortest interval from the start, as in a cluster whose loads change.
- Anti-entropy is off; it would repair what gossip missed. `sync_s` prevents a second comparison of digests for an hour,
  and joining through a seed uses up the first one. A run in which one happened all the same is an error.
- In all modes but `eager` no event is forwarded immediately, or added to probes and other datagrams, and peers are
  chosen from all zones alike (`far_share` 1).
"""

import math
import random
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal, NamedTuple
from unittest import mock

from edge.config import GossipConfig
from edge.gossip.broadcast import Broadcasts, TakenUpdates, retransmit_limit
from loadtest.simulations.gossip.event_spread import EventArrivals, EventDatagrams
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import World

Mode = Literal["push", "pull", "push-pull", "eager"]
MODES: tuple[Mode, ...] = ("push", "pull", "push-pull", "eager")
_NEVER_S = 3600.0
_SETTLE_S = 0.4  # after it, every node has used up its first comparison of digests
_STEP_S = 0.002
_SILENT_INTERVALS = 10  # contacts of one node; if no datagram carries the event for so long, none will
_TIMEOUT_S = 30.0


class _GossipOnly(Broadcasts):
    """Does not add events to probes, acknowledgements and other datagrams."""

    def take_urgent(self, max_bytes: int) -> TakenUpdates:  # noqa: ARG002  (the signature is the production's)
        return TakenUpdates()


@dataclass(frozen=True, slots=True)
class Setting:
    """How the event spreads, in how large a cluster, and the share of datagrams that is lost."""

    mode: Mode
    nodes: int
    loss: float = 0.0

    @property
    def config(self) -> GossipConfig:
        """The settings of every node."""
        default = GossipConfig()
        config = replace(
            default,
            tick_max_s=default.tick_min_s,
            probe_period_quiet_s=default.probe_period_s,
            sync_s=_NEVER_S,
            reseed_s=_NEVER_S,
        )
        if self.mode == "eager":
            return config
        return replace(config, exchange=self.mode, eager_fanout=0, far_share=1.0)

    @property
    def send_limit(self) -> int:
        """How often one node sends the event."""
        return retransmit_limit(self.config.retransmit, self.nodes)


class Spread(NamedTuple):
    """When each node received the event, seconds after its creation, ascending; and datagrams sent per node."""

    arrivals_s: tuple[float, ...]
    event_datagrams: float  # that carry the event
    datagrams: float  # of all kinds, until the last arrival

    def time_s(self, share: float, nodes: int) -> float | None:
        """When this share of `nodes` had the event; None if fewer received it."""
        needed = math.ceil(share * nodes)
        return self.arrivals_s[needed - 1] if needed <= len(self.arrivals_s) else None


def simulate(setting: Setting, seed: int) -> Spread:
    """Create an event at a random node, and follow it until no node sends it any more."""
    world = _joined_cluster(setting, seed)
    syncs, sent_before = _syncs(world), _sent(world)
    arrivals, carriers = EventArrivals(world), EventDatagrams(world)
    pause_s = _SILENT_INTERVALS * setting.config.tick_min_s / setting.config.fanout
    arrivals.create(random.Random(f"{seed}:origin").choice(list(world.hosts)))
    received, event_datagrams, datagrams, last_sent_at = 0, 0, 0, world.now
    while world.now - last_sent_at < pause_s:
        world.run(_STEP_S)
        if carriers.count > event_datagrams:
            event_datagrams, last_sent_at = carriers.count, world.now
        if len(arrivals.delays(0)) > received:
            received, datagrams = len(arrivals.delays(0)), _sent(world) - sent_before
        assert world.now < _TIMEOUT_S, "the event is sent for ever"
    assert _syncs(world) == syncs, "anti-entropy took part"
    return Spread(tuple(arrivals.delays(0)), event_datagrams / setting.nodes, datagrams / setting.nodes)


def mean_spread(runs: Sequence[Spread]) -> Spread:
    """Mean times of the first, second … arrival, as far as every run came.

    Means of the shares at one time would blur the curve, because runs differ mostly in how soon they get going.
    """
    count = len(runs)
    arrivals_s = tuple(sum(each) / count for each in zip(*(one.arrivals_s for one in runs), strict=False))
    event_datagrams = sum(one.event_datagrams for one in runs) / count
    return Spread(arrivals_s, event_datagrams, sum(one.datagrams for one in runs) / count)


def _joined_cluster(setting: Setting, seed: int) -> World:
    """A cluster whose members know each other and will not compare digests any more."""
    world = World(seed, setting.config)
    world.add_hosts(setting.nodes)
    names = list(world.hosts)
    with mock.patch("edge.gossip.node.Broadcasts", Broadcasts if setting.mode == "eager" else _GossipOnly):
        for index, name in enumerate(names):
            world.start(name, [world.hosts[names[index - 1]].address])
    world.introduce_all()
    world.run(_SETTLE_S)
    world.network.quality = LinkQuality(loss=setting.loss)
    return world


def _syncs(world: World) -> int:
    return sum(host.node.counters.syncs for host in world.hosts.values() if host.node)


def _sent(world: World) -> int:
    return sum(one.datagrams for one in world.network.sent.values())
