"""A worker's part of the node's cache, and how it follows the main process."""

import logging
import math
import random
import ssl
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from edge.cache.base import Listeners
from edge.cache.broadcast_file import broadcast_path
from edge.cache.cache import EdgeCache
from edge.cache.purge_log import PurgeLog
from edge.cache.reports import follow, take_report
from edge.cache.upstream.client import UpstreamClient
from edge.cache.upstream.origin import Origins
from edge.cache.upstream.streams import Moved
from edge.decide.origins.sightings import Stuck
from edge.http.observer import Observer
from edge.http.services import ServiceIndex
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.tls import NamedFile, client_context
from edge.nginx.folders import worker_of
from edge.nginx.workers import messages
from edge.public.origins.peers import FillSources, PeerAuth
from edge.public.overload.caps import CapEnforcer
from edge.public.overload.ladders import VariantIndex
from edge.public.viewers.health import SURVEY_EVERY_S
from edge.state.view import ClusterView
from edge.wire.keys import KeyRing

log = logging.getLogger(__name__)

_STUCK_EVERY_S = 0.25


class WorkerCache:
    """The cache of one worker.

    `report_now` sends a report before it is due. `listeners` are told what the cache notices, except for moves, which
    go into the report.
    """

    def __init__(
        self,
        setup: messages.Setup,
        update: messages.Update,
        observer: Observer,
        report_now: Callable[[], None],
        listeners: Listeners,
    ) -> None:
        assert update.rules
        config = setup.config
        self.number = setup.number
        self.report_now = report_now
        self.rules = update.rules
        self.snapshot = messages.Snapshot(**update.changed)
        self._config = config
        self._settings = replace(setup.settings, disk_path="") if setup.number else setup.settings
        self._tls = ClientTls(name=config.public.tls_peer_name or None)
        self.peer_auth = PeerAuth(
            config.node.name,
            config.node.cluster,
            self,
            self.view,
            self._wall_s,
            own_field=setup.own_peer_field,
        )
        sources = FillSources(self.view, config.cache.shield_zone)
        cluster = sources.as_cluster(config.node.zone, self.peer_auth, self._tls)
        client = UpstreamClient(config.node.name, self._settings, time.monotonic, observer.client_traces())
        self.cache = EdgeCache(
            Origins(client, ServiceIndex(), random.Random()),
            cluster if config.cache.peer_fill else None,
            observer=observer,
            monsoon=config.monsoon,
            broadcast_path=broadcast_path(config.cache_folders, setup.number),
            listeners=listeners._replace(on_moved=self._on_moved),
        )
        self.enforcer = CapEnforcer(config.node.name, self.snapshot.caps, VariantIndex())
        self._moves: list[messages.StreamMoved] = []
        self._recorded = 0
        self._stuck: tuple[float, dict[str, tuple[str, Stuck]]] = (-math.inf, {})  # with the time
        self._live: tuple[float, list[str]] = (-math.inf, [])

    @property
    def ring(self) -> KeyRing:
        """The cluster's keys."""
        return self.rules.ring

    @property
    def share(self) -> float:
        """See `WorkerCaches.shares`."""
        shares = self.snapshot.shares
        return shares[self.number] if self.number < len(shares) else 0.0

    def ring_for(self, name: str) -> KeyRing:
        """See `Rings`."""
        return self.snapshot.rings.get(name, self.ring)

    def view(self) -> ClusterView:
        """The cluster. Its loads may be old."""
        return self.snapshot.view

    def worker_of(self, target: str) -> int:
        """The number of the worker that has an object."""
        return worker_of(target, len(self.snapshot.shares))

    def is_local(self, target: str) -> bool:
        """Whether that is this one."""
        return self.worker_of(target) == self.number

    def is_stuck(self, playlist: str) -> bool:
        """Whether the stream of a playlist is stuck, at whichever worker."""
        return self.cache.streams.name_of(playlist) in self.snapshot.stuck_streams

    def update(self, update: messages.Update) -> None:
        """Follow the rules and the snapshot in a message."""
        cache = self.cache
        changed = update.changed
        if update.rules:
            self.rules = update.rules
            if self.rules.table != cache.services.table:
                cache.use_services(self.rules.table)  # the main process orders the purges
            cache.origins.use_credentials(self.rules.credentials)
        if not changed:
            return
        levels = self.snapshot.log_levels
        snapshot = replace(self.snapshot, **changed)
        self.snapshot = snapshot
        self.enforcer.caps = snapshot.caps
        follow(cache, snapshot.origins)
        cache.store.memory.limit(int(self.share * self._settings.memory_bytes))
        cache.bodies.limit(int(self.share * self._settings.in_flight_bytes))
        for target, ladder in changed.get("ladders", {}).items():
            self.enforcer.ladders.learn(target, ladder)
        if "peer_tls" in changed and self._config.public.tls_ca_file:
            self._read_authorities()
        for name in levels | snapshot.log_levels if "log_levels" in changed else ():
            logging.getLogger(name).setLevel(snapshot.log_levels.get(name, logging.NOTSET))

    def carry_out(self, order: messages.Order) -> None:
        """Do what an order means for the cache."""
        cache = self.cache
        match order:
            case messages.PurgeOrder():
                self._purge(order)
            case PurgeLog():
                cache.purges.take_over(order)
            case messages.StreamNames(names):
                for path, name in names.items():
                    cache.streams.on_name(path, name)
            case messages.TrackLinks(links):
                cache.add_links(links)
            case messages.StreamMoved(stream, moved):
                # The worker that fills the playlist renews or ends the move.
                known = cache.streams.moved.get(stream)
                playlist = moved.move.playlist
                fills_it = self.is_local(playlist) or bool(
                    known and known.is_own and known.move.playlist == playlist
                )
                cache.streams.follow(stream, moved._replace(is_own=moved.is_own and fills_it))
            case messages.Watched(requests):
                for folder in requests:
                    cache.live.on_viewer_request(folder)

    def add_to(self, report: messages.WorkerReport) -> None:
        """Enter what has happened since the last report."""
        if (now := time.monotonic()) >= self._stuck[0] + _STUCK_EVERY_S or self._moves:
            self._stuck = (now, self.cache.stuck_streams())
        if now >= self._live[0] + SURVEY_EVERY_S:
            self._live = (now, self.cache.live_streams())
        self.cache.counters.purges = 0  # the main process counts each once
        report.cache = take_report(self.cache)
        report.figures = self.cache.figures()
        report.stuck = self._stuck[1]
        report.live_streams = self._live[1]
        report.recorded = self._recorded
        report.moves, self._moves = self._moves, []

    def _purge(self, order: messages.PurgeOrder) -> None:
        if order.made_by != self.number:
            self.cache.purge(order.purge, order.ident, order.issued_s)
        if order.purge.soft and not order.ident:  # a stream may have other numbers now
            self.cache.live.forget(order.purge.value)
        if self._settings.disk_path:
            self.cache.when_recorded(partial(self._on_recorded, order.number))

    def _on_recorded(self, number: int) -> None:
        self._recorded = number

    def _on_moved(self, stream: str, moved: Moved) -> None:
        self._moves.append(messages.StreamMoved(stream, moved))
        self.report_now()

    def _read_authorities(self) -> None:
        try:
            self._tls.context = client_context(
                NamedFile(self._config.public.tls_ca_file, "public.tls_ca_file")
            )
        except ConfigError as error:
            log.warning(
                "worker process %d trusts no other node until this is corrected: %s", self.number, error
            )
            self._tls.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def _wall_s(self) -> float:
        return time.monotonic() + self.snapshot.wall_offset_s
