"""Random scenarios, one for each seed: each mixes some kinds of faults and leaves others out (Groce et al. 2012).

Each kind has its own stream of random numbers, so what one kind draws does not depend on the others. The names of the
streams must not change, or seeds would mean other scenarios.
"""

import random
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from loadtest.checks.swarm.scenario import (
    DAY_S,
    EVENTS_MAX,
    KEEP_S,
    MEMBERS_MAX,
    RECORDS_MAX,
    CopyName,
    Crash,
    CreateEvents,
    CreatePurges,
    Drift,
    Fault,
    Join,
    Leave,
    LoseDisk,
    Partition,
    Pause,
    RestartAll,
    Scenario,
    SendMalformed,
    Skew,
    StepClock,
)
from loadtest.simulations.gossip.cities import places

SEEDS = 3  # the first nodes, through which all others join
_SETTLE_S = 3.0  # before the first fault
_KIND_CHANCE = 0.6  # that a scenario has a kind of fault
_FRESH_SLOT = 1 << 16  # slots from here on are the first address of no host
_SKEW_S, _SKEW_MAX_S = 10.0, 100_000.0  # with the first, nodes still agree on which events are valid
_DRIFT_MAX = 0.02
_CREATE_MAX, _BURST_MAX = 7, 20  # requests for durable events, and events in one request
_REPLACE_CHANCE = 0.7  # that an event replaces an earlier one
_SMALL_LOG = 16  # the smallest value that the setting allows
_BODY_BYTES = 500  # close to the maximum
_TTLS_S = (DAY_S, DAY_S, DAY_S, 3600, 5)
_PERMANENT = ("purge", "override")  # kinds that a full log never drops
_DROPPABLE = ("schedule", "user")
# Faults at the same time happen in this order.
_ORDER = (Crash, CreateEvents, Partition, Join, Leave, Pause, Skew, CopyName, SendMalformed)
_ORDER_WITH_DISKS = (*_ORDER, RestartAll, LoseDisk, StepClock, CreatePurges)
_PURGE_REQUESTS_MAX, _BATCH_MAX = 8, 100
_LONG_BATCH_MAX = 10  # of purges with long URLs
_LONG_URL_BYTES = 4096
_COPY_SLOT = 3 << 16  # slots from here on are the addresses of second processes with a name
_SHORT_KEEP_S = 10.0  # the smallest value that the setting allows
_LONG_CUT_S = (45.0, 75.0)  # nodes forget members every 30 s
_LONG_CUT_HOSTS_MAX = 12  # otherwise it would take too long to compute


class Size(NamedTuple):
    """Minimum and maximum of the number of nodes, and of the length of the safety phase."""

    nodes: tuple[int, int]
    duration_s: tuple[float, float]
    small_log_chance: float = 0.2  # that the event logs are too small
    copy_chance: float = 0.15  # that two processes have one name
    long_cut_chance: float = 0.15  # that a partition lasts longer than members are remembered
    bad_url_chance: float = 0.15  # that nodes have an invalid URL
    disk_chance: float = (
        0.0  # that nodes have disks; only then all restart, lose disks, or have their clocks set
    )


FULL = Size((5, 60), (8.0, 24.0), disk_chance=0.85)
SMALL = Size((5, 10), (8.0, 12.0))  # for tests: about a third of a second of work each


def random_scenario(seed: int, size: Size = FULL) -> Scenario:
    """The scenario of `seed`, always the same."""
    generator = _Generator(seed, size)
    return generator.add_disks(generator.scenario())


class _Generator:
    def __init__(self, seed: int, size: Size) -> None:
        self._seed, self._size = seed, size
        rng = self._rng("size")
        least, most = size.nodes
        self._nodes = least + int((most - least + 1) * rng.random() ** 4)  # mostly few, because they are fast
        self._duration_s = round(rng.uniform(*size.duration_s), 1)
        late = rng.randint(1, max(1, self._nodes // 4)) if self._chance("join") else 0
        self._hosts = self._nodes + late
        self._small_log = self._chance("press", size.small_log_chance)
        others = list(range(SEEDS, self._nodes))
        self._rng("roles").shuffle(others)
        third = -(-len(others) // 3)
        self._may_leave, self._may_die = others[:third], others[third : 2 * third]
        self._may_swap = others[2 * third :]
        takes_over = late and self._may_die and self._chance("takeover", 0.8)
        self._replaced = self._may_die.pop() if takes_over else None  # the first late node gets its address

    def scenario(self) -> Scenario:
        faults = [*self._partitions(), *self._crashes(), *self._swaps(), *self._leaves(), *self._pauses()]
        faults += self._joins()
        faults += self._skews([one for one in faults if isinstance(one, Crash | Leave)])
        faults += self._events(faults)
        copies = list(self._copies())
        is_calm = bool(copies) and self._chance("calm")  # so that the first process can always answer
        if is_calm:
            faults = [one for one in faults if not isinstance(one, Partition | Pause)]
        faults += [*copies, *self._malformed_records()]
        long_cut = self._long_cut()
        if long_cut:  # the others would forget nodes that ended for good, at different times
            faults = [
                one for one in faults if not (isinstance(one, Crash | Leave) and one.restart_after_s is None)
            ]
            faults.append(long_cut)
        wire = self._rng("wire")
        loss, duplication, reorder, load = (wire.random() for _ in range(4))
        missing = self._rng("crowd").randint(1, 3)
        return Scenario(
            seed=self._seed,
            nodes=self._nodes,
            duration_s=round(long_cut.at_s + long_cut.for_s, 3) if long_cut else self._duration_s,
            loss=round(0.25 * loss, 3) if self._chance("loss") and not is_calm else 0.0,
            duplication=round(0.2 * duplication, 3) if self._chance("duplication") else 0.0,
            reorder_s=round(0.4 * reorder, 3) if self._chance("reorder") else 0.0,
            load_changes_per_s=round(0.2 + 5 * load, 1),
            members_max=max(2, self._hosts - missing) if self._chance("crowd", 0.15) else MEMBERS_MAX,
            events_max=_SMALL_LOG if self._small_log else EVENTS_MAX,
            keep_s=_SHORT_KEEP_S if long_cut else KEEP_S,
            apply_within_s=round(self._rng("act").random() ** 2, 3),
            icmp_errors=self._chance("refuse", 0.3),
            backup=self._chance("backup", 0.5),
            bad_urls=tuple(self._bad_urls()),
            drifts=tuple(self._drifts()),
            faults=_in_order(faults),
        )

    def add_disks(self, scenario: Scenario) -> Scenario:
        """Perhaps give the hosts disks, and add purges and the faults that stored orders must survive."""
        if not self._chance("disks", self._size.disk_chance):
            return scenario
        rng = self._rng("disks")
        write_within_s, records_max = round(0.5 * rng.random() ** 3, 3), rng.choice((1, 4, 32))
        faults = [*scenario.faults, *self._restarts_of_all(), *self._lost_disks(), *self._clock_steps()]
        faults += self._settings(faults)
        if not self._small_log:  # copies of purges would fill it
            faults += self._purges(faults)
        return replace(
            scenario,
            disks=True,
            write_within_s=write_within_s,
            records_max=records_max if self._chance("few records", 0.3) else RECORDS_MAX,
            faults=_in_order(faults),
        )

    def _rng(self, kind: str) -> random.Random:
        return random.Random(f"{self._seed}:swarm:{kind}")

    def _chance(self, kind: str, chance: float = _KIND_CHANCE) -> bool:
        return self._rng(f"{kind} on").random() < chance

    def _span(self, rng: random.Random, least_s: float, most_s: float) -> tuple[float, float]:
        """Start and length of something that ends within the safety phase."""
        length_s = min(rng.uniform(least_s, most_s), self._duration_s - _SETTLE_S - 0.1)
        start_s = rng.uniform(_SETTLE_S, self._duration_s - length_s)
        return round(start_s, 3), round(length_s, 3)

    def _partitions(self) -> Iterator[Fault]:
        rng = self._rng("cut")
        if not self._chance("cut"):
            return
        for _ in range(rng.randint(1, 3)):
            at_s, for_s = self._span(rng, 1.0, 25.0)
            left, right = self._sides_by_place(rng) if rng.random() < 0.5 else self._random_sides(rng)
            yield Partition(at_s, for_s, left, right, rng.random() < 0.3)

    def _sides_by_place(self, rng: random.Random) -> tuple[tuple[int, ...], tuple[int, ...]]:
        """Some cities, regions or providers on one side, all others on the other."""
        field = rng.choice(("city", "region", "isp"))
        labels = [str(getattr(place, field)) for place in places(self._hosts)]
        every = sorted(set(labels))
        chosen = rng.sample(every, rng.randint(1, max(1, len(every) - 1)))
        left = tuple(number for number, label in enumerate(labels) if label in chosen)
        return left, tuple(number for number, label in enumerate(labels) if label not in chosen)

    def _random_sides(self, rng: random.Random) -> tuple[tuple[int, ...], tuple[int, ...]]:
        """Two groups; hosts in neither still reach both (a partial partition)."""
        numbers = list(range(self._hosts))
        rng.shuffle(numbers)
        first = rng.randint(1, self._hosts - 1)
        second = self._hosts if rng.random() < 0.6 else rng.randint(first + 1, self._hosts)
        return tuple(sorted(numbers[:first])), tuple(sorted(numbers[first:second]))

    def _crashes(self) -> Iterator[Fault]:
        rng = self._rng("crash")
        if not self._chance("crash"):
            return
        for node in rng.sample(range(self._nodes), rng.randint(1, max(1, self._nodes // 3))):
            at_s, restart_after_s = self._span(rng, 0.1, 12.0)
            moves = rng.random() < 0.3 and node >= SEEDS
            if node == self._replaced:
                continue
            if node in self._may_die:
                yield Crash(at_s, node, None, node)
            else:
                yield Crash(at_s, node, restart_after_s, _FRESH_SLOT + node if moves else node)

    def _swaps(self) -> Iterator[Fault]:
        """Two processes die and start again at each other's address, as pods may."""
        rng = self._rng("swap")
        if not self._chance("swap") or len(self._may_swap) < 2:
            return
        one, other = rng.sample(self._may_swap, 2)
        at_s, restart_after_s = self._span(rng, 0.5, 8.0)
        yield Crash(at_s, one, restart_after_s, other)
        yield Crash(at_s, other, restart_after_s, one)

    def _leaves(self) -> Iterator[Fault]:
        rng = self._rng("leave")
        if not self._chance("leave") or not self._may_leave:
            return
        for node in rng.sample(self._may_leave, rng.randint(1, len(self._may_leave))):
            at_s, restart_after_s = self._span(rng, 1.0, 8.0)
            yield Leave(at_s, node, restart_after_s if rng.random() < 0.4 else None)

    def _joins(self) -> Iterator[Fault]:
        """Late nodes; the first may take the address of a node that has just died."""
        rng = self._rng("join")
        for node in range(self._nodes, self._hosts):
            at_s = round(rng.uniform(_SETTLE_S, self._duration_s - 0.5), 3)
            later_s = 0.05 + rng.choice((0.1, 0.1, 5.0)) * rng.random()  # before it is suspected, or after
            if self._replaced is not None and node == self._nodes:
                yield Crash(at_s, self._replaced, None, self._replaced)
                yield Join(round(min(self._duration_s, at_s + later_s), 3), node, self._replaced)
            else:
                yield Join(at_s, node, node)

    def _pauses(self) -> Iterator[Fault]:
        rng = self._rng("pause")
        if not self._chance("pause"):
            return
        for node in rng.sample(range(self._hosts), rng.randint(1, max(1, self._hosts // 4))):
            yield Pause(*self._span(rng, 0.2, 10.0), node)

    def _skews(self, ends: list[Crash | Leave]) -> Iterator[Fault]:
        """Wrong wall clocks, from the start or from the end of a process that starts again."""
        rng = self._rng("skew")
        if not self._chance("skew"):
            return
        starts = [(0.0, node) for node in range(self._hosts)]
        restarts = [(one.at_s, one.node) for one in ends if one.restart_after_s is not None]
        most_s = _SKEW_MAX_S if self._chance("wild skew", 0.5) else _SKEW_S
        for at_s, node in starts + restarts:
            chosen, limit_s = rng.random() < 0.5, rng.choice((_SKEW_S, most_s))
            skew_s = round(limit_s * rng.uniform(-1, 1), 1)
            if chosen:
                yield Skew(at_s, node, skew_s)

    def _restarts_of_all(self) -> Iterator[Fault]:
        rng = self._rng("restart all")
        if not self._chance("restart all"):
            return
        for _ in range(rng.choice((1, 1, 2))):
            at_s, within_s = self._span(rng, 0.2, 6.0)
            after_s = tuple(round(rng.uniform(0.1, within_s), 3) for _ in range(self._hosts))
            yield RestartAll(at_s, after_s, rng.random() < 0.4)
            node, before_s = rng.randrange(self._nodes), round(rng.uniform(0.5, _SETTLE_S - 1.0), 3)
            if rng.random() < 0.6:  # one node has been away since before
                yield Crash(round(at_s - before_s, 3), node, round(before_s + after_s[node], 3), node)

    def _lost_disks(self) -> Iterator[Fault]:
        """Mostly one or two, but sometimes nearly all."""
        rng = self._rng("lose disk")
        if not self._chance("lose disk"):
            return
        count = self._hosts - 1 if rng.random() < 0.15 else rng.randint(1, 2)
        for node in rng.sample(range(self._hosts), count):
            at_s, restart_after_s = self._span(rng, 0.1, 4.0)
            yield LoseDisk(at_s, node, restart_after_s, rng.random() < 0.5)

    def _clock_steps(self) -> Iterator[Fault]:
        """Clocks that are set wrong, and mostly corrected later. A clock may also have been wrong from the start."""
        rng = self._rng("clock step")
        if not self._chance("clock step"):
            return
        for node in rng.sample(range(self._hosts), rng.randint(1, max(2, self._hosts // 4))):
            at_s, for_s = self._span(rng, 0.5, 10.0)
            skew_s = round(rng.choice((_SKEW_S, 100.0, _SKEW_MAX_S, _SKEW_MAX_S)) * rng.uniform(-1, 1), 1)
            yield StepClock(0.0 if rng.random() < 0.2 else at_s, node, skew_s)
            if rng.random() < 0.7:
                yield StepClock(round(at_s + for_s, 3), node, 0.0)

    def _settings(self, faults: list[Fault]) -> list[Fault]:
        """Schedules around restarts of all nodes, lost disks and clock steps."""
        rng = self._rng("setting")
        moments = self._risky_moments([one for one in faults if type(one) not in _ORDER], rng)
        return [
            CreateEvents(round(min(at_s, self._duration_s), 3), node, "schedule", f"match {rng.randrange(2)}")
            for at_s, node in rng.sample(moments, min(3, len(moments)))
        ]

    def _purges(self, faults: list[Fault]) -> list[Fault]:
        """Purges at random, where they are most easily lost, or while a process is away."""
        rng, purges = self._rng("purge"), list[Fault]()
        away = [one for one in faults if isinstance(one, Crash | Leave | LoseDisk) and one.restart_after_s]
        for folder in range(rng.randint(2, _PURGE_REQUESTS_MAX)):
            anywhere = (rng.uniform(1.0, self._duration_s), rng.randrange(self._hosts))
            risky = rng.choice(self._risky_moments(faults, rng) or [anywhere])
            missed = [(one.at_s + rng.random() * (one.restart_after_s or 0), anywhere[1]) for one in away]
            at_s, node = rng.choice((anywhere, risky, rng.choice(missed or [risky])))
            count = rng.randint(2, _BATCH_MAX) if rng.random() < 0.3 else 1
            url_bytes = _LONG_URL_BYTES if rng.random() < 0.2 and count <= _LONG_BATCH_MAX else 0
            purges.append(CreatePurges(round(min(at_s, self._duration_s), 3), node, folder, count, url_bytes))
        return purges

    def _copies(self) -> Iterator[Fault]:
        rng = self._rng("copy")
        if not self._chance("copy", self._size.copy_chance):
            return
        for node in rng.sample(range(self._hosts), rng.randint(1, 2)):
            yield CopyName(*self._span(rng, 2.0, 15.0), node, _COPY_SLOT + node)

    def _malformed_records(self) -> Iterator[Fault]:
        rng = self._rng("malformed")
        if not self._chance("malformed", 0.2):
            return
        for _ in range(rng.randint(1, 4)):
            at_s = round(rng.uniform(_SETTLE_S, self._duration_s), 3)
            yield SendMalformed(at_s, rng.randrange(self._hosts), rng.randint(1, 30))

    def _bad_urls(self) -> list[int]:
        rng = self._rng("url")
        count = (
            rng.randint(1, max(1, self._hosts // 4)) if self._chance("url", self._size.bad_url_chance) else 0
        )
        return sorted(rng.sample(range(self._hosts), count))

    def _long_cut(self) -> Partition | None:
        """A partition that lasts longer than members are remembered, after all other faults."""
        rng = self._rng("long cut")
        if not self._chance("long cut", self._size.long_cut_chance) or self._hosts > _LONG_CUT_HOSTS_MAX:
            return None
        numbers = list(range(self._hosts))
        rng.shuffle(numbers)
        first = rng.randint(1, self._hosts - 1)
        at_s, for_s = round(self._duration_s + _SETTLE_S, 3), round(rng.uniform(*_LONG_CUT_S), 3)
        return Partition(at_s, for_s, tuple(sorted(numbers[:first])), tuple(sorted(numbers[first:])))

    def _drifts(self) -> Iterator[Drift]:
        rng = self._rng("drift")
        if not self._chance("drift"):
            return
        for node in sorted(rng.sample(range(self._hosts), rng.randint(1, self._hosts))):
            yield Drift(node, round(1 + rng.uniform(-_DRIFT_MAX, _DRIFT_MAX), 4))

    def _events(self, faults: list[Fault]) -> Iterator[Fault]:
        """Durable events, at random or where and when they are most easily lost.

        If logs are small, there are only as many events of the permanent kinds as fit.
        """
        rng = self._rng("create")
        if not (self._small_log or self._chance("create", 0.8)):
            return
        created: list[tuple[str, str]] = []
        for number in range(rng.randint(2, _CREATE_MAX)):
            anywhere = (rng.uniform(1.0, self._duration_s), rng.randrange(self._hosts))
            risky = rng.choice(self._risky_moments(faults, rng) or [anywhere])
            at_s, node = risky if rng.random() < 0.6 else anywhere
            count = rng.randint(2, _BURST_MAX) if rng.random() < 0.2 else 1
            if self._small_log and number == 0:
                count = _SMALL_LOG + _BURST_MAX
            kinds = _DROPPABLE if self._small_log and count > 1 else _DROPPABLE + _PERMANENT
            kind, key = rng.choice(kinds), f"/{number}"
            earlier, ttl_s = rng.choice(created or [(kind, key)]), rng.choice(_TTLS_S)
            if count == 1 and rng.random() < _REPLACE_CHANCE:
                kind, key = earlier
            elif count == 1:
                created.append((kind, key))
            body_bytes = _BODY_BYTES if rng.random() < 0.2 else 0
            at_s = round(min(at_s, self._duration_s), 3)
            yield CreateEvents(at_s, node, kind, key, count, ttl_s, body_bytes)

    def _risky_moments(self, faults: list[Fault], rng: random.Random) -> list[tuple[float, int]]:
        """Times and nodes: during a partition, just before a process ends, and just after one has started."""
        moments = []
        for fault in faults:
            soon_s, share = rng.choice((0.001, 0.05, 0.5)) * rng.random(), rng.random()
            if isinstance(fault, Partition):
                moments.append((fault.at_s + share * fault.for_s, rng.choice(fault.left + fault.right)))
            elif isinstance(fault, RestartAll):
                node = rng.randrange(self._hosts)
                moments += [(fault.at_s - soon_s, node), (fault.at_s + fault.after_s[node] + soon_s, node)]
            elif isinstance(fault, Crash | Leave | LoseDisk):
                moments.append((max(0.0, fault.at_s - soon_s), fault.node))
                if fault.restart_after_s is not None:
                    moments.append((fault.at_s + fault.restart_after_s + soon_s, fault.node))
            elif isinstance(fault, Join | StepClock):
                moments.append((fault.at_s + soon_s, fault.node))
        return moments


def _in_order(faults: list[Fault]) -> tuple[Fault, ...]:
    return tuple(sorted(faults, key=lambda one: (one.at_s, _ORDER_WITH_DISKS.index(type(one)), repr(one))))
