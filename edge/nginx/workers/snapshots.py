"""Collects in the main process what workers need to know to fill and serve objects."""

import logging
import math
from dataclasses import KW_ONLY, dataclass

from edge.cache.reports import origin_snapshot
from edge.decide.overload.policy import is_last_resort
from edge.gossip.node import GossipNode
from edge.http.node_urls import NodeUrls
from edge.http_client import ClientTls
from edge.nginx.services import ServicesFile
from edge.nginx.vouching import Vouching
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.messages import CacheUsage, Rules, Snapshot
from edge.public.authorization import Authorizer
from edge.public.gate import GateSnapshot
from edge.public.overload.ladders import Ladder
from edge.public.overload.protection import Overload
from edge.public.routing.cdns import CdnRedirects
from edge.public.viewers.geo import Locator
from edge.state.view import ClusterView


@dataclass(eq=False, repr=False)
class Snapshots:
    """Creates `Rules` and `Snapshot`."""

    gossip: GossipNode  # knows the members and the keys
    caches: WorkerCaches  # of the workers
    _: KW_ONLY
    overload: Overload  # has the policy and the caps
    cdns: CdnRedirects  # has the other CDNs and their keys
    peer_tls: ClientTls  # how this process verifies other nodes
    authorizer: Authorizer  # has the keys of tokens
    node_urls: NodeUrls  # by which tokens may name nodes
    locator: Locator  # has the sites

    def __post_init__(self) -> None:
        self._guard = self.authorizer.tokens
        self._view = self._seen = self.gossip.view()
        self._roles = _roles(self._view)
        self._sent_ladders: dict[str, Ladder] = {}
        self._divided: tuple[float, dict[int, float]] = (math.inf, {})  # a rate of sessions, and its shares

    @property
    def has_new_ladders(self) -> bool:
        """Whether workers need the bitrates of a playlist that the last snapshot did not have."""
        return self._needed_ladders() != self._sent_ladders

    def rules(self, services: ServicesFile, vouching: Vouching, *, is_volume_full: bool) -> Rules:
        """As of now, without their version and the number of workers."""
        return Rules(
            protection=services.protection,
            table=self.caches.services.table,
            credentials=self.caches.origins.credentials,
            services_version=services.version,
            keys=self._guard.verifiers.contents if self._guard else {},
            cdns=tuple(state.cdn for state in self.cdns.selector.states),
            cdn_signers=dict(self.cdns.signers()),
            ring=self.gossip.keys.ring,
            node_urls=self.node_urls() if self._guard else {},
            sites=self.locator.sites,
            has_started=vouching.has_started,
            has_revocations=vouching.has_revocations,
            is_volume_full=is_volume_full,
            clock_error_s=self.gossip.clock_error_s,
        )

    def take(self, usage: CacheUsage, gate: GateSnapshot) -> Snapshot:
        """As of now; the arguments are fields of it."""
        overload = self.overload
        caches = self.caches
        keys = self.gossip.keys
        view = self._view_for_fills()
        loggers = [
            logger
            for logger in logging.root.manager.loggerDict.values()
            if isinstance(logger, logging.Logger)
        ]
        self._sent_ladders = self._needed_ladders()
        return Snapshot(
            view=view,
            rings={node.name: keys.ring_for(node.name) for node in view.nodes} if keys.ring.keys[1:] else {},
            wall_offset_s=round(self.gossip.wall_s(0.0), 1),
            peer_tls=id(self.peer_tls.context),
            origins=origin_snapshot(caches),
            durations=dict(caches.live.durations),
            stuck_streams=frozenset(caches.stuck_streams()),
            shares=caches.shares(),
            usage=usage,
            caps=overload.caps.for_shared_responses(),
            ladders=self._sent_ladders,
            gate=gate,
            session_rates=self._session_rates(),
            log_levels={logger.name: logger.level for logger in (logging.root, *loggers) if logger.level},
        )

    def _session_rates(self) -> dict[int, float]:
        """Each worker's share, by its viewers: behind a proxy that is not trusted, one worker gets them all."""
        per_s = self.overload.judge.session_rate.per_s
        if per_s != self._divided[0]:
            weights = {worker: report.viewers + 1 for worker, report in self.caches.workers.reports.items()}
            total = sum(weights.values())
            self._divided = per_s, {worker: per_s * weight / total for worker, weight in weights.items()}
        return self._divided[1]

    def _needed_ladders(self) -> dict[str, Ladder]:
        has_caps = self.overload.caps.zone_kbps is not None or self.overload.caps.withdrawn
        return dict(self.overload.ladders.playlists) if has_caps else {}

    def _view_for_fills(self) -> ClusterView:
        """A view that leads to the same sources as the current one. Loads change far too often to send each."""
        if (view := self.gossip.view()) is not self._seen:
            self._seen = view
            if (roles := _roles(view)) != self._roles:
                self._view = view
                self._roles = roles
        return self._view


def _roles(view: ClusterView) -> list[object]:
    """All that `edge.decide.origins.placement` reads of a view."""
    return [
        (node.member, node.takes_viewers, node.serves, node.quarantined, is_last_resort(node))
        for node in view.nodes
    ]
