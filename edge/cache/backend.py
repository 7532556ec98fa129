"""The interface of what serves cache hits: this process (`embedded`), or nginx in front of it (`edge.nginx.backend`).

`edge.node.backend` chooses one of the two. Nothing else in the node depends on that choice.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from aiohttp import web

from edge.cache.objects import CacheResponse
from edge.cache.purge import Purge
from edge.cache.tiers import Tier
from edge.config.protection import Protection

Handler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]
Personalize = Callable[[web.BaseRequest, str, CacheResponse], Awaitable[CacheResponse]]  # with the raw path
Mark = Callable[[web.StreamResponse], None]  # adds headers that are valid only now


@dataclass(frozen=True, slots=True)
class Figures:
    """What a backend stores and counts. The names are those of metrics, without `edge_` and `_total`."""

    tiers: list[Tier]
    totals: dict[str, float] = field(default_factory=dict)  # since the start
    reasons: dict[str, dict[str, int]] = field(default_factory=dict)  # totals by reason
    gauges: dict[str, float] = field(default_factory=dict)  # current values


class Purges(Protocol):
    """The part that carries out purges."""

    @property
    def recorded(self) -> bool:
        """Whether all purges so far are complete and survive a restart."""

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Start a purge and return how many stored objects it matches, as far as is known.

        Args:
            purge: the paths or tags to purge.
            ident: id of the event that ordered it.
            issued_s: seconds since it was ordered.
        """

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges so far are complete and survive a restart."""


class Backend(Purges, Protocol):
    """Serves cache hits."""

    user_agent: str  # of the requests that the backend makes itself; empty: it makes none
    authorize_path: str  # where the backend asks whether a viewer's token is valid; empty: it does not ask

    @property
    def trouble(self) -> str:
        """Why this node cannot serve viewers; empty if it can."""

    @property
    def jobs(self) -> Mapping[str, Callable[[], Awaitable[None]]]:
        """Background tasks, by name; they run from after `start` until before `close`."""

    async def start(self) -> None:
        """Open files and connections.

        Raises:
            ConfigError: a folder cannot be used.
        """

    async def close(self) -> None:
        """Close files and connections."""

    def update_services(self, protection: Protection) -> None:
        """Select these services, and require these tokens, for viewers' requests from now on."""

    def holds(self, path: str) -> bool:
        """Whether an object is stored under a raw path, fresh or stale."""

    async def warm(self, path: str) -> None:
        """Copy the object with this normal path from the cache of this process to where hits are served."""

    def figures(self) -> Figures:
        """Sizes and counters."""

    def handler(self, handle: Handler) -> Handler:
        """A handler for the public port that calls `handle` with the viewer's address as `request.remote`."""

    def is_cache_fill(self, request: web.BaseRequest) -> bool:
        """Whether a cache in front of this process asks for a response to store."""

    def accepts_gzip(self, request: web.BaseRequest) -> bool:
        """Whether that cache decompresses what it stores for viewers who do not accept gzip."""

    async def answer_cache_fill(
        self, request: web.BaseRequest, path: str, personalize: Personalize, mark: Mark
    ) -> web.StreamResponse:
        """Send the response to a request for which `is_cache_fill` is true.

        Args:
            request: the cache's request.
            path: raw path of the object.
            personalize: adapts a playlist to its viewer; such a response is not stored.
            mark: adds headers that are valid only now, to a response that is not stored for long.
        """

    async def answer_manifest(
        self, request: web.BaseRequest, path: str, body: bytes, headers: Mapping[str, str]
    ) -> web.StreamResponse:
        """Send a steering manifest. A cache in front of this process may store it until `drop_manifests`."""

    def drop_manifests(self, are_outdated: Callable[[], bool]) -> None:
        """Remove stored steering manifests if `are_outdated()`, which is called only if any can be stored."""
