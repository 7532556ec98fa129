"""Overrides: an operator sets the level of a node, a zone or the cluster for a limited time.

If several apply to a node, the most specific one wins.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from edge.model import ConfigError

LEVEL_MAX = 4
SCOPES = ("node", "zone", "cluster")  # the most specific first
_NAME_MAX_BYTES = 63


@dataclass(frozen=True, slots=True)
class Override:
    """A degradation level set by an operator."""

    scope: str  # node, zone or cluster
    name: str  # of the node or zone; empty for the cluster
    level: int | None  # 0 to 4; None: withdrawn
    until_ms: int  # end, milliseconds since 1970
    accepted_by: str = ""  # name of the node that accepted it

    @property
    def target(self) -> str:
        """What the override applies to, e.g. "zone pune"."""
        return f"{self.scope} {self.name}" if self.name else f"the {self.scope}"

    def is_active(self, wall_ms: int) -> bool:
        """Whether it is in effect at `wall_ms`, milliseconds since 1970."""
        return self.level is not None and wall_ms < self.until_ms


def create_override(scope: str, name: str, level: int | None, until_ms: int) -> Override:
    """Return a validated override.

    Raises:
        ConfigError: `scope`, `name` or `level` is invalid.
    """
    if scope not in SCOPES:
        raise ConfigError("scope", f"{scope!r} is not a scope", f"use one of {', '.join(SCOPES)}")
    if scope == "cluster" and name:
        raise ConfigError("name", f"{name!r} is not needed", "leave it out for the scope cluster")
    if scope != "cluster" and not 1 <= len(name.encode()) <= _NAME_MAX_BYTES:
        hint = f"give the name of a {scope}, at most {_NAME_MAX_BYTES} bytes"
        raise ConfigError("name", f"{name!r} is not valid", hint)
    if level is not None and not 0 <= level <= LEVEL_MAX:
        raise ConfigError("level", f"{level} is out of range", f"use 0 to {LEVEL_MAX}")
    return Override(scope, name, level, until_ms)


def active_override(overrides: Iterable[Override], node: str, zone: str, wall_ms: int) -> Override | None:
    """The override in effect for a node at `wall_ms`, milliseconds since 1970."""
    names = {"node": node, "zone": zone, "cluster": ""}
    matching = [
        override
        for override in overrides
        if override.is_active(wall_ms) and names[override.scope] == override.name
    ]
    return min(matching, key=lambda override: SCOPES.index(override.scope), default=None)
