"""What happens in one run, as frozen values: the `repr` of a scenario is the bug report, and evaluates to itself.

Node n is the host `edge-n`. Addresses have numbers, too (slots); the first slot of a host is its own number. Nodes 0
to 2 are the seeds of all others, so generated scenarios neither remove nor move them.
"""

from dataclasses import dataclass

MEMBERS_MAX = 10_000
EVENTS_MAX = 1024
DAY_S = 86_400
KEEP_S = 86_400.0
RECORDS_MAX = 32_768


@dataclass(frozen=True, slots=True)
class Partition:
    """From `at_s` on, for `for_s`, datagrams from `left` to `right` are lost, and back unless it is `one_way`."""

    at_s: float
    for_s: float
    left: tuple[int, ...]
    right: tuple[int, ...]
    one_way: bool = False


@dataclass(frozen=True, slots=True)
class Crash:
    """The process of `node` dies; after `restart_after_s` another starts at the address `slot`, or none if None."""

    at_s: float
    node: int
    restart_after_s: float | None
    slot: int


@dataclass(frozen=True, slots=True)
class Leave:
    """`node` leaves the cluster and ends; after `restart_after_s` it starts again, or never if None."""

    at_s: float
    node: int
    restart_after_s: float | None


@dataclass(frozen=True, slots=True)
class Join:
    """A node that was not there at the start joins, at the address `slot`."""

    at_s: float
    node: int
    slot: int


@dataclass(frozen=True, slots=True)
class Pause:
    """The process of `node` is stopped for `for_s`."""

    at_s: float
    for_s: float
    node: int


@dataclass(frozen=True, slots=True)
class Skew:
    """The wall clock of `node` is `skew_s` ahead from `at_s` on; processes read it only when they start."""

    at_s: float
    node: int
    skew_s: float


@dataclass(frozen=True, slots=True)
class StepClock:
    """The wall clock of `node` is set, so that it is `skew_s` ahead; a running process notices that."""

    at_s: float
    node: int
    skew_s: float


@dataclass(frozen=True, slots=True)
class RestartAll:
    """All processes die at once, or leave if it is `orderly`. That of node n starts again after `after_s[n]`."""

    at_s: float
    after_s: tuple[float, ...]
    orderly: bool = False


@dataclass(frozen=True, slots=True)
class LoseDisk:
    """`node` loses its stored orders, and its cache unless `keeps_cache`. Its process dies, and starts again."""

    at_s: float
    node: int
    restart_after_s: float
    keeps_cache: bool = False  # only the state file is damaged


@dataclass(frozen=True, slots=True)
class Drift:
    """The monotonic clock of `node` counts `rate` seconds in a second."""

    node: int
    rate: float


@dataclass(frozen=True, slots=True)
class CreateEvents:
    """An operator creates durable events at `node`, with the key `key`, or `key`/0, `key`/1 … if `count` is above 1.

    This is no fault, but is scheduled like one. Nothing happens if the node does not run.
    """

    at_s: float
    node: int
    kind: str  # purge, schedule, override or user
    key: str
    count: int = 1
    ttl_s: int = DAY_S
    body_bytes: int = 0  # at least

    @property
    def keys(self) -> list[str]:
        """The key of each event."""
        return [f"{self.key}/{number}" for number in range(self.count)] if self.count > 1 else [self.key]


@dataclass(frozen=True, slots=True)
class CreatePurges:
    """An operator purges `count` URLs below /`folder`/ in one request at `node`, if that has purge streams and runs."""

    at_s: float
    node: int
    folder: int  # no other request has it
    count: int = 1
    url_bytes: int = 0  # at least


@dataclass(frozen=True, slots=True)
class CopyName:
    """For `for_s`, a second process with the name of `node` runs at the address `slot` (a copied configuration)."""

    at_s: float
    for_s: float
    node: int
    slot: int


@dataclass(frozen=True, slots=True)
class SendMalformed:
    """`node` sends `count` malformed member records, as a process with a fault in its software."""

    at_s: float
    node: int
    count: int


Fault = (
    Partition
    | Crash
    | Leave
    | RestartAll
    | LoseDisk
    | Join
    | Pause
    | Skew
    | StepClock
    | CreateEvents
    | CreatePurges
    | CopyName
    | SendMalformed
)


@dataclass(frozen=True, slots=True)
class Scenario:
    """All that one run depends on.

    The seed does not decide about the other fields, so the rest of a run stays similar if one fault is removed.
    """

    seed: int
    nodes: int  # at the start; nodes that join later have higher numbers
    duration_s: float  # of the safety phase; all faults end with it
    loss: float = 0.0  # share of datagrams
    duplication: float = 0.0  # share of datagrams that arrive twice
    reorder_s: float = 0.0  # additional delay up to this much, for one datagram in ten
    load_changes_per_s: float = 1.0  # of each node
    members_max: int = MEMBERS_MAX  # setting of each node
    events_max: int = EVENTS_MAX  # setting of each node
    keep_s: float = KEEP_S  # setting of each node; a partition may last longer
    apply_within_s: float = 0.0  # an application needs up to so long to apply an event
    icmp_errors: bool = False  # the machine of a dead process answers datagrams with an error
    backup: bool = False  # every host has a second path
    bad_urls: tuple[int, ...] = ()  # nodes whose public URL is invalid
    disks: bool = False  # nodes store orders, have caches that outlive them, and have purge streams
    write_within_s: float = 0.0  # a disk needs up to so long for a write
    records_max: int = RECORDS_MAX  # purges that each node keeps
    drifts: tuple[Drift, ...] = ()
    faults: tuple[Fault, ...] = ()

    @property
    def hosts(self) -> int:
        """How many hosts exist: those of the start, and all that a fault names."""
        numbers = [self.nodes - 1]
        for fault in self.faults:
            if not isinstance(fault, RestartAll):
                numbers += (*fault.left, *fault.right) if isinstance(fault, Partition) else (fault.node,)
        return max(numbers) + 1

    @property
    def is_calm(self) -> bool:
        """Whether running processes can reach each other all the time, and seeds do not forget them all at once."""
        disturbing = Partition | Pause | RestartAll | LoseDisk
        return not (self.loss or any(isinstance(fault, disturbing) for fault in self.faults))

    @property
    def members_too_many(self) -> bool:
        """Whether the member tables are too small for the cluster, so that no node can know all others."""
        return self.members_max < self.hosts

    @property
    def events_too_many(self) -> bool:
        """Whether the event logs are too small for all created events."""
        created = [one for one in self.faults if isinstance(one, CreateEvents)]
        return self.events_max < len({(one.kind, key) for one in created for key in one.keys})
