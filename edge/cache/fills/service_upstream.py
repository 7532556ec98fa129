"""Requests to the origins of services: each service has its own paths, header fields, connections and health."""

import asyncio
import random
from collections.abc import Mapping
from dataclasses import replace
from string import punctuation
from urllib.parse import quote

import aiohttp
from multidict import CIMultiDict
from yarl import URL

from edge.cache.fills.streaming_body import StreamingBody
from edge.cache.fills.upstream import PeerTls, Upstream
from edge.cache.fills.upstream_response import REDIRECTS, UpstreamError, UpstreamResponse
from edge.cache.playlists.service_uris import ServiceUris
from edge.cache.services import OriginHeaders, fields_for_origin
from edge.cache.settings import CacheSettings
from edge.config.services import Service, service_origins

REDIRECTS_MAX = 5  # that are followed for one request
# Fields of requests to hosts that are not the service's.
_FOR_ANY_HOST = frozenset(
    (
        *("accept-encoding", "accept-language", "cdn-loop", "if-modified-since", "if-none-match", "if-range"),
        *("range", "user-agent", "via"),
    )
)

# Settings that requests depend on.
_ACCESS = ("scope", "origins", "origin_path", "origin_host", "redirects")


class ServiceUpstream(Upstream):
    """Sends requests to the origins of one service, until `retire` and the end of the last one.

    Args:
        default: sends the requests of section `cache`. Its origins are used if the service names none.
        service: with the rules for requests.
        settings: limits and timeouts.
        rng: jitter of retries.
    """

    def __init__(
        self, default: Upstream, service: Service, settings: CacheSettings, rng: random.Random
    ) -> None:
        servers = service_origins(service, settings.origins)
        super().__init__(default.name, replace(settings, origins=servers), rng)
        self.trace_configs = default.trace_configs
        if not service.origins:
            self.origins = default.origins
        self.service = service
        self.headers = OriginHeaders()
        urls = [state.server.url for state in self.origins.states]
        if service.origin_host:
            urls += [f"{URL(url).scheme}://{service.origin_host}" for url in urls]
        self._uris = ServiceUris(service.scope, service.origin_path, dict.fromkeys(urls))
        self.tls_name = service.origin_host.partition(":")[0] or None
        self._active = 0
        self._idle = asyncio.Event()
        self._idle.set()

    @property
    def service_fields(self) -> Mapping[str, str]:
        """The fields of the service's file, and its Host."""
        host = {"Host": self.service.origin_host} if self.service.origin_host else {}
        return {**self.headers.fields, **host}

    def differs_from(self, service: Service) -> bool:
        """Whether requests for `service` would be others."""
        return any(getattr(self.service, name) != getattr(service, name) for name in _ACCESS)

    async def fetch(self, target: str, conditions: Mapping[str, str], loop: str = "") -> UpstreamResponse:
        """As `Upstream.fetch`, with the rules of the service."""
        self._active += 1
        self._idle.clear()
        body: object = None
        try:
            response = await super().fetch(target, conditions, loop)
            body = response.body
            return response
        finally:
            if isinstance(body, StreamingBody) and body.reading:
                body.reading.add_done_callback(lambda _: self._on_end())
            else:
                self._on_end()

    def _on_end(self) -> None:
        self._active -= 1
        if not self._active:
            self._idle.set()

    async def retire(self) -> None:
        """Close all connections once the requests in flight have ended."""
        await self._idle.wait()
        await self.close()

    async def _request(
        self,
        server: str,
        target: str,
        headers: dict[str, str],
        tls: PeerTls | None = None,
        patience_s: float | None = None,
    ) -> UpstreamResponse:
        """Send a request as the service says, and adapt the URIs in the response."""
        path = self.service.origin_path + target.removeprefix(self.service.scope)
        fields = self._with_fields(headers)
        response = await super()._request(server, path, fields, tls, patience_s)
        received = CIMultiDict(response.headers)
        if "Location" in received:
            location = received["Location"].encode(errors="surrogateescape")
            received["Location"] = self._uris.uri(location).decode(errors="surrogateescape")
        body = response.body
        if isinstance(body, bytes):
            body = self._uris.playlist(body, _other_folder(URL(server + path, encoded=True), response.url))
        return replace(response, headers=received, body=body)

    def _with_fields(self, headers: Mapping[str, str]) -> dict[str, str]:
        """The fields of a request: those of the cache, of the viewer and of the service, which count most."""
        return {**headers, **fields_for_origin(), **self.service_fields}

    async def _send(
        self, url: URL, headers: Mapping[str, str], timeout: aiohttp.ClientTimeout, tls: PeerTls
    ) -> aiohttp.ClientResponse:
        """Send a request, and follow redirects if the service says so. Other hosts get no credentials."""
        if self._session is None:
            await self.start()
        own = url.origin()
        if "Authorization" in headers:  # in place of the user in the URL
            url = url.with_user(None)
        response = await super()._send(url, headers, timeout, tls)
        for _ in range(REDIRECTS_MAX):
            if self.service.redirects != "follow" or not _is_redirect(response):
                return response
            target = self._redirect_target(response, own)
            response.close()
            if counters := self._settings.services.counters.get(self.service.name):
                counters.redirects += 1
            if target.origin() == own:
                target = target.with_user(url.user).with_password(url.password)
                response = await super()._send(target, headers, timeout, tls)
            else:
                public = {name: value for name, value in headers.items() if name.lower() in _FOR_ANY_HOST}
                response = await super()._send(target, public, timeout, PeerTls())
        if _is_redirect(response):
            response.close()
            raise UpstreamError("too_many_redirects")
        return response

    def _redirect_target(self, response: aiohttp.ClientResponse, own: URL) -> URL:
        """The URL that a redirect leads to.

        Raises:
            UpstreamError: it is not valid.
        """
        try:
            location = quote(response.headers["Location"], safe=punctuation, errors="surrogateescape")
            target = response.url.join(URL(location, encoded=True)).with_fragment(None)
            if target.scheme not in ("http", "https") or not target.host or not target.port:
                raise UpstreamError("bad_redirect")
        except ValueError:
            raise UpstreamError("bad_redirect") from None
        if (
            self.service.origin_host
            and target.authority == URL(f"{target.scheme}://{self.service.origin_host}").authority
        ):
            return own.join(URL(target.raw_path_qs, encoded=True))
        return target


def _is_redirect(response: aiohttp.ClientResponse) -> bool:
    return response.status in REDIRECTS and "Location" in response.headers


def _other_folder(asked: URL, answered: URL | None) -> str:
    """The folder of a response at the same server if a redirect has led to another one than that of the request."""
    if answered is None or answered.origin() != asked.origin():
        return ""
    folder = answered.raw_path.rpartition("/")[0] + "/"
    return "" if folder == asked.raw_path.rpartition("/")[0] + "/" else folder
