"""`NginxBackend`: nginx serves hits, the caches of the workers fill misses, and purges apply to both."""

import asyncio
import logging
import os
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from edge.cache.backend import Figures
from edge.cache.disk.workers import BusyError
from edge.cache.purge import Purge
from edge.cache.tiers import TierSize
from edge.config import Config
from edge.config.protection import Protection
from edge.decide.overload.judge import Strain
from edge.gossip import GossipNode
from edge.http.observer import Observer
from edge.http.request import Request
from edge.http.response import Response
from edge.model import GossipEvent
from edge.net.heap import keep_heap_trimmed
from edge.net.tls import PublicTls
from edge.nginx import headers, protocol
from edge.nginx.cache_index import EVERYTHING, NginxCacheIndex
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.error_log import ErrorLog
from edge.nginx.heartbeat import Heartbeat, neighbour_url
from edge.nginx.large_files import LargeFiles
from edge.nginx.purger import Purger
from edge.nginx.revoked import RevokedFiles
from edge.nginx.routes import RouteCache
from edge.nginx.rule_files import RuleFiles
from edge.nginx.rules_check import RulesCheck
from edge.nginx.scanner import Scanner
from edge.nginx.shared_folder import SharedFolder, open_folder, touch_alive_file
from edge.nginx.status import StubStatus
from edge.nginx.stored_headers import StoredHeaders
from edge.nginx.strain import StrainMeter
from edge.nginx.vouching import Doubt, Vouching
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.coordinator import Coordinator
from edge.nginx.workers.messages import CountKeySessions, CountViewers, Finish, TokenAddresses
from edge.nginx.workers.snapshots import Snapshots
from edge.nginx.workers.totals import Totals
from edge.nginx.workers.volume import Volume
from edge.public.authorization import Authorizer
from edge.public.overload.protection import Overload
from edge.public.playlists.session_start import Admit
from edge.public.port.front import Decider, Forwarding
from edge.public.viewers.health import Survey
from edge.state.orders.revocations import Revocations
from edge.state.viewers.counts import Sampling, Selection, ViewerCounts
from edge.state.viewers.token_use import Addresses, KeySessions

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 0.5
_ANSWER_S = 2.0
_ALIVE_INTERVAL_S = 60.0


class NginxBackend:
    """The `FrontCache` for nginx. It builds the parts of this package, starts them, and passes orders on to them."""

    def __init__(
        self,
        node_config: Config,
        *,
        cache: WorkerCaches,
        snapshots: Snapshots,
        totals: Totals,
        admit: Admit,
        decider: Callable[[], Decider],  # it needs this backend, so it exists only afterwards
        observer: Observer,
        overload: Overload,
        gossip: GossipNode,
        revocations: Revocations,
        authorizer: Authorizer,
        tls: PublicTls,
        on_event: Callable[[GossipEvent], None],
    ) -> None:
        config = self._config = node_config.nginx
        folder = self._folder = SharedFolder(Path(config.folder))
        self._cache = cache
        self.workers = cache.workers
        self.totals = totals
        # nginx's processes
        self.status = StubStatus(node_config)
        self._strain = StrainMeter(folder, self.status, self.workers)
        self._error_log = ErrorLog(folder)
        self._heartbeat = Heartbeat(folder, lambda: neighbour_url(gossip.view()))
        # Its rules
        self.files = RuleFiles(
            folder,
            self.status,
            overload=overload,
            authorizer=authorizer,
            gossip=gossip,
            tls=tls,
            config=node_config,
        )
        self._rules_check = RulesCheck(node_config, self.status, self.files, on_event)
        self._revoked = RevokedFiles(folder, revocations, self.files.flags)
        self._vouching = Vouching(folder, self.files.flags, self.status)
        # Its cache
        index = NginxCacheIndex(config.objects_max)
        self._nginx = NginxCacheState(folder, index, time.monotonic, session=self.workers.setup.session)
        self._scanner = Scanner(self._nginx, config.max_bytes)
        self._purger = Purger(self._nginx, self.workers.begin_purge)
        self._volume = Volume(config, self._nginx, self.workers)
        self._stored_headers = StoredHeaders(
            folder, self._purger, lambda: self.files.services.protection.table
        )
        self._large = LargeFiles(self._nginx, self._purger)
        self.route_cache = RouteCache(self._nginx, self._purger.start)
        self._coordinator = Coordinator(
            caches=cache,
            snapshots=snapshots,
            totals=totals,
            admit=admit,
            decider=decider,
            observer=observer,
            nginx=self._nginx,
            routes=self.route_cache,
            large_files=self._large,
            volume=self._volume,
            services=self.files.services,
            revoked=self._revoked,
            vouching=self._vouching,
        )
        self._lock_fd = -1
        self._had_files = False  # nginx, at the start
        self._had_objects = False  # the disk tier
        self._may_have_missed_purges = False

    @property
    def jobs(self) -> Mapping[str, Callable[[], Awaitable[None]]]:
        """Background tasks, by name."""
        return {
            "workers": self.workers.run,
            "nginx-scan": self._scanner.run,
            "nginx-purge": self._purger.run,
            "nginx-status": self.status.run,
            "nginx-disk": self._maintain_folder,
            "nginx-heartbeat": self._heartbeat.run,
            "nginx-errors": self._error_log.run,
            "nginx-revoked": self._revoked.run,
            "heap": lambda: keep_heap_trimmed(self._cache.services.clear_caches),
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
    def trouble(self) -> str:
        """Why this node cannot serve viewers; empty if it can."""
        if not self.status.is_up:
            return "nginx does not answer"
        if self.files.lacks_certificates:
            return "nginx has not read the certificates of the services"
        return "" if self.workers.can_serve else "a worker process is starting"

    @property
    def outdated_rules(self) -> str:
        """See `FrontCache`."""
        return self._rules_check.problem

    async def start(self) -> None:
        """Open the shared folder. The scan of nginx's cache continues in the background.

        Raises:
            ConfigError: the folder cannot be used, or another process uses it.
        """
        self._lock_fd, self._had_files, missed_purges = await asyncio.to_thread(open_folder, self._folder)
        await self._volume.check()
        await asyncio.to_thread(self._large.clear)
        await self.status.check_prefixes()
        self._vouching.renew()
        self.files.update()  # so that an nginx that starts after this process needs no reload
        await self._cache.origins.client.start()  # for probes
        self._had_objects = await self.workers.start(self._coordinator)
        self._stored_headers.update()
        if missed_purges:
            log.warning(
                "%s is emptied, because it may have missed purges: %s", self._folder.cache, missed_purges
            )
            self._may_have_missed_purges = True
            self._start_purge(EVERYTHING)
            self._purger.call_when_idle(self._on_emptied)

    def open(self) -> None:
        """See `FrontCache`."""
        self._revoked.when_current(self._on_started)
        self.when_recorded(partial(self._vouching.remove, Doubt.MISSED_PURGES))

    def vouch(self) -> None:
        """Let workers accept tokens and nginx serve, as soon as the revocations so far have their files."""
        self.files.update()  # the signing keys may have changed
        self._revoked.when_current(self._on_revocations)

    def stop_vouching(self) -> None:
        """Let nginx serve nothing that it has stored, until the next process has caught up."""
        self._vouching.add(Doubt.LEAVING)

    async def close(self) -> None:
        """Stop. Without `stop_vouching`, nginx continues to serve what it has stored for some time."""
        await self.workers.close()
        await self._cache.origins.close()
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
        former = self.files.services.protection
        self.files.services.update(protection)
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

    async def key_sessions(self) -> list[KeySessions] | None:
        """See `FrontCache`."""
        answers = await self.workers.call_all(CountKeySessions(), _ANSWER_S)
        return answers if len(answers) >= self.workers.size else None

    async def count_viewers(self, selection: Selection, sampling: Sampling) -> list[ViewerCounts]:
        """`HealthMeter.count` of each worker that answers in time."""
        return await self.workers.call_all(CountViewers(selection, sampling), _ANSWER_S)

    def surveys(self) -> list[Survey]:
        """The latest survey of each worker."""
        return [report.survey for report in self.workers.reports.values()]

    def holds(self, target: str) -> bool:
        """Whether nginx stores an object for a raw path and query."""
        self.workers.read_writes()
        return self._cache.services.text_of(target) in self._nginx.index

    async def finish(self, within_s: float) -> None:
        """See `FrontCache`."""
        await self.workers.call_all(Finish(within_s), within_s)

    def figures(self) -> Figures:
        """Sizes and counters of both caches."""
        self.workers.read_writes()
        index = self._nginx.index
        own = self._cache.figures()
        tier = TierSize(
            "nginx", index.size_bytes, self._config.max_bytes, len(index), self._scanner.evicted_files
        )
        return Figures(
            tiers=[*own.tiers, tier],
            totals={
                "nginx_halves_removed": self._scanner.partial_files,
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
                "nginx_rules_outdated": float(bool(self.outdated_rules)),
                "nginx_connections": self.status.connections,
                "nginx_disk_full": float(self._volume.is_full),
            },
        )

    def identify(self, fields: Mapping[str, str]) -> Forwarding:
        """Read the headers that nginx adds to requests."""
        return headers.identify(fields, self.workers.setup.own_user_agent)

    def strain(self) -> Strain:
        """How near nginx and the processes of this node are to their limits."""
        return self._strain.measure()

    def prepare(self, request: Request, response: Response) -> Response:
        """See `FrontCache`."""
        return self._coordinator.prepare(request, response)

    def drop_routes(self) -> None:
        """Remove the steering manifests and redirects that nginx stores."""
        self.workers.end_leases()
        self.route_cache.purge()

    def on_new_content(self, purge: Purge) -> None:
        """Remove the objects of a restarted stream, because nginx would serve each stale one once more."""
        self._purger.start(replace(purge, soft=False))

    def end_leases(self) -> None:
        """Make workers ask again for every response, with what this process knows now."""
        self.workers.end_leases()
        self.workers.inform()

    def _start_purge(self, purge: Purge) -> int:
        """Purge nginx's files. If it is not known yet which ones match, nginx serves none until they are purged."""
        # A strict purge removes the files, because nginx would fetch them whole in any case.
        count = self._purger.start(Purge(purge.what, purge.value) if purge.strict else purge)
        is_slow = (
            self._had_files and not self._nginx.was_scanned.is_set() and (purge.strict or not purge.soft)
        )
        if is_slow and Doubt.FIRST_SCAN not in self._vouching.doubts:
            self._vouching.add(Doubt.FIRST_SCAN)
            self._purger.call_when_idle(partial(self._vouching.remove, Doubt.FIRST_SCAN))
        return count

    def _on_started(self) -> None:
        self._vouching.has_started = True
        self.workers.inform()

    def _on_revocations(self) -> None:
        self._vouching.remove(Doubt.MISSED_REVOCATIONS)
        self.workers.inform()

    def _on_emptied(self) -> None:
        self._may_have_missed_purges = False

    async def _maintain_folder(self) -> None:
        """Update the workers and nginx's files, check the volume, and remove files without index entries."""
        alive_at = float("-inf")
        while True:
            self._vouching.renew()
            self._rules_check.update(time.monotonic())
            self.totals.update(self.status.requests)
            try:
                await self._volume.check()
                if self.status.sizing:
                    self.workers.resize(self.status.sizing.workers)
                    self.files.flags.set(protocol.CROWDED_FLAG, self.totals.is_crowded)
                self.files.update()
                await self._purger.remove_files(self._nginx.index.take_evicted_files())
                now = time.monotonic()
                if not self._may_have_missed_purges and now >= alive_at + _ALIVE_INTERVAL_S:
                    alive_at = now
                    touch_alive_file(self._folder)
            except OSError as error:
                log.warning("%s cannot be used: %s", self._folder.root, error.strerror)
            except BusyError:
                return
            await asyncio.sleep(POLL_INTERVAL_S)
