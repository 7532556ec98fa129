"""Fetches a playlist from the origin at which its stream advances (`edge.decide.origins.playlist_watch`)."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from edge.cache.upstream.bucket import missing_object
from edge.cache.upstream.fetch import DELIVERED, GONE, Failure, Fetch, Source, UpstreamError, UpstreamResponse
from edge.cache.upstream.origin import Origin
from edge.cache.upstream.own_requests import OwnRequests
from edge.cache.upstream.streams import Streams
from edge.decide.origins.moves import StreamFault
from edge.decide.origins.playlist_watch import PlaylistWatch, Role
from edge.http.fields import unmodified_s
from edge.http.keys import MEDIA, CacheKey, wanted_segment, without_directives
from edge.http.response import Completeness
from edge.http.services import ServiceIndex
from edge.playlists.dash import Mpd
from edge.playlists.timeline import timeline_of

_WAIT_MAX_S = 0.5  # for a check; viewers then get what the current origin has
_HEDGE_MIN_S = 0.5  # without an answer; players may have only 1.5 s of buffer at a reload
_HEDGE_LATENCIES = 3  # the same, in usual response times of the origin
_POLL_MIN_S = 0.05
_POLL_MAX_S = 0.25  # a blocking reload notices so soon that another node has moved its stream
_CONFIRM_EVERY_S = 2.0
_FOLLOW_EVERY_S = 1.0  # after a segment of an MPD without a timeline was missing
_FOLLOW_ROUNDS = 15
_CHECKS_MAX = 256  # in flight


class PlaylistFetcher:
    """Asks origins for playlists, and checks the other origins of those that are in trouble."""

    def __init__(self, streams: Streams, services: ServiceIndex) -> None:
        self._streams = streams
        self.own = OwnRequests(streams, services)
        self._services = services
        self._following: dict[str, asyncio.Task[None]] = {}  # by path of an MPD
        self._confirming: dict[PlaylistWatch, asyncio.Task[None]] = {}
        self._checks: dict[PlaylistWatch, asyncio.Task[None]] = {}
        self._checked: dict[PlaylistWatch, asyncio.Event] = {}  # set after the first round

    def fetch(self, origin: Origin, fetch: Fetch) -> Coroutine[None, None, UpstreamResponse]:
        """As `Origin.fetch`, for any object."""
        if self._streams.is_playlist(fetch.key):
            return self._fetch_playlist(origin, fetch)
        if fetch.key.kind in MEDIA and origin.pool.named(fetch.source.origin):
            return (self._fetch_listed if fetch.is_listed else self._fetch_unlisted)(origin, fetch)
        return origin.fetch(fetch, partial(self.own.reopen, origin))

    async def from_peer(
        self, origin: Origin, fetch: Fetch, ask: Callable[[], Awaitable[UpstreamResponse]]
    ) -> UpstreamResponse:
        """The response of another node. One that has no viewers of a stream cannot know which numbers they have."""
        response = await ask()
        if response.playlist and self._streams.is_playlist(fetch.key):
            run = _Run(self._streams, self.own, origin, fetch)
            is_premature = run.watch.is_premature(
                response.origin, timeline_of(response.playlist), run.clock()
            )
            if is_premature and run.choose() != response.origin:
                response.discard()
                raise UpstreamError(Failure.NOT_ALIGNED)
        return response

    def on_fill(self, origin: Origin, fetch: Fetch) -> None:
        """A fill begins, from whichever source. If it is of a playlist in trouble, find out whether its stream is."""
        if not self._streams.is_playlist(fetch.key):
            return
        watch = self._streams.watch(fetch.key, is_individual=fetch.is_individual)
        if watch.served.trouble and watch not in self._confirming and len(self._confirming) < _CHECKS_MAX:
            self._confirming[watch] = asyncio.create_task(self._confirm(origin, watch))

    def hold_s(self, origin: Origin, fetch: Fetch) -> float:
        """For how long another node may delay a playlist whose next segment is due, to check the other origins."""
        if not self._streams.is_playlist(fetch.key) or len(origin.pool.ranked(fetch.source.stream)) < 2:
            return 0.0
        return _WAIT_MAX_S if self._streams.watch(fetch.key).served.is_due(origin.clock()) else 0.0

    async def close(self) -> None:
        """End all checks."""
        tasks = [*self._checks.values(), *self._confirming.values(), *self._following.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, self.own.close(), return_exceptions=True)

    async def _confirm(self, origin: Origin, watch: PlaylistWatch) -> None:
        try:
            await self.own.confirm(origin, watch.served.origin, watch)
            await asyncio.sleep(_CONFIRM_EVERY_S)
        finally:
            del self._confirming[watch]

    async def _fetch_listed(self, origin: Origin, fetch: Fetch) -> UpstreamResponse:
        """Media that a playlist lists. An origin with other numbers may have other media under the same name."""
        response = await origin.fetch(fetch, partial(self.own.reopen, origin))
        is_foreign = response.origin != fetch.source.origin and response.status in DELIVERED
        if not (is_foreign and (target := self._streams.playlist_of(fetch.key))):
            return response
        run = _Run(self._streams, self.own, origin, Fetch(self._services.key_of(target)))
        try:
            if run.watch.served.timeline and not run.watch.is_sound(response.origin):
                await run.check(response.origin)
            if run.watch.has_other_numbers(response.origin):
                raise UpstreamError(Failure.NOT_ALIGNED)
        except BaseException:
            response.discard()
            raise
        return response

    async def _fetch_unlisted(self, origin: Origin, fetch: Fetch) -> UpstreamResponse:
        """Media that no playlist lists. Another origin's copy is kept only for an aligned MPD without a timeline."""
        wanted = fetch.source.origin
        try:
            response = await origin.fetch(fetch, partial(self.own.reopen, origin))
        except UpstreamError:
            self._on_missing_media(origin, fetch)
            raise
        if response.origin != wanted or response.status >= 400:
            self._on_missing_media(origin, fetch)
        if response.origin == wanted or response.status not in DELIVERED:
            return response
        target = self._streams.playlist_of(fetch.key) or fetch.source.stream
        try:
            is_mpd = not fetch.source.stream.endswith(".m3u8")
            mpds = await self.own.mpds(origin, target, wanted, response.origin) if is_mpd else []
        except asyncio.CancelledError:
            response.discard()
            raise
        if len({mpd.available_from for mpd in mpds}) > 1:
            response.discard()
            return replace(missing_object(), origin=wanted)
        has_no_timeline = mpds and mpds[0].end_s is None
        return response if has_no_timeline else replace(response, completeness=Completeness.EARLY)

    def _on_missing_media(self, origin: Origin, fetch: Fetch) -> None:
        """An MPD without a timeline stays the same if its encoder stops. Only missing segments are a reason to look."""
        path = self._services.text_of(fetch.source.stream)
        if not path or path in self._following or len(self._following) >= _CHECKS_MAX:
            return
        key = self._services.key_of(path)
        if key.service is fetch.key.service and self._streams.may_lack_timeline(path):
            self._following[path] = asyncio.create_task(self._follow_mpd(origin, key, fetch.source.origin))

    async def _follow_mpd(self, origin: Origin, key: CacheKey, name: str) -> None:
        """Watch an MPD while its segments are late at an origin. Its players may never request it again."""
        try:
            for _ in range(_FOLLOW_ROUNDS):
                if (newest := await self.own.newest_segment(origin, name, key.path)) is None:
                    break
                run = _Run(self._streams, self.own, origin, Fetch(key))
                await run.check(run.choose(), as_fill=True)
                self._streams.decide(run.watch, run.origins)
                self._start_check(run)
                if newest.is_on_time or name != run.watch.current:
                    break
                await asyncio.sleep(_FOLLOW_EVERY_S)
            await asyncio.sleep(_CONFIRM_EVERY_S)
        finally:
            del self._following[key.path]

    async def _fetch_playlist(self, origin: Origin, fetch: Fetch) -> UpstreamResponse:
        """Ask the chosen origin, and once more if another one has a better playlist."""
        run = _Run(self._streams, self.own, origin, fetch)
        if len(run.origins) < 2:
            return await run.ask(run.choose())
        response = await self._ask_chosen(run)
        is_in_doubt = response.origin != run.watch.current and not run.watch.has_verdict(run.watch.current)
        if is_in_doubt and not run.is_hedged:
            with suppress(TimeoutError):
                async with asyncio.timeout(_WAIT_MAX_S):
                    await run.confirm(run.watch.current)
        self._streams.decide(run.watch, run.origins)
        may_find_better = response.origin == run.watch.current or run.watch.would_confuse(response.origin)
        if may_find_better and run.watch.is_overdue(run.clock()) and not run.is_hedged:
            await self._check_soon(run)
        else:
            self._start_check(run)
        if (better := run.choose()) != response.origin and better not in run.failed:
            with suppress(UpstreamError):
                response, worse = await self._ask_chosen(run), response
                worse.discard()
        if run.would_confuse(response):
            response.discard()
            raise UpstreamError(Failure.NOT_ALIGNED)
        return response

    async def _ask_chosen(self, run: _Run) -> UpstreamResponse:
        """The response of the chosen origin. The choice may change until the deadline of the fill."""
        while True:
            if response := await self._ask_while_chosen(run, run.choose()):
                return response

    async def _ask_while_chosen(self, run: _Run, name: str) -> UpstreamResponse | None:
        """The response; None if the origin holds a blocking reload, and another one is chosen meanwhile."""
        if not run.fetch.key.is_blocking_reload:
            return await (run.ask_with_hedge(name) if run.may_hedge(name) else run.ask(name))
        request = asyncio.create_task(run.ask(name))
        try:
            while True:
                wait_s = min(_POLL_MAX_S, max(_POLL_MIN_S, run.watch.check_in_s(run.clock())))
                if (await asyncio.wait((request,), timeout=wait_s))[0]:
                    return request.result()
                if run.choose() != name:
                    return None
                self._start_check(run)
        finally:
            request.cancel()

    async def _check_soon(self, run: _Run) -> None:
        """Wait for the check that an overdue playlist needs, if that is due in a moment."""
        with suppress(TimeoutError):
            if (wait_s := run.watch.check_in_s(run.clock())) < _WAIT_MAX_S and not run.watch.has_checked:
                await asyncio.sleep(wait_s + 0.001)
            self._start_check(run)
            if checked := self._checked.get(run.watch):
                async with asyncio.timeout(_WAIT_MAX_S):
                    await checked.wait()

    def _start_check(self, run: _Run) -> None:
        watch = run.watch
        if watch in self._checks or len(self._checks) >= _CHECKS_MAX:
            return
        is_due = watch.needs_own_request(watch.current) and watch.check_in_s(run.clock()) <= 0
        if not (names := run.begin_check()) and not is_due:
            return
        self._checked[watch] = asyncio.Event()
        self._checks[watch] = asyncio.create_task(self._check(run, names))

    async def _check(self, run: _Run, names: list[str]) -> None:
        """Ask origins, and decide. Go on while a decision is near, so that it does not wait for viewers' requests."""
        try:
            while True:
                await asyncio.gather(*map(run.check, names), run.confirm(run.watch.current))
                self._streams.decide(run.watch, run.origins)
                self._checked[run.watch].set()
                if not run.watch.is_undecided(run.origins, run.clock()):
                    return
                await asyncio.sleep(max(_POLL_MIN_S, run.watch.check_in_s(run.clock())))
                names = run.begin_check()  # empty if the pause has grown meanwhile, or the timer was early
        finally:
            del self._checks[run.watch], self._checked[run.watch]


class _Run:
    """The requests for one fill of a playlist. Its watch learns from each."""

    def __init__(self, streams: Streams, own: OwnRequests, origin: Origin, fetch: Fetch) -> None:
        self.fetch = fetch
        self.clock = origin.clock
        self.watch = streams.watch(fetch.key)
        self.failed: list[str] = []
        self.is_hedged = False  # its viewers have waited for a silent origin, so they wait for no check
        self._streams = streams
        self._own = own
        self._origin = origin
        self._stream = streams.name_of(fetch.key.path)
        self.origins = streams.origins_of(self._stream, origin.pool)

    def choose(self) -> str:
        name = self.watch.choose(self.origins, self._streams.move_of(self._stream), self.clock())
        return self.watch.current if self._is_shown_unaligned(name) else name

    def begin_check(self) -> list[str]:
        return self.watch.begin_check(self.origins, self._streams.move_of(self._stream), self.clock())

    def would_confuse(self, response: UpstreamResponse) -> bool:
        """Whether viewers could not go on with a response, because its origin lacks the playlist or is not aligned."""
        name = response.origin
        is_foreign = self._is_shown_unaligned(name) and timeline_of(response.playlist).is_live
        return is_foreign or self.watch.would_confuse(name)

    def may_hedge(self, name: str) -> bool:
        """Whether others may stand in before an origin has answered. A viewer's own request may be slow by itself."""
        key = self.fetch.key
        if key.target != key.path or self.fetch.forwarded or self.watch.role is Role.AUXILIARY:
            return False
        served = self.watch.served.timeline
        return served is not None and served.is_live and name == self.watch.current

    async def ask(self, name: str) -> UpstreamResponse:
        """Send the request of the fill to an origin, and to others if that fails."""
        state = self._origin.pool.named(name)
        is_usable = state is not None and self._origin.pool.is_usable(state, self.clock())
        is_mistaken = self.fetch.key.is_blocking_reload and not self._is_near_end()
        # If a backup cannot take over, even a paused origin is asked: it may have recovered.
        others = (other for other in self.origins if other != name)
        has_unaligned_backup = any(self._streams.is_unaligned(self._stream, other) for other in others)
        is_played = (self.watch.is_sound(name) or has_unaligned_backup) and not is_mistaken
        fetch = replace(
            self.fetch, source=Source(self._stream, name, is_exclusive=is_mistaken), is_played=is_played
        )
        is_asked = is_usable or self._origin.kept_origin(fetch) is not None
        try:
            response = await self._origin.fetch(fetch, partial(self._own.reopen, self._origin))
        except UpstreamError:
            await self._on_failure(name, is_asked=is_asked)
            raise
        if response.origin != name:
            await self._on_failure(name, is_asked=is_asked)
        if response.status >= 400 and self._has_directives:
            await self._look_again(response.origin)
        else:
            self._on_response(response)
        return response

    async def ask_with_hedge(self, name: str) -> UpstreamResponse:
        """As `ask`. If a segment is late and the origin is silent, an aligned one that has more answers instead."""
        request = asyncio.create_task(self.ask(name))
        search = asyncio.create_task(self._find_newer(name))
        try:
            await asyncio.wait((request, search), return_when=asyncio.FIRST_COMPLETED)
            if request.done() or not search.result():
                return await request
        finally:
            request.cancel()
            search.cancel()
        self.failed.append(name)
        self.is_hedged = True
        return await self.ask(search.result())

    async def confirm(self, name: str) -> None:
        """See `OwnRequests.confirm`."""
        await self._own.confirm(self._origin, name, self.watch)

    async def check(self, name: str, *, as_fill: bool = False) -> None:
        """Ask one origin for the playlist as it is now. With `as_fill`, that is what viewers have."""
        key = self.fetch.key
        plain = replace(key, target=without_directives(key.target), is_blocking_reload=False)
        fetch = replace(self.fetch, key=plain, fields={}, stale=None)
        # A paused origin may have recovered, and a stream does not leave it on suspicion.
        ask = partial(self._origin.check, fetch, name, even_if_paused=name == self.watch.current)
        try:
            response = await ask()
            if await self._own.reopen(self._origin, fetch, response):
                response = await ask()
        except UpstreamError:
            self.watch.on_problem(name, StreamFault.FAILING, self.clock())
        else:
            response.discard()
            if isinstance(response.playlist, Mpd) and response.playlist.schedules:
                newest = await self._own.newest_segment(self._origin, name, key.path)
                self.watch.on_newest_segment(name, newest, self.clock())
            self._on_response(response)
            if as_fill:
                self._streams.on_filled(key, response)
        if name in (self.watch.current, self.origins[0]):
            await self.confirm(name)

    @property
    def _has_directives(self) -> bool:
        return without_directives(self.fetch.key.target) != self.fetch.key.target

    def _is_shown_unaligned(self, name: str) -> bool:
        """Whether this playlist is new to the node, and another of its stream has other numbers at a backup."""
        is_new = self.watch.served.timeline is None
        return is_new and name != self.watch.current and self._streams.is_unaligned(self._stream, name)

    def _is_near_end(self) -> bool:
        return self.watch.is_near_end(wanted_segment(self.fetch.key.target))

    async def _find_newer(self, name: str) -> str:
        """Give an origin its time. Then return the first other one that has more for viewers; empty if none has."""
        state = self._origin.pool.named(name)
        latency_s = (state and state.latency_s) or 0.0
        late_in_s = self.watch.served.late_at - self.clock()
        await asyncio.sleep(max(_HEDGE_MIN_S, _HEDGE_LATENCIES * latency_s, late_in_s))
        for other in self.origins:
            if other != name:
                await self.check(other)
                if self.watch.has_more(other):
                    return other
        return ""

    async def _on_failure(self, name: str, *, is_asked: bool) -> None:
        self.failed.append(name)
        if is_asked and self._has_directives:
            await self._look_again(name)
        elif is_asked:
            self.watch.on_problem(name, StreamFault.FAILING, self.clock())

    async def _look_again(self, name: str) -> None:
        """A request has failed, perhaps because of its directives. Only one without them tells."""
        if len(self.origins) > 1:
            await self.check(name)

    def _on_response(self, response: UpstreamResponse) -> None:
        is_about_viewer = response.status in (401, 403) and self.fetch.is_individual
        if response.status in (200, 304):
            timeline = timeline_of(response.playlist)
            age_s = max(0.0, (unmodified_s(response.headers) or 0.0) - 1)  # both dates are whole seconds
            self.watch.on_answer(response.origin, timeline, self.clock(), age_s)
            if self.watch.has_other_numbers(response.origin) and self.watch.role is not Role.AUXILIARY:
                self._streams.on_unaligned(self._stream, response.origin)
        elif response.status in GONE and not is_about_viewer:
            self.watch.on_problem(response.origin, StreamFault.GONE, self.clock())
        if self.watch.is_overdue(self.clock()) and response.origin == self.watch.current:
            self._origin.look_up_again(response.origin)
