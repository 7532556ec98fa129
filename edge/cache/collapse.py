"""Collapses misses: one fill for all requests that wait, and none directly after a failure.

Each fill is a task. If a viewer disconnects, it continues for the others.

A purge by URL or prefix knows which keys it matches, and so does a purge by tag for stored responses. But the tags of a
new response are known only when its header arrives. Until then a fill can still be joined after a purge by tag;
otherwise every such purge would make all fills go to the origin twice. If the response then has a purged tag, requests
that came after that purge join another fill.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from edge.cache.counters import CacheCounters
from edge.cache.fill import Fill, Filler, FillResult, Outcome, State
from edge.cache.live import LiveStreams
from edge.cache.purge import Purge, matching_keys
from edge.cache.shared_limit import FillClaim, Priority, SharedLimit
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import Failure, Fetch
from edge.cache.upstream.origin import Origins
from edge.cache.versions import Versions
from edge.http.body import ArrivingBody, Body, BrokenBodyError
from edge.http.keys import CacheKey, without_directives
from edge.http.request import has_credentials
from edge.http.response import StoredResponse
from edge.http.variants import fits, variant_key
from edge.playlists.parse import Format
from edge.state.bounded import BoundedDict

TAG_PURGES_MAX = 256  # that one fill remembers; after more, it counts as purged
_JOINS_MAX = 2  # fills that a request joins before it fetches alone
_REMEMBERED_MAX = 4096
_NOT_REMEMBERED = frozenset({Failure.CIRCULAR, Failure.NO_RANGES})
_ABOUT_OBJECT = frozenset({404, 410})


class Step(Enum):
    """What a request does with the outcome of a fill."""

    USE = "use"
    JOIN_AGAIN = "join again"
    FETCH_ALONE = "fetch alone"


class _RecentFailure(NamedTuple):
    until: float  # the fill is not repeated before
    failure: Failure
    cause: Fetch
    is_for_all: bool  # False: the header fields of one viewer may have caused it

    def answers(self, fetch: Fetch, now: float) -> bool:
        """Whether a request gets it in place of a new fill."""
        is_alike = self.is_for_all or self.cause.forwarded == fetch.forwarded
        return now < self.until and is_alike and _applies_to(self.failure, self.cause, fetch)


@dataclass(eq=False, repr=False)
class Fills:
    """All fills in flight. At most one for each key can be joined."""

    filler: Filler  # runs them
    origins: Origins  # their settings, services and clock are those of the cache
    store: TieredStore  # has the stored responses
    counters: CacheCounters
    versions: Versions  # know the newest segments, and their origins
    on_playlist: Callable[[Fetch, FillResult], None]  # gets each playlist that was filled

    def __post_init__(self) -> None:
        self._settings = self.origins.settings
        self._services = self.origins.services
        self._clock = self.origins.clock
        self._live = self.versions.live
        self._tasks: dict[Fill, asyncio.Task[Outcome]] = {}
        self._shared: dict[str, Fill] = {}  # the latest one for each key
        self._limit = SharedLimit(self._settings.fills_max)
        # Blocking reloads take long, and players choose their keys. They must leave room for other fills.
        self._reloads = SharedLimit((self._settings.fills_max + 1) // 2)
        self._purges = 0  # number of the latest one
        self._failures = BoundedDict[str, _RecentFailure](_REMEMBERED_MAX)
        self._personal_until = BoundedDict[tuple[str, bool], float](_REMEMBERED_MAX)  # hit-for-miss
        self._is_closed = False

    def __len__(self) -> int:
        return len(self._tasks)

    def joinable(self, fetch: Fetch) -> Fill | None:
        """The fill in flight that a request can wait for. One for a listed segment needs a copy that is complete."""
        fill = self._shared.get(fetch.key.text)
        if fill is None or not fill.is_joinable or self._is_personal(fetch):
            return None
        running = fill.as_listed(fill.fetch)
        is_early = fetch.is_listed and not running.is_listed
        is_foreign = (
            fetch.is_listed and fetch.source.origin != running.source.origin and running.origin_hold_s > 0
        )
        return None if (is_early or is_foreign) and fill.state is not State.HOLDING else fill

    async def outcome(self, fetch: Fetch, stale: StoredResponse | None) -> Outcome:
        """Join or start fills until one has an outcome that is right for a request. Its body may still be arriving."""
        purges = self._purges
        step = Step.JOIN_AGAIN
        joins = 0
        while True:
            is_alone = step is Step.FETCH_ALONE or joins == _JOINS_MAX
            fill = self.start(fetch, stale, is_alone=is_alone)
            if isinstance(fill, Failure):
                return fill
            await fill.answered.wait()
            outcome = await _outcome_of(fill, fetch.needed)
            step = Step.USE if is_alone else next_step(fetch, fill, outcome, purges, is_first=joins == 0)
            if step is Step.USE:
                return outcome
            stale = self.store.peek(fetch.key.text)  # it may have been purged in the meantime
            joins += 1

    async def body_alone(self, fetch: Fetch) -> Body:
        """The body of an object without a length, from a fill that nobody else can join.

        Raises:
            BrokenBodyError: there is none.
        """
        fill = self.start(replace(fetch, needed=0), None, is_alone=True)
        if isinstance(fill, Fill):
            await fill.answered.wait()
            outcome = await _outcome_of(fill, 0)
            if isinstance(outcome, FillResult) and isinstance(outcome.response.body, Body):
                return outcome.response.body
        raise BrokenBodyError(f"{fetch.key.path} cannot be fetched again")

    def start(self, fetch: Fetch, stale: StoredResponse | None, *, is_alone: bool = False) -> Fill | Failure:
        """Join the fill in flight, or start one; a failure if the last one failed a moment ago, or none is allowed."""
        key = fetch.key
        priority = priority_of(fetch, self._live)
        if not is_alone and (fill := self.joinable(fetch)):
            fill.claim.raise_to(priority)
            if fetch.is_listed and fill.state is State.HOLDING and not fill.as_listed(fill.fetch).is_listed:
                fill.on_listed(fetch)
            return fill
        recent = self._failures.get(key.text)
        if recent and recent.answers(fetch, self._clock()):
            return recent.failure
        claim = FillClaim(key.service.name, priority)
        limits = (self._limit, self._reloads) if key.is_blocking_reload else (self._limit,)
        if self._is_closed or not all(limit.has_space(claim) for limit in limits):
            failure = Failure.CLOSING if self._is_closed else Failure.TOO_MANY_FILLS
            self.counters.fill_errors[failure.value] += 1
            return failure
        # A 304 would confirm the wrong variant.
        stale = stale if stale and fits(stale, fetch.forwarded) else None
        fill = Fill(fetch, stale, claim, is_shared=not (is_alone or self._is_personal(fetch)))
        if fill.is_shared:
            self._shared[key.text] = fill
        self.counters.fills += 1
        for limit in limits:
            limit.count(fill, claim)
        self._tasks[fill] = asyncio.create_task(self.filler.run(fill))
        self._tasks[fill].add_done_callback(partial(self._on_end, fill, self._clock()))
        return fill

    def may_prefetch(self, fetch: Fetch) -> bool:
        """Whether the service of a request has room for a fill that nobody waits for."""
        return self._limit.has_space(FillClaim(fetch.key.service.name, Priority.PREFETCH))

    def learn(self, key: CacheKey, playlist: StoredResponse) -> None:
        """Take over a playlist that another process has filled."""
        self.filler.learn(key, playlist)

    def purge(self, purge: Purge, matched: Mapping[str, object]) -> None:
        """Make sure that new requests get neither failures nor responses from before a purge.

        `matched` has the keys of the purged stored responses. There may be many, so this only looks keys up.
        """
        self._purges += 1
        self.filler.large.purge(purge)
        for key in _keys_hit(self._failures, purge, matched):
            del self._failures[key]
        hit = set(_keys_hit([fill.fetch.key.text for fill in self._tasks], purge, matched))
        for fill in self._tasks:
            fill.is_purged |= fill.fetch.key.text in hit or len(fill.purged_tags) >= TAG_PURGES_MAX
            if purge.what == "tag" and not fill.is_purged:
                fill.purged_tags.setdefault(purge.value, self._purges)

    async def close(self) -> None:
        """Cancel all fills. Waiting requests get a 503."""
        self._is_closed = True
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        self.filler.large.purge(Purge("prefix", "/"))
        await asyncio.gather(*tasks, return_exceptions=True)

    def _on_end(self, fill: Fill, started_at: float, task: asyncio.Task[Outcome]) -> None:
        """Give the outcome to the requests that wait, count it, and remember what later requests need to know."""
        fetch = fill.fetch
        key = fill.fetch.key
        now = self._clock()
        del self._tasks[fill]
        self._limit.release(fill)
        self._reloads.release(fill)
        if self._shared.get(key.text) is fill:
            del self._shared[key.text]
        fill.answered.set()
        if not task.cancelled() and (bug := task.exception()):
            fill.ended.set_exception(bug)
            return
        outcome = Failure.CLOSING if task.cancelled() else task.result()
        fill.ended.set_result(outcome)
        service = self._services.counters_of(key.service)
        service.fills += 1
        if isinstance(outcome, FillResult) and outcome.response.playlist:
            self.on_playlist(fetch, outcome)
        ending = "failed" if isinstance(outcome, Failure) else fill.source
        self.counters.fill_s[ending].observe(now - started_at)
        if isinstance(outcome, Failure):
            self.counters.fill_errors[outcome.value] += 1
            service.fill_errors += 1
            service.origin_errors += outcome.is_servers_fault
            # A prefetch may have failed only because it had to wait for the fills of viewers.
            is_for_all = fill.is_shared and fill.claim.priority is not Priority.PREFETCH
            if is_for_all and fill.is_current and outcome not in _NOT_REMEMBERED:
                self._remember_failure(fetch, outcome, started_at)
        elif not outcome.response.personal:
            if self._personal_until:
                self._personal_until.pop(_personal_key(fetch), None)
            if outcome.response.format is Format.PATCH and not fetch.cdn_loop.from_peer:
                self._refresh_mpd(fetch)
        elif fill.is_current:
            self._personal_until.put(_personal_key(fetch), now + self._settings.hit_for_miss_s)

    def _remember_failure(self, fetch: Fetch, failure: Failure, started_at: float) -> None:
        """It counts for other viewers, too, if it follows one with other header fields."""
        before = self._failures.get(fetch.key.text)
        is_second = (
            before is not None and started_at < before.until and before.cause.forwarded != fetch.forwarded
        )
        until = self._clock() + self._settings.failure_memory_s
        self._failures.put(
            fetch.key.text, _RecentFailure(until, failure, fetch, is_second or not failure.is_status)
        )

    def _is_personal(self, fetch: Fetch) -> bool:
        """Hit-for-miss: whether the last response for this key could not be shared. Then requests are not collapsed."""
        return (
            bool(self._personal_until) and self._personal_until.get(_personal_key(fetch), 0) > self._clock()
        )

    def _refresh_mpd(self, patch: Fetch) -> None:
        """Fill the MPD that a patch is for. Its players no longer do, but it tells whether the stream advances."""
        if target := self.versions.streams.playlist_of(patch.key):
            key = self._services.key_of(target)
            stored = self.store.peek(key.text)
            if key.service is patch.key.service and not (stored and stored.ttl_s(self._clock()) > 0):
                self.start(self.versions.describe(Fetch(key, patch.forwarded)), stored)


def priority_of(fetch: Fetch, live: LiveStreams) -> Priority:
    """The priority of a request. Media that no live playlist leads to counts as a recording."""
    if fetch.is_prefetch:
        return Priority.PREFETCH
    return Priority.LIVE if fetch.expected or live.is_live(fetch.key) else Priority.RECORDING


def next_step(fetch: Fetch, fill: Fill, outcome: Outcome, purges: int, *, is_first: bool) -> Step:
    """What a request does with the outcome of a fill. `purges` is the number of purges before the request came."""
    if fill.purged_tags and any(fill.purged_tags.get(tag, purges + 1) <= purges for tag in fill.tags):
        return Step.JOIN_AGAIN
    if outcome is Failure.CIRCULAR and is_first and not fetch.cdn_loop.from_peer:
        return Step.JOIN_AGAIN  # this fill and another node waited for each other; the other one has gone on
    if fill.fetch is fetch:
        return Step.USE
    if not _applies_to(outcome, fill.fetch, fetch):
        return Step.JOIN_AGAIN
    if isinstance(outcome, Failure):
        is_of_other_viewer = outcome.is_status and fill.fetch.forwarded != fetch.forwarded
        return Step.JOIN_AGAIN if is_of_other_viewer and is_first else Step.USE
    response = outcome.response
    if response.is_shorter_than(fetch.size_min) and (is_first or fill.fetch.size_min < fetch.size_min):
        return Step.JOIN_AGAIN  # the file may have grown since that fill began
    # If the response is another variant, the caller looks up the right one, whose fill can be shared again.
    is_usable = fits(response, fetch.forwarded) or variant_key(fetch.key, response, fetch.forwarded)
    return Step.USE if is_usable and not response.personal else Step.FETCH_ALONE


def _applies_to(outcome: Outcome, cause: Fetch, other: Fetch) -> bool:
    """Whether the outcome of a fill is also right for another request.

    The origin may have refused because of the CDN-Loop field of the request that caused the fill. And a request that
    has passed fewer caches may ask more sources.
    """
    is_shared = cause.cdn_loop.client in ("", other.cdn_loop.client)
    if isinstance(outcome, FillResult):
        return is_shared or outcome.origin_status < 400 or outcome.origin_status in _ABOUT_OBJECT
    if cause.is_prefetch and outcome is Failure.THIN_LINK:
        return False
    return is_shared and len(cause.cdn_loop.caches) <= len(other.cdn_loop.caches)


async def _outcome_of(fill: Fill, needed_bytes: float) -> Outcome:
    """The outcome of a fill that has been answered. A body without a size must first have `needed_bytes`."""
    if fill.ended.done():
        return fill.ended.result()
    if fill.streamed and isinstance(body := fill.streamed.response.body, ArrivingBody):
        if body.size is None:
            await body.wait_until(lambda: body.received_bytes >= needed_bytes or not body.is_shared)
        if body.is_incomplete:
            return fill.streamed
    return await asyncio.shield(fill.ended)


def _personal_key(fetch: Fetch) -> tuple[str, bool]:
    """Viewers with credentials must not end the collapsing for those without."""
    return without_directives(fetch.key.text), has_credentials(fetch.forwarded)


def _keys_hit(keys: Iterable[str], purge: Purge, matched: Mapping[str, object]) -> list[str]:
    """The keys that `purge` matches for certain: by themselves, or because a stored response was purged."""
    return [key for key in keys if key in matched] if purge.what == "tag" else matching_keys(purge, keys)
