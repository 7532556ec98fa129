"""Responds to nginx's cache fills: nginx may store some of the responses, and only forwards the others."""

import time
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from edge.cache.base import PrewarmOptions, PrewarmResult
from edge.http.body import LargeBody
from edge.http.keys import Kind, kind_of, path_of, without_directives
from edge.http.request import Request
from edge.http.response import Completeness, Response, StoredResponse
from edge.model import Address
from edge.net.sockets import as_local
from edge.nginx import large_files, pacing
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_state import HEADER_BYTES, Write, next_serial
from edge.nginx.headers import REPLACED_BY_STALE, Now, forbid_storing, reason_not_storable, storable_headers
from edge.nginx.keys import PERSONAL, SLICE, NginxFill, with_variant
from edge.nginx.prefetch import Prefetcher, SegmentRequests
from edge.nginx.protocol import ASK_NODE, CACHE_FILL, IS_LARGE, NO_STORE, PACE
from edge.nginx.workers import messages
from edge.nginx.workers.barrier import WriteLog
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.write_limit import WriteLimiter

_BUSY = "busy"  # the main process is behind


@dataclass(eq=False, repr=False)
class FillResponder:
    """Prepares the responses to requests that nginx could not answer from its cache."""

    setup: messages.Setup  # of the worker
    local: WorkerCache  # its cache
    main: MainProcess  # the main process, which knows what nginx has
    writes: WriteLog  # tells it what nginx gets
    counts: Counts  # of the worker

    def __post_init__(self) -> None:
        self._session = self.setup.session
        self._cache = self.local.cache
        public = self.setup.config.public
        url = f"{public.scheme}://{as_local(Address.parse(public.bind, 'public.bind'))}"
        self.prefetcher = Prefetcher(url, self.setup.own_user_agent)
        self._demand = SegmentRequests()
        self._write_limiter = WriteLimiter(self.setup.config.nginx, time.monotonic)

    def update(self, update: messages.Update) -> None:
        """Follow a message of the main process, after the cache has."""
        if usage := update.changed.get("usage"):
            self._write_limiter.update_usage(usage.volume, usage.cache_bytes, self.local.share)
        for order in update.orders:
            if isinstance(order, messages.PurgeOrder):
                self.prefetcher.on_purge(order.purge)
            for folder, requests in order.requests.items() if isinstance(order, messages.Watched) else ():
                self._demand.add(folder, requests, update.sent_at)

    def add_to(self, report: messages.WorkerReport) -> None:
        """Enter what has happened since the last report."""
        report.counts.prefetched, self.prefetcher.fetched = self.prefetcher.fetched, 0
        report.counts.prefetch_errors, self.prefetcher.failed = self.prefetcher.failed, 0
        report.is_volume_full = self._write_limiter.is_volume_full and self.local.share > 0
        report.sent, self.writes.sent = self.writes.sent, []

    async def prewarm(self, target: str, options: PrewarmOptions) -> PrewarmResult:
        """`NodeCache.prewarm`; nginx then fetches a copy, unless its volume is full."""
        result = await self._cache.prewarm(target, options)
        has_media = kind_of(target) is not Kind.PLAYLIST and not (result.problem or result.linked)
        # The start of a stream may find no viewer, and the first one gets it from memory just as soon.
        if has_media and not options.only_lowest and not self._write_limiter.is_volume_full:
            self.prefetcher.in_nginx.pop(target, None)  # it may have been evicted long ago
            await self.prefetcher.prefetch(target)
        return result

    async def prepare(self, request: Request, response: Response) -> tuple[Response | None, Write | None]:
        """What nginx gets; None: no valid response. If there is a `Write`, `on_sent` has to follow."""
        stored = response.stored
        fill = NginxFill.parse(request.headers[CACHE_FILL], request)
        if fill.part == SLICE:
            return await self._prepare_slice(request, response, fill)
        key = with_variant(request.key.target, fill.variant)
        may_be_replaced = response.status in REPLACED_BY_STALE and fill.part != PERSONAL
        if may_be_replaced and await self._may_be_stale(key, is_deleted=bool(stored)):
            # Some versions serve stale objects only if there is no valid response. If this node or the origin
            # refuses the viewer, nginx must not do so, and asks again without its cache.
            return None if response.is_failure else Response(200, dict(ASK_NODE)), None
        if stored and stored.format:
            await self._prefetch_newest(request)
        reason = self._reason(request, fill, response, stored) if stored else "status"
        if stored and isinstance(stored.body, LargeBody):
            if self._has_slices(request, fill, stored):
                await self.main.call(messages.LargeFile(stored.key, large_files.version_tag(stored)))
                fields = {IS_LARGE: "1", "Cache-Status": response.headers["Cache-Status"]}
                return Response(200, ASK_NODE | NO_STORE | fields, stored=stored), None
            reason = reason or "large"  # this process has its slices
        return response, await self._allow_storing(request, response, key, reason)

    def on_sent(self, write: Write, streamed_bytes: int) -> None:
        """A response has ended, complete or not."""
        self.writes.sent.append(write.response_id.serial)
        if (more_bytes := streamed_bytes + HEADER_BYTES - write.size_bytes) > 0:
            self._write_limiter.count_write(more_bytes)

    async def _prepare_slice(
        self, request: Request, response: Response, fill: NginxFill
    ) -> tuple[Response | None, Write | None]:
        stored = response.stored
        variant = large_files.slice_variant(request)
        key = with_variant(request.key.target, variant)
        reason = "status"
        if response.is_failure and await self._may_be_stale(key):
            return None, None
        if stored and (tag := large_files.version_tag(stored)) and not stored.personal:
            has_one_version = await self.main.call(messages.LargeFile(request.key.target, tag))
            if not response.headers.get("ETag", "").startswith('"'):
                response.headers["ETag"] = f'"{tag}"'
            response.stored = replace(stored, tags=(*stored.tags, tag))
            if variant and response.status == 206:
                reason = self._reason(request, fill, Response(200, {}), stored) if has_one_version else _BUSY
        elif stored:
            await self.main.call(messages.LargeFile(request.key.target, ""))
            response = large_files.ask_again(request)
        return response, await self._allow_storing(request, response, key, reason)

    def _has_slices(self, request: Request, fill: NginxFill, stored: StoredResponse) -> bool:
        """Whether nginx can store the slices of a large object."""
        return bool(large_files.version_tag(stored)) and not self._reason(
            request, fill, Response(200, {}), stored
        )

    async def _allow_storing(
        self, request: Request, response: Response, key: str, reason: str
    ) -> Write | None:
        """Let nginx store a response under a key, unless there is a reason against that."""
        stored = response.stored
        size_bytes = len(response.body) + HEADER_BYTES
        now = Now(time.monotonic(), time.time())
        if response.pace:
            response.headers[PACE] = pacing.header(response.pace, now.monotonic - request.received_at)
        is_urgent = request.is_prefetch or request.key.kind is Kind.PLAYLIST
        reason = reason or self._write_limiter.reason_not_stored(size_bytes, urgent=is_urgent)
        if stored and not reason:
            created_at = int(now.unix - stored.age_s(now.monotonic))
            response_id = ResponseId(self._session, next_serial(self.local.number), created_at)
            write = Write(key, size_bytes, response_id, stored.tags, stored.lifetime.stale_if_error_s > 0)
            if not (reason := await self._enter(write, request, stored)):
                response.headers = storable_headers(response, stored, response_id, now)
                return write
        if stored or response.is_failure:  # refusals have counters of their own
            self.counts.not_stored[reason] += 1
        forbid_storing(request, response, reason)
        return None

    async def _enter(self, write: Write, request: Request, stored: StoredResponse) -> str:
        """A worker's side of the `barrier`. Return a reason if nginx must not store the response after all."""
        if not self.writes.add(write):
            return _BUSY
        try:
            await self.main.catch_up()
            reason = self._if_purged(request, stored)
        except TimeoutError:
            reason = _BUSY
        if reason:
            self.on_sent(write, 0)
            return reason
        self.counts.stored += 1
        self.prefetcher.in_nginx.put(write.key, None)
        return ""

    async def _prefetch_newest(self, request: Request) -> None:
        """Let nginx have what several viewers of a playlist will request next, all at once."""
        live = self._cache.live
        target = request.key.target
        if "?" in without_directives(target):  # it may be one viewer's, in a folder that many share
            return
        is_high = partial(self._demand.is_high, now=time.monotonic())
        if "_HLS_part=" in target:
            newest, upcoming = live.newest_parts(target)
            if not is_high(newest or upcoming, every_s=live.reload_s(target)):
                return
            if upcoming:  # the origin holds it, so it arrives with the next playlist
                self.prefetcher.start_fetch(upcoming)
            wanted = [newest] if newest else []
        else:
            last = live.last_segments(target)
            wanted = self.prefetcher.new_of(last) if last and is_high(last[-1]) else []
        await self.prefetcher.prefetch(*(segment for segment in wanted if not live.is_growing(segment)))

    async def _may_be_stale(self, key: str, *, is_deleted: bool = False) -> bool:
        """Whether nginx may have an object, and serve it stale. Without an answer, it may."""
        return await self.main.call(messages.MayBeStale(key, is_deleted)) is not False

    def _reason(self, request: Request, fill: NginxFill, response: Response, stored: StoredResponse) -> str:
        """Why nginx must not store a response, whatever its size; empty if it may."""
        live = self._cache.live
        rules = self.local.rules
        reason = reason_not_storable(response, stored, fill.key, time.monotonic())
        if reason in ("", "key") and fill.services != rules.services_version:
            return "services"  # nginx knows former ones, with which other requests may lead to the same key
        if reason or fill.part == PERSONAL:
            return reason or "personal"
        if not fill.checked and rules.protection.requirement(path_of(fill.key)):
            return "unchecked"  # nginx would serve it without a token, e.g. with an outdated configuration
        restricted = rules.protection.restricted.requirement(path_of(fill.key))
        if restricted and restricted.service.name != fill.restricted_by:
            return "unchecked"
        if live.is_growing(stored.key):
            return "growing"  # nginx would not notice that a range exists by now
        if stored.completeness is Completeness.EARLY:
            return "early"  # the encoder may still be writing it
        if stored.status != 200 and live.expected(request.key):
            return "expected"  # nginx would say for up to a second more that the segment is missing
        return self._if_purged(request, stored)

    def _if_purged(self, request: Request, stored: StoredResponse) -> str:
        return (
            "purged" if self._cache.purges.purged_since(stored.key, stored.tags, request.received_at) else ""
        )
