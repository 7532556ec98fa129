"""`NginxBackend`: nginx serves hits, the caches of the workers fill misses, and purges apply to both."""

import asyncio
import logging
import os
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from edge.cache.backend import Figures
from edge.cache.disk.workers import BusyError
from edge.cache.purge import Purge
from edge.cache.tiers import Tier
from edge.config import Config
from edge.config.protection import Protection
from edge.decide.degradation import RETRY_AFTER_S
from edge.decide.safe_load import Strain
from edge.gossip import GossipNode
from edge.http.observer import Observer
from edge.http.request import Request
from edge.http.response import Response
from edge.nginx import flags, headers, protocol, seals
from edge.nginx.cache_files import volume_usage
from edge.nginx.cache_index import EVERYTHING, NginxCacheIndex
from edge.nginx.cache_state import NginxCacheState, Write
from edge.nginx.certificates import CertificateFiles
from edge.nginx.error_log import ErrorLog
from edge.nginx.heartbeat import Heartbeat, neighbour_url
from edge.nginx.large_files import LargeFiles
from edge.nginx.purger import Purger
from edge.nginx.revoked import RevokedFiles
from edge.nginx.routes import RouteCache
from edge.nginx.scanner import Scanner
from edge.nginx.services import ServicesFile
from edge.nginx.shared_folder import SharedFolder, open_folder, touch_alive_file
from edge.nginx.status import StubStatus
from edge.nginx.stored_headers import StoredHeaders
from edge.nginx.strain import StrainMeter
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.channel import Call
from edge.nginx.workers.client import Clients
from edge.nginx.workers.leases import Grants
from edge.nginx.workers.main_responder import MainResponder
from edge.nginx.workers.messages import (
    BeginSession,
    CacheUsage,
    Finish,
    LargeFile,
    MayBeStale,
    NewContent,
    Order,
    Report,
    Restart,
    Rules,
    Snapshot,
    TokenAddresses,
    Watched,
)
from edge.nginx.workers.snapshots import Snapshots
from edge.nginx.workers.totals import Totals
from edge.nginx.write_limit import WriteLimiter
from edge.public.audience import Audience
from edge.public.authorization import Authorizer
from edge.public.front import Forwarding, Send
from edge.public.geo import Locator
from edge.public.health import Survey
from edge.public.node_urls import NodeUrls
from edge.public.session_start import Admit
from edge.state.revocations import Revocations
from edge.state.token_use import Addresses
from edge.state.traffic import Traffic
from edge.state.viewers import Sampling, ViewerSample

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 0.5
_ANSWER_S = 2.0
_ALIVE_INTERVAL_S = 60.0
_SCAN_INTERVAL_S, _SCAN_INTERVAL_OVER_SIZE_S, _SCAN_INTERVAL_OVER_LIMIT_S = 300.0, 30.0, 10.0


class NginxBackend:
    """The `FrontCache` for nginx, and the `Coordinator` of the workers."""

    def __init__(
        self,
        node_config: Config,
        *,
        cache: WorkerCaches,
        snapshots: Snapshots,
        admit: Admit,
        edits: Counter[str],  # gets the workers' `Editor.counts`
        observer: Observer,
        traffic: Traffic,
        audience: Audience,
        gossip: GossipNode,
        node_urls: NodeUrls,
        locator: Locator,
        revocations: Revocations,
        authorizer: Authorizer,
        certificates: Callable[[], Mapping[str, bytes]],  # `PublicTls.copies`
        log_lines: dict[str, int],  # gets the workers' counts for the access log
    ) -> None:
        config, clock, setup = node_config.nginx, time.monotonic, cache.workers.setup
        self._cache, self._snapshots, self.workers = cache, snapshots, cache.workers
        self._audience, self._locator = audience, locator
        self._gossip, self._node_urls, self._guard = gossip, node_urls, authorizer.tokens
        self._authorizer = authorizer
        self._clock, self._config = clock, config
        self._folder = SharedFolder(Path(config.folder))
        self._nginx = NginxCacheState(
            self._folder, NginxCacheIndex(config.objects_max), clock, session=setup.session
        )
        self.user_agent = setup.own_user_agent
        self._scanner = Scanner(self._nginx)
        grants = Grants(cache, edits)
        self.totals = Totals(
            cache, traffic, audience, grants, authorizer, log_lines=log_lines, observer=observer
        )
        self._purger = Purger(self._nginx, self._before_purge)
        self._flags = flags.FlagFiles(self._folder)
        self._revoked = RevokedFiles(self._folder, revocations, self._flags)
        self._heartbeat = Heartbeat(self._folder, lambda: neighbour_url(gossip.view()))
        self.services = ServicesFile(self._folder)
        self._certificates, self._certificate_files = certificates, CertificateFiles(self._folder)
        self._stored_headers = StoredHeaders(
            self._folder, self._purger, lambda: self.services.protection.table
        )
        self.secrets = seals.SecretsFile(self._folder)
        self._written_secrets: object = ()  # unlike any, so that flags of earlier processes are removed
        self.status = StubStatus(node_config)
        self._error_log = ErrorLog(self._folder)
        self._strain = StrainMeter(self._folder, self.status, self.workers)
        self._write_limiter = WriteLimiter(config, clock)
        # nginx would serve each stale object of a restarted stream once more, so it forgets them.
        cache.on_new_content = self._on_restart
        self._large = LargeFiles(self._nginx, self._purger)
        self.route_cache = RouteCache(self._nginx, self._purger.start)
        self._responder = MainResponder(
            workers=self.workers, clients=Clients(node_config), grants=grants, nginx=self._nginx,
            routes=self.route_cache, admit=admit,
        )  # fmt: skip
        self._was_volume_full = False
        self._knew_services = False  # whether nginx has had the current services since this process started
        self._lock_fd = -1
        self._had_files = self._had_objects = self._has_revocations = self._is_draining = self._is_leaving = (
            False
        )
        self._is_current = False  # the purges and revocations from before this process are complete
        self._awaits_scan = False  # a purge since then cannot be applied before the first scan
        self._may_have_missed_purges = False
        self._evicted_files = self._partial_files = 0

    @property
    def jobs(self) -> Mapping[str, Callable[[], Awaitable[None]]]:
        """Background tasks, by name."""
        return {
            "workers": self.workers.run,
            "nginx-scan": self._scan_regularly,
            "nginx-purge": self._purger.run,
            "nginx-status": self.status.run,
            "nginx-disk": self._maintain_folder,
            "nginx-heartbeat": self._heartbeat.run,
            "nginx-errors": self._error_log.run,
            "nginx-revoked": self._revoked.run,
        }

    @property
    def recorded(self) -> bool:
        """Whether all purges so far are complete and survive a restart."""
        return self._nginx.was_scanned.is_set() and self._purger.is_idle and not self._cache.backlog

    @property
    def backlog(self) -> int:
        """Number of purges that are started, but wait for the disk."""
        return max(self._purger.backlog, self._cache.backlog)

    @property
    def has_earlier_objects(self) -> bool:
        """Whether nginx or the disk tier had objects at the start."""
        return self._had_files or self._had_objects

    @property
    def _is_volume_full(self) -> bool:
        return self._write_limiter.is_volume_full or any(
            one.is_volume_full for one in self.workers.reports.values()
        )

    @property
    def trouble(self) -> str:
        """Why this node cannot serve viewers; empty if it can."""
        if not self.status.is_up:
            return "nginx does not answer"
        if not self._knew_services and self.services.protection.table.certificate_owners:
            return "nginx has not read the certificates of the services"
        return "" if self.workers.can_serve else "a worker process is starting"

    async def start(self) -> None:
        """Open the shared folder. The scan of nginx's cache continues in the background.

        Raises:
            ConfigError: the folder cannot be used, or another process uses it.
        """
        self._lock_fd, self._had_files, missed_purges = await asyncio.to_thread(open_folder, self._folder)
        await self._check_volume()
        await asyncio.to_thread(self._large.clear)
        await self.status.check_prefixes()
        self._update_vouching()
        self._update_files()  # so that an nginx that starts after this process needs no reload
        self._had_objects = await self.workers.start(self)
        self._stored_headers.update()
        if missed_purges:
            log.warning(
                "%s is emptied, because it may have missed purges: %s", self._folder.cache, missed_purges
            )
            self._may_have_missed_purges = True
            self._start_purge(EVERYTHING)
            self._purger.call_when_idle(self._on_emptied)

    def vouch(self) -> None:
        """Let workers and nginx serve, as soon as the purges and revocations so far are complete."""
        self._revoked.when_current(self._on_revocations)
        self.when_recorded(self._on_current)

    def stop_vouching(self) -> None:
        """Let nginx serve nothing that it has stored, until the next process has caught up."""
        self._is_leaving = True
        self._update_vouching()

    async def close(self) -> None:
        """Stop. Without `stop_vouching`, nginx continues to serve what it has stored for some time."""
        await self.workers.close()
        self._responder.clients.close()
        await self._purger.close()
        self._scanner.close()
        if self._lock_fd >= 0:
            os.close(self._lock_fd)

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Purge the workers' caches at once, and start to purge nginx's. Return how many of its objects match."""
        if purge.what == "url" and "?" in purge.value:
            purge = replace(purge, value=self._cache.services.key_of(purge.value).target)
        self._cache.purge(purge, ident, issued_s)
        return self._start_purge(purge)

    def update_services(self, protection: Protection) -> None:
        """Let nginx store nothing until it knows these services, and forget what needs a token only now."""
        former = self.services.protection
        self.services.update(protection)
        if self._lock_fd < 0:  # at start, nginx has the services of the last run
            return
        self.end_leases()
        self._stored_headers.update()
        for prefix in protection.closed_since(former):
            self._purger.start(Purge("prefix", prefix))

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges and revocations so far are complete, and the purges survive a restart."""
        self._purger.call_when_idle(
            lambda: self._revoked.when_current(lambda: self._cache.when_recorded(callback))
        )

    async def token_addresses(self, token_ids: Collection[str]) -> list[Addresses]:
        """`TokenUse.addresses` of each worker that answers in time."""
        return await self.workers.call_all(TokenAddresses(tuple(token_ids)), _ANSWER_S)

    def sample_viewers(self, sampling: Sampling) -> list[ViewerSample]:
        """Ask all workers for a `Viewers.sample`, and return those of the last call."""
        self.workers.tell(sampling)
        return [report.viewer_sample for report in self.workers.reports.values()]

    def surveys(self) -> list[Survey]:
        """The latest survey of each worker."""
        return [report.survey for report in self.workers.reports.values()]

    def holds(self, target: str) -> bool:
        """Whether nginx stores an object for a raw path and query."""
        self.workers.read_writes()
        return self._cache.services.text_of(target) in self._nginx.index

    def drain(self) -> None:
        """See `FrontCache`."""
        self._is_draining = True

    async def finish(self, within_s: float) -> None:
        """See `FrontCache`."""
        await self.workers.call_all(Finish(within_s), within_s)

    def figures(self) -> Figures:
        """Sizes and counters of both caches."""
        self.workers.read_writes()
        index, own = self._nginx.index, self._cache.figures()
        tier = Tier("nginx", index.size_bytes, self._config.max_bytes, len(index), self._evicted_files)
        return Figures(
            tiers=[*own.tiers, tier],
            totals={
                "nginx_halves_removed": self._partial_files,
                "nginx_landings_lost": self._nginx.pending_writes.forgotten,
                **self.totals.totals,
                "nginx_errors": self._error_log.errors,
                "nginx_dropped_connections": self.status.dropped,
                "worker_restarts": self.workers.restarts,
                "nginx_purge_errors": self._purger.failed_files,
                "nginx_revocation_errors": self._revoked.errors,
                "nginx_purged_files": self._purger.removed_files + self._purger.expired_files,
                "nginx_steering_stored": self.route_cache.stored,
                "nginx_steering_purges": self.route_cache.purges,
            },
            reasons=self.totals.reasons,
            gauges={
                **own.gauges,
                "worker_processes": len(self.workers.reports),
                "nginx_up": float(self.status.is_up),
                "nginx_connections": self.status.connections,
                "nginx_disk_full": float(self._is_volume_full),
            },
        )

    def identify(self, fields: Mapping[str, str]) -> Forwarding:
        """Read the headers that nginx and a worker add to requests."""
        return headers.identify(fields, self.user_agent)._replace(relay=self.workers.relay(fields))

    def answer(self, request: Request) -> Response | None:
        """The response to an `auth_request`, which comes here if an earlier version has configured nginx."""
        if self._guard is None or request.raw_path != protocol.AUTHORIZE_PATH:
            return None
        from edge.nginx.authorize import answer  # noqa: PLC0415

        may_store = not self._write_limiter.is_volume_full
        return answer(self._authorizer, self._cache.services, request, may_store=may_store).response

    def strain(self) -> Strain:
        """How near nginx and the processes of this node are to their limits."""
        return self._strain.measure()

    async def pass_on(self, request: Request) -> Response:
        """See `FrontCache`."""
        return await self._responder.pass_on(request)

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """See `FrontCache`."""
        await self._responder.deliver(request, response, send)

    def drop_routes(self) -> None:
        """Remove the steering manifests and redirects that nginx stores."""
        self.workers.end_leases()
        self.route_cache.purge()

    def end_leases(self) -> None:
        """Make workers ask again for every response, with what this process knows now."""
        self.workers.end_leases()
        self.workers.inform()

    def rules(self) -> Rules:
        """See `Coordinator`."""
        keys, node_urls = (self._guard.verifiers.contents, self._node_urls()) if self._guard else ({}, {})
        return Rules(
            0, 0, self.services.protection, self._cache.services.table, self._cache.origins.credentials,
            self.services.version, keys, self._gossip.keys.ring, node_urls, self._locator.sites,
            has_revocations=self._has_revocations, is_volume_full=self._write_limiter.is_volume_full,
            clock_error_s=self._gossip.clock_error_s,
        )  # fmt: skip

    def snapshot(self) -> Snapshot:
        """See `Coordinator`. Workers know revocations only by their files."""
        return self._snapshots.snapshot(
            self._usage, asks_first=self._is_draining or not self._revoked.is_current
        )

    def first_orders(self) -> list[Order]:
        """See `Coordinator`."""
        return self._cache.first_orders()

    def on_write(self, write: Write) -> None:
        """See `Coordinator`."""
        self._nginx.add(write)
        self._write_limiter.count_write(write.size_bytes)

    def on_report(self, worker: int, report: Report) -> None:
        """See `Coordinator`."""
        self._nginx.pending_writes.on_sent(report.sent, self._clock())
        self.totals.add(worker, report)
        self._cache.add(worker, report)

    def on_end(self, worker: int) -> None:
        """See `Coordinator`."""
        self._nginx.pending_writes.on_worker_end(worker, self._clock())
        self.totals.add(worker, Report())
        self._cache.on_end(worker)

    async def on_call(self, worker: int, call: Call[Any]) -> object:
        """See `Coordinator`."""
        self.workers.read_writes()
        match call:
            case BeginSession(request, start):
                result = await self._responder.begin_session(request, start)
                if self._snapshots.has_new_ladders:
                    self.end_leases()
                return result
            case MayBeStale(key, is_deleted):
                if (may_be_stale := self._nginx.may_be_stale(key)) and is_deleted:
                    self._nginx.index.drop(key)  # also removes the file, soon
                return may_be_stale
            case LargeFile(target, ""):
                self._large.remove(target)
            case LargeFile(target, tag):
                await self._large.add(target, tag)
            case Restart(purge):
                self._cache.streams.announce_restart(purge)
            case NewContent(purge):
                if purge.soft:  # other workers may have such objects
                    self._cache.purge(purge, made_by=worker)
                self._on_restart(purge)
        return True

    def _before_purge(self) -> None:
        self.workers.end_leases()
        self.workers.read_writes()

    def _start_purge(self, purge: Purge) -> int:
        """Purge nginx's files. If it is not known yet which ones match, nginx serves none until they are purged."""
        # A strict purge removes the files, because nginx would fetch them whole in any case.
        count = self._purger.start(Purge(purge.what, purge.value) if purge.strict else purge)
        is_slow = (
            self._had_files and not self._nginx.was_scanned.is_set() and (purge.strict or not purge.soft)
        )
        if is_slow and not self._awaits_scan:
            self._set_awaits_scan(True)
            self._purger.call_when_idle(partial(self._set_awaits_scan, False))
        return count

    def _on_revocations(self) -> None:
        self._has_revocations = True
        self.workers.inform()

    def _on_current(self) -> None:
        self._is_current = True
        self._update_vouching()

    def _set_awaits_scan(self, awaits_scan: bool) -> None:
        self._awaits_scan = awaits_scan
        self._update_vouching()

    def _update_vouching(self) -> None:
        try:
            if self._is_current and not (
                self._awaits_scan or self._is_leaving or self.status.has_other_prefixes
            ):
                self._flags.vouch(time.time())
            else:
                self._flags.stop_vouching()
        except OSError as error:
            log.warning("%s cannot be used: %s", self._folder.flags, error.strerror)

    def _on_restart(self, purge: Purge) -> None:
        self._purger.start(replace(purge, soft=False))

    async def _scan_regularly(self) -> None:
        """Scan nginx's cache at start, then regularly. An error does not end this."""
        scanned_at = float("-inf")
        while True:
            if (now := self._clock()) >= scanned_at + self._scan_interval_s():
                scanned_at = now
                await self._scan()
            await asyncio.sleep(POLL_INTERVAL_S)

    def _scan_interval_s(self) -> float:
        """Shorter if nginx must have evicted many files. Their entries take memory, and count in the cache's size."""
        index = self._nginx.index
        if index.is_over_limit:
            return _SCAN_INTERVAL_OVER_LIMIT_S
        return (
            _SCAN_INTERVAL_OVER_SIZE_S if index.size_bytes > 2 * self._config.max_bytes else _SCAN_INTERVAL_S
        )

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
        """Update the workers and nginx's files, check the volume, and remove files without index entries."""
        alive_at = float("-inf")
        while True:
            self._update_vouching()
            if watched := self.totals.watched:
                self.workers.tell(Watched(dict(watched)))
                watched.clear()
            is_log_full = any(report.is_log_full for report in self.workers.reports.values())
            self.totals.count_lost_lines(self.status.requests, is_log_full=is_log_full)
            try:
                await self._check_volume()
                if self.status.sizing:
                    self.workers.resize(self.status.sizing.workers)
                    self._flags.set(protocol.CROWDED_FLAG, self.totals.is_crowded)
                self._update_files()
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

    def _update_files(self) -> None:
        """Write what nginx reads, as far as it has changed."""
        now, status = self._clock(), self.status
        try:
            current = self._guard.seals.secrets if self._guard else None
            has_right_time = not self._gossip.clock_error_s  # nginx checks seals by the machine's clock
            if (current, has_right_time) != self._written_secrets:
                self._flags.set_only(protocol.SECRET_FLAG, current if current and has_right_time else ())
                self.secrets.update(current.values() if current else ())
                self._written_secrets = (current, has_right_time)
            self._flags.set(protocol.LONG_RETRY_FLAG, self._audience.policy.retry_after_s > RETRY_AFTER_S)
            self._flags.set(protocol.RECORDED_FLAG, self._audience.policy.shed_recorded)
            self._flags.set(protocol.CAPPED_FLAG, self._audience.zone_cap_kbps is not None)
            self._flags.set(protocol.CACHED_ONLY_FLAG, False)
            self._certificate_files.write(self._certificates())  # before the services that need them
            if status.is_up and status.services == self.services.version:
                self._knew_services = True
                self._certificate_files.remove_unused()
            for file, version in ((self.services, status.services), (self.secrets, status.secrets)):
                file.write(now)
                if status.is_up:
                    file.warn_if_unread(version, now)
        except OSError as error:
            log.warning("%s cannot be used: %s", self._folder.root, error.strerror)

    async def _check_volume(self) -> None:
        volume = await asyncio.to_thread(volume_usage, self._folder)
        self._usage = CacheUsage(self._clock(), volume, self._nginx.index.size_bytes)
        self._write_limiter.update_usage(volume, self._usage.cache_bytes)
        is_full = self._is_volume_full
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
