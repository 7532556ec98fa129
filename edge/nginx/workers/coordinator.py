"""What the main process does for its workers: it sends snapshots, takes their reports, and answers their calls."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from msgspec.structs import replace

from edge.http.observer import Observer
from edge.http.request import STEERING_PREFIX, Client, Request
from edge.http.response import Response
from edge.nginx.cache_state import NginxCacheState, Write
from edge.nginx.headers import REPLACED_BY_STALE, forbid_storing
from edge.nginx.keys import PERSONAL, SLICE, NginxFill, with_variant
from edge.nginx.large_files import LargeFiles
from edge.nginx.protocol import ASK_NODE, CACHE_FILL, FOR_NODE
from edge.nginx.revoked import RevokedFiles
from edge.nginx.routes import RouteCache
from edge.nginx.services import ServicesFile
from edge.nginx.vouching import Vouching
from edge.nginx.workers import messages
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.channel import Call
from edge.nginx.workers.leases import final_lease
from edge.nginx.workers.snapshots import Snapshots
from edge.nginx.workers.totals import Totals
from edge.nginx.workers.volume import Volume
from edge.public.gate import Outcome
from edge.public.objects import log_response
from edge.public.playlists.session_start import Admission, Admit
from edge.public.port.front import Decider


@dataclass(slots=True, kw_only=True)
class Coordinator:
    """Implements `pool.PoolOwner`."""

    caches: WorkerCaches
    snapshots: Snapshots
    totals: Totals
    admit: Admit
    observer: Observer
    nginx: NginxCacheState
    routes: RouteCache
    large_files: LargeFiles
    volume: Volume
    services: ServicesFile
    revoked: RevokedFiles
    vouching: Vouching
    decider: Callable[[], Decider]

    def rules(self) -> messages.Rules:
        """The current ones."""
        return self.snapshots.rules(
            self.services, self.vouching, is_volume_full=self.volume.limiter.is_volume_full
        )

    def snapshot(self) -> messages.Snapshot:
        """The current one. Workers know revocations only by their files."""
        gate = replace(self.decider().snapshot(), may_be_outdated=not self.revoked.is_current)
        return self.snapshots.take(self.volume.usage, gate)

    def first_orders(self) -> list[messages.Order]:
        """What a worker that starts has missed."""
        return self.caches.first_orders()

    def on_write(self, write: Write) -> None:
        """A worker lets nginx store a response."""
        self.nginx.add(write)
        self.volume.limiter.count_write(write.size_bytes)

    def on_report(self, worker: int, report: messages.WorkerReport) -> None:
        """A worker has reported."""
        self.nginx.pending_writes.on_sent(report.sent, time.monotonic())
        self.totals.add(worker, report)
        self.caches.add(worker, report)

    def on_end(self, worker: int) -> None:
        """A worker has ended."""
        self.nginx.pending_writes.on_worker_end(worker, time.monotonic())
        self.totals.add(worker, messages.WorkerReport())
        self.caches.on_end(worker)

    async def on_call(self, worker: int, call: Call[Any]) -> object:
        """The result of a worker's call."""
        self.caches.workers.read_writes()
        match call:
            case messages.Ask():
                return await self._answer(call)
            case messages.BeginSession():
                return await self._begin_session(call)
            case messages.MayBeStale(key, is_deleted):
                if (may_be_stale := self.nginx.may_be_stale(key)) and is_deleted:
                    self.nginx.index.drop(key)  # also removes the file, soon
                return may_be_stale
            case messages.LargeFile(target, ""):
                self.large_files.remove(target)
            case messages.LargeFile(target, tag):
                await self.large_files.add(target, tag)
            case messages.Restart(purge):
                self.caches.listeners.announce_restart(purge)
            case messages.NewContent(purge):
                if purge.soft:  # other workers may have such objects
                    self.caches.purge(purge, made_by=worker)
                self.caches.listeners.on_new_content(purge)
        return True

    def prepare(self, request: Request, response: Response) -> Response:
        """See `FrontCache.prepare`."""
        if request.client is Client.PEER:
            response.headers[FOR_NODE] = "1"
        if request.client is not Client.FRONT:
            return response
        if request.shard is not None or request.raw_path.startswith(STEERING_PREFIX):
            self.routes.prepare(request, response)
        elif self._would_be_replaced(request, response):
            return Response(200, dict(ASK_NODE))
        else:
            forbid_storing(request, response, "status")
        return response

    def _would_be_replaced(self, request: Request, refusal: Response) -> bool:
        """Whether nginx might serve a stale object in place of a refusal."""
        fill = NginxFill.parse(request.headers[CACHE_FILL], request)
        if refusal.status not in REPLACED_BY_STALE or fill.part in (SLICE, PERSONAL):
            return False
        self.caches.workers.read_writes()
        return self.nginx.may_be_stale(with_variant(request.key.target, fill.variant))

    async def _answer(self, call: messages.Ask) -> Response | Literal[Outcome.SERVE]:
        request = call.request
        with self.observer.request(request) as on_response:
            if (response := await self.decider().ask(request, call.questions)) is None:
                return Outcome.SERVE
            on_response(response)
        log_response(request, response)
        response = self.prepare(request, response)
        response.lease = final_lease(request, response)
        self.totals.register(response.lease)
        return response

    async def _begin_session(self, call: messages.BeginSession) -> Admission | Response:
        result = await self.admit(call.request, call.start)
        self.totals.register(result.lease)
        if self.snapshots.has_new_ladders:
            self.caches.workers.end_leases()
            self.caches.workers.inform()
        return result
