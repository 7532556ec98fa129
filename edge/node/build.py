"""Creates the parts of a node that serve viewers. Each part gets all that it needs when it is created."""

import asyncio
import logging
import random
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from edge.cache.backend import Backend
from edge.cache.base import Listeners
from edge.cache.broadcast_file import broadcast_path
from edge.cache.cache import EdgeCache
from edge.cache.purge import Purge
from edge.cache.settings import CacheSettings
from edge.cache.upstream.client import UpstreamClient
from edge.cache.upstream.origin import Origins
from edge.config import CacheConfig, Config
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.config.sizing import sized_viewers
from edge.decide.orders.cdn_changes import change_cdns
from edge.decide.orders.origin_changes import change_table
from edge.decide.orders.table import CDN_CHANGES, ORIGIN_CHANGES
from edge.decide.routing.reroutes import Reroute
from edge.gossip import GossipNode
from edge.http.copied_urls import target_inside
from edge.http.node_urls import NodeUrls, with_host
from edge.http.observer import Observer
from edge.http.services import ServiceIndex
from edge.http_client import ClientTls
from edge.model import Address, ConfigError, GossipEvent
from edge.net import log_file
from edge.net.machine import memory_limit_bytes, read_machine
from edge.net.sockets import as_local
from edge.net.tls import PublicTls
from edge.nginx.backend import NginxBackend
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.messages import Setup
from edge.nginx.workers.pool import WorkerPool
from edge.nginx.workers.snapshots import Snapshots
from edge.nginx.workers.totals import Totals
from edge.node.cdns import Cdns
from edge.node.member_queries import MemberQueries
from edge.node.overload.bitrates import BitrateFinder
from edge.node.services import Services, s3_key_files
from edge.node.viewers.census import CensusTaker
from edge.node.viewers.health import HealthMonitor
from edge.node.viewers.shared_viewers import SharedViewers
from edge.node.viewers.unknown_tracks import UnknownTracks
from edge.public.admission import Sessions
from edge.public.authorization import Authorizer
from edge.public.editor import Editor
from edge.public.origins.peers import FillSources, PeerAuth
from edge.public.overload.caps import CapEnforcer
from edge.public.overload.protection import Overload
from edge.public.parser import RequestParser
from edge.public.port.front import FrontCache
from edge.public.routing.cdns import CdnRedirects
from edge.public.routing.redirects import Routes
from edge.public.routing.shards import steering_policy
from edge.public.routing.steering import SteeringApi
from edge.public.routing.zones import CurrentZones
from edge.public.server import PublicFeatures, PublicServer, PurgeHandler
from edge.public.shedding import LoadShedder
from edge.public.viewers.echo import EchoApi
from edge.public.viewers.geo import Locator
from edge.public.viewers.health import HealthMeter
from edge.public.viewers.proxies import Proxies
from edge.public.viewers.quality import QualityMonitor
from edge.public.viewers.request_log import RequestLog
from edge.public.viewers.restrictions import PlaceGuard
from edge.state.orders.revocations import Revocations
from edge.state.overload.traffic import Traffic
from edge.state.places import ZoneIsp
from edge.state.viewers.token_use import Addresses, merge_addresses
from edge.state.viewers.usage import Usage

# Importing the modules for signed URLs takes 60 ms, so only nodes that may need them do so.
if TYPE_CHECKING:
    from edge.public.signing.guard import TokenGuard
    from edge.public.signing.verifier import Verifiers

ROUTES_EVERY_S = 0.1


@dataclass(frozen=True, slots=True)
class Surroundings:
    """What the parts that serve viewers need of the rest of their node."""

    config: Config
    gossip: GossipNode
    tls: PublicTls  # of the public port
    peer_tls: ClientTls  # how the certificates of other nodes are verified
    observer: Observer
    on_event: Callable[[GossipEvent], None]  # called for each change that operators should see
    on_usage: Callable[[Usage], None]  # gets what viewers have watched
    zones: CurrentZones
    not_ready: Callable[[], str]  # why this node should get no viewers; empty if it is ready
    purge: PurgeHandler  # answers PURGE requests
    listeners: Listeners  # tell the other nodes what the cache has noticed


class Serving:
    """The parts of one node that serve viewers.

    Raises:
        ConfigError: a file cannot be used, or settings contradict each other.
    """

    def __init__(self, node: Surroundings) -> None:
        config = node.config
        gossip = node.gossip
        view = gossip.view
        rng = random.Random()
        self._node = node

        # Services and other CDNs, as their file says and operators have changed them
        settings = CacheSettings.from_config(config)
        verifiers = create_verifiers(config, self._wall_s)
        self._index = ServiceIndex()
        self.cdns = Cdns(
            node.on_event, lambda cdns: change_cdns(cdns, CDN_CHANGES.read_all(gossip.durables()))
        )
        self.services = create_services(
            config,
            verifiers,
            self.cdns,
            node.tls,
            overlay=lambda table: change_table(
                table, settings.origins, ORIGIN_CHANGES.read_all(gossip.durables())
            ),
            on_change=self._update_services,
        )
        self.cdns.refresh()

        # The cache, and the other nodes
        self.peer_auth = PeerAuth(
            config.node.name, config.node.cluster, gossip.keys, view, self._cluster_wall_s
        )
        self.queries = MemberQueries(view, self.peer_auth, node.peer_tls)
        self.fill_sources = FillSources(view, settings.shield_zone)
        entry = config.dns.apex and with_host(gossip.member.viewer_url, config.dns.apex)
        self._node_urls = NodeUrls(view, config.steering.server, config.signing.authority, entry)
        self.cache = self._create_cache(settings, rng)
        live = self.cache.live

        # Who may watch
        self.proxies = Proxies(config.routing)
        self.revocations = Revocations()
        self.signing = self._create_guard(verifiers) if verifiers else None
        locator = Locator(config.routing)
        self.places = PlaceGuard(locator, self.services.protection.restricted)
        self.authorizer = Authorizer(self.places, self.signing)

        # Overload
        self.traffic = Traffic(live.is_rewind)
        self.overload = Overload(config, self.traffic, live)
        self.reroutes = dict[ZoneIsp, Reroute]()  # only `Rerouter` changes them
        self.quality = QualityMonitor(
            config.quality,
            node=gossip,
            locator=locator,
            own_place=(config.node.zone, config.node.isp),
            overload=self.overload,
            on_event=node.on_event,
            reroutes=self.reroutes,
            measure=lambda: self.health.quality,
        )
        self.enforcer = CapEnforcer(
            config.node.name, self.overload.caps, self.overload.ladders, self.quality.place
        )

        # Routing
        cdns = self._cdn_redirects = CdnRedirects(
            self.cdns.selector,
            view,
            lambda: self.services.protection,
            lambda: self.cdns.signers,
            self.authorizer,
            services=self._index,
            wall=self._wall_s,
        )
        self.routes = Routes(
            view,
            config.routing,
            self._index,
            rng,
            overload=self.overload,
            locator=locator,
            steering=steering_policy(config),
            cdns=cdns,
            observer=node.observer,
            zone_url=gossip.member.zone_url,
            keeps=lambda place: node.zones.choice().keeps(config.node.zone, place),
            reroutes=self.reroutes,
            on_redirect=gossip.trust.on_redirect,
        )
        self.steering = SteeringApi(
            view, config.steering, locator, self.routes.shards, rng, cdns=cdns, reroutes=self.reroutes
        )
        self.sessions = Sessions(self.overload, self.enforcer, self.routes, self.steering)
        self.editor = Editor(gossip.member, self._node_urls)

        # The access log. With nginx, the workers write it.
        self.log_lines = dict.fromkeys(log_file.RESULTS, 0)
        self.request_log = None
        if config.log.access_path:
            log_file.check_path(config.log.access_path, "log.access_path")
            if config.cache.backend != "nginx":
                self.request_log = RequestLog(config, locator, self.log_lines)
        self.backend, self.front = self._create_backend()

        # Viewers
        meter = HealthMeter(self.traffic.viewers, locator, lambda: live.durations)
        self.census = CensusTaker(gossip, self.queries, self.traffic, meter, self.front, node.on_usage)
        self.shared_viewers = SharedViewers(
            gossip, self.queries, self.census, self.traffic.viewers, self.overload
        )
        self.unknown_tracks = UnknownTracks(self.cache, self.queries)
        self.bitrates = BitrateFinder(self.overload, self.census, self.cache, self.queries)
        self.health = HealthMonitor(
            gossip,
            meter,
            self.cache,
            self.front,
            config.quality.sessions_min,
            overload=self.overload,
            reroutes=self.reroutes,
            reports=self.steering.reports,
            census=self.census,
        )

        # The public port
        identify = self.front.identify if self.front else None
        parser = RequestParser(
            self._index, self.proxies, config.public.scheme, self.peer_auth.is_peer, identify
        )
        features = PublicFeatures(
            front=self.front,
            authorizer=self.authorizer,
            load_shedder=LoadShedder(self.sessions, live, self.backend.holds, cdns, rng),
            enforcer=self.enforcer,
            sessions=self.sessions,
            editor=self.editor,
            steering=self.steering,
            echo=EchoApi(gossip.member, self._cluster_wall_s, self.proxies.header, locator.country_of),
            not_ready=node.not_ready,
            health=meter,
            purge=node.purge,
            answer_node=self.queries.answer,
            request_log=self.request_log,
            observer=node.observer,
        )
        self.server: PublicServer = PublicServer(parser, self.cache, self.traffic, self.routes, features)
        self._update_services()

    def target_of(self, url: str, field: str) -> str:
        """`target_inside`, for the current services and nodes. Another CDN's URL may have any service and token."""
        for state in self.cdns.selector.states:
            if url.startswith(state.cdn.url.rstrip("/") + "/"):
                raise ConfigError(
                    field, f"is a URL of the CDN {state.cdn.name}", "give its path, without a token"
                )
        return target_inside(self._index, url, field, self._node_urls.prefixes)

    async def watch_routes(self) -> None:
        """Keep the routes in the cache in front current until cancelled. Changes of load are not events."""
        while True:
            await asyncio.sleep(ROUTES_EVERY_S)
            self._update_routes()

    async def token_addresses(self, token_ids: Collection[str]) -> Addresses:
        """`TokenUse.addresses` of all processes of this node."""
        in_front = await self.front.token_addresses(token_ids) if self.front else []
        return merge_addresses([*in_front, self.traffic.tokens.addresses(token_ids, time.monotonic())])

    def on_event(self) -> None:
        """Something has changed that decisions about viewers may depend on."""
        if self.front:
            self.front.end_leases()
            self._update_routes()

    def _on_new_content(self, purge: Purge) -> None:
        if self.front:
            self.front.on_new_content(purge)

    def _update_routes(self) -> None:
        if self.front and self.routes.update():
            self.front.drop_routes()

    def _update_services(self) -> None:
        self.cache.update_services(self.services.table)
        self._node.tls.use(self.services.table)
        self.places.update(self.services.protection.restricted)
        self.places.warn_if_blind()
        if self.front:
            self.front.update_services(self.services.protection)
        if self.signing:
            self.signing.update_services(self.services.protection)

    def _create_cache(self, settings: CacheSettings, rng: random.Random) -> EdgeCache | WorkerCaches:
        config = self._node.config
        observer = self._node.observer
        settings = replace(settings, in_flight_bytes=in_flight_bytes(config.cache, memory_limit_bytes()))
        client = UpstreamClient(config.node.name, settings, time.monotonic, observer.client_traces())
        origins = Origins(client, self._index, rng, self.services.origin_headers, self.services.bucket_keys)
        # Before the cache exists: it would take the first services for a change, and purge the disk.
        self._index.update(self.services.table)
        if config.cache.backend == "nginx":
            setup = Setup(
                config,
                self._node.gossip.member,
                self._node_urls.others,
                settings,
                type(observer),
                self.peer_auth.own_field,
            )
            listeners = self._node.listeners._replace(on_new_content=self._on_new_content)
            return WorkerCaches(origins, config, WorkerPool(setup), listeners)
        cluster = self.fill_sources.as_cluster(config.node.zone, self.peer_auth, self._node.peer_tls)
        return EdgeCache(
            origins,
            cluster if config.cache.peer_fill else None,
            observer=observer,
            monsoon=config.monsoon,
            broadcast_path=broadcast_path(config.cache_folders, 0),
            listeners=self._node.listeners,
        )

    def _create_guard(self, verifiers: Verifiers) -> TokenGuard:
        from edge.public.signing.guard import TokenGuard  # noqa: PLC0415
        from edge.public.signing.uris import SignedUris  # noqa: PLC0415

        config = self._node.config
        public_url = self._node.gossip.member.public
        uris = SignedUris(config.signing, config.public.scheme, public_url, self._node_urls, self._index)
        keys = self._node.gossip.keys
        return TokenGuard(verifiers, uris, self.services.protection, lambda: keys.ring, self.revocations)

    def _cluster_wall_s(self) -> float:
        return self._node.gossip.wall_s(time.monotonic())

    def _wall_s(self) -> float:
        """The time for tokens: that of most nodes, if this machine's clock is wrong."""
        return time.time() - self._node.gossip.clock_error_s

    def _create_backend(self) -> tuple[Backend, FrontCache | None]:
        if isinstance(self.cache, EdgeCache):
            return self.cache, None
        snapshots = Snapshots(
            self._node.gossip,
            self.cache,
            overload=self.overload,
            cdns=self._cdn_redirects,
            peer_tls=self._node.peer_tls,
            authorizer=self.authorizer,
            node_urls=self._node_urls,
            locator=self.routes.locator,
        )
        totals = Totals(
            self.cache,
            self.traffic,
            self.overload,
            self.authorizer,
            cdns=self.cdns.selector,
            edits=self.editor.counts,
            log_lines=self.log_lines,
            observer=self._node.observer,
        )
        front = NginxBackend(
            self._node.config,
            cache=self.cache,
            snapshots=snapshots,
            totals=totals,
            admit=self.sessions.admit,
            decider=lambda: self.server,
            observer=self._node.observer,
            overload=self.overload,
            gossip=self._node.gossip,
            revocations=self.revocations,
            authorizer=self.authorizer,
            tls=self._node.tls,
            on_event=self._node.on_event,
        )
        return front, front


def create_services(
    config: Config,
    verifiers: Verifiers | None,
    cdns: Cdns,
    tls: PublicTls,
    *,
    overlay: Callable[[ServiceTable], ServiceTable] = lambda table: table,
    on_change: Callable[[], None] = lambda: None,
) -> Services:
    """Read the services file and the files that it names. `verifiers`, `cdns` and `tls` get their parts of it.

    Raises:
        ConfigError: a file cannot be used.
    """

    def check(table: ServiceTable) -> None:
        tls.prepare(table)
        if verifiers:
            verifiers.prepare(table)

    return Services(
        config.cache.services_file,
        partial(Protection.of, config),
        check=check,
        read_also=cdns.read,
        overlay=overlay,
        on_change=on_change,
        s3_key_files=partial(s3_key_files, config.cache),
    )


def create_verifiers(config: Config, wall: Callable[[], float] = time.time) -> Verifiers | None:
    """Read the keys of signed URLs; None if no path can need a token.

    Raises:
        ConfigError: the file cannot be used.
    """
    if not config.may_need_tokens:
        return None
    from edge.public.signing.verifier import Verifiers  # noqa: PLC0415

    return Verifiers(config.signing, wall, sized_viewers(config, read_machine()))


def local_url(config: Config, public: Address) -> str:
    """The URL at which this machine reaches the public port, which may listen on all addresses."""
    return f"{config.public.scheme}://{as_local(public)}"


log = logging.getLogger(__name__)

IN_FLIGHT_MIN_BYTES = 32 * 1024 * 1024


def in_flight_bytes(cache: CacheConfig, limit_bytes: int) -> int:
    """The limit for bodies that are not stored, if the process may use `limit_bytes` of memory.

    They get half of what the cache leaves. The other half is for the process and its connections.
    """
    if cache.in_flight_bytes:
        return cache.in_flight_bytes
    free_bytes = limit_bytes - cache.memory_bytes
    if free_bytes < 2 * IN_FLIGHT_MIN_BYTES:
        log.warning(
            "cache.memory_bytes is %d MiB, but this process may use only %d MiB in all; it may be killed for "
            "memory. Lower the setting, or raise the limit of the container",
            *(cache.memory_bytes >> 20, limit_bytes >> 20),
        )
    return max(IN_FLIGHT_MIN_BYTES, min(cache.memory_bytes, free_bytes // 2))
