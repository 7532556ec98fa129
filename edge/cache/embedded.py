"""The embedded backend: viewers connect to this process, and its own cache serves the hits."""

from collections.abc import Awaitable, Callable, Mapping

from aiohttp import web

from edge.cache.backend import Figures, Handler, Mark, Personalize
from edge.cache.cache import EdgeCache
from edge.cache.purge import Purge
from edge.config.protection import Protection


class EmbeddedBackend:
    """A `Backend` with nothing in front of the cache.

    Args:
        cache: stores the objects.
    """

    user_agent = ""
    authorize_path = ""
    trouble = ""

    def __init__(self, cache: EdgeCache) -> None:
        self._cache = cache
        self.jobs: dict[str, Callable[[], Awaitable[None]]] = {}

    @property
    def recorded(self) -> bool:
        """Whether all purges so far survive a restart."""
        return self._cache.recorded

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Purge the cache."""
        return self._cache.purge(purge, ident, issued_s)

    def when_recorded(self, told: Callable[[], None]) -> None:
        """Call `told` once all purges so far survive a restart."""
        self._cache.when_recorded(told)

    async def start(self) -> None:
        """Open the cache."""
        await self._cache.start()

    async def close(self) -> None:
        """Close the cache."""
        await self._cache.close()

    def update_services(self, _protection: Protection) -> None:
        """Do nothing: the public port selects the service of each request."""

    def holds(self, path: str) -> bool:
        """Whether an object is stored under a raw path."""
        return self._cache.holds(path)

    async def warm(self, path: str) -> None:
        """Do nothing: what the cache stores is already where hits are served."""

    def figures(self) -> Figures:
        """Sizes of the cache."""
        return self._cache.figures()

    def handler(self, handle: Handler) -> Handler:
        """`handle` itself: viewers connect to this process."""
        return handle

    def is_cache_fill(self, _request: web.BaseRequest) -> bool:
        """Never: all requests are from viewers or other nodes."""
        return False

    def accepts_gzip(self, _request: web.BaseRequest) -> bool:
        """Never: there is no cache in front."""
        return False

    async def answer_cache_fill(
        self, request: web.BaseRequest, path: str, personalize: Personalize, mark: Mark
    ) -> web.StreamResponse:
        """Not called, as `is_cache_fill` is always false."""
        raise NotImplementedError

    async def answer_manifest(
        self, _request: web.BaseRequest, _path: str, body: bytes, headers: Mapping[str, str]
    ) -> web.StreamResponse:
        """Send a steering manifest."""
        return web.Response(body=body, headers=headers)

    def drop_manifests(self, are_outdated: Callable[[], bool]) -> None:
        """Do nothing: no manifest is stored."""
