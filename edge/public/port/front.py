"""The interface of a cache in front of this process, which serves the hits. `edge.nginx` implements it."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import NamedTuple, Protocol

from edge.cache.backend import Backend
from edge.cache.purge import Purge
from edge.config.protection import Protection
from edge.decide.overload.judge import Strain
from edge.http.request import Request
from edge.http.response import Response
from edge.public.gate import GateSnapshot, Question
from edge.public.viewers.health import Survey
from edge.state.viewers.counts import Sampling, Selection, ViewerCounts
from edge.state.viewers.token_use import Addresses, KeySessions


class Decider(Protocol):
    """What the main process decides for worker processes. `PublicServer` implements it."""

    def snapshot(self) -> GateSnapshot:
        """The condition of the node, for their gates."""

    async def ask(self, request: Request, questions: Sequence[Question]) -> Response | None:
        """The response to the questions of a gate."""


class Forwarding(NamedTuple):
    """What the cache in front says of a request."""

    address: str  # from which it has received it
    is_fill: bool  # it may store the response, and counts the request itself
    is_prefetch: bool  # this process has sent it
    shard: int | None = None  # see `Request`


class FrontCache(Backend, Protocol):
    """A cache in front. As a `Backend`, it includes the caches that fill its misses."""

    @property
    def trouble(self) -> str:
        """Why this node cannot serve viewers; empty if it can."""

    @property
    def outdated_rules(self) -> str:
        """Which of its rules are outdated, and what to do; empty if none are."""

    @property
    def jobs(self) -> Mapping[str, Callable[[], Awaitable[None]]]:
        """Background tasks, by name; they run from after `start` until before `close`."""

    def open(self) -> None:
        """This process has begun all purges that it missed: take requests."""

    def vouch(self) -> None:
        """This process has joined its cluster: accept tokens, and serve what is stored."""

    def stop_vouching(self) -> None:
        """This process will learn of no further purge or revocation: serve nothing that is stored."""

    def identify(self, fields: Mapping[str, str]) -> Forwarding:
        """Read the headers that it adds to requests."""

    def strain(self) -> Strain:
        """How near it, and the processes that work for it, are to their limits."""

    def prepare(self, request: Request, response: Response) -> Response:
        """A response of the main process, with headers that say whether and for how long it may be stored."""

    async def finish(self, within_s: float) -> None:
        """Take no more misses, and let those in flight end for some time."""

    async def token_addresses(self, token_ids: Collection[str]) -> list[Addresses]:
        """`TokenUse.addresses` of each process that counts its requests."""

    async def key_sessions(self) -> list[KeySessions] | None:
        """`TokenUse.sessions` of each process that counts its requests; None if one gives no answer."""

    async def count_viewers(self, selection: Selection, sampling: Sampling) -> list[ViewerCounts]:
        """`HealthMeter.count` of each process that counts its viewers."""

    def surveys(self) -> list[Survey]:
        """The latest survey of each process that counts its viewers."""

    def update_services(self, protection: Protection) -> None:
        """Select these services, and require these tokens, for viewers' requests from now on."""

    def drop_routes(self) -> None:
        """Remove what it has stored about the nodes of viewers: steering manifests and redirects."""

    def on_new_content(self, purge: Purge) -> None:
        """See `Listeners.on_new_content`."""

    def end_leases(self) -> None:
        """Give no decision to further viewers that was made before now."""
