"""Lets tracing observe the phases of a request, without being a part of them."""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING

from edge.config import Config
from edge.decide.routing.query import RouteAnswer
from edge.http.keys import CacheKey
from edge.http.request import Request
from edge.http.response import Response

if TYPE_CHECKING:
    from aiohttp import TraceConfig

_UNOBSERVED = nullcontext(lambda _: None)


class Observer:
    """Observes nothing. A phase runs inside the context of its method, and passes its result to the context's value."""

    @classmethod
    def create(cls, _config: Config) -> Observer:
        """One of the same kind for a worker process."""
        return cls()

    def request(self, _request: Request) -> AbstractContextManager[Callable[[Response], None]]:
        """A request to the public port, until its response is ready to be sent."""
        return _UNOBSERVED

    def lookup(self) -> AbstractContextManager[Callable[[Response], None]]:
        """The lookup in the cache, with the wait for a fill."""
        return _UNOBSERVED

    def fill(self, _key: CacheKey) -> AbstractContextManager[Callable[[str], None]]:
        """A fill, until its last byte. It has a result only if it fails: the reason."""
        return _UNOBSERVED

    def route(self, _zone: str) -> AbstractContextManager[Callable[[RouteAnswer | None], None]]:
        """The choice of a node for a viewer in a zone."""
        return _UNOBSERVED

    def client_traces(self) -> list[TraceConfig]:
        """Callbacks for each request to an origin or another node."""
        return []

    def take_counts(self) -> dict[str, int]:
        """In a worker process: the spans since the last call, by outcome."""
        return {}

    def add_count(self, outcome: str, count: int) -> None:
        """In the main process: count spans of a worker."""

    async def close(self) -> None:
        """Send what is left."""


NO_OBSERVER = Observer()
