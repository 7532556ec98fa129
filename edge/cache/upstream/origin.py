"""Requests to the origins of each service, with few retries. `edge.decide.origins.choice` chooses among them."""

import asyncio
import math
import random
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from string import punctuation
from urllib.parse import quote

from msgspec.structs import replace
from yarl import URL

from edge.cache.upstream.bucket import VIEWER_FIELDS, Bucket, BucketKeys, missing_object, object_name
from edge.cache.upstream.client import SMALL_BYTES, UpstreamClient, parse_url
from edge.cache.upstream.content import read_content
from edge.cache.upstream.fetch import MISSING, Failure, Fetch, UpstreamError, UpstreamResponse
from edge.config.origins import OriginServer
from edge.config.s3_keys import S3Keys
from edge.config.services import Service, ServiceTable, service_origins
from edge.decide.origins.choice import OriginPool, OriginState
from edge.http.body import ArrivingBody
from edge.http.keys import MEDIA
from edge.http.response import Completeness
from edge.http.services import DEFAULT_SERVICE, ServiceIndex
from edge.http_client import ClientTls
from edge.playlists.origin_uris import OriginUris
from edge.state.token_bucket import TokenBucket

REDIRECTS_MAX = 5  # that are followed for one request
_REDIRECTS = frozenset({301, 302, 303, 307, 308})
_TRIES = 3  # requests to origins for one fetch
_RETRY_PAUSE_S = 0.05
_RETRY_BURST = 10.0
_FOR_ANY_HOST = ("Accept-Language", "User-Agent")  # other hosts get no other field of viewer or service

Reopen = Callable[[Fetch, UpstreamResponse], Awaitable[bool]]  # see `OwnRequests.reopen`
Credentials = dict[str, tuple[Mapping[str, str], S3Keys | None]]  # header fields and keys, by service


@dataclass(slots=True)
class OriginHeaders:
    """Header fields of each request to the origins of a service. They are replaced when their file changes."""

    fields: Mapping[str, str] = field(default_factory=dict)


class Origin:
    """The origins of one service, and its rules for requests to them."""

    def __init__(
        self, service: Service, pool: OriginPool, headers: OriginHeaders, keys: BucketKeys, shared: Origins
    ) -> None:
        self.service = service
        self.pool = pool
        self.clock = shared.clock
        self.tls = ClientTls(name=service.origin_host.partition(":")[0] or None)
        self.headers = headers
        self.keys = keys
        self._buckets: dict[str, Bucket] = {}  # by URL
        self._shared = shared
        urls = [state.server.url for state in pool.states]
        urls += [f"{url.partition(':')[0]}://{service.origin_host}" for url in urls if service.origin_host]
        self._uris = OriginUris(service.scope, service.origin_path, urls) if service.name else None
        # These budgets grow with each fetch, and not with time. Live streams have their own, by `Fetch.is_of_stream`.
        self._retries = [TokenBucket(0.0, _RETRY_BURST, now=0.0) for _ in range(2)]
        self.resumes = TokenBucket(0.0, _RETRY_BURST, now=0.0)  # range requests for interrupted bodies
        # If an origin dies, all requests that are waiting for it may go to another one.
        failovers_max = shared.settings.connections_max * len(pool.states)
        self._failovers = [TokenBucket(0.0, failovers_max, now=0.0) for _ in range(2)]

    @property
    def fields(self) -> dict[str, str]:
        """The header fields of the service, for fills and health checks."""
        host = {"Host": self.service.origin_host} if self.service.origin_host else {}
        return {**self.headers.fields, **host}

    def bucket_at(self, server: OriginServer) -> Bucket | None:
        """The bucket that one of the origins is; None if it is none."""
        if server.bucket and server.url not in self._buckets:
            self._buckets[server.url] = Bucket(server, self.service.origin_host, self.keys)
        return self._buckets[server.url] if server.bucket else None

    async def fetch(self, fetch: Fetch, reopen: Reopen | None = None) -> UpstreamResponse:
        """Ask an origin. If it fails, ask again or ask another one; also if it lacks media of a live stream.

        Raises:
            UpstreamError: all attempts failed that the budgets and the deadline allow.
        """
        wanted = fetch.source.origin
        is_exclusive = fetch.source.is_exclusive
        clock = self.clock
        path = fetch.source.stream or fetch.key.path
        self._retries[fetch.is_of_stream].add(self._shared.settings.retry_share)
        self._failovers[fetch.is_of_stream].add(self._shared.settings.retry_share)
        is_live_media = fetch.expected or (wanted and fetch.key.kind in MEDIA)
        tried: list[OriginState] = []
        missing: UpstreamResponse | None = None
        state = self.kept_origin(fetch) or self.pool.choose(path, clock(), wanted=wanted)
        while True:
            is_last = state in tried or len(tried) == _TRIES - 1
            tried.append(state)
            fetch = replace(fetch, has_alternative=not is_last and self.pool.has_alternative(tried, clock()))
            has_other = fetch.has_alternative and not is_exclusive
            try:
                response = await self._request(fetch, state, has_other=has_other)
                if reopen and await reopen(fetch, response):
                    response = await self._request(fetch, state, has_other=has_other)
            except UpstreamError as error:
                if missing:
                    return missing
                state = state if is_exclusive else self.pool.choose(path, clock(), tried)
                is_last |= len(tried) > 1 and state in tried and self.pool.is_suspect(state)
                if (
                    is_last
                    or fetch.left_s <= 0
                    or not self._may_retry(fetch, error.failure, is_same=state in tried)
                ):
                    raise
                if state in tried:
                    await asyncio.sleep(_RETRY_PAUSE_S * self._shared.rng.uniform(0.5, 1.5))
            else:
                is_missing = response.status in MISSING or (
                    response.status == 401 and not fetch.is_individual
                )
                if not (is_missing and is_live_media and has_other):
                    return response
                missing = response
                state = self.pool.choose(path, clock(), tried)

    async def check(self, fetch: Fetch, name: str, *, even_if_paused: bool) -> UpstreamResponse:
        """Ask one origin once, and not for long.

        Raises:
            UpstreamError: it fails, is paused, or fails its health checks.
        """
        pool = self.pool
        state = self.pool.named(name)
        if not (
            state and (pool.passes_checks(state) if even_if_paused else pool.is_usable(state, self.clock()))
        ):
            raise UpstreamError(Failure.NOBODY_TO_ASK)
        fetch = replace(fetch.within(self._shared.settings.failover_after_s), has_alternative=True)
        return await self._request(fetch, state, has_other=False)

    def probe_if_due(self, state: OriginState) -> None:
        """Begin to find out whether an origin that has failed works."""
        if self.pool.begin_probe(state, self.clock()):
            self._shared.probes.add(task := asyncio.create_task(self._probe(state)))
            task.add_done_callback(self._shared.probes.discard)

    def look_up_again(self, name: str) -> None:
        """An origin answers, but not as it should. Its name may lead to another machine by now."""
        if state := self.pool.named(name):
            with suppress(UpstreamError):
                self._shared.client.look_up_again(parse_url(state.server.url))

    def kept_origin(self, fetch: Fetch) -> OriginState | None:
        """The origin of a live stream keeps it during a pause, unless it takes no connections."""
        state = self.pool.named(fetch.source.origin) if fetch.is_of_stream or fetch.expected else None
        if (
            state is None
            or state.paused_until is None
            or state.is_drained
            or not self.pool.passes_checks(state)
        ):
            return None
        return None if state.last_reason and Failure(state.last_reason).is_unconnected else state

    def _may_retry(self, fetch: Fetch, failure: Failure, *, is_same: bool) -> bool:
        """Whether a failed request may be repeated, at the same origin or at another one."""
        retries = self._retries[fetch.is_of_stream]
        failovers = self._failovers[fetch.is_of_stream]
        if failure.is_bad_content:  # a packager takes a moment to write a file
            return not is_same or (failure is Failure.TRUNCATED and retries.take(0.0))
        if is_same and failure is not Failure.SLOW:
            return failure.is_repeatable and retries.take(0.0)
        may_help = failure.is_servers_fault or failure is Failure.NOT_YET
        return failure.is_unconnected or (may_help and failovers.take(0.0))

    def _request(self, fetch: Fetch, state: OriginState, *, has_other: bool) -> Awaitable[UpstreamResponse]:
        """Ask one origin, and record how it went."""
        fetch = fetch.for_origin(state.server.name)
        if bucket := self.bucket_at(state.server):
            return self._request_object(fetch, state, bucket, has_other=has_other)
        return self._request_file(fetch, state, has_other=has_other)

    def _read(self, fetch: Fetch, state: OriginState, response: UpstreamResponse) -> UpstreamResponse:
        """The response with its origin, and with what its content says."""
        name = state.server.name
        has_listed = fetch.source.origin == name or self.pool.named(fetch.source.origin) is None
        completeness = Completeness.LISTED if fetch.is_listed and has_listed else Completeness.UNKNOWN
        response = replace(response, origin=name, completeness=completeness)
        return read_content(fetch, response, self.clock())

    async def _request_file(self, fetch: Fetch, state: OriginState, *, has_other: bool) -> UpstreamResponse:
        """Ask a web server, and follow its redirects if the service says so."""
        service = self.service
        shared = self._shared
        target = service.origin_path + fetch.key.target.removeprefix(service.scope)
        with self._attempt(fetch, state, has_other=has_other) as slow_at:
            url = asked = parse_url(state.server.url + target)
            for _ in range(REDIRECTS_MAX + 1):
                response = await shared.client.get(fetch, *self._build_request(fetch, url, asked), slow_at)
                location = response.headers.get("Location") if response.status in _REDIRECTS else None
                if location is None or service.redirects != "follow":
                    break
                url = self._redirect_target(location, url, asked)
                shared.services.counters_of(service).redirects += 1
            else:
                raise UpstreamError(Failure.TOO_MANY_REDIRECTS)
        self._on_response(fetch, state, response)
        return self._read(fetch, state, self._for_viewers(response, url, asked))

    async def _request_object(
        self, fetch: Fetch, state: OriginState, bucket: Bucket, *, has_other: bool
    ) -> UpstreamResponse:
        """Ask a bucket. Each attempt has its own signature, with the current keys."""
        if (name := self._object_name(fetch)) is None:
            return self._read(fetch, state, missing_object())
        of_viewer = {field: value for field, value in fetch.viewer_fields.items() if field in VIEWER_FIELDS}
        with self._attempt(fetch, state, has_other=has_other) as slow_at:
            url, fields = bucket.request(name, of_viewer | self.fields)
            response = bucket.for_viewers(
                await self._shared.client.get(fetch, url, fields, self.tls, slow_at)
            )
        self._on_response(fetch, state, response)
        return self._read(fetch, state, self._for_viewers(response, url, url))

    @contextmanager
    def _attempt(self, fetch: Fetch, state: OriginState, *, has_other: bool) -> Iterator[float]:
        """Record a request, and its failure. Gives the event loop's time at which to give it up for another origin."""
        started_at = asyncio.get_running_loop().time()
        failovers = self._failovers[fetch.is_of_stream]
        # Give up early only if the failover is possible: reserve its token.
        is_reserved = has_other and not fetch.key.is_blocking_reload and failovers.take(0.0)
        patience_s = self._shared.settings.failover_after_s + fetch.origin_hold_s if is_reserved else math.inf
        self.pool.on_request(state, self._shared.clock())
        try:
            yield started_at + patience_s
        except (UpstreamError, asyncio.CancelledError) as error:
            self._record(fetch, state, error, fetch.deadline - started_at)
            raise
        finally:
            failovers.add(float(is_reserved))

    def _on_response(self, fetch: Fetch, state: OriginState, response: UpstreamResponse) -> None:
        if not fetch.origin_hold_s:
            state.on_response(response.delay_s)
        if isinstance(response.body, ArrivingBody):  # if nobody needs its rest, the origin is healthy
            response.body.reading.add_done_callback(
                lambda reading: self._record(
                    fetch, state, None if reading.cancelled() else reading.exception()
                )
            )
        else:
            self._record(fetch, state, None)

    def _object_name(self, fetch: Fetch) -> str | None:
        """The name of the object in a bucket; None if the path names none below `origin_path`."""
        path = fetch.key.path.removeprefix(self.service.scope)
        return object_name(self.service.origin_path + path) if path.startswith("/") else None

    def _build_request(self, fetch: Fetch, url: URL, asked: URL) -> tuple[URL, dict[str, str], ClientTls]:
        """URL, fields and TLS settings of a request. Redirects may lead to other hosts, which get no credentials."""
        fields = fetch.viewer_fields | self.fields
        if url is not asked and url.origin() != asked.origin():
            return url, {name: fields[name] for name in _FOR_ANY_HOST if name in fields}, ClientTls()
        if "Authorization" in fields:  # in place of the user in the URL
            url = url.with_user(None)
        elif url is not asked:
            url = url.with_user(asked.user).with_password(asked.password)
        return url, fields, self.tls

    def _redirect_target(self, location: str, url: URL, asked: URL) -> URL:
        """The URL that a redirect leads to.

        Raises:
            UpstreamError: it is not valid.
        """
        try:
            location = quote(location, safe=punctuation, errors="surrogateescape")
            target = url.with_user(None).join(URL(location, encoded=True)).with_fragment(None)
            if target.scheme not in ("http", "https") or not target.host or not target.port:
                raise UpstreamError(Failure.BAD_REDIRECT)
        except ValueError:
            raise UpstreamError(Failure.BAD_REDIRECT) from None
        host = self.service.origin_host
        if host and target.authority == URL(f"{target.scheme}://{host}").authority:
            return asked.origin().join(URL(target.raw_path_qs, encoded=True))
        return target

    def _for_viewers(self, response: UpstreamResponse, url: URL, asked: URL) -> UpstreamResponse:
        """The response from `url` with URIs that lead to this cluster."""
        if (location := response.headers.get("Location")) is not None:
            location = viewer_location(location, url)
            if self._uris:
                location = self._uris.uri(location.encode(errors="surrogateescape")).decode(
                    errors="surrogateescape"
                )
            response.headers["Location"] = location
        if self._uris is None or response.status != 200 or not isinstance(response.body, bytes):
            return response
        folder, asked_folder = (
            playlist_url.raw_path.rpartition("/")[0] + "/" for playlist_url in (url, asked)
        )
        has_moved = folder != asked_folder and url.origin() == asked.origin()
        return replace(
            response, body=self._uris.playlist(response.body, folder.encode() if has_moved else b"")
        )

    def _record(
        self, fetch: Fetch, state: OriginState, error: BaseException | None, allowed_s: float = math.inf
    ) -> None:
        """Tell the pool how a request went. A timeout says nothing if others had used most of the time."""
        failure = error.failure if isinstance(error, UpstreamError) else None
        is_late = failure is Failure.TIMEOUT and allowed_s < self._shared.settings.live_timeout_s / 2
        if is_late or failure is Failure.NOT_YET or isinstance(error, asyncio.CancelledError):
            state.on_abort()
        elif failure and failure.is_servers_fault:
            if fetch.is_probe:
                return
            self.pool.on_failure(state, failure.value, self.clock(), is_confirmed=failure.is_unconnected)
            self.probe_if_due(state)
        else:
            self.pool.on_success(state, self.clock())

    async def _probe(self, state: OriginState) -> None:
        """Find out whether an origin fails for all URLs. Any answer other than a failure shows that it does not."""
        paths = self.pool.probe_paths(state) or [f"{self.service.scope}/"]
        if not any(await asyncio.gather(*(self._answers(state, path) for path in paths))):
            self.pool.on_failed_probe(state, self.clock())

    async def _answers(self, state: OriginState, path: str) -> bool:
        key = self._shared.services.key_of(path)
        origin = self._shared.by_service.get(key.service.name, self)  # services may share a pool
        origin = origin if origin.pool is self.pool else self
        fetch = Fetch(key, fields={"Range": f"bytes=0-{SMALL_BYTES - 1}"}, is_probe=True)
        try:
            (await origin.check(fetch, state.server.name, even_if_paused=True)).discard()
        except UpstreamError as error:
            return not error.failure.is_servers_fault
        return True


@dataclass(eq=False, repr=False)
class Origins:
    """The `Origin` of each service, while services come, change and go. Requests in flight end as they began."""

    client: UpstreamClient  # sends the requests. Its settings have the origins of section `cache`.
    services: ServiceIndex  # have the counters
    rng: random.Random  # jitter of retries
    # The fields for the origins of the service with a name
    headers_of: Callable[[str], OriginHeaders] = lambda _: OriginHeaders()
    keys_of: Callable[[str], BucketKeys] = lambda _: BucketKeys()  # the keys for its buckets

    def __post_init__(self) -> None:
        settings = self.settings = self.client.settings
        self.clock = self.client.clock
        self.probes: set[asyncio.Task[None]] = set()
        self.configured = settings.origins or (OriginServer(settings.origin.rstrip("/")),)
        pool = OriginPool(self.configured, settings.origin_rules, self.rng)
        self.by_service = {"": Origin(DEFAULT_SERVICE, pool, OriginHeaders(), self.keys_of(""), self)}

    @property
    def pools(self) -> dict[str, OriginPool]:
        """The origins by name of the service; "" for those of section `cache`, which services may share."""
        return {name: origin.pool for name, origin in self.by_service.items()}

    @property
    def states(self) -> dict[OriginState, tuple[str, OriginPool]]:
        """All origins, with the first service that uses them."""
        found: dict[OriginState, tuple[str, OriginPool]] = {}
        for service, pool in self.pools.items():
            for state in pool.states:
                found.setdefault(state, (service, pool))
        return found

    @property
    def credentials(self) -> Credentials:
        """Those that are in use."""
        return {
            name: (origin.headers.fields, origin.keys.current) for name, origin in self.by_service.items()
        }

    def use_credentials(self, credentials: Credentials) -> None:
        """Take over those of another process with the same services."""
        for name, origin in self.by_service.items():
            origin.headers.fields, origin.keys.current = credentials[name]

    async def close(self) -> None:
        """End all probes, and close the connections."""
        for task in self.probes:
            task.cancel()
        await asyncio.gather(*self.probes, return_exceptions=True)
        await self.client.close()

    def update(self, table: ServiceTable) -> None:
        """Use these services. Origins that stay keep their health and their counters."""
        before = self.by_service
        default = self.by_service[""]
        default.pool.set_servers(table.default_origins or self.configured, default.pool.states)
        self.by_service = {"": default}
        for service in table.services:
            pool = default.pool
            known = before.get(service.name)
            if service.origins:
                servers = service_origins(service, ())
                pool = OriginPool(servers, self.settings.origin_rules, self.rng)
                pool.set_servers(servers, known.pool.states if known else ())
            headers = self.headers_of(service.name)
            keys = self.keys_of(service.name)
            self.by_service[service.name] = Origin(service, pool, headers, keys, self)


def viewer_location(location: str, url: URL) -> str:
    """The Location of the response from `url` for viewers, who do not know the origin.

    A URL on the origin becomes a path, for which viewers ask this cache again. Other URLs and relative references stay.
    A path that begins with two slashes would name a host, so it gets a dot segment, which clients remove.
    """
    location = location.replace("\\", "%5C")  # browsers take it for a slash
    if location.startswith("//"):
        if url.raw_path.startswith("//"):  # the origin has added something to the path of the request
            return f"/.{location}"
        location = f"{url.scheme}:{location}"
    try:
        target = URL(location, encoded=True)
        is_own = target.absolute and (target.scheme, target.host, target.port) == (
            url.scheme,
            url.host,
            url.port,
        )
    except ValueError:
        return location
    if not is_own:
        return location
    return f"/.{path}" if (path := target.raw_path_qs).startswith("//") else path
