"""Sends each request to the origins of its service, while services come, change and go."""

import asyncio
import random
import time
from collections.abc import Callable, Mapping

from edge.cache.fills.service_upstream import ServiceUpstream
from edge.cache.fills.streaming_body import StreamingBody
from edge.cache.fills.upstream import PeerTls, Upstream
from edge.cache.fills.upstream_response import UpstreamError, UpstreamResponse
from edge.cache.services import SERVICE_HEADER, fields_for_origin
from edge.cache.settings import CacheSettings
from edge.config.services import ServiceTable
from edge.decide.origins import OriginPool


class ServiceUpstreams(Upstream):
    """As `Upstream` for what belongs to no service. Each service has an upstream of its own.

    Args:
        node_name: the name of this cache.
        settings: with the services.
        rng: jitter of retries.
        clock: seconds, monotonic.
        peer_tls: how to verify other nodes.
    """

    def __init__(
        self,
        node_name: str,
        settings: CacheSettings,
        rng: random.Random,
        clock: Callable[[], float] = time.monotonic,
        peer_tls: PeerTls | None = None,
    ) -> None:
        super().__init__(node_name, settings, rng, clock, peer_tls)
        self.configured = tuple(state.server for state in self.origins.states)  # of section `cache`
        self._services = settings.services
        self._upstreams: dict[str, ServiceUpstream] = {}  # by name of the service
        self._retired: dict[ServiceUpstream, asyncio.Task[None]] = {}  # with requests in flight
        self._services.subscribe(self._update)

    @property
    def pools(self) -> dict[str, OriginPool]:
        """The origins by name of the service; "" for those of section `cache`, which services may share."""
        return {"": self.origins} | {name: one.origins for name, one in self._upstreams.items()}

    def upstream_of(self, service: str) -> Upstream:
        """What sends the requests of the service with this name; "" for those that belong to none."""
        return self._upstreams.get(service, self)

    async def close(self) -> None:
        """Close all connections."""
        for task in self._retired.values():
            task.cancel()
        await asyncio.gather(*self._retired.values(), return_exceptions=True)
        for upstream in (*self._retired, *self._upstreams.values()):
            await upstream.close()
        await super().close()

    async def fetch(self, target: str, conditions: Mapping[str, str], loop: str = "") -> UpstreamResponse:
        """As `Upstream.fetch`, from the origins of the service."""
        if service := self._services.of(target):
            return await self._upstreams[service.name].fetch(target, conditions, loop)
        return await super().fetch(target, conditions, loop)

    async def fetch_from(
        self, server: str, target: str, fields: Mapping[str, str], loop: str
    ) -> UpstreamResponse:
        """As `Upstream.fetch_from`. The node must know the service, or it would have asked another origin."""
        service = self._services.of(target)
        if service is None:
            return await super().fetch_from(server, target, fields, loop)
        response = await super().fetch_from(server, target, {**fields_for_origin(), **fields}, loop)
        if response.headers.get(SERVICE_HEADER) != service.name:
            if isinstance(response.body, StreamingBody):
                response.body.cancel()
            raise UpstreamError("other_service")
        return response

    def _update(self, table: ServiceTable) -> None:
        """Use the new services. Requests in flight end as they began."""
        default = self.origins.states
        self.origins.set_servers(table.default_origins or self.configured, default)
        is_changed = self.origins.states != default
        before, self._upstreams = self._upstreams, {}
        for service in table.services:
            known = before.get(service.name)
            if known and not known.differs_from(service) and (service.origins or not is_changed):
                del before[service.name]
                upstream = known
            else:
                upstream = ServiceUpstream(self, service, self._settings, self._rng)
                if known and service.origins:
                    servers = [state.server for state in upstream.origins.states]
                    upstream.origins.set_servers(servers, known.origins.states)
            upstream.headers = self._services.origin_headers(service.name)
            self._upstreams[service.name] = upstream
        for upstream in before.values():
            self._retired[upstream] = asyncio.create_task(self._retire(upstream))

    async def _retire(self, upstream: ServiceUpstream) -> None:
        await upstream.retire()
        del self._retired[upstream]
