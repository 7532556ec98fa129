"""Asks the owner of an object, then other sources. If one is slow, the next is asked as well.

`edge.decide.origins.placement` says which nodes to ask, and when to ask the origin.
"""

import asyncio
import dataclasses
import math
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from edge.cache.counters import CacheCounters
from edge.cache.purge_log import PurgeLog
from edge.cache.upstream.fetch import DELIVERED, Failure, Fetch, UpstreamError, UpstreamResponse
from edge.cache.upstream.links import OtherWay
from edge.cache.upstream.origin import Origin, Origins
from edge.cache.upstream.peer import Peers, is_stale_copy
from edge.cache.upstream.playlists import PlaylistFetcher
from edge.cache.upstream.remedies import Remedies
from edge.cache.upstream.streams import Streams
from edge.decide.origins.choice import OriginPool
from edge.decide.origins.outages import WINDOW_S
from edge.decide.origins.placement import FillSource, Order
from edge.decide.origins.source_health import ORIGIN, SourceHealth
from edge.http.body import ArrivingBody
from edge.http.keys import without_directives
from edge.http_client import ClientTls

_CONGESTED_PATIENCE_S = 3.0  # so that only a source that is dead leads to a second request

# Gets the target, the names of the caches that the request has passed and of failing sources, and the order.
ChooseSources = Callable[[str, Sequence[str], Collection[str], Order], Iterable[FillSource]]


class Cluster(NamedTuple):
    """The other nodes, as sources."""

    choose: ChooseSources
    # The value of the field that authenticates this node to the one with a name
    header_for: Callable[[str], str]
    tls: ClientTls
    is_remote: Callable[[str], bool] = lambda _: False  # whether the node with a name is in another zone
    is_shielded: bool = False  # whether another zone is the shield
    is_lost: Callable[[str], bool] = lambda _: False  # whether the node with a name is suspect or unreachable


class _Attempt(Struct, eq=False):
    """A request to one source."""

    source: FillSource
    started_at: float
    task: asyncio.Task[UpstreamResponse]
    health: SourceHealth
    pool: OriginPool
    # Done once the source itself waits for this fill. The next one is asked then, but this one may still answer first.
    circular: asyncio.Future[None]
    is_held: bool  # whether the source may delay its response on purpose
    running: bool = True  # until its result was used
    failure: Failure | None = None

    @property
    def is_worse(self) -> bool:
        """Whether the source did not do its part, if one that was asked later has delivered."""
        if self.source.cached_only or self.circular.done():
            return False
        if self.failure is None:
            return self.running
        if self.source.node == ORIGIN and not self.failure.is_unconnected:
            return self.failure.is_servers_fault and self.pool.is_down  # else only this stream may fail
        return self.failure.is_servers_fault

    def give_up(self) -> None:
        """Stop waiting for the source, without a verdict on it."""
        self.running = False
        self.task.cancel()
        self.task.add_done_callback(_discard)


@dataclass(eq=False, repr=False)
class Sources:
    """The origins and other nodes."""

    origins: Origins  # of all services
    counters: CacheCounters
    purges: PurgeLog
    cluster: Cluster | None  # None: only origins are asked
    remedies: Remedies  # learn how fills go, and say whom to ask first
    _: KW_ONLY
    streams: Streams  # say from which origin a live stream comes

    def __post_init__(self) -> None:
        self.playlists = PlaylistFetcher(self.streams, self.origins.services)
        cluster = self.cluster
        self._peers = cluster and Peers(
            self.origins, self.counters, self.purges, cluster.header_for, cluster.tls, is_lost=cluster.is_lost
        )
        self._clock = self.origins.clock
        self._healths: dict[str, SourceHealth] = {}  # by name of the service, as each has its own origins
        self._attempts: dict[str, list[_Attempt]] = {}  # of the fetches in flight, by target

    def forget_removed_services(self) -> None:
        """Call this after `Origins.update`."""
        self._healths = {
            name: health for name, health in self._healths.items() if name in self.origins.by_service
        }

    async def fetch(self, fetch: Fetch) -> UpstreamResponse:
        """The response of the first source that has one.

        Raises:
            UpstreamError: none has until the deadline.
        """
        if (origin := self.origins.by_service.get(fetch.key.service.name)) is None:
            raise UpstreamError(Failure.OTHER_SERVICE)
        self.playlists.on_fill(origin, fetch)
        target = fetch.key.target
        attempts: list[_Attempt] = []
        turn = None
        try:
            turn = await self.remedies.links.wait_for_turn(fetch)
            if not self.cluster:
                return self._follow(fetch, origin, turn, ORIGIN, await self.playlists.fetch(origin, fetch))
            for patience_s in self._ask_next(fetch, origin, attempts):
                if first := await self._first_response(attempts, patience_s):
                    return self._follow(fetch, origin, turn, *first)
            if first := await self._first_response(attempts, math.inf, last=True):
                return self._follow(fetch, origin, turn, *first)
            raise UpstreamError(_failure_of(attempts))
        except BaseException as error:
            self._on_end(fetch, turn, error)
            raise
        finally:
            for attempt in attempts:
                self._attempts[target].remove(attempt)
                attempt.health.on_no_result(attempt.source.node)
                if attempt.running:
                    attempt.give_up()
            if not self._attempts.get(target):
                self._attempts.pop(target, None)

    def _ask_next(self, fetch: Fetch, origin: Origin, attempts: list[_Attempt]) -> Iterator[float]:
        """Ask one more source at each step, and yield for how long to wait for it."""
        assert self._peers
        key = fetch.key
        health = self._health_of(fetch)
        for_peers = fetch
        patience_s = health.patience_s + fetch.node_hold_s
        check_s = self.playlists.hold_s(origin, fetch)  # a second source would send the old version sooner
        if self.remedies.links.is_congested(key.service.name):
            patience_s += _CONGESTED_PATIENCE_S
        is_hedge = False  # whether the next source is asked because the last one is slow
        for source in self._choose(fetch, health):
            if fetch.left_s <= 0 or (attempts and _is_not_yet(attempts)):
                return
            if source.is_extra and not (is_hedge or self._is_cut_off(health) or health.may_hedge()):
                return
            if source.node:
                request = self.playlists.from_peer(
                    origin, fetch, partial(self._peers.fetch, for_peers, source)
                )
            else:
                request = self.playlists.fetch(origin, fetch)
            health.on_request(source.node, self._clock())
            task = asyncio.create_task(request)
            is_held = fetch.node_hold_s > 0
            attempt = _Attempt(source, self._clock(), task, health, origin.pool, asyncio.Future(), is_held)
            attempts.append(attempt)
            self._attempts.setdefault(key.target, []).append(attempt)
            if not source.cached_only:  # the next nodes neither ask this source, nor wait for it
                name = source.node or self.origins.client.name
                for_peers = replace(for_peers, cdn_loop=for_peers.cdn_loop.after(name))
            wait_s = health.shield.patience_s + fetch.shield_hold_s if source.is_shield else patience_s
            yield wait_s + check_s
            if is_hedge := attempt.running and not attempt.circular.done():
                patience_s *= 2  # the origin itself may be slow

    def _choose(self, fetch: Fetch, health: SourceHealth) -> Iterator[FillSource]:
        """The sources in order. While the shield is paused, it is the last one."""
        assert self.cluster
        target = without_directives(fetch.key.target)
        order = self.remedies.order(fetch.key)
        failing = health.failing(self._clock())
        last = []
        for source in self.cluster.choose(target, fetch.cdn_loop.caches, failing, order):
            if source.is_shield and not health.shield.admit(self._clock(), is_held=fetch.shield_hold_s > 0):
                last.append(dataclasses.replace(source, is_extra=True))
            else:
                yield source
        yield from last

    def _follow(
        self, fetch: Fetch, origin: Origin, turn: ExitStack | None, node: str, response: UpstreamResponse
    ) -> UpstreamResponse:
        """Learn from how the response of a source arrives. It keeps the `turn` on the link until then."""
        if isinstance(body := response.body, ArrivingBody):
            body.reading.add_done_callback(
                lambda done: self._on_end(
                    fetch, turn, None if done.cancelled() else done.exception() or response
                )
            )
        else:
            self._on_end(fetch, turn, response)
        self.remedies.links.watch(fetch, response, partial(self._other_way, fetch, origin, node))
        return response

    def _on_end(
        self, fetch: Fetch, turn: ExitStack | None, result: UpstreamResponse | BaseException | None
    ) -> None:
        """End the turn of a fetch on the link, and count its result unless that says nothing about the origin."""
        if turn:
            turn.close()
        if isinstance(result, UpstreamResponse):
            self._record_response(fetch, result)
        elif isinstance(result, UpstreamError) and result.failure.is_servers_fault:
            self._record(fetch, failed=True, is_certain=result.failure.is_unconnected)

    def _record_response(self, fetch: Fetch, response: UpstreamResponse) -> None:
        """Count a response for or against the origin. Other nodes have old live media even while it is down."""
        failed = is_stale_copy(response)
        origin = self.origins.by_service.get(fetch.key.service.name)
        if origin and response.status in DELIVERED and not failed:
            origin.pool.on_delivered(response.origin, fetch.source.stream, fetch.key.path)
        is_old_live_media = fetch.source.origin and (response.age_s or 0.0) > WINDOW_S
        if failed or not is_old_live_media:
            self._record(fetch, failed=failed)

    def _record(self, fetch: Fetch, *, failed: bool, is_certain: bool = False) -> None:
        """Count a fill for outages. A failure that may be due to its URL counts only while no origin works."""
        key = fetch.key
        origin = self.origins.by_service.get(key.service.name)
        if not failed or is_certain or (origin and origin.pool.is_down) or self.streams.is_evidence(fetch):
            self.remedies.outages.on_fill(key.service.name, key.path, fetch.source.stream, failed=failed)

    def _other_way(self, fetch: Fetch, origin: Origin, node: str) -> OtherWay | None:
        """What else could send the object that comes from a source. In the zone, its owner looks after that."""
        if not (self.cluster and self._peers):
            return None
        is_remote = self.cluster.is_remote
        failing = self._health_of(fetch).failing(self._clock())
        if node != ORIGIN:
            return OtherWay(True, origin.fetch) if is_remote(node) and ORIGIN not in failing else None
        sources = self.cluster.choose(fetch.key.target, fetch.cdn_loop.caches, failing, Order.DETOUR)
        remote = next((source for source in sources if is_remote(source.node)), None)
        return OtherWay(False, partial(self._peers.fetch, source=remote)) if remote else None

    def may_fetch_for_peer(self, fetch: Fetch) -> bool:
        """Whether this node reaches the origin. A fetch that waits for a node that waits for this one goes on."""
        if self._is_cut_off(self._health_of(fetch)):
            return False
        *earlier, last = fetch.cdn_loop.caches or [""]
        is_remote = self.cluster is not None and self.cluster.is_remote(last)
        if is_remote and self.remedies.order(fetch.key) is Order.DETOUR:  # this zone needs help itself
            return False
        for attempt in self._attempts.get(fetch.key.target, ()):
            node = attempt.source.node
            # If two nodes wait for each other, both may detect it, and the one with the greater name goes on.
            waits = node in earlier or node == last < self.origins.client.name
            # Another zone asks if the shield has failed it, or if it takes this zone for the shield.
            waits |= is_remote and attempt.source.is_shield
            if node and waits and not attempt.circular.done():
                attempt.circular.set_result(None)
        return True

    def _is_cut_off(self, health: SourceHealth) -> bool:
        """Whether only other nodes can reach the origin."""
        return ORIGIN in health.failing(self._clock())

    def _health_of(self, fetch: Fetch) -> SourceHealth:
        name = fetch.key.service.name
        settings = self.origins.settings
        if name not in self._healths:
            self._healths[name] = SourceHealth(settings.origin_rules, settings.retry_share, self.origins.rng)
        return self._healths[name]

    async def _first_response(
        self, attempts: Sequence[_Attempt], patience_s: float, *, last: bool = False
    ) -> tuple[str, UpstreamResponse] | None:
        """The first source with a response; None if the next is to be asked, as the latest has failed or is slow.

        It is slow after `patience_s`, if the budget allows to ask another one. With `last`, there is no other source.
        Then this waits for all requests, but not for nodes that only wait for this fill.
        """
        timeout_s = None if patience_s == math.inf else patience_s
        while running := [attempt for attempt in attempts if attempt.running]:
            latest = attempts[-1]
            if not last and (not latest.running or latest.circular.done()):
                return None
            events: list[asyncio.Future[Any]] = [
                attempt.circular for attempt in running if not attempt.circular.done()
            ]
            if last and not events:
                return None
            events += [attempt.task for attempt in running]
            done, _ = await asyncio.wait(events, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
            if not done and latest.health.may_hedge():
                return None
            if not done:
                timeout_s = None
            for attempt in running:
                if attempt.task not in done or not attempt.running:  # in flight, or given up
                    continue
                attempt.running = False
                try:
                    response = attempt.task.result()
                except UpstreamError as error:
                    attempt.failure = error.failure
                    if attempt.source.node and error.failure.is_unconnected:
                        attempt.health.on_unreachable(attempt.source.node, self._clock())
                else:
                    has_object = response.status in DELIVERED and not is_stale_copy(response)
                    self._on_response(attempt, attempts, has_object=has_object)
                    return attempt.source.node, response
        return None

    def _on_response(self, attempt: _Attempt, attempts: Sequence[_Attempt], *, has_object: bool) -> None:
        """Compare a source with those that were asked before. Without an object, the URL may have made them fail."""
        now = self._clock()
        health = attempt.health
        worse = [other for other in attempts[: attempts.index(attempt)] if other.is_worse and has_object]
        for other in worse:
            if other.running and other.source.node:
                self.counters.peer_errors[Failure.SLOW.value] += 1
        self._judge_shield(attempt, worse)
        names = {other.source.node for other in worse}
        health.on_answer(attempt.source.node, now - attempt.started_at, names, now)
        if has_object and self.cluster and self._is_cut_off(health) and attempt.source.node:
            self.counters.cut_off_fills += self.cluster.is_remote(attempt.source.node)
        if names and (failing := names & health.failing(now)):  # nobody waits for these any longer
            for other in [
                other for fill in self._attempts.values() for other in fill if other not in attempts
            ]:
                if other.running and other.health is health and other.source.node in failing:
                    other.give_up()

    def _judge_shield(self, attempt: _Attempt, worse: Sequence[_Attempt]) -> None:
        """Count whether the shield has delivered, and pause it if another source has overtaken it."""
        assert self.cluster
        now = self._clock()
        shield = attempt.health.shield
        self.counters.shield_bypasses += self.cluster.is_shielded and attempt.source.node == ORIGIN
        if attempt.source.is_shield:
            self.counters.shield_fills += 1
            shield.on_answer(None if attempt.is_held else now - attempt.started_at)
        elif any(other.running and other.source.is_shield for other in worse):
            shield.on_overtaken(now)


def _is_not_yet(attempts: Sequence[_Attempt]) -> bool:
    """Whether the origin has ended a blocking reload. Other sources would only wait for it again."""
    return any(attempt.failure is Failure.NOT_YET for attempt in attempts)


def _failure_of(attempts: Sequence[_Attempt]) -> Failure:
    """Why all attempts have failed. The origin's failure says more than those of nodes."""
    if any(attempt.running for attempt in attempts):
        return Failure.CIRCULAR
    failures = (
        attempt.failure for attempt in sorted(attempts, key=lambda attempt: attempt.source.node != ORIGIN)
    )
    return next(filter(None, failures), Failure.NOBODY_TO_ASK)


def _discard(task: asyncio.Task[UpstreamResponse]) -> None:
    if not task.cancelled() and task.exception() is None:
        task.result().discard()
