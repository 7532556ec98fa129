"""The messages between the processes of a node."""

import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from edge.cache.backend import Figures
from edge.cache.base import PrewarmOptions, PrewarmResult
from edge.cache.purge import Purge
from edge.cache.purge_log import PurgeLog
from edge.cache.reports import CacheReport, OriginSnapshot
from edge.cache.settings import CacheSettings
from edge.cache.tracks import TrackLink
from edge.cache.upstream.origin import Credentials
from edge.cache.upstream.streams import Moved
from edge.config import Config
from edge.config.cdns import Cdn
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.config.signing import KeysFile
from edge.decide.origins.sightings import Stuck
from edge.decide.origins.stream_checks import StreamCheck
from edge.decide.overload.caps import Caps
from edge.decide.viewers.sites import Sites
from edge.http.observer import Observer
from edge.http.request import Request
from edge.http.response import Response
from edge.model import ConfigError, Member
from edge.nginx.cache_files import VolumeUsage
from edge.nginx.workers.channel import Call
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.replies import NoReply, Reply
from edge.public.gate import GateSnapshot, Outcome, Question
from edge.public.overload.ladders import Ladder
from edge.public.playlists.session_start import Admission, SessionStart
from edge.public.playlists.uri_tokens import UriTokens
from edge.public.viewers.health import Survey
from edge.state.overload.session_queue import Arrivals
from edge.state.overload.traffic import Batch
from edge.state.view import ClusterView
from edge.state.viewers.counts import Sampling, Selection, ViewerCounts
from edge.state.viewers.token_use import Addresses, KeySessions
from edge.wire.keys import KeyRing

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.routing.cdn_tokens import CdnSigner


@dataclass(frozen=True, slots=True)
class Setup:
    """The first message to a worker."""

    config: Config
    member: Member
    entry_urls: Sequence[str]  # that lead to any node
    settings: CacheSettings  # of the whole node
    observer: type[Observer]
    own_peer_field: str  # see `PeerAuth`
    number: int = 0
    # Stands for tokens in playlists. An origin cannot guess it, and so cannot make them appear elsewhere.
    placeholder: str = field(default_factory=lambda: secrets.token_hex(16))
    own_user_agent: str = field(default_factory=lambda: f"edge-{secrets.token_hex(8)}")  # of prefetches
    session: str = field(default_factory=lambda: secrets.token_hex(8))  # see `ResponseId`


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """How requests are parsed, authorized and filled. They seldom change, and each change begins an epoch."""

    version: int = 0
    workers: int = 0  # how many there are
    protection: Protection
    table: ServiceTable  # with the origins that operators have changed
    credentials: Credentials
    services_version: str  # that nginx should know
    keys: Mapping[KeysFile, bytes]  # `Verifiers.contents`
    cdns: Sequence[Cdn]
    cdn_signers: Mapping[str, CdnSigner]  # by name of the CDN
    ring: KeyRing
    node_urls: Mapping[str, set[str]]
    sites: Sites
    has_started: bool  # the node has begun all purges that it had missed; until then, requests wait
    has_revocations: bool  # it has joined, and those that it had missed have their files
    is_volume_full: bool
    clock_error_s: int = 0  # see `clock_error_s` of the gossip node


class CacheUsage(NamedTuple):
    """How much nginx has stored."""

    measured_at: float
    volume: VolumeUsage
    cache_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """What a worker needs to know of the cluster and of its node. It may be 0.1 s old."""

    view: ClusterView
    rings: Mapping[str, KeyRing]  # for requests to each node, while there are several keys
    wall_offset_s: float  # the cluster's time minus the monotonic one
    peer_tls: int  # changes when the main process has read `public.tls_ca_file` again
    origins: OriginSnapshot
    durations: Mapping[str, float]  # see `edge.cache.durations`
    stuck_streams: frozenset[str]
    shares: Sequence[float]  # see `WorkerCaches.shares`
    usage: CacheUsage
    caps: Caps
    ladders: Mapping[str, Ladder]  # of multivariant playlists by target, while caps apply
    gate: GateSnapshot
    session_rates: Mapping[int, float]  # by worker, see `SessionRate`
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


class TrackLinks(NamedTuple):
    """See `Tracks.merge`."""

    links: Mapping[str, TrackLink]


class StreamMoved(NamedTuple):
    """A stream comes from another origin now."""

    stream: str
    moved: Moved


class Watched(NamedTuple):
    """The latest requests for segments at this node, by folder/."""

    requests: dict[str, int]


Order = PurgeOrder | PurgeLog | StreamNames | TrackLinks | StreamMoved | Watched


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
class CountKeySessions(Call[KeySessions]):
    """To a worker: see `TokenUse.sessions`."""


@dataclass(frozen=True, slots=True)
class CountViewers(Call[ViewerCounts]):
    """To a worker: see `HealthMeter.count`."""

    selection: Selection
    sampling: Sampling


@dataclass(frozen=True, slots=True)
class Prewarm(Call[PrewarmResult]):
    """To the folder's worker: see `NodeCache.prewarm`."""

    target: str
    options: PrewarmOptions


@dataclass(frozen=True, slots=True)
class CheckStream(Call[StreamCheck]):
    """To the folder's worker: see `NodeCache.check_stream`."""

    path: str


@dataclass(frozen=True, slots=True)
class Finish(Call[None]):
    """To a worker: see `FrontCache.finish`."""

    within_s: float


@dataclass(slots=True)
class GetObject(Call[Reply | NoReply]):
    """To the folder's worker: the response to a request that has passed the gate."""

    request: Request
    tokens: UriTokens | None
    rules_version: int  # with which it was parsed and authorized


@dataclass(frozen=True, slots=True)
class NewPlaylist(Call[bool]):
    """To the workers that have its media: a playlist that another worker has filled."""

    target: str
    body: bytes
    origin: str
    stream: str
    last_modified: str


@dataclass(frozen=True, slots=True)
class Ask(Call[Response | Literal[Outcome.SERVE]]):
    """To the main process: see `PublicServer.ask`. `SERVE`: it has no response, so the gate's decision stands."""

    request: Request
    questions: tuple[Question, ...]


@dataclass(frozen=True, slots=True)
class BeginSession(Call[Admission | Response]):
    """To the main process: see `Sessions.admit`."""

    request: Request
    start: SessionStart


@dataclass(frozen=True, slots=True)
class NewContent(Call[None]):
    """To the main process: see `Listeners.on_new_content`."""

    purge: Purge


@dataclass(frozen=True, slots=True)
class Restart(Call[None]):
    """To the main process: see `Listeners.announce_restart`."""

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
class WorkerReport:
    """A message of a worker: what it has seen since the last one. Its size has a bound, whatever the traffic."""

    version: int = 0  # of its `Rules`
    viewers: int = 0  # now
    lag_s: float = 0.0
    is_log_full: bool = False  # nginx cannot write to its access log
    arrived: list[str] = field(default_factory=list)  # some of the new viewers
    survey: Survey = field(default_factory=Survey)  # the latest one
    batch: Batch = field(default_factory=Batch)
    watched: dict[str, int] = field(default_factory=dict)  # requests for segments, by folder/
    service_hits: dict[str, tuple[int, int]] = field(default_factory=dict)  # number and bytes, by name
    counts: Counts = field(default_factory=Counts)
    arrivals: Arrivals = field(default_factory=Arrivals)
    # Of its folders
    cache: CacheReport | None = None
    figures: Figures = field(default_factory=lambda: Figures([]))
    stuck: dict[str, tuple[str, Stuck]] = field(default_factory=dict)  # see `Streams.stuck`
    live_streams: list[str] = field(default_factory=list)  # see `Streams.live`
    moves: list[StreamMoved] = field(default_factory=list)  # that it has decided
    sent: list[int] = field(default_factory=list)  # see `WriteLog.sent`
    is_volume_full: bool = False  # it lets nginx store nothing
    recorded: int = 0  # the number of the last purge that its disk tier has recorded
