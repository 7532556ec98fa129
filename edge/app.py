"""One running node: creates its parts, starts them, and leaves the cluster gracefully.

This module may import every package except `edge.cli` and `edge.demo`.
"""

import asyncio
import logging
import random
import secrets
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any

from edge.admin.app import AdminApi, AdminSources
from edge.admin.event_stream import EVENTS_MAX, EventHistory
from edge.admin.events import PurgeMethod
from edge.admin.play import PlayRelay, previews_json
from edge.admin.port import AdminPort
from edge.admin.revocations import RevocationsApi
from edge.admin.schedule import ScheduleApi
from edge.admin.services import service_totals, services_json
from edge.admin.signing_keys import SigningKeysApi
from edge.admin.view_json import served_json, streams_json, view_json
from edge.admin.viewers_json import viewers_json
from edge.cache.base import Listeners
from edge.cache.purge import Purge
from edge.config import Config
from edge.config.sizing import capacity_warning, connections_in_memory
from edge.decide.orders.table import BANDWIDTHS, CDN_CHANGES, ORIGIN_CHANGES, ORIGIN_CHOICES, SCHEDULED_EVENTS
from edge.decide.origins.moves import Move
from edge.dns.explain import explain
from edge.dns.supervisor import NameServer
from edge.gossip import GossipNode
from edge.gossip.joiner import SeedState
from edge.http.observer import NO_OBSERVER
from edge.http_client import ClientTls
from edge.kubernetes.platform import AttachedNode, Kubernetes
from edge.metrics.collector import MetricSources, NodeCollector, exposition
from edge.model import Address, ConfigError, GossipEvent
from edge.net.backup import BackupSocket
from edge.net.bulk import BulkClient, BulkHandler
from edge.net.discovery import Discovery
from edge.net.lag import LagMeter
from edge.net.machine import read_machine
from edge.net.tasks import Job, TaskSupervisor
from edge.net.tls import PublicTls
from edge.net.udp import GossipTransport
from edge.node.build import Serving, Surroundings, local_url
from edge.node.clock import SystemClock
from edge.node.contact import ContactMonitor
from edge.node.identity import create_identity
from edge.node.joining import PATIENCE_S, Joining
from edge.node.listeners import bind_sockets, create_member, public_address
from edge.node.orders.cdn_purges import CdnPurges
from edge.node.orders.event_handlers import EventHandlers
from edge.node.orders.events import DurableEvents, HasEffect
from edge.node.orders.keyring import KeyringManager
from edge.node.orders.purges import PurgeRunner
from edge.node.orders.revocations import Revoker
from edge.node.orders.schedule import Schedule
from edge.node.orders.signing_keys import SigningKeys
from edge.node.orders.store import OrderStore
from edge.node.origins.health import OriginMonitor
from edge.node.origins.prewarm import Prewarmer
from edge.node.origins.registry import OriginRegistry
from edge.node.origins.streams import StreamMonitor
from edge.node.overload.learning import BandwidthLearner
from edge.node.overload.monsoon import MonsoonRunner
from edge.node.overload.publishing import LoadPublisher
from edge.node.readiness import ReadinessCheck
from edge.node.routing.cdn_registry import CdnRegistry
from edge.node.routing.load_visits import LoadVisitor
from edge.node.routing.reroutes import Rerouter
from edge.node.routing.way_in import WayInMonitor
from edge.node.survey import Surveyor
from edge.node.viewers.shared_tokens import SharedTokens
from edge.node.viewers.sites import watch_sites
from edge.public.port.connections import ViewerConnections, idle_timeout_s
from edge.public.routing.agent import Agent
from edge.public.routing.zones import CurrentZones
from edge.report.collector import ReportCollector
from edge.report.copies import Copier
from edge.report.recorder import Recorder
from edge.state.viewers.usage import Usage

if TYPE_CHECKING:
    from edge.tracing.observer import Tracing

log = logging.getLogger("edge")

LINGER_S = 0.7  # for gossip to repeat that this node leaves
CLOSE_S = 2.0  # for requests in flight at the end, or `node.drain_s` if that is longer


class Node:
    """One node.

    Each part gets what it needs when it is built. Where two parts need each other, the first gets a function that
    looks the second up. Such functions are called only while the node runs, when all parts exist.

    `wall` returns seconds since 1970.

    Raises:
        ConfigError: a file cannot be read, or an address cannot be bound.
    """

    def __init__(
        self,
        config: Config,
        kubernetes: Kubernetes | None = None,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self.config = config
        self._kubernetes = kubernetes
        self._started_at = time.monotonic()
        self._delayed_until = self._started_at + config.node.ready_delay_s
        self._clock = SystemClock(wall)
        self._tasks = TaskSupervisor()
        self._history = EventHistory()
        self._lag = LagMeter()
        self._name_conflict = asyncio.Event()
        self._former_peers: list[Address] = []
        on_event = self._on_event
        with ExitStack() as undo:  # closes the sockets if a part cannot be built
            # Ports and gossip
            sockets = self._sockets = bind_sockets(config, undo)
            self.member = create_member(config, sockets)
            self._admin = AdminPort(config.admin)
            self._peer_tls = ClientTls()
            self._tls = PublicTls(config.public, self._peer_tls)
            self._tracing = _create_tracing(config) if config.tracing.enabled else None
            identity = create_identity(config, self.member, self._clock.offset_s)
            rng = random.Random(secrets.randbits(64))
            gossip = self.gossip = GossipNode(identity, config.gossip, rng, self._started_at)
            self._transport = GossipTransport(gossip, sockets.gossip, on_event, self._on_gossip)
            send = self._transport.pump
            self._backup = BackupSocket(gossip.backup, sockets.backup, send)
            self._bulk = BulkClient(gossip, time.monotonic, send, self._admin.peers)
            seeds = [Address.parse(seed, "gossip.seeds") for seed in config.gossip.seeds]
            self._discovery = Discovery(seeds, self._on_seeds, config.gossip.reseed_s, self._lacks_members)

            # The parts that serve viewers
            self.zones = CurrentZones(config, gossip.view, lambda: self.schedule.near(self.schedule.lead_s))
            surroundings = Surroundings(
                config=config,
                gossip=gossip,
                tls=self._tls,
                peer_tls=self._peer_tls,
                observer=self._tracing or NO_OBSERVER,
                on_event=on_event,
                on_usage=self._on_usage,
                zones=self.zones,
                not_ready=self._takes_no_viewers,
                purge=lambda request, path: PurgeMethod(self.events, self._admin.authorizer).handle(
                    request, path
                ),
                listeners=Listeners(self._announce_move, self._announce_restart),
            )
            serving = self.serving = Serving(surroundings)
            self.cache = serving.cache
            self.backend = serving.backend
            self.traffic = serving.traffic
            self.services = serving.services
            self.cdns = serving.cdns
            self._server = serving.server
            if serving.front:  # it ends TLS, and has all connections
                self._viewer_connections = ViewerConnections(lambda: None, lambda _: True)
            else:
                machine = read_machine()
                if warning := capacity_warning(config, machine):
                    log.warning("%s", warning)
                self._viewer_connections = ViewerConnections(
                    lambda: self._tls.server,
                    serving.proxies.is_trusted,
                    idle_timeout_s(config),
                    connections_in_memory(config, machine),
                )

            # Orders
            self.store = OrderStore(config, gossip, serving.revocations, on_event)
            self.cdn_purges = CdnPurges(gossip, self.cdns, send)
            purged = self._tracing.wrap_purges(self.backend) if self._tracing else self.backend
            self._purges = PurgeRunner(gossip, purged, self.store, send, self._count_order)
            events = self.events = DurableEvents(
                gossip,
                self._purges,
                self.cdn_purges,
                self.store,
                send,
                target_of=serving.target_of,
                save_elsewhere=kubernetes.save_orders if kubernetes else None,
            )
            self.revoker = Revoker(serving.revocations, events, serving.queries, lambda: self.services.table)
            self._event_handlers = EventHandlers(config.node.event_handlers, events)
            self._keys = KeyringManager(gossip, config, events, on_event)
            self._signing_keys = SigningKeys(
                gossip,
                events,
                on_event,
                guard=serving.signing,
                front=serving.front,
                tokens=self.traffic.tokens,
            )
            self.schedule: Schedule = Schedule(
                config.schedule,
                config.prewarm.events,
                view=gossip.view,
                events=events,
                wall=self._clock.wall_s,
                speed_up_gossip=lambda: gossip.hasten(time.monotonic()),
                on_event=on_event,
            )
            self._joining = Joining(
                gossip=gossip,
                serving=serving,
                revoker=self.revoker,
                signing_keys=self._signing_keys,
                store=self.store,
                seeds=self._seed_states,
                lacks_orders=lambda: kubernetes is not None and kubernetes.lacks_orders,
            )

            # Origins
            self._origins = OriginMonitor(
                self.cache.origins, config.origin, on_event, self.cache.counters, config.node.zone
            )
            self.streams = StreamMonitor(self.cache, gossip, events, config.gossip.events_max, on_event)
            self._origin_registry = OriginRegistry(
                events,
                self.services,
                self.cache.origins.configured,
                self._origins.status,
                streams=self.streams,
            )
            self.prewarm = Prewarmer(
                config,
                view=gossip.view,
                cache=self.cache,
                backend=self.backend,
                overload=serving.overload,
                events=events,
                queries=serving.queries,
                schedule=self.schedule,
            )

            # Routing
            self.rerouter = Rerouter(config, gossip, serving, events, on_event)
            self._cdn_registry = CdnRegistry(events, self.cdns, lambda: self.services.protection)
            events.subscribe(CDN_CHANGES, lambda _: serving.on_event())  # ends the leases of workers
            self._agent = Agent(gossip.view, self._takes_no_viewers, on_event)
            self.way_in = WayInMonitor(
                config=config,
                gossip=gossip,
                queries=serving.queries,
                agent=self._agent,
                not_ready=self._takes_no_viewers,
                on_event=on_event,
            )
            self.name_server = None
            if sockets.dns:
                self.name_server = NameServer(
                    config,
                    sockets.dns,
                    self.zones,
                    serving.routes.locator,
                    lambda: not self._joining.problem,
                    reroutes=serving.reroutes,
                )

            # Overload
            self.monsoon = MonsoonRunner(
                config.monsoon,
                node=gossip,
                cache=self.cache,
                overload=serving.overload,
                scheduled_growth=self.schedule.growth_per_s,
                lag=self._lag,
                events=events,
                on_event=on_event,
                kubernetes=kubernetes,
            )
            self._learner = BandwidthLearner(
                gossip=gossip,
                overload=serving.overload,
                health=serving.health,
                cache=self.cache,
                events=events,
                orders_max=config.gossip.events_max // 4,
                on_event=on_event,
            )
            self._publisher = LoadPublisher(
                node=gossip,
                overload=serving.overload,
                cache=self.cache,
                lag=self._lag,
                front=serving.front,
                lacks_connections=self._viewer_connections.are_short,
                monsoon=self.monsoon,
                pump=send,
                way_in=lambda: self.way_in.report,
                has_started=lambda: (
                    self._purges.is_current and not (self._joining.problem or self._is_delayed())
                ),
            )

            # What operators see
            self.recorder = Recorder(config, gossip, serving, events, self.schedule, monsoon=self.monsoon)
            self._copier = Copier(gossip, serving.queries, self.recorder)
            self.reports = ReportCollector(
                config.node.cluster, gossip, serving.queries, self.recorder, self.schedule
            )
            sources = MetricSources(
                cluster=self.config.node.cluster,
                streams_max=self.config.admin.metrics_streams_max,
                node=self.gossip,
                transport=self._transport,
                backup=self._backup,
                discovery=self._discovery,
                serving=self.serving,
                viewer_connections=self._viewer_connections,
                lag=self._lag,
                monsoon=self.monsoon,
                prewarm=self.prewarm,
                schedule=self.schedule,
                cdn_purges=self.cdn_purges,
                tls=self._tls,
                tracing=self._tracing,
                admin=self._admin,
                events=self.events,
                store=self.store,
                records=self.recorder.store,
                streams=self.streams,
                rerouter=self.rerouter,
                way_in=self.way_in,
                event_handlers=self._event_handlers,
                keys=self._keys,
                tasks=self._tasks,
                zones=self.zones,
                name_server=self.name_server,
                kubernetes=self._kubernetes,
            )
            self._collector = NodeCollector(sources)
            undo.pop_all()

    @property
    def order_effects(self) -> HasEffect:
        """For each type of order that the cluster renews: whether one of them still has an effect."""
        return {
            ORIGIN_CHANGES: self._origin_registry.has_effect,
            ORIGIN_CHOICES: lambda choice: bool(choice.origin),
            CDN_CHANGES: self._cdn_registry.has_effect,
            SCHEDULED_EVENTS: self.schedule.is_far,
            BANDWIDTHS: self._learner.is_in_use,
        }

    async def run(self, stop: asyncio.Event, on_ready: Callable[[], None]) -> None:
        """Serve until `stop` is set, then leave the cluster.

        Raises:
            ConfigError: another process uses the name of this node.
        """
        async with AsyncExitStack() as stack:
            await self._start(stack)
            public = await stack.enter_async_context(AsyncExitStack())  # it closes after the admin port
            await self._open_admin_port(stack)
            # Until then, requests of viewers and of other nodes wait at the socket.
            if await self._unless_ended(self._catch_up(), stop):
                await self._open_public_port(public)
                on_ready()
                await self._unless_ended(asyncio.Event().wait(), stop)
            if not self.gossip.conflict:
                await self._leave()
        if self.gossip.conflict:
            raise ConfigError(
                "node.name", self.gossip.conflict, "give this process another name or stop the other"
            )

    async def _start(self, stack: AsyncExitStack) -> None:
        """Start everything but the ports; `stack` ends it in reverse order."""
        for sock in self._sockets.dns:
            stack.enter_context(sock)
        if request_log := self.serving.request_log:
            request_log.file.start()
            stack.callback(request_log.file.close)
        stack.push_async_callback(self.recorder.close)  # after all that counts
        await self.backend.start()
        stack.push_async_callback(self.backend.close)
        self._history.restore(await self.recorder.open(EVENTS_MAX))
        stack.push_async_callback(self.store.close)
        restored = await self.store.open()
        self._former_peers = restored.peers
        has_objects = self.backend.has_earlier_objects
        self._purges.start(restored, has_objects=has_objects, expects_others=self._expects_others)
        stack.push_async_callback(self._bulk.close)
        stack.push_async_callback(self.serving.queries.close)
        if self._tracing:
            stack.push_async_callback(self._tracing.close)
        self._transport.start()
        stack.callback(self._transport.close)
        self._backup.start()
        stack.callback(self._backup.close)
        stack.push_async_callback(self._tasks.stop)
        stack.push_async_callback(self.events.finish)  # purges need the tasks of the backend
        for name, job in self._jobs().items():
            self._tasks.start(name, job)
        if self._kubernetes:
            self._kubernetes.attach(
                AttachedNode(self.gossip, self._on_pods, self._transport.pump, self.serving.revocations)
            )

    async def _catch_up(self) -> None:
        """Apply the purges that this node has missed. Viewers also wait a moment for it to join."""
        self._on_seeds(self._discovery.addresses())
        joining = self._tasks.start("joining", self._join)
        if self.serving.signing:
            await asyncio.wait([joining], timeout=PATIENCE_S + LINGER_S)
        await self._purges.catch_up()
        if self.serving.front:
            self.serving.front.open()
        self._publisher.publish()

    async def _join(self) -> None:
        await self._joining.run(expects_others=self._expects_others or bool(self._former_peers))
        self.store.has_joined = True
        if self.serving.signing:
            self.serving.signing.is_informed = True
        if self.serving.front:
            self.serving.front.vouch()
        self._on_seeds(self._discovery.addresses())
        self._publisher.publish()

    def _jobs(self) -> dict[str, Job]:
        """The background tasks, by name."""
        signing = self.serving.signing
        front = self.serving.front
        jobs: dict[str, Job] = {
            "event-loop-lag": self._lag.run,
            "clock": partial(self._clock.run, self.gossip, self._transport.pump),
            "state-file": self.store.run,
            "records": self.recorder.run,
            "record-copies": partial(self._copier.run, lambda: self._server.draining),
            "event-handlers": self._event_handlers.run,
            "load": self._publisher.run,
            "strain": self._publisher.measure,
            "bandwidth": self._learner.run,
            "monsoon": self.monsoon.run,
            "origins": self._origins.run,
            "streams": self.streams.run,
            "reroutes": self.rerouter.run,
            "zone-events": self.way_in.tell,
            "registry": partial(self.events.keep_renewing, self.order_effects),
            "tls-files": self._tls.files.run,
            "admin-files": self._admin.authorizer.files.run,
            "gossip-keys": self._keys.run,
            "prewarm": self.prewarm.run,
            "schedule": self.schedule.run,
            "revocations": self.revoker.run,
            "services": self.services.run,
            "cdns": self.cdns.run,
            "cdn-purges": self.cdn_purges.run,
            "health": partial(self.serving.health.run, lambda: self._server.draining),
            "quality": self.serving.quality.run,  # after "health", whose figures it uses
            "census": self.serving.census.run,
            "unknown-tracks": self.serving.unknown_tracks.run,
            "bitrates": self.serving.bitrates.run,
            "load-visits": LoadVisitor(self.gossip, self.serving.routes.last_paths, self._peer_tls).run,
            "contact": ContactMonitor(
                self.gossip, self._is_alone, self._discovery.addresses, lambda: self._joining.problem
            ).run,
            "places-file": self.serving.routes.locator.places.files.run,
            **(front.jobs if front else {}),
        }
        if front:
            jobs["steering"] = self.serving.watch_routes
        if self.serving.routes.locator.has_files:
            jobs["sites"] = partial(
                watch_sites, self.gossip.view, self.serving.routes.locator, self.serving.on_event
            )
        if self.member.zone_url:
            jobs["shared-viewers"] = self.serving.shared_viewers.run
        if self.member.zone_url and self.config.public.zone_check:
            jobs["zone-address"] = self.way_in.run
        if self.name_server:
            jobs |= {"dns": self.name_server.run, "dns-records": self.name_server.files.run}
        if signing:
            jobs["signing-keys"] = signing.verifiers.files.run
            jobs["signing-key-changes"] = self._signing_keys.run
        if self._expects_others:
            jobs["seeds"] = self._discovery.run
        return jobs

    async def _open_public_port(self, stack: AsyncExitStack) -> None:
        sockets = self._sockets
        handler = self._server.handle
        accept = await self._viewer_connections.open(
            stack, handler, sockets.public, self._close_s, sockets.proxied
        )
        stack.callback(self._tasks.start("public-connections", accept).cancel)
        if self.serving.front:
            stack.push_async_callback(self.serving.front.finish, self._close_s)
        if sockets.agent:
            agent = partial(self._agent.serve, sockets.agent)
            stack.callback(self._tasks.start("agent-connections", agent).cancel)
        log.info(
            "%s is running: public %s, admin %s, gossip %s",
            *(self.member.name, self.member.public, self.member.admin, self.member.address),
        )

    async def _open_admin_port(self, stack: AsyncExitStack) -> None:
        name = self.config.node.name
        serving = self.serving
        shared = SharedTokens(self.gossip.view, serving.queries, serving.token_addresses, serving.revocations)
        readiness = ReadinessCheck(
            self.gossip, serving.queries, self._not_back, had_peers=self.store.has_peers
        )
        surveyor = Surveyor(
            config=self.config,
            serving=serving,
            way_in=self.way_in,
            keys=self._keys,
            signing_keys=self._signing_keys,
            expiries=lambda: {"public": self._tls.expires_s, "admin": self._admin.authorizer.tls.expires_s},
            not_ready=self._not_back,
        )
        sources = AdminSources(
            view=self._view,
            metrics=lambda named: exposition(self._collector if named else self._collector.without_streams()),
            not_ready=self._not_ready,
            readiness=readiness.check,
            survey=surveyor.survey,
            not_joined=lambda: self._joining.problem,
            events=self.events,
            sync=BulkHandler(self.gossip, time.monotonic).handle,
            monsoon=self.monsoon,
            prewarm=self.prewarm,
            routes=self.serving.routes,
            schedule=ScheduleApi(self.schedule, self.events, self.gossip.view),
            keys=self._keys,
            signing_keys=SigningKeysApi(
                self.gossip.view, serving.queries, self._signing_keys.describe, self.events
            ),
            origins=self._origin_registry,
            check_streams=self.streams.check,
            cdns=self._cdn_registry,
            revocations=RevocationsApi(self.revoker, shared),
            report=self.reports.report,
            play=PlayRelay(
                local_url(self.config, public_address(self.config, self._sockets)),
                name,
                self.serving.peer_auth.own_field,
            ),
            quality=self._quality,
            services=lambda: services_json(name, self.cache.services, self.cache.origins.pools),
            history=self._history,
            dns=lambda address: explain(
                self.config.dns, self.zones.choice(), serving.routes.locator, serving.reroutes, address
            ),
        )
        admin = AdminApi(sources, self._admin.authorizer, self.config.admin.page_origins)
        accept = await self._admin.open(stack, admin.app(), self._sockets.admin, self._close_s)
        stack.callback(self._tasks.start("admin-connections", accept).cancel)
        stack.callback(admin.close)

    async def _unless_ended(self, work: Awaitable[object], stop: asyncio.Event) -> bool:
        """Wait for some work. Return False if the node should end before it is done."""
        task = asyncio.ensure_future(work)
        tasks = [task, *(asyncio.create_task(event.wait()) for event in (stop, self._name_conflict))]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for waiting in tasks:
                waiting.cancel()
        if task in done:
            task.result()
        return task in done

    async def _leave(self) -> None:
        """Become unready, send viewers away for `node.drain_s`, then leave the cluster."""
        log.info("%s is leaving", self.member.name)
        self._publisher.draining = True
        self._server.draining = True
        self._publisher.publish()
        self.serving.routes.router.refresh()
        self.serving.on_event()
        await asyncio.sleep(self.config.node.drain_s)
        self.recorder.on_leave(self.member.name)
        await self._copier.hand_over()
        self.gossip.leave(time.monotonic())
        self._transport.pump()
        await asyncio.sleep(LINGER_S)
        if self.serving.front:
            self.serving.front.stop_vouching()

    def _count_order(self, origin: str) -> None:
        self.events.count(origin)

    def _announce_move(self, stream: str, move: Move) -> None:
        self.streams.announce_move(stream, move)

    def _announce_restart(self, purge: Purge) -> None:
        self.streams.announce_restart(purge)

    def _on_usage(self, usage: Usage) -> None:
        self.recorder.add_usage(usage)

    def _on_gossip(self) -> None:
        """Act on what gossip may have changed."""
        self.events.process()
        self._bulk.start_next()
        self._backup.flush()

    def _on_seeds(self, seeds: list[Address]) -> None:
        """A node without other seeds than itself asks its former peers at the start."""
        has_others = self._discovery.unresolved() or set(seeds) - {self.member.address}
        if self._joining.problem and not has_others:
            seeds = self._former_peers
        self.gossip.set_seeds(seeds, time.monotonic())
        self._transport.pump()

    def _seed_states(self) -> dict[Address, SeedState]:
        """The seeds that count for the start of a cluster.

        The pods of a release share their keys and their ConfigMap, so together they count as one seed. Seeds outside
        the release count only if paths need tokens: they may know revocations. Of a name with addresses of both
        families, only those count that this node can reach.
        """
        own, names = self.member.address, self._discovery.seeds
        addresses = self._discovery.addresses() if self._expects_others else [own]
        if self._kubernetes and self._kubernetes.has_orders:
            names = self._kubernetes.outside(names) if self._joining.has_tokens else []
            addresses = [own, *self._discovery.resolved(names)]
        usable = [seed for seed in addresses if (":" in seed.host) == (":" in own.host)] or addresses
        states = {seed: self.gossip.seed_state(self._transport.near.recorded(seed)) for seed in usable}
        return states | {name: SeedState.SILENT for name in self._discovery.unresolved() if name in names}

    def _on_pods(self, addresses: list[Address]) -> None:
        self._transport.near.set_pods(addresses)
        self._discovery.set_listed(addresses)

    def _on_event(self, event: GossipEvent) -> None:
        self._history.add(event)
        self.recorder.add_event(event)
        self.serving.on_event()
        if self._kubernetes:
            self._kubernetes.on_gossip_event(event)
        if event.kind == "conflict":
            self._name_conflict.set()

    def _view(self) -> dict[str, Any]:
        now = time.monotonic()
        view = view_json(
            self.gossip.view(), self.config.node.cluster, now - self._started_at, now, self._history
        )
        served = served_json(self.cache.counters, self.backend.figures())
        services = service_totals(self.cache.services)
        origins = self._origins.status()
        streams = self.streams.status()
        health = self.serving.health
        view["totals"]["streams"] = self.serving.census.watching
        watching = view["totals"]["streams"]
        view["viewers"] = viewers_json(
            health.cluster(), watching, health.streams, streams, self.gossip.view()
        )
        view["viewers"]["by_stream"] = streams_json(self.serving.census.cluster)
        view["reroutes"] = self.rerouter.status()
        listed = {*self.serving.census.cluster.by_stream, *health.streams}
        listed |= {stuck["stream"] for stuck in view["viewers"]["streams"]["stuck"]}
        url = self.gossip.member.viewer_url
        view |= previews_json(self.serving.authorizer, self.cache.services, url, listed)
        return view | {"origins": origins, "streams": streams, "served": served, "services": services}

    def _quality(self) -> dict[str, Any]:
        samples = {"samples": self.serving.health.survey.reports_read}
        paths = {"paths": self.rerouter.paths_status(), "reroutes": self.rerouter.status()}
        return self.serving.quality.status() | {"room": self.serving.sessions.status()} | paths | samples

    def _not_ready(self) -> str:
        """Why this node should get no viewers; empty if it is ready."""
        if self._publisher.draining:
            return "draining"
        if not self._purges.is_current:
            return "catching up on purges"
        if self._joining.problem:
            return self._joining.problem
        if self._is_delayed():
            return "waiting for node.ready_delay_s"
        return self.serving.front.trouble if self.serving.front else ""

    def _not_back(self) -> str:
        """As `_not_ready`, for a rolling restart. With outdated rules, nginx still serves viewers."""
        return self._not_ready() or (self.serving.front.outdated_rules if self.serving.front else "")

    def _takes_no_viewers(self) -> str:
        """As `_not_ready`, for the load balancer of viewers. A full node or one in a partition still takes them."""
        return self._not_ready() or ("node.capacity is 0" if self.config.node.capacity == 0 else "")

    def _is_delayed(self) -> bool:
        """Whether `node.ready_delay_s` lasts. It ends for good once no other node can take the viewers."""
        if time.monotonic() >= self._delayed_until:
            return False
        others = (node for node in self.gossip.view().alive if node.name != self.member.name)
        if self._joining.problem or any(node.takes_viewers for node in others):
            return True
        self._delayed_until = self._started_at
        return False

    @property
    def _close_s(self) -> float:
        return max(CLOSE_S, self.config.node.drain_s)

    @property
    def _expects_others(self) -> bool:
        return bool(self.config.gossip.seeds) or self._kubernetes is not None

    def _is_alone(self) -> bool:
        return len(self.gossip.view().alive) <= 1

    def _lacks_members(self) -> bool:
        return self._is_alone() or self._joining.problem != ""


def _create_tracing(config: Config) -> Tracing:
    """Start tracing.

    Raises:
        ConfigError: a package that it needs is not installed.
    """
    try:
        from edge.tracing.observer import Tracing  # noqa: PLC0415  # an extra, which may not be installed
    except ModuleNotFoundError as error:
        package = (error.name or "").partition(".")[0]
        hint = "run `pip install '.[tracing]'` in a checkout of edge, or set it to false"
        raise ConfigError(
            "tracing.enabled", f"is true, but the package {package} is not installed", hint
        ) from None
    return Tracing(config)
