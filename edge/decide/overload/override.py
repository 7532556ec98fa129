"""Overrides: an operator sets the degradation level of a node, a zone or the cluster for a limited time.

An override is stored as a durable event of kind OVERRIDE. The key names its target: `monsoon/cluster`,
`monsoon/zone/pune` or `monsoon/node/edge-3`. The body holds the level and the end: an event may not expire before the
one that it replaces, so its own lifetime can be longer. If several overrides apply to a node, the most specific one
wins.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from edge.model import ConfigError, Count, Durable, EventKind

KEY_PREFIX = "monsoon/"
LEVEL_MAX = 4
SCOPES = ("node", "zone", "cluster")  # the most specific first
_NAME_MAX_BYTES = 63


class _Body(Struct, frozen=True):
    level: Annotated[int, Meta(ge=0, le=LEVEL_MAX)] | None  # None: withdrawn
    until_ms: Count  # since 1970


@dataclass(frozen=True, slots=True)
class Override:
    """A degradation level set by an operator."""

    scope: str  # node, zone or cluster
    name: str  # of the node or zone; empty for the cluster
    level: int | None  # 0 to 4; None: withdrawn
    until_ms: int  # end, milliseconds since 1970
    accepted_by: str = ""  # name of the node that accepted it

    @property
    def key(self) -> str:
        """Key of its durable event."""
        return f"{KEY_PREFIX}{self.scope}/{self.name}" if self.name else f"{KEY_PREFIX}{self.scope}"

    @property
    def body(self) -> str:
        """Body of its durable event."""
        return msgspec.json.encode(_Body(self.level, self.until_ms)).decode()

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


def parse_override(event: Durable) -> Override | None:
    """The override in a durable event; None if it holds none, or one that this version cannot read."""
    if event.kind is not EventKind.OVERRIDE or not event.key.startswith(KEY_PREFIX):
        return None
    scope, _, name = event.key.removeprefix(KEY_PREFIX).partition("/")
    try:
        body = msgspec.json.decode(event.body, type=_Body)
        valid = create_override(scope, name, body.level, body.until_ms)
    except msgspec.DecodeError, ConfigError:
        return None
    return Override(valid.scope, valid.name, valid.level, valid.until_ms, event.origin)


def active_override(overrides: Iterable[Override], node: str, zone: str, wall_ms: int) -> Override | None:
    """The override in effect for a node at `wall_ms`, milliseconds since 1970."""
    names = {"node": node, "zone": zone, "cluster": ""}
    matching = [
        override
        for override in overrides
        if override.is_active(wall_ms) and names[override.scope] == override.name
    ]
    return min(matching, key=lambda override: SCOPES.index(override.scope), default=None)
