"""Collects in the main process what workers need to know to fill and serve objects."""

import logging
import math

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
from edge.public.overload.ladders import Ladder, VariantIndex
from edge.public.overload.protection import Overload
from edge.public.viewers.geo import Locator
from edge.state.view import ClusterView


class Snapshots:
    """Creates `Rules` and `Snapshot`.

    Args:
        gossip: knows the members and the keys.
        caches: of the workers.
        overload: has the policy and the caps.
        ladders: as new sessions have got them.
        peer_tls: how this process verifies other nodes.
        authorizer: has the keys of tokens.
        node_urls: by which tokens may name nodes.
        locator: has the sites.
    """

    def __init__(
        self,
        gossip: GossipNode,
        caches: WorkerCaches,
        *,
        overload: Overload,
        ladders: VariantIndex,
        peer_tls: ClientTls,
        authorizer: Authorizer,
        node_urls: NodeUrls,
        locator: Locator,
    ) -> None:
        self._guard = authorizer.tokens
        self._node_urls = node_urls
        self._locator = locator
        self._gossip = gossip
        self._caches = caches
        self._overload = overload
        self._ladders = ladders
        self._peer_tls = peer_tls
        self._view = self._seen = gossip.view()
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
            table=self._caches.services.table,
            credentials=self._caches.origins.credentials,
            services_version=services.version,
            keys=self._guard.verifiers.contents if self._guard else {},
            ring=self._gossip.keys.ring,
            node_urls=self._node_urls() if self._guard else {},
            sites=self._locator.sites,
            has_started=vouching.has_started,
            has_revocations=vouching.has_revocations,
            is_volume_full=is_volume_full,
            clock_error_s=self._gossip.clock_error_s,
        )

    def take(self, usage: CacheUsage, gate: GateSnapshot) -> Snapshot:
        """As of now; the arguments are fields of it."""
        overload = self._overload
        caches = self._caches
        keys = self._gossip.keys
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
            wall_offset_s=round(self._gossip.wall_s(0.0), 1),
            peer_tls=id(self._peer_tls.context),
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
        per_s = self._overload.judge.session_rate.per_s
        if per_s != self._divided[0]:
            weights = {worker: report.viewers + 1 for worker, report in self._caches.workers.reports.items()}
            total = sum(weights.values())
            self._divided = per_s, {worker: per_s * weight / total for worker, weight in weights.items()}
        return self._divided[1]

    def _needed_ladders(self) -> dict[str, Ladder]:
        has_caps = self._overload.caps.zone_kbps is not None or self._overload.caps.withdrawn
        return dict(self._ladders.playlists) if has_caps else {}

    def _view_for_fills(self) -> ClusterView:
        """A view that leads to the same sources as the current one. Loads change far too often to send each."""
        if (view := self._gossip.view()) is not self._seen:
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
