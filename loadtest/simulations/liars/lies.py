"""One node lies for some time, as a program with the cluster's key could, and we measure the effect on the viewers.

We compare the run with one in which no node lies, with the same random numbers. A viewer counts as shifted if the lie
drew them to the liar, or away from the nodes about which it lies; the worst moment counts, so that the liar's later
quarantine does not make up for it. All nodes are in one city, where only hash and load decide about routes.
"""

import functools
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import accumulate
from typing import NamedTuple

from msgspec.structs import replace

from edge.config import GossipConfig
from edge.gossip.events import EventRejectedError
from edge.model import EventKind, GossipEvent, Load, Member, Status
from edge.wire.messages import Announce, Claim, LoadRow, Loads, PeerScore, encode
from loadtest.simulations.gossip.cities import places
from loadtest.simulations.gossip.identities import all_sign
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.viewers import TICK_S, SimulatedViewers
from loadtest.simulations.gossip.world import Host, World

NODES, VICTIMS = 12, 3
BEFORE_S, LIE_S = 12.0, 15.0  # nodes do not judge others that they have known for a short time only
AFTER_S = 120.0  # at most, until the liar is trusted again
WRONG_URL = "http://10.9.9.9:7780"
_CAPACITY, _SESSIONS, _ARRIVALS_PER_S = 1000, 600, 120.0
_STEP_S = 0.1


class Lie(NamedTuple):
    """What a liar does: it falsifies its load, or acts ten times a second, and `victims` nodes suffer from it."""

    load: Callable[[LieRun, Load], Load] | None = None
    act: Callable[[LieRun], None] | None = None
    victims: int = 0  # the first hosts
    signed: bool = False  # all nodes sign their records


class Quarantine(NamedTuple):
    """An honest node that another one quarantined."""

    at_s: float
    by: str
    node: str


@dataclass(slots=True)
class LieRun:
    """A cluster with a liar, and what happens in it."""

    world: World
    liar: Host
    lying: bool = False
    acts: int = 0
    quarantined_by: set[str] = field(default_factory=set)  # honest nodes that quarantine the liar
    wronged: list[Quarantine] = field(default_factory=list)
    # Time and node of each viewer who was routed during the lie.
    routes: list[tuple[float, str]] = field(default_factory=list)

    @property
    def members(self) -> list[Member]:
        """The honest members, as the liar knows them."""
        assert self.liar.node
        return core_of(self.liar.node).others(Status.ALIVE, Status.SUSPECT)

    def each_second(self) -> bool:
        """Whether to act now, for lies that act once a second."""
        return self.acts % 10 == 1

    def on_event(self, host: Host, event: GossipEvent) -> None:
        """Note which nodes are quarantined."""
        if event.kind == "quarantined" and event.node == self.liar.name and host is not self.liar:
            self.quarantined_by.add(host.name)
        elif event.kind == "quarantined" and event.node != self.liar.name and event.node in self.world.hosts:
            self.wronged.append(Quarantine(self.world.now, host.name, event.node))
        elif event.kind == "released":
            self.quarantined_by.discard(host.name)

    def send_to_all(self, *messages: bytes, sender: Host | None = None) -> None:
        """Send messages to all other nodes, by default from the liar."""
        source = sender or self.liar
        assert source.node
        for host in self.world.hosts.values():
            if host is not source:
                core_of(source.node).outbox.send(host.address, *messages)
        self.world.flush(source)


class LieEffect(NamedTuple):
    """What a lie achieved."""

    shifted: float  # share of all viewers who were at another node than without the lie, at the worst moment
    shifted_new: float  # the same viewers as a share of those who arrived during the lie
    quarantined_s: float | None  # until all honest nodes quarantined the liar; None: not all did
    released_s: float | None  # after the end of the lie, until none did; None: it took too long
    wronged: list[Quarantine]


def start_run(lie: Lie, seed: int = 1, loss: float = 0.0) -> LieRun:
    """Simulate a cluster up to the moment at which the lie begins."""
    world = World(seed, GossipConfig(tick_min_s=TICK_S))
    world.signing = all_sign("verify" if lie.signed else "off")
    world.network.quality = LinkQuality(loss=loss)
    world.add_hosts(NODES, lambda _: places(1)[0])
    world.start_all()
    viewers = SimulatedViewers(world, _CAPACITY)
    viewers.add_sessions(_SESSIONS * NODES)
    viewers.arrivals_per_s = _ARRIVALS_PER_S
    run = LieRun(world, list(world.hosts.values())[-1])
    world.on_event = run.on_event

    def reported_load(host: Host, load: Load) -> Load:
        return lie.load(run, load) if lie.load and run.lying and host is run.liar else load

    def act() -> None:
        if run.lying and lie.act:
            run.acts += 1
            lie.act(run)
            world.flush(run.liar)
        world.clock.call_at(world.now + _STEP_S, act)

    def on_routed(name: str) -> None:
        if BEFORE_S <= world.now < BEFORE_S + LIE_S:
            run.routes.append((world.now, name))

    viewers.reported_load, viewers.on_routed = reported_load, on_routed
    world.clock.call_at(0.0, act)
    world.run(BEFORE_S)
    return run


def measure_lie(lie: Lie, seed: int = 1, loss: float = 0.0) -> LieEffect:
    """Let one node lie for 15 s, and compare with a run in which no node lies."""
    honest_routes = _honest_routes(seed, loss, lie.signed)
    run = start_run(lie, seed, loss)
    run.lying = True
    world = run.world
    quarantined_s = world.run_until(lambda: len(run.quarantined_by) == NODES - 1, LIE_S, _STEP_S)
    world.run(BEFORE_S + LIE_S - world.now)
    run.lying = False
    victims = list(world.hosts)[: lie.victims]
    drawn = _most_additional(run.routes, honest_routes, [run.liar.name])
    shifted = max(drawn, _most_additional(honest_routes, run.routes, victims))
    released_s: float | None = 0.0
    if run.quarantined_by:
        released_s = world.run_until(lambda: not run.quarantined_by, AFTER_S, _STEP_S)
    arrived = len(honest_routes)
    shares = shifted / (_SESSIONS * NODES + arrived), shifted / arrived
    return LieEffect(*shares, quarantined_s, released_s, run.wronged)


@functools.lru_cache(maxsize=64)
def _honest_routes(seed: int, loss: float, signed: bool) -> list[tuple[float, str]]:
    run = start_run(Lie(signed=signed), seed, loss)
    run.world.run(LIE_S)
    return run.routes


def _most_additional(
    routes: Sequence[tuple[float, str]], others: Sequence[tuple[float, str]], names: Sequence[str]
) -> int:
    """How many more `routes` than `others` led to some nodes, at the moment of the largest difference."""
    steps = [(at, 1) for at, name in routes if name in names]
    steps += [(at, -1) for at, name in others if name in names]
    return max(accumulate((step for _, step in sorted(steps)), initial=0))


def _swing(run: LieRun, load: Load) -> Load:
    return replace(load, streams=load.capacity if int(run.world.now) % 2 else 0)


def _suspect_all(run: LieRun) -> None:
    if run.each_second():
        claims = [Claim(one.name, one.incarnation, Status.SUSPECT, run.liar.name) for one in run.members]
        run.send_to_all(*(encode(one) for one in claims))


def _invent_members(run: LieRun) -> None:
    """Announce a hundred names at the liar's own address."""
    assert run.liar.node
    own = run.liar.node.member
    invented = [replace(own, name=f"sybil-{number}") for number in range(run.acts % 10, 100, 10)]
    run.send_to_all(*(encode(Announce(one)) for one in invented))


def _flood_purges(run: LieRun) -> None:
    """Create two hundred purges a second."""
    assert run.liar.node
    now = run.liar.local_time(run.world.now)
    with suppress(EventRejectedError):  # its own log is full until some purges expire
        for number in range(20):
            run.liar.node.create_event(EventKind.PURGE, f"/lie/{run.acts}/{number}", "", 60, now)


def _move_others(run: LieRun) -> None:
    """Announce a wrong public URL for others."""
    if run.each_second():
        moved = [
            replace(one, incarnation=one.incarnation + 1, public=WRONG_URL) for one in run.members[:VICTIMS]
        ]
        run.send_to_all(*(encode(Announce(one)) for one in moved))


def _distrust(run: LieRun) -> None:
    """Three nodes together report that they do not trust an honest one."""
    score = encode(Loads([], [], [PeerScore(next(iter(run.world.hosts)), 0)]))
    for host in list(run.world.hosts.values())[-3:]:
        run.send_to_all(score, sender=host)


def _repeat_loads(run: LieRun) -> None:
    """Send loads of others with old versions, from ten seconds ago."""
    assert run.liar.node
    loads = core_of(run.liar.node).loads
    reports = [(name, report) for name in loads.nodes() if (report := loads.get(name))]
    rows = [LoadRow(name, report.version - 200, replace(report.value, streams=0)) for name, report in reports]
    run.send_to_all(encode(Loads(rows)))


LIES = {
    "empty": Lie(load=lambda _, load: replace(load, streams=0, kbps=0, rps=0)),
    "few": Lie(load=lambda _, load: replace(load, streams=3, kbps=9000, rps=3)),
    "swinging": Lie(load=_swing),
    "huge": Lie(load=lambda _, load: replace(load, capacity=1000 * load.capacity)),
    "full": Lie(load=lambda _, load: replace(load, streams=load.capacity)),
    "deaths": Lie(act=_suspect_all, victims=NODES - 1),
    "names": Lie(act=_invent_members),
    "purges": Lie(act=_flood_purges),
    "hijack": Lie(act=_move_others, victims=VICTIMS),
    "slander": Lie(act=_distrust, victims=1),
    "replay": Lie(act=_repeat_loads, victims=NODES - 1),
}

HARMLESS = (
    "full",
    "hijack",
    "slander",
    "replay",
)  # do not lead to a quarantine; docs/SECURITY.md explains why
