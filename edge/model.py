"""The data types that all packages share: addresses, members, load, popularity, viewers, events, purges.

Imports nothing else of `edge`. Does no IO and has no clock or randomness.
"""

import functools
import ipaddress
import re
from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated, NamedTuple, Self

from msgspec import Meta, Struct

NAME_MAX_BYTES = 63  # a Kubernetes pod name is a DNS label (RFC 1123)
PATH_MAX_BYTES = 512
BODY_MAX_BYTES = 512
PURGE_MAX_BYTES = 8192  # of the key of a purge: more than the longest URL that can be served
PURGE_BATCH_MAX = 1000  # purges in one request
SOFT = "soft"  # body of a soft purge
HARD = "hard"  # body of a hard purge
CDN_OUTCOME = "cdn:"  # see `PurgeRecord`
REVOCATION = "revoke:"  # see `PurgeRecord`
TOP_SEGMENTS = 5  # segments that a node reports
TAGS_MAX = 16
# The tag with `Member.peer_url`. As a tag, the signature covers it.
PEER_URL_TAG = "edge/url"
ZONE_URL_TAG = "edge/zone-url"  # with `Member.zone_url`
ZONE_IPS_TAG = "edge/zone-ips"  # with `Member.zone_ips`
NODE_IPS_TAG = "edge/node-ips"  # with `Member.node_ips`
PROTOCOL_TAG = "edge/protocol"  # the last release sends purges and questions only to members with it
PROTOCOL = "2"  # its value

_HOST = re.compile(r"[\w.-]+|[0-9A-Fa-f:.]+(?:%[\w.-]+)?")
_HTTP_URL = re.compile(
    r"https?://([^/?#@\[\]\s]+@)?(?P<host>[A-Za-z0-9._-]+|\[(?P<ipv6>[^\]]*:[^\]]*)\])"
    r"(:(?P<port>[0-9]{1,5}))?(/[^?#\s]*)?",
    re.IGNORECASE,
)

Name = Annotated[str, Meta(min_length=1, max_length=NAME_MAX_BYTES)]
Label = Annotated[str, Meta(max_length=NAME_MAX_BYTES)]
Url = Annotated[str, Meta(max_length=256)]
Path = Annotated[str, Meta(min_length=1, max_length=PATH_MAX_BYTES)]
Port = Annotated[int, Meta(ge=0, le=65535)]
Count = Annotated[int, Meta(ge=0, le=2**48)]
Streams = Annotated[int, Meta(ge=0, le=10_000_000)]  # the largest capacity that can be configured
Version = Annotated[int, Meta(ge=0, le=2**62)]
Percent = Annotated[int, Meta(ge=0, le=100)]
KeyId = Annotated[int, Meta(ge=0, le=255)]
# Ids of the gossip keys that a node has, the encrypting one first. Empty: not reported.
KeyIds = Annotated[bytes, Meta(max_length=8)]
KEY_BYTES = 32  # Ed25519 (RFC 8032)
SIGNATURE_BYTES = 64
# Public key and signature of a record's owner (`edge.wire.signatures`). Empty: not signed.
Proof = Annotated[bytes, Meta(max_length=KEY_BYTES + SIGNATURE_BYTES)]


class ConfigError(Exception):
    """A mistake in a flag, variable, file or the environment that the user has to correct.

    Args:
        field: the place of the mistake, e.g. ``gossip.bind`` or a file name.
        problem: what is wrong.
        hint: how to correct it.
    """

    def __init__(self, field: str, problem: str, hint: str) -> None:
        super().__init__(field, problem, hint)
        self.field = field
        self.problem = problem
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.field}: {self.problem}; {self.hint}"


class Address(NamedTuple):
    """Host (a name or an IP address, IPv6 without brackets) and port of a UDP or TCP socket."""

    host: str
    port: int

    @classmethod
    def parse(cls, text: str, field: str) -> Self:
        """Read ``host:port`` or ``[v6]:port``.

        Raises:
            ConfigError: the text is neither. Names `field`.
        """
        host, separator, port = text.strip().rpartition(":")
        if host.startswith("[") and host.endswith("]"):
            host = host[1:-1]
        elif ":" in host:
            host = ""
        if not (
            separator and _HOST.fullmatch(host) and port.isascii() and port.isdigit() and int(port) <= 65535
        ):
            raise ConfigError(
                field, f"{text!r} is no address", "write host:port, e.g. 127.0.0.1:7700 or [::1]:7700"
            )
        return cls(host, int(port))

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@functools.lru_cache(maxsize=16_384)
def is_ip_address(text: str) -> bool:
    """Whether `text` is an IPv4 or IPv6 address, and not a name."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


@functools.lru_cache(maxsize=16_384)
def is_http_url(text: str) -> bool:
    """Whether `text` is the URL of a server, perhaps with a path, but without a query."""
    match = _HTTP_URL.fullmatch(text)
    if match is None or int(match["port"] or 0) > 65535:
        return False
    return match["ipv6"] is None or is_ip_address(match["ipv6"])


@functools.lru_cache(maxsize=16_384)
def host_of(url: str) -> str:
    """The host in the URL of a server, in lower case and without brackets; empty if it is no such URL."""
    match = _HTTP_URL.fullmatch(url)
    return match["host"].strip("[].").lower() if match else ""


def shorten_names(names: Sequence[str], names_max: int = 5) -> str:
    """The first names of a list for a message, such as "agra, pune and 7 more"."""
    more = f" and {len(names) - names_max} more" if len(names) > names_max else ""
    return ", ".join(names[:names_max]) + more


@functools.lru_cache(maxsize=16_384)
def _ip_addresses(tag: str) -> tuple[str, ...]:
    return tuple(filter(is_ip_address, tag.split(",")))


@functools.lru_cache(maxsize=16_384)
def _address(host: str, port: int) -> Address:
    """Return the same object for equal addresses, because a member table has many."""
    return Address(host, port)


class Status(IntEnum):
    """Status of a member. At equal incarnation the higher value wins (PROTOCOL.md, Identity)."""

    ALIVE = 0
    SUSPECT = 1
    UNREACHABLE = 2
    LEFT = 3


PRESENT = (Status.ALIVE, Status.SUSPECT)  # may still be running
MISSING = (Status.SUSPECT, Status.UNREACHABLE)  # do not answer, and have not left


GENERATION_MAX = 2**40  # seconds; a higher one is invalid, and would not fit into an incarnation
COUNTER_BITS = 16
_FRACTION_BITS = 12  # of the counter, which starts with the fraction of the second


def incarnation_of(generation: int, counter: int = 0) -> int:
    """Return `generation << 16 | counter`: the process start in seconds, and a counter that rises with refutations."""
    return generation << COUNTER_BITS | counter


def first_incarnation(started_s: float) -> int:
    """Return the incarnation of a process that starts at the Unix time `started_s`.

    It is higher than that of a process that started earlier in the same second. If two runs had the same incarnation,
    their digests would match, and a node that restarted with a new key would wrongly believe that it had been
    accepted.
    """
    generation = int(started_s)
    return incarnation_of(generation, int((started_s - generation) * 2**_FRACTION_BITS))


def generation_of(incarnation: int) -> int:
    """Return the process start of an incarnation, in seconds."""
    return incarnation >> COUNTER_BITS


REPORT_STEPS_PER_S = 20


def first_version(incarnation: int) -> int:
    """Return the lowest report version of the process with this incarnation: its start in steps of 50 ms."""
    return generation_of(incarnation) * REPORT_STEPS_PER_S


class Member(Struct, frozen=True, array_like=True):
    """The record of a node, created by the node itself. `incarnation` and `status` order its records."""

    name: Name
    incarnation: Version
    status: Status
    host: Annotated[str, Meta(min_length=1, max_length=253)]
    port: Port
    admin: Url = ""
    public: Url = ""
    region: Label = ""
    zone: Label = ""
    isp: Label = ""
    tags: Annotated[dict[Label, Label], Meta(max_length=TAGS_MAX)] = {}
    backup_host: Annotated[str, Meta(max_length=253)] = ""  # address for the backup path, if there is one
    backup_port: Port = 0
    keys: KeyIds | KeyId = b""  # at the process start; a single id as a number, which is shorter
    proof: Proof = b""

    @property
    def key(self) -> bytes:
        """Public key of the owner; empty if the record is not signed."""
        return self.proof[:KEY_BYTES]

    @property
    def key_ids(self) -> bytes:
        """The ids in `keys`."""
        return self.keys if isinstance(self.keys, bytes) else bytes((self.keys,))

    @property
    def backup(self) -> Address | None:
        """Address for messages on the backup path, which is used during partitions."""
        return _address(self.backup_host, self.backup_port) if self.backup_host else None

    @property
    def peer_url(self) -> str:
        """URL at which nodes of the same network reach the public port; empty: `public`."""
        url = self.tags.get(PEER_URL_TAG, "")
        return url if is_http_url(url) else ""

    @property
    def zone_url(self) -> str:
        """The zone address: a URL that leads to this node or to another one with the same; empty if it has none."""
        url = self.tags.get(ZONE_URL_TAG)
        return url.rstrip("/") if url and is_http_url(url) else ""

    @property
    def zone_ips(self) -> tuple[str, ...]:
        """The IP addresses that this node adds to those of its zone in DNS; none if it is not in DNS."""
        return _ip_addresses(self.tags.get(ZONE_IPS_TAG, ""))

    @property
    def node_ips(self) -> tuple[str, ...]:
        """The IP addresses of its own name in DNS."""
        return _ip_addresses(self.tags.get(NODE_IPS_TAG, "")) or self.zone_ips

    @property
    def viewer_url(self) -> str:
        """Where new viewers of this node are sent, without a slash at the end."""
        return self.zone_url or self.public.rstrip("/")

    @property
    def address(self) -> Address:
        """Address for gossip."""
        return _address(self.host, self.port)

    @property
    def rank(self) -> tuple[int, int]:
        """Order of the records with the same name: higher for newer ones."""
        return (self.incarnation, self.status)


# How a node knows its bandwidth: from `admission.kbps`, from its traffic, or as the speed of its network interfaces.
BANDWIDTH_SOURCES = ("set", "learned", "interface")


class WayIn(Struct, frozen=True, array_like=True, gc=False):
    """The IP addresses behind a node's zone address (`edge.decide.routing.way_in`)."""

    addresses: Annotated[int, Meta(ge=0, le=8)] = 1  # that are not dead
    dead: Annotated[tuple[Label, ...], Meta(max_length=8)] = ()


USUAL_WAY_IN = WayIn()


class Load(Struct, frozen=True, array_like=True, gc=False):
    """Load report of one node. The node averages its rates over some seconds."""

    streams: Streams  # active viewers, see `edge.state.viewers.active.VIEWER_TTL_S`
    kbps: Count  # media sent, kilobits per second
    rps: Count  # requests per second
    capacity: Streams  # viewers who fit at the bitrates that they want; 0: the node takes none
    health: Percent  # 100: healthy; 0: must not get viewers
    lag_ms: Count  # event-loop lag, milliseconds
    level: Annotated[int, Meta(ge=0, le=4)] = 0  # level of degradation, 0: none (docs/overload.md)
    bandwidth_kbps: Count = 0  # 0: unknown
    capacity_max: Streams = 0  # viewers who fit at the lowest bitrate; 0: no more than `capacity`
    bandwidth_source: Annotated[int, Meta(ge=0, lt=len(BANDWIDTH_SOURCES))] = 0  # an index of these
    way_in: WayIn | None = None  # None: `USUAL_WAY_IN`

    @property
    def bandwidth_is(self) -> str:
        """One of `BANDWIDTH_SOURCES`, or "unknown"."""
        return BANDWIDTH_SOURCES[self.bandwidth_source] if self.bandwidth_kbps else "unknown"

    @property
    def ratio(self) -> float:
        """Viewers over capacity; 1 for a node without capacity."""
        return self.streams / self.capacity if self.capacity else 1.0

    @property
    def viewers_max(self) -> int:
        """How many viewers the node admits at any bitrate."""
        return max(self.capacity, self.capacity_max)


class HotSegment(Struct, frozen=True, array_like=True, gc=False):
    """Path of a segment, and its requests per second at one node."""

    path: Path
    rate: Annotated[float, Meta(ge=0, le=1e9)]


TopSegments = Annotated[tuple[HotSegment, ...], Meta(max_length=TOP_SEGMENTS)]


class Demand(Struct, frozen=True, array_like=True, gc=False):
    """Where the viewers of one node begin to play. Other nodes prefetch it."""

    streams: TopSegments = ()  # multivariant playlists and MPDs, with the sessions that begin per second
    rewinds: TopSegments = ()  # segments well behind the live edge, or of no known playlist


NO_DEMAND = Demand()


class RegionSum(Struct, frozen=True, array_like=True, gc=False):
    """Sums over the nodes of a region that take viewers."""

    nodes: Count
    streams: Count  # active viewers
    kbps: Count  # media sent, kilobits per second
    capacity: Count  # maximum number of viewers
    lost: Count = 0  # members on the other side of a network partition, as seen there
    top: TopSegments = ()  # the most requested segments of the region


class PlaceQuality(Struct, frozen=True, array_like=True, gc=False):
    """Playback quality of one node's viewers in a zone, or of a provider there: averages of CMCD data (CTA-5004)."""

    zone: Label
    isp: Label  # "": all providers of the zone
    sessions: Count  # recent CMCD sessions
    kbps: Count  # mean encoded bitrate, kilobits per second; 0: unknown
    reach_kbps: Count  # throughput that 75% of the requests exceeded, kilobits per second; 0: unknown
    stalls: Annotated[int, Meta(ge=0, le=1000)]  # requests of players with an empty buffer, per mille
    cap_kbps: Count = 0  # bitrate cap that this node proposes for the place; 0: none
    elsewhere: Annotated[int, Meta(ge=0, le=1000)] = 0  # per mille of `sessions` that count at other nodes


PLACES_TOLD = 8
Quality = Annotated[tuple[PlaceQuality, ...], Meta(max_length=PLACES_TOLD)]


class PlaceHealth(Struct, frozen=True, array_like=True, gc=False):
    """One node's viewers in a zone, or of a provider there, and how many of them are in trouble."""

    zone: Label
    isp: Label  # "": other and unknown providers
    viewers: Count  # including those who have vanished
    late: Count = 0  # their segments arrive more slowly than they play
    stuck: Count = 0  # their stream does not advance
    failed: Count = 0  # their requests fail
    vanished: Count = 0  # they have given up after one of these (`edge.decide.viewers.vanished`)
    recovered: Count = 0  # they play, but were late a moment ago
    silent: Count = 0  # not among `viewers`: they have stopped at once, and may have left or be cut off

    @property
    def troubled(self) -> dict[str, int]:
        """Those in trouble, by reason."""
        return {"late": self.late, "stuck": self.stuck, "failed": self.failed, "vanished": self.vanished}


class PathQuality(Struct, frozen=True, array_like=True, gc=False):
    """How the viewers of one place do at one node (`edge.decide.viewers.path_quality`)."""

    zone: Label
    isp: Label  # "": unknown providers
    source: Url  # "": this node; else the figures are what players report of that source
    viewers: Streams
    addresses: Annotated[int, Meta(ge=0, le=65_536)]  # that were measured
    poor: Count  # those that have just stalled, or get far less than they had
    kbps: Count  # geometric mean of their goodputs
    is_rerouted: bool  # then other nodes need the figures more often


class CappedViewers(Struct, frozen=True, array_like=True, gc=False):
    """One node's viewers under one bitrate cap (`edge.decide.overload.caps`)."""

    zone: Label
    isp: Label  # "": any provider
    reason: Label
    kbps: Count
    viewers: Count


STUCK_STREAMS_TOLD = 4
PATHS_TOLD = 12


class ViewerHealth(Struct, frozen=True, array_like=True):
    """How the viewers of one node are. It needs no data from players."""

    places: Annotated[tuple[PlaceHealth, ...], Meta(max_length=PLACES_TOLD)] = ()
    refused: Annotated[dict[Label, Count], Meta(max_length=32)] = {}  # viewers, by reason
    stuck_streams: Annotated[tuple[Path, ...], Meta(max_length=STUCK_STREAMS_TOLD)] = ()
    paths: Annotated[tuple[PathQuality, ...], Meta(max_length=PATHS_TOLD)] = ()
    capped: Annotated[tuple[CappedViewers, ...], Meta(max_length=PLACES_TOLD)] = ()


NO_HEALTH = ViewerHealth()  # of a node without viewers


class EventKind(IntEnum):
    """Kind of a durable event."""

    PURGE = 0  # key: what to purge from all caches
    SCHEDULE = 1  # key: name of a scheduled event
    OVERRIDE = 2  # key: setting that an operator overrides
    USER = 3  # key: chosen by the user, who may name handlers for it


class Durable(Struct, frozen=True, array_like=True, gc=False):
    """An event that reaches every node, even one that is away. The newest event of a key replaces the others."""

    kind: EventKind
    key: Path
    at: Version  # hybrid clock: milliseconds since 1970 shifted by 16 bits (`edge.state.orders.events`)
    origin: Name  # node that accepted it
    ttl_s: Annotated[int, Meta(ge=1, le=7 * 86_400)]
    body: Annotated[str, Meta(max_length=BODY_MAX_BYTES)] = ""

    @property
    def rank(self) -> tuple[int, str, str]:
        """Order of the events with the same key: higher for newer ones, and the same on all nodes."""
        return (self.at, self.origin, self.body)

    @property
    def created_s(self) -> float:
        """Unix time at which it was created, seconds."""
        return (self.at >> 16) / 1000

    @property
    def expires_ms(self) -> int:
        """Unix time at which it expires, milliseconds."""
        return (self.at >> 16) + 1000 * self.ttl_s


class PurgeRecord(Struct, frozen=True, array_like=True, gc=False):
    """One record of a purge stream (`edge.state.orders.purges`).

    It is a purge, such as `url:/a.m3u8`; or `cdn:NAME`, the outcome of purges at another CDN; or `revoke:IDS`
    (`edge.state.orders.revocations`); or, with an empty key, a gap, which stands for records that this node has missed
    and is never sent.
    """

    stream: Count  # random id; 0: a gap in unknown streams
    number: Count  # within the stream, from 1 on
    rank: Version  # higher than in all records that its node knew
    origin: Name  # node that accepted it
    at: Version  # as in `Durable`; only for lists and for copies as events
    key: Annotated[str, Meta(max_length=PURGE_MAX_BYTES)]
    body: Annotated[str, Meta(max_length=BODY_MAX_BYTES)]
    ttl_s: Annotated[int, Meta(ge=1, le=7 * 86_400)] = 1  # for so long it is listed
    cdns: Annotated[tuple[Name, ...], Meta(max_length=64)] = ()  # other CDNs that have to get it

    @staticmethod
    def names_purge(key: str) -> bool:
        """Whether a record with this key is a purge."""
        return key != "" and not key.startswith((CDN_OUTCOME, REVOCATION))

    @property
    def is_purge(self) -> bool:
        """Whether it names objects to purge."""
        return self.names_purge(self.key)

    @property
    def is_revocation(self) -> bool:
        """Whether it names tokens or subscribers."""
        return self.key.startswith(REVOCATION)

    @property
    def is_gap(self) -> bool:
        """Whether it stands for missed records."""
        return not self.key


class Head(Struct, frozen=True, array_like=True, gc=False):
    """The last record that a node has of a purge stream."""

    stream: Count
    last: Count
    rank: Version


class GossipEvent(NamedTuple):
    """A change that the gossip node reports to its caller, for logs, the event history and the page."""

    kind: str  # for example joined, suspect, unreachable, left, partition, quarantined
    node: str
    text: str
    at: float  # monotonic time, seconds


class UrgentEvent(GossipEvent):
    """An event that an operator should look at."""

    __slots__ = ()
