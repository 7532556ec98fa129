"""Requests to origins and other nodes, with timeouts, size limits and few retries.

`edge.decide.origins` chooses the origin. If it fails, the same fill asks another one.
"""

import asyncio
import random
import ssl
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple, Protocol, Self

import aiohttp
from yarl import URL

from edge.cache.fills.streaming_body import StreamingBody
from edge.cache.fills.upstream_response import (
    NOT_CONNECTED,
    RETRIED_REASONS,
    UpstreamError,
    UpstreamResponse,
    is_server_fault,
    read_response,
    upstream_errors,
)
from edge.cache.keys import without_directives
from edge.cache.respond import QUERY_HEADER
from edge.cache.settings import CacheSettings
from edge.cache.variants import split_variant
from edge.config.origins import OriginServer
from edge.decide.origins import OriginPool, OriginState
from edge.http_client import create_client
from edge.state.token_bucket import TokenBucket

_TRIES = 3  # requests to origins for one fill
_RETRY_PAUSE_S = 0.05
_RETRY_BURST = 10.0
_FIELD_MAX_BYTES = 70 * 1024  # CDNs accept response headers of 69 KB, which may be one field
_DNS_TTL_S = 60  # so that slow DNS servers do not delay fills


class Fetcher(Protocol):
    """Sends the requests of fills."""

    async def start(self) -> None:
        """Open the connection pool."""

    async def close(self) -> None:
        """Close all connections."""

    async def fetch(self, target: str, conditions: Mapping[str, str], loop: str = "") -> UpstreamResponse:
        """Request a raw path and query. The arguments and errors are those of `Upstream.fetch`."""

    def refuse_peer(self, target: str, loop: str) -> str:
        """Why another node that requests `target` should ask elsewhere; "" if this node may fill it.

        Args:
            target: raw path and query.
            loop: the CDN-Loop field of its request.
        """


@dataclass(slots=True)
class PeerTls:
    """How to verify other nodes whose URL is https://. It may be changed at any time."""

    context: ssl.SSLContext | bool = True  # True: with the certificate authorities of the system
    name: str | None = None  # the name in their certificates; None: the host in their URL


class Upstream:
    """Sends requests to the origins, and to other nodes on behalf of `PeerFetcher`.

    Args:
        node_name: the name of this cache in CDN-Loop (RFC 8586) and Via.
        settings: origins, limits and timeouts.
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
        self._settings = settings
        self._rng = rng
        self._clock = clock
        self._peer_tls = peer_tls or PeerTls()
        servers = settings.origins or (OriginServer(settings.origin.rstrip("/")),)
        self.origins = OriginPool(servers, settings.origin_rules, rng)
        self.name = node_name
        self._headers = {"Accept-Encoding": "identity", "User-Agent": "edge", "Via": f"1.1 {node_name}"}
        # Both budgets grow with each fill, and not with time.
        self._retries = TokenBucket(0.0, _RETRY_BURST, now=0.0)
        # If an origin dies, all requests that are waiting for it may go to another one.
        self._failovers = TokenBucket(0.0, settings.connections_max * len(servers), now=0.0)
        self.trace_configs: list[aiohttp.TraceConfig] = []  # optional; `start` uses them
        self._session: aiohttp.ClientSession | None = None
        self.tls_name: str | None = None  # in the certificates of the origins; None: the host in their URL

    @property
    def service_fields(self) -> Mapping[str, str]:
        """Header fields that each request to the origins has because of their service."""
        return {}

    async def start(self) -> None:
        """Open the connection pool."""
        per_host = self._settings.connections_max
        connector = aiohttp.TCPConnector(
            # So that an origin that hangs does not block the others, or one that is added because of it.
            limit=per_host * max(2, len(self.origins.states)),
            limit_per_host=per_host,
            ttl_dns_cache=_DNS_TTL_S,
        )
        self._session = create_client(
            connector=connector,
            auto_decompress=False,
            trace_configs=self.trace_configs,
            middlewares=(_disable_retries,),
            max_line_size=_FIELD_MAX_BYTES,
            max_field_size=_FIELD_MAX_BYTES,
        )

    async def close(self) -> None:
        """Close all connections."""
        if self._session:
            await self._session.close()

    async def fetch(self, target: str, conditions: Mapping[str, str], loop: str = "") -> UpstreamResponse:
        """Request `target` from an origin. If that fails, try again or ask another one, as far as budgets allow.

        Args:
            target: raw path and query.
            conditions: header fields that make the request conditional.
            loop: the CDN-Loop field of the viewer's request, to which this cache is added.

        Raises:
            UpstreamError: all attempts failed, or had a 5xx, an incomplete or an oversized response.
        """
        headers = {**self._headers, **conditions, "CDN-Loop": self._add_to_loop(loop)}
        path = target.partition("?")[0]
        self._retries.add(self._settings.retry_share)
        self._failovers.add(self._settings.retry_share)
        tried: list[OriginState] = []
        state = self.origins.choose(path, self._clock())
        while True:
            try:
                return await self._request_origin(state, target, headers, tried)
            except UpstreamError as error:
                if state in tried or len(tried) == _TRIES - 1:
                    raise
                tried.append(state)
                state = self.origins.choose(path, self._clock(), tried)
                if not self._may_retry(error.reason, same_origin=state in tried):
                    raise
            if state in tried:
                await asyncio.sleep(_RETRY_PAUSE_S * self._rng.uniform(0.5, 1.5))

    def _may_retry(self, reason: str, *, same_origin: bool) -> bool:
        """Whether a failed request may be repeated, at the same origin or at another one."""
        if reason == "slow":  # `failover_after_s` has passed
            return self._failovers.take(0.0)
        if same_origin:
            return reason in RETRIED_REASONS and self._retries.take(0.0)
        return reason in NOT_CONNECTED or (is_server_fault(reason) and self._failovers.take(0.0))

    async def _request_origin(
        self, state: OriginState, target: str, headers: dict[str, str], tried: Sequence[OriginState]
    ) -> UpstreamResponse:
        """Send one request to an origin, and record how it went."""
        started_at = self._clock()
        has_alternative = self.origins.has_alternative([*tried, state], started_at)
        # Give up early only if the failover is possible: reserve its token. Blocking reloads take long on purpose.
        may_fail_over = has_alternative and not is_blocking_reload(target) and self._failovers.take(0.0)
        self.origins.on_request(state, started_at)
        try:
            patience_s = self._settings.failover_after_s if may_fail_over else None
            response = await self._request(state.server.url, target, headers, patience_s=patience_s)
        except (UpstreamError, asyncio.CancelledError) as error:
            self._record_result(state, started_at, error)
            raise
        finally:
            if may_fail_over:
                self._failovers.add(1.0)
        if not is_blocking_reload(target):
            state.on_response(response.delay_s)
        if isinstance(response.body, StreamingBody) and response.body.reading:
            response.body.reading.add_done_callback(partial(self._on_body_end, state, started_at))
        else:
            self._record_result(state, started_at, None)
        return response

    def _on_body_end(self, state: OriginState, started_at: float, reading: asyncio.Task[None]) -> None:
        """Record how a streamed body ended. If nobody needed the rest, the origin is healthy."""
        self._record_result(state, started_at, None if reading.cancelled() else reading.exception())

    def _record_result(self, state: OriginState, started_at: float, error: BaseException | None) -> None:
        """Tell the pool of origins whether a request failed."""
        now = self._clock()
        if isinstance(error, UpstreamError) and is_server_fault(error.reason):
            self.origins.on_failure(state, error.reason, now)
        elif not isinstance(error, asyncio.CancelledError):
            self.origins.on_success(state)
        elif now - started_at < self._settings.fill_timeout_s / 2:
            self.origins.on_abort(state)
        else:  # the fill was cancelled because its time was over
            self.origins.on_failure(state, "timeout", now)

    def refuse_peer(self, target: str, loop: str) -> str:
        """Always empty: this asks origins only."""
        del target, loop
        return ""

    async def fetch_from(
        self, server: str, target: str, fields: Mapping[str, str], loop: str
    ) -> UpstreamResponse:
        """Send one request to another node.

        Args:
            server: http(s)://host:port.
            target: raw path and query.
            fields: additional header fields.
            loop: the CDN-Loop field of the viewer's request.

        Raises:
            UpstreamError: as for `fetch`, or the node ignores queries.
        """
        headers = {**self._headers, **fields, "CDN-Loop": self._add_to_loop(loop)}
        response = await self._request(server, target, headers, self._peer_tls)
        if "?" in without_directives(target) and QUERY_HEADER not in response.headers:
            if isinstance(response.body, StreamingBody):
                response.body.cancel()
            raise UpstreamError("old_version")
        return response

    def _add_to_loop(self, loop: str) -> str:
        return f"{loop}, {self.name}" if loop else self.name

    def _timeout(self, target: str) -> aiohttp.ClientTimeout:
        """Limits for connecting and for pauses. The caller limits the time until the response begins."""
        settings = self._settings
        if is_blocking_reload(target):
            return aiohttp.ClientTimeout(settings.blocking_timeout_s, sock_connect=settings.connect_timeout_s)
        read_timeout_s = settings.read_timeout_s
        if len(self.origins.states) > 1:  # leave half of the time for another origin
            read_timeout_s = min(read_timeout_s, settings.fill_timeout_s / 2)
        return aiohttp.ClientTimeout(
            total=None, sock_connect=settings.connect_timeout_s, sock_read=read_timeout_s
        )

    async def _request(
        self,
        server: str,
        target: str,
        headers: dict[str, str],
        tls: PeerTls | None = None,
        patience_s: float | None = None,
    ) -> UpstreamResponse:
        """Send a GET request; fail as "slow" if there is no response header within `patience_s`."""
        try:
            url = URL(server + target, encoded=True)
            if not url.port:  # it is parsed only now
                raise UpstreamError("bad_url")
        except ValueError:
            raise UpstreamError("bad_url") from None
        patience = asyncio.timeout(patience_s)
        started_at = self._clock()
        with upstream_errors(patience):
            async with patience:
                tls = tls or PeerTls(name=self.tls_name)
                response = await self._send(url, headers, self._timeout(target), tls)
        delay_s = self._clock() - started_at
        fields, body = await read_response(response, headers, self._settings)
        return UpstreamResponse(response.status, fields, body, delay_s=delay_s, url=response.url)

    async def _send(
        self, url: URL, headers: Mapping[str, str], timeout: aiohttp.ClientTimeout, tls: PeerTls
    ) -> aiohttp.ClientResponse:
        """Send one GET request and wait for the response header."""
        assert self._session is not None, "start() first"
        return await self._session.get(
            url,
            timeout=timeout,
            headers=headers,
            allow_redirects=False,
            ssl=tls.context,
            server_hostname=tls.name if url.scheme == "https" else None,
        )


async def _disable_retries(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """A middleware that turns broken connections into errors for which aiohttp does not repeat the request.

    Its own retries would not count against the retry budget.
    """
    try:
        return await send(request)
    except aiohttp.ClientConnectorError:  # aiohttp does not repeat these
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise aiohttp.ClientPayloadError(str(error)) from error


async def fetch_variant(
    upstream: Fetcher, key: str, fields: Mapping[str, str], loop: str = ""
) -> UpstreamResponse:
    """Request the variant of an object that a cache key names; see `Upstream.fetch`."""
    target, selecting_fields = split_variant(key)
    return await upstream.fetch(target, {**fields, **selecting_fields}, loop)


def is_blocking_reload(target: str) -> bool:
    """Whether the origin may delay its response until the requested playlist exists (RFC 8216bis §6.2.5.2)."""
    return "_HLS_msn=" in target


def fill_timeout_s(target: str, settings: CacheSettings) -> float:
    """How long a fill may take until its response begins, seconds; longer for blocking reloads."""
    return settings.blocking_timeout_s if is_blocking_reload(target) else settings.fill_timeout_s


class CdnLoop(NamedTuple):
    """The CDN-Loop field of a request (RFC 8586), which the origin may refuse."""

    field: str = ""
    client: str = (
        ""  # the part that a viewer or another CDN has sent; requests with the same one share refusals
    )

    @classmethod
    def of(cls, field: str, *, from_peer: bool) -> Self:
        """The field of a request; another node has added its own name at the end."""
        return cls(field, field.rpartition(",")[0].strip() if from_peer else field)

    @property
    def from_peer(self) -> bool:
        """Whether another node has added its name."""
        return self.field != self.client

    @property
    def hops(self) -> int:
        """How many caches the request has passed."""
        return len(caches_in_loop(self.field))


NO_LOOP = CdnLoop()


def caches_in_loop(field: str) -> list[str]:
    """The names of the caches in a CDN-Loop field, without parameters."""
    return [entry.partition(";")[0].strip() for entry in field.split(",")] if field else []
