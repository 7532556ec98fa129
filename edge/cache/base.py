"""What the rest of a node knows of its cache, whether that is in the same process or divided among workers."""

import asyncio
import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from edge.cache.backend import Figures
from edge.cache.counters import CacheCounters
from edge.cache.fill import FillResult
from edge.cache.live import LiveStreams
from edge.cache.purge import Purge
from edge.cache.purge_log import PurgeLog
from edge.cache.tracks import TrackLink
from edge.cache.upstream.fetch import Fetch
from edge.cache.upstream.origin import Origins
from edge.cache.upstream.remedies import Remedies
from edge.cache.upstream.streams import Moved, Streams
from edge.config import MonsoonConfig
from edge.config.services import SCOPE, ServiceTable
from edge.decide.origins.moves import Move
from edge.decide.origins.sightings import Stuck
from edge.decide.origins.stream_checks import StreamCheck


class PrewarmOptions(NamedTuple):
    """How to fetch an object before a viewer requests it."""

    only_lowest: bool = False  # for `PrewarmResult.linked`
    ttl_min_s: float = 0.0  # a copy that expires sooner is revalidated


DEFAULT_PREWARM = PrewarmOptions()


class PrewarmResult(NamedTuple):
    """The result of fetching an object before a viewer requests it."""

    status: int  # 0: the fill failed
    filled_bytes: int = 0  # 0: it was stored already
    reason: str = ""  # why it is not stored; empty if it is
    linked: Sequence[str] = ()  # what a player requests next, if it is a playlist
    ttl_s: float = math.inf  # until it is stale; infinite if it is not worth keeping fresh

    @property
    def problem(self) -> str:
        """Why viewers will not find the object; empty if they will."""
        return self.reason if self.status in (0, 200) else f"status_{self.status}"


class Listeners(NamedTuple):
    """Whom a cache tells what it has noticed. By default, it tells nobody."""

    announce_move: Callable[[str, Move], None] = lambda *_: None  # tells the other nodes
    announce_restart: Callable[[Purge], None] = lambda _: None  # lets them revalidate, too
    # Gets each purge that the cache makes itself, because paths have new content.
    on_new_content: Callable[[Purge], None] = lambda _: None
    # These two tell the other processes of a cache that is divided among workers.
    on_moved: Callable[[str, Moved], None] = lambda *_: None
    on_playlist: Callable[[Fetch, FillResult], None] = lambda *_: None


NO_LISTENERS = Listeners()


class NodeCache(ABC):
    """The origins, live streams and counters of a cache, without its objects.

    Args:
        origins: of all services. Their name, settings, services and clock are those of the cache.
        monsoon: when remedies begin and end.
        wall: seconds since 1970.
        listeners: are told what the cache notices.
    """

    lag_s = 0.0  # of the slowest other process that fills

    def __init__(
        self, origins: Origins, monsoon: MonsoonConfig, wall: Callable[[], float], listeners: Listeners
    ) -> None:
        self.listeners = listeners
        self.origins = origins
        self.services = origins.services
        self._name = origins.client.name
        self._clock = origins.clock
        self.counters = CacheCounters()
        self.purges = PurgeLog()
        self.live = LiveStreams(self._clock, self.services.text_of)
        self.streams = Streams(
            self._clock, wall, self._revalidate, listeners.announce_move, listeners.on_moved
        )
        self.remedies = Remedies(monsoon, self.live, self.streams)

    @abstractmethod
    async def prewarm(self, target: str, options: PrewarmOptions = DEFAULT_PREWARM) -> PrewarmResult:
        """Fill a normal target before a viewer requests it, unless it is fresh."""

    @abstractmethod
    async def check_stream(self, path: str) -> StreamCheck:
        """Ask all origins for the stream with a normal path."""

    @abstractmethod
    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """See `PurgeBackend.purge`."""

    @abstractmethod
    def figures(self) -> Figures:
        """Sizes, for metrics. `counters` has the totals."""

    def stuck_streams(self) -> dict[str, tuple[str, Stuck]]:
        """See `Streams.stuck`."""
        return self.streams.stuck()

    def live_streams(self) -> list[str]:
        """See `Streams.live`."""
        return self.streams.live()

    def add_links(self, links: Mapping[str, TrackLink]) -> None:
        """`Tracks.merge`, in all processes."""
        self.streams.tracks.merge(links)

    def update_services(self, table: ServiceTable) -> None:
        """Use these services from now on, and revalidate what is stored for paths that have changed hands.

        The objects in the scope of a removed service are dropped, because no rule protects them any longer.
        """
        scopes = tuple(f"{service.scope}/" for service in table.services if service.hosts)
        for prefix in self.use_services(table):
            is_removed = prefix.startswith(SCOPE) and not prefix.startswith(scopes)
            self._on_restart(Purge("prefix", prefix, soft=not is_removed))

    def use_services(self, table: ServiceTable) -> list[str]:
        """As `update_services`, but only return the prefixes that have changed hands."""
        self.origins.update(table)
        self.remedies.links.keep_only(self.origins.by_service)
        return self.services.update(table)

    def _revalidate(self, purge: Purge) -> None:
        """Objects of a live stream may have changed under their names. The fill that has shown it ends first."""
        self.live.forget(purge.value)
        asyncio.get_running_loop().call_soon(self._on_restart, purge)

    def _on_restart(self, purge: Purge) -> None:
        self.purge(purge)
        self.listeners.on_new_content(purge)
