"""What the main process and its workers tell each other.

Header fields go with requests and responses. All else goes over a pair of sockets that only the two processes have.
"""

import os
import secrets
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from hmac import compare_digest
from typing import Any, NamedTuple

import msgspec

from edge.cache.backend import Figures
from edge.cache.base import PrewarmResult
from edge.cache.purge import Purge
from edge.cache.purge_log import PurgeLog
from edge.cache.reports import CacheReport, Verdicts
from edge.cache.settings import CacheSettings
from edge.cache.upstream.origin import Credentials
from edge.cache.upstream.streams import Moved
from edge.config import Config
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.config.signing import KeysFile
from edge.decide.degradation import DegradationPolicy
from edge.decide.routing import Place
from edge.decide.sightings import Stuck
from edge.decide.sites import Sites
from edge.decide.stream_checks import StreamCheck
from edge.http.observer import Observer
from edge.http.request import Relay, Request
from edge.http.response import Response, Vary
from edge.model import ConfigError, Member
from edge.nginx.cache_files import VolumeUsage
from edge.nginx.protocol import RELAY
from edge.nginx.workers.channel import Call
from edge.public.caps import ZoneCaps
from edge.public.health import Survey
from edge.public.ladders import Ladder
from edge.public.session_start import Admission, SessionStart
from edge.state.quality import Sample
from edge.state.token_use import Addresses
from edge.state.traffic import Batch
from edge.state.view import ClusterView
from edge.state.viewers import Sampling, ViewerSample
from edge.wire.keys import KeyRing


class Account(NamedTuple):
    """Where the viewers count who share a response."""

    number: int = 0  # see `Lease.number`
    service: str | None = None  # its name; None: the response is no object
    is_hit: bool = False
    edits: tuple[str, ...] = ()  # see `Lease.edits`


class Sharing(msgspec.Struct, kw_only=True, omit_defaults=True):
    """What a worker does with a response. Most fields are those of `Lease`."""

    account: Account = Account()
    vary: Vary = Vary.NOTHING
    viewers_max: int = 0  # besides the one who asked
    for_s: float = 0.0  # 0: only for those who have waited for it
    starts_session: bool = False
    node_url: str = ""
    retry_after_s: int = 0
    refusal: str = ""  # see `Response`
    has_token: bool = False
    is_live: bool = False  # then it may use all memory for shared bodies
    is_whole: bool = False  # its body follows at once
    is_dropped: bool = False  # nginx is to get `INVALID_HEAD`, so that it serves a stale object
    is_left_to_owner: bool = False  # the main process has no objection, so the owner sends the object
    cache_status: tuple[str, str] = ("", "")  # for those who have waited, and for those who come later


@dataclass(frozen=True, slots=True)
class Setup:
    """The first message to a worker."""

    config: Config
    member: Member
    entry_urls: Sequence[str]  # that lead to any node
    settings: CacheSettings  # of the whole node
    observer: type[Observer]
    number: int = 0
    # Proves that a request comes from a process of this node; also the placeholder for tokens.
    secret: str = field(default_factory=lambda: secrets.token_hex(16))
    own_user_agent: str = field(default_factory=lambda: f"edge-{secrets.token_hex(8)}")  # of prefetches
    session: str = field(default_factory=lambda: secrets.token_hex(8))  # see `ResponseId`


@dataclass(frozen=True, slots=True)
class Rules:
    """What decides whether two viewers may share a response, and what is needed to fill it. It seldom changes."""

    version: int
    workers: int  # how many there are
    protection: Protection
    table: ServiceTable  # with the origins that operators have changed
    credentials: Credentials
    services_version: str  # that nginx should know
    keys: Mapping[KeysFile, bytes]  # `Verifiers.contents`
    ring: KeyRing
    node_urls: Mapping[str, set[str]]
    sites: Sites
    has_revocations: bool  # all that the node had missed have their files; until then, requests wait
    is_volume_full: bool
    clock_error_s: int = 0  # see `clock_error_s` of the gossip node


class CacheUsage(NamedTuple):
    """How much nginx has stored."""

    measured_at: float
    volume: VolumeUsage
    cache_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """What an owner needs to know of the cluster and of its node."""

    view: ClusterView
    rings: Mapping[str, KeyRing]  # for requests to each node, while there are several keys
    wall_offset_s: float  # the cluster's time minus the monotonic one
    peer_tls: int  # changes when the main process has read `public.tls_ca_file` again
    hot_rates: Mapping[str, float]  # of the streams that need several owners in the zone
    verdicts: Verdicts
    retained: frozenset[str]  # see `NodeCache.retain`
    durations: Mapping[str, float]  # see `edge.cache.durations`
    stuck_streams: frozenset[str]
    shares: Sequence[float]  # one for each owner
    usage: CacheUsage
    policy: DegradationPolicy
    caps: ZoneCaps
    ladders: Mapping[str, Ladder]  # of multivariant playlists by target, while caps apply
    asks_first: bool  # the main process has to see every request
    log_levels: dict[str, int]


@dataclass(frozen=True, slots=True)
class PurgeOrder:
    """The arguments of `WorkerCaches.purge`."""

    number: int
    purge: Purge
    ident: str
    issued_s: float
    made_by: int | None


class StreamNames(NamedTuple):
    """The streams of some playlists, by path."""

    names: dict[str, str]


class StreamMoved(NamedTuple):
    """A stream comes from another origin now."""

    stream: str
    moved: Moved


class Watched(NamedTuple):
    """The latest requests for segments at this node, by folder/."""

    requests: dict[str, int]


Order = PurgeOrder | PurgeLog | StreamNames | StreamMoved | Watched | Sampling


class Update(NamedTuple):
    """All further messages to a worker. It acts on the whole of one before it answers the next request."""

    epoch: int
    sent_at: float  # monotonic
    rules: Rules | None  # None: as before
    changed: dict[str, Any]  # fields of `Snapshot`
    orders: list[Order]


class Started(NamedTuple):
    """The first message of a worker."""

    has_earlier_objects: bool
    error: ConfigError | None = None  # why it ends


@dataclass(frozen=True, slots=True)
class TokenAddresses(Call[Addresses]):
    """To a worker: see `TokenUse.addresses`."""

    token_ids: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Prewarm(Call[PrewarmResult]):
    """To the owner: see `NodeCache.prewarm`."""

    target: str
    only_from: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class CheckStream(Call[StreamCheck]):
    """To the owner: see `NodeCache.check_stream`."""

    path: str


@dataclass(frozen=True, slots=True)
class Finish(Call[None]):
    """To a worker: see `FrontCache.finish`."""

    within_s: float


@dataclass(frozen=True, slots=True)
class BeginSession(Call[Admission | Response]):
    """To the main process: see `Sessions.admit`."""

    request: Request
    start: SessionStart


@dataclass(frozen=True, slots=True)
class NewContent(Call[None]):
    """To the main process: see `NodeCache.on_new_content`."""

    purge: Purge


@dataclass(frozen=True, slots=True)
class Restart(Call[None]):
    """To the main process: see `Streams.announce_restart`."""

    purge: Purge


@dataclass(frozen=True, slots=True)
class MayBeStale(Call[bool]):
    """To the main process: see `NginxCacheState.may_be_stale`."""

    key: str
    is_deleted: bool = False  # at the origin, so nginx is to forget it


@dataclass(frozen=True, slots=True)
class LargeFile(Call[bool]):
    """To the main process: see `LargeFiles.add`, and without a tag `LargeFiles.remove`."""

    target: str
    tag: str


@dataclass(slots=True)
class Uses:
    """How many viewers have got a response after the first."""

    waited: int = 0
    later: int = 0
    size_bytes: int = 0


@dataclass(slots=True)
class Report:
    """A message of a worker: what it has seen since the last one. Its size has a bound, whatever the traffic."""

    version: int = 0  # of its `Rules`
    viewers: int = 0  # now
    lag_s: float = 0.0
    is_log_full: bool = False  # nginx cannot write to its access log
    arrived: list[str] = field(default_factory=list)  # some of the new viewers
    viewer_sample: ViewerSample = field(default_factory=dict)  # as of the last `Sampling`
    survey: Survey = field(default_factory=Survey)  # the latest one
    batch: Batch = field(default_factory=Batch)
    watched: dict[str, int] = field(default_factory=dict)  # requests for segments, by folder/
    samples: list[tuple[Place, Sample]] = field(default_factory=list)
    service_hits: dict[str, tuple[int, int]] = field(default_factory=dict)  # number and bytes, by name
    uses: dict[Account, Uses] = field(default_factory=dict)
    counts: Counter[tuple[str, str]] = field(default_factory=Counter)  # by metric and reason
    # As an owner
    cache: CacheReport | None = None
    figures: Figures = field(default_factory=lambda: Figures([]))
    stuck: dict[str, tuple[str, Stuck]] = field(default_factory=dict)  # see `Streams.stuck`
    live_streams: list[str] = field(default_factory=list)  # see `Streams.live`
    moves: list[StreamMoved] = field(default_factory=list)  # that it has decided
    sent: list[int] = field(default_factory=list)  # see `WriteLog.sent`
    is_volume_full: bool = False  # it lets nginx store nothing
    recorded: int = 0  # the number of the last purge that its disk tier has recorded


class Epoch(NamedTuple):
    """A number that all processes share. A worker uses no response that it has requested in an earlier epoch.

    It also answers no request before it has the `Update` of the current one: after a purge, the very next request
    must get the new object. The number is the position in an empty file that the workers have inherited.
    """

    fd: int

    def current(self) -> int:
        """Its value."""
        return os.lseek(self.fd, 0, os.SEEK_CUR)

    def advance(self) -> None:
        """Begin a new one."""
        os.lseek(self.fd, 1, os.SEEK_CUR)


def parse_relay(headers: Mapping[str, str], secret: str, version: int) -> Relay | None:
    """What a viewer's worker has added to a request; None if it does not come from one."""
    sent, *fields = headers.get(RELAY, "").split(" ")
    if not (fields and sent.isascii() and compare_digest(sent, secret)):
        return None
    its_version, is_watching, shard = map(int, fields)
    return Relay(bool(is_watching), shard, secret, is_current=its_version == version)
