"""Creates the parts of a node that serve viewers: cache, backend, routing, admission and steering."""

import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from edge.cache.backend import Backend
from edge.cache.cache import EdgeCache
from edge.cache.fills.service_upstreams import ServiceUpstreams
from edge.cache.fills.upstream import PeerTls
from edge.config import Config
from edge.config.services import ServiceTable
from edge.decide.popularity import Popularity
from edge.gossip import GossipNode
from edge.model import GossipEvent
from edge.nginx import auth_request
from edge.node.backend import create_backend
from edge.node.cache import PeerAccess, create_cache
from edge.node.cdns import Cdns
from edge.node.services import Services
from edge.public.audience import Audience
from edge.public.cdns import CdnRedirects
from edge.public.load_shedding import LoadShedder
from edge.public.peers import FillSources, PeerAuth
from edge.public.redirects import Routes
from edge.public.server import PublicFeatures
from edge.public.steering import SteeringApi
from edge.state.traffic import Traffic
from edge.tracing.hooks import NoTracing

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.guard import TokenGuard


@dataclass(frozen=True, slots=True, kw_only=True)
class Serving:
    """The parts of one node that serve viewers."""

    cache: EdgeCache
    upstreams: ServiceUpstreams
    traffic: Traffic
    popularity: Popularity
    fill_sources: FillSources
    load_shedder: LoadShedder
    routes: Routes
    audience: Audience
    backend: Backend
    features: PublicFeatures
    cdns: Cdns

    def connect(self, services: Services) -> None:
        """Use the current services, now and after each change.

        Raises:
            ConfigError: a CDN is invalid, or a keys file cannot be used.
        """
        services.read_also(self.cdns.read)
        self.cdns.refresh()
        self.cache.services.origin_headers = services.origin_headers
        self.cache.services.update(services.table)
        services.subscribe(self.cache.update_services)
        if signing := self.features.signing:
            services.check = signing.prepare_services

        def update(table: ServiceTable) -> None:
            self.routes.services.update(table)
            self.backend.update_services(services.protection)
            if signing:
                signing.update_services(services.protection)

        update(services.table)
        services.subscribe(update)


def create_serving(
    config: Config,
    gossip: GossipNode,
    tracing: NoTracing,
    peer_tls: PeerTls,
    on_event: Callable[[GossipEvent], None],
) -> Serving:
    """Create all parts.

    Args:
        config: all settings of the node.
        gossip: the cluster.
        tracing: traces requests, if it is on.
        peer_tls: how the certificates of other nodes are verified.
        on_event: called for each change that operators should see.

    Raises:
        ConfigError: a file cannot be used, or settings contradict each other.
    """
    name, capacity, rng = config.node.name, config.node.capacity, random.Random()
    peer_auth = PeerAuth(name, config.node.cluster, gossip.keys)
    popularity = Popularity(gossip.view, config.prewarm.prefer)
    fill_sources = FillSources(gossip.view, popularity, config.cache.hot_rate)
    cache, upstreams = create_cache(config, rng, PeerAccess(peer_auth, fill_sources, peer_tls), tracing)
    traffic = Traffic()
    load_shedder = LoadShedder(name, capacity, cache, traffic, rng)
    routes = tracing.create_routes(gossip.view, config.routing, rng)
    routes.subscribe(gossip.trust.on_redirect)
    cdns = Cdns(on_event)
    redirects = CdnRedirects(cdns.selector, gossip.view, lambda: cdns.services, lambda: cdns.signers)
    routes.cdns = load_shedder.cdns = redirects
    audience = Audience(
        config,
        rng,
        node=gossip,
        cache=cache,
        traffic=traffic,
        load_shedder=load_shedder,
        locator=routes.locator,
        router=routes.router,
        on_event=on_event,
        cdns=redirects,
    )
    backend = create_backend(config, cache, traffic, load_shedder, audience, view=gossip.view)
    load_shedder.holds = backend.holds
    features = PublicFeatures(
        backend=backend,
        fill_sources=fill_sources,
        peers=peer_auth,
        load_shedder=load_shedder,
        audience=audience,
        steering=SteeringApi(gossip.view, config, routes.locator, backend, rng, cdns=redirects),
        signing=_create_token_guard(config, backend, gossip) if auth_request.is_possible(config) else None,
    )
    if features.signing:
        redirects.guard = features.signing
    return Serving(
        cache=cache,
        upstreams=upstreams,
        traffic=traffic,
        popularity=popularity,
        fill_sources=fill_sources,
        load_shedder=load_shedder,
        routes=routes,
        audience=audience,
        backend=backend,
        features=features,
        cdns=cdns,
    )


def _create_token_guard(config: Config, backend: Backend, gossip: GossipNode) -> "TokenGuard":
    # See above for the time that these imports take.
    from edge.public.signing.guard import TokenGuard  # noqa: PLC0415
    from edge.public.signing.uris import NodeUrls  # noqa: PLC0415

    node_urls = NodeUrls(gossip.view, config.steering.server, config.signing.authority)
    is_secure = config.public.scheme == "https"
    return TokenGuard(config.signing, is_secure, time.time, backend.user_agent, node_urls)
