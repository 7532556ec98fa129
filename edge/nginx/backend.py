"""`NginxBackend`: nginx serves hits, this process's cache fills misses, and purges apply to both."""

import asyncio
import logging
import os
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from pathlib import Path

from edge.cache.backend import Figures
from edge.cache.cache import EdgeCache
from edge.cache.disk.workers import BusyError
from edge.cache.purge import Purge
from edge.cache.tiers import Tier
from edge.config import Config
from edge.config.protection import Protection
from edge.http.keys import path_of
from edge.http.request import STEERING_PREFIX, Request
from edge.http.response import Response
from edge.model import Address
from edge.nginx import flags
from edge.nginx.access_log import AccessLogReader
from edge.nginx.auth_request import AUTHORIZE_PATH
from edge.nginx.cache_files import volume_usage
from edge.nginx.cache_index import EVERYTHING, NginxCacheIndex
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.fill_responder import FillResponder
from edge.nginx.headers import CACHE_FILL, VIEWER_ADDRESS
from edge.nginx.heartbeat import Heartbeat, neighbour_url
from edge.nginx.prefetch import Prefetcher, as_local
from edge.nginx.purger import Purger
from edge.nginx.scanner import Scanner
from edge.nginx.services import NO_SERVICE, ServicesFile
from edge.nginx.shared_folder import SharedFolder, open_folder, touch_alive_file
from edge.nginx.status import StubStatus
from edge.nginx.steering import SteeringManifestCache
from edge.nginx.write_limit import WriteLimiter
from edge.public.audience import Audience
from edge.public.front import Forwarding, Send
from edge.public.proxies import Proxies
from edge.state.traffic import Batch, Traffic
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 0.5
_ALIVE_INTERVAL_S = 60.0
_SCAN_INTERVAL_S = 300.0
_SCAN_INTERVAL_OVER_LIMIT_S = 10.0


class NginxBackend:
    """The `FrontCache` for nginx."""

    def __init__(
        self,
        node_config: Config,
        *,
        cache: EdgeCache,
        traffic: Traffic,
        audience: Audience,
        proxies: Proxies,
        view: Callable[[], ClusterView],
        authorize: Callable[[Request], Response] | None,  # None: no path needs a token
    ) -> None:
        config, clock, public = node_config.nginx, time.monotonic, node_config.public
        self._cache = cache
        self._traffic = traffic
        self._audience = audience
        self._authorize = authorize
        self._clock = clock
        self._config = config
        self._folder = SharedFolder(Path(config.folder))
        self._nginx = NginxCacheState(self._folder, NginxCacheIndex(config.objects_max), clock)
        self.user_agent = f"edge-{secrets.token_hex(8)}"
        self._purger = Purger(self._nginx)
        self._scanner = Scanner(self._nginx)
        url = f"{public.scheme}://{as_local(Address.parse(public.bind, 'public.bind'))}"
        self._prefetcher = Prefetcher(url, self.user_agent, self._nginx.index)
        self._access_log = AccessLogReader(
            self._folder.access_log,
            self.user_agent,
            self._on_requests,
            audience.quality.on_log,
            self._on_service_hits,
            viewer_address=proxies.viewer_address,
        )
        self._flags = flags.FlagFiles(self._folder)
        self._heartbeat = Heartbeat(self._folder, lambda: neighbour_url(view()))
        self.services = ServicesFile(self._folder)
        self.status = StubStatus(config.status_bind)
        self._write_limiter = WriteLimiter(config, clock)
        # nginx would serve each stale object of a restarted stream once more, so it forgets them.
        cache.subscribe_restarts(lambda purge: self._purger.start(replace(purge, soft=False)))
        self.fill_responder = FillResponder(
            cache, self._nginx, self._prefetcher, self._write_limiter, self.services
        )
        self.manifest_cache = SteeringManifestCache(self._nginx, self._purger.start)
        self._was_volume_full = False
        self._lock_fd = -1
        self._may_have_missed_purges = False
        self._evicted_files = self._partial_files = 0

    @property
    def jobs(self) -> Mapping[str, Callable[[], Awaitable[None]]]:
        """Background tasks, by name."""
        return {
            "nginx-scan": self._scan_regularly,
            "nginx-purge": self._purger.run,
            "nginx-log": self._access_log.run,
            "nginx-status": self.status.run,
            "nginx-disk": self._maintain_folder,
            "nginx-heartbeat": self._heartbeat.run,
        }

    @property
    def recorded(self) -> bool:
        """Whether all purges so far are complete and survive a restart."""
        return self._nginx.was_scanned.is_set() and self._purger.is_idle and self._cache.recorded

    @property
    def trouble(self) -> str:
        """Why this node cannot serve viewers; empty if it can."""
        return "" if self.status.is_up else "nginx does not answer"

    async def start(self) -> None:
        """Open the shared folder. The scan of nginx's cache continues in the background.

        Raises:
            ConfigError: the folder cannot be used, or another process uses it.
        """
        self._lock_fd, missed_purges = await asyncio.to_thread(open_folder, self._folder)
        await self._check_volume()
        self._access_log.open()
        await self._cache.start()
        self._prefetcher.start()
        if missed_purges:
            log.warning(
                "%s is emptied, because it may have missed purges: %s", self._folder.cache, missed_purges
            )
            self._may_have_missed_purges = True
            self._purger.start(EVERYTHING)
            self._purger.call_when_idle(self._on_emptied)

    async def close(self) -> None:
        """Stop. nginx continues to serve what it has stored."""
        await self._prefetcher.close()
        await self._purger.close()
        self._scanner.close()
        await self._cache.close()
        self._access_log.close()
        if self._lock_fd >= 0:
            os.close(self._lock_fd)

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Purge this process's cache at once, and start to purge nginx's. Return how many objects match."""
        if purge.what == "url":
            purge = replace(purge, value=self._cache.services.key_of(purge.value).target)
        own = self._cache.purge(purge, ident, issued_s)
        return max(own, self._purger.start(purge, issued_s))  # most objects are in both caches

    def update_services(self, protection: Protection) -> None:
        """Let nginx store nothing until it knows these services, and forget what needs a token only now."""
        former = self.services.protection
        self.services.update(protection)
        if self._lock_fd < 0:  # at start, nginx has the services of the last run
            return
        for prefix in protection.closed_since(former):
            self._purger.start(Purge("prefix", prefix))

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges so far are complete and survive a restart."""
        self._purger.call_when_idle(lambda: self._cache.when_recorded(callback))

    def holds(self, target: str) -> bool:
        """Whether nginx or this process stores an object for a raw path and query."""
        return self._cache.services.text_of(target) in self._nginx.index or self._cache.holds(target)

    async def warm(self, target: str) -> None:
        """Make nginx fetch a normal target from this process, unless nginx has it or its volume is full."""
        if not self._write_limiter.is_volume_full:
            await self._prefetcher.prefetch(target)

    def figures(self) -> Figures:
        """Sizes and counters of both caches."""
        index, access_log, fills = self._nginx.index, self._access_log, self.fill_responder
        tier = Tier("nginx", index.size_bytes, self._config.max_bytes, len(index), self._evicted_files)
        return Figures(
            tiers=[*self._cache.store.tiers, tier],
            totals={
                "nginx_answers_stored": fills.stored,
                "nginx_halves_removed": self._partial_files,
                "nginx_landings_lost": self._nginx.pending_writes.forgotten,
                "nginx_log_junk": access_log.malformed_lines,
                "nginx_log_lines": access_log.lines,
                "nginx_log_skipped_bytes": access_log.skipped_bytes,
                "nginx_purge_errors": self._purger.failed_files,
                "nginx_warmed": self._prefetcher.fetched,
                "nginx_warm_errors": self._prefetcher.failed,
                "nginx_purged_files": self._purger.removed_files + self._purger.expired_files,
                "nginx_steering_stored": self.manifest_cache.stored,
                "nginx_steering_purges": self.manifest_cache.purges,
            },
            reasons={"nginx_answers_passed": fills.not_stored, "nginx_served": access_log.cache_statuses},
            gauges={
                **self._cache.figures().gauges,
                "nginx_up": float(self.status.is_up),
                "nginx_connections": self.status.connections,
                "nginx_disk_full": float(self._write_limiter.is_volume_full),
            },
        )

    def identify(self, headers: Mapping[str, str]) -> Forwarding:
        """Read the headers that nginx adds to requests."""
        is_prefetch = headers.get("User-Agent") == self.user_agent
        return Forwarding(headers.get(VIEWER_ADDRESS, ""), CACHE_FILL in headers, is_prefetch)

    def answer(self, request: Request) -> Response | None:
        """The response to an `auth_request`; None for other requests."""
        return self._authorize(request) if self._authorize and request.raw_path == AUTHORIZE_PATH else None

    def accepted_encodings(self, request: Request) -> str:
        """What nginx can decompress. As earlier versions configured it, it cannot, and sends no `?`."""
        return "gzip" if "?" in request.headers[CACHE_FILL] else ""

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """Send a response that nginx may store."""
        is_manifest = response.status == 200 and request.raw_path.startswith(STEERING_PREFIX)
        await (self.manifest_cache if is_manifest else self.fill_responder).deliver(request, response, send)

    def drop_manifests(self) -> None:
        """Remove the steering manifests that nginx stores."""
        self.manifest_cache.purge()

    def _on_requests(self, batch: Batch) -> None:
        self._traffic.record_batch(batch, self._clock())
        for target in batch.segments:
            self._cache.live.on_viewer_request(path_of(target))

    def _on_service_hits(self, name: str, hits: int, size_bytes: int) -> None:
        """Count what this process has not seen."""
        services = self._cache.services
        if counters := services.others if name == NO_SERVICE else services.counters.get(name):
            counters.requests += hits
            counters.hits += hits
            counters.served_bytes += size_bytes

    async def _scan_regularly(self) -> None:
        """Scan nginx's cache at start, then regularly. An error does not end this."""
        scanned_at = float("-inf")
        while True:
            is_over_limit = self._nginx.index.is_over_limit
            interval_s = _SCAN_INTERVAL_OVER_LIMIT_S if is_over_limit else _SCAN_INTERVAL_S
            if (now := self._clock()) >= scanned_at + interval_s:
                scanned_at = now
                await self._scan()
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _scan(self) -> None:
        try:
            result = await self._scanner.scan()
        except OSError as error:
            log.warning("%s cannot be scanned: %s", self._folder.cache, error.strerror)
            return
        self._evicted_files += result.evicted
        self._partial_files += result.partial
        if not self._nginx.was_scanned.is_set():
            log.info("nginx stores %d objects in %s", len(self._nginx.index), self._folder.cache)
        self._nginx.was_scanned.set()

    async def _maintain_folder(self) -> None:
        """Update the files that nginx reads, check the volume, and remove files without index entries."""
        alive_at = float("-inf")
        while True:
            try:
                self._flags.set(flags.RECORDED, self._audience.policy.shed_recorded)
                self._flags.set(flags.CACHED_ONLY, False)
                self.services.write(self._clock())
                if self.status.is_up:
                    self.services.warn_if_unread(self.status.services, self._clock())
                await self._check_volume()
                await self._purger.remove_files(self._nginx.index.take_evicted_files())
                now = self._clock()
                if not self._may_have_missed_purges and now >= alive_at + _ALIVE_INTERVAL_S:
                    alive_at = now
                    touch_alive_file(self._folder)
            except OSError as error:
                log.warning("%s cannot be used: %s", self._folder.root, error.strerror)
            except BusyError:
                return
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _check_volume(self) -> None:
        self._write_limiter.update_volume(await asyncio.to_thread(volume_usage, self._folder))
        is_full = self._write_limiter.is_volume_full
        if is_full and not self._was_volume_full:
            log.warning(
                "the volume of %s is over nginx.disk_high: nginx stores nothing new; free some space",
                self._folder.root,
            )
        elif self._was_volume_full and not is_full:
            log.warning("the volume of %s has space again: nginx stores new objects", self._folder.root)
        self._was_volume_full = is_full

    def _on_emptied(self) -> None:
        self._may_have_missed_purges = False
