"""What a node needs of its caches. With nginx in front, that backend includes the caches of the workers."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from edge.cache.purge import Purge
from edge.cache.tiers import TierSize


@dataclass(frozen=True, slots=True)
class Figures:
    """What a backend stores and counts. The names are those of metrics, without `edge_` and `_total`."""

    tiers: list[TierSize]
    totals: dict[str, float] = field(default_factory=dict)  # since the start
    reasons: dict[str, dict[str, int]] = field(default_factory=dict)  # totals by reason
    gauges: dict[str, float] = field(default_factory=dict)  # current values
    in_flight_bytes: int = 0
    in_flight_max_bytes: int = 0


class PurgeBackend(Protocol):
    """The part that carries out purges."""

    @property
    def backlog(self) -> int:
        """Number of purges that are started, but wait for the disk."""

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Start a purge and return how many stored objects it matches, as far as is known.

        `ident` is the id of its order, which was issued `issued_s` ago.
        """

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges so far are complete and survive a restart."""


class Backend(PurgeBackend, Protocol):
    """All caches of a node: `EdgeCache`, or a `FrontCache`."""

    @property
    def has_earlier_objects(self) -> bool:
        """Whether it had objects of an earlier process when it was started."""

    async def start(self) -> None:
        """Open files and connections.

        Raises:
            ConfigError: a folder cannot be used.
        """

    async def close(self) -> None:
        """Close files and connections."""

    def holds(self, target: str) -> bool:
        """Whether an object is stored for a raw path and query, fresh or stale."""

    def figures(self) -> Figures:
        """Sizes and counters."""
