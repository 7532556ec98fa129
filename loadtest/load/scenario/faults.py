"""Faults of a scenario, each of which begins at a time."""

from typing import Annotated

from msgspec import Meta

from edge.demo.match.events import Dated, Note, Share, Span

Zones = Annotated[tuple[str, ...], Meta(min_length=1, max_length=64)]
Level = Annotated[int, Meta(ge=0, le=4)]


class Partition(Dated, frozen=True, tag="cut"):
    """A network partition: these zones reach only each other for `for_s`."""

    for_s: Span
    zones: Zones
    origin: bool = False  # whether the origin is on their side
    note: Note = ""


class IspLoss(Dated, frozen=True, tag="isp-loss"):
    """A share of the datagrams is lost, by provider, or by city for those in `zones`."""

    for_s: Span
    losses: dict[str, Share] = {}  # noqa: RUF012  (msgspec copies it)
    rise_s: Span = 60
    zones: dict[str, Share] = {}  # noqa: RUF012  (msgspec copies it)
    note: Note = ""


class NodeKill(Dated, frozen=True, tag="node-kill"):
    """`share` of a zone's nodes, at least one, die at once and come back after `for_s`."""

    for_s: Span
    zone: str
    share: Share = 0.0
    note: Note = ""


class OriginOutage(Dated, frozen=True, tag="origin-outage"):
    """No origin answers."""

    for_s: Span
    note: Note = ""


class RollingUpdate(Dated, frozen=True, tag="rolling-update"):
    """Every node drains, ends, and starts again with a new address and an empty cache, `at_once` at a time."""

    drain_s: Span = 8
    away_s: Span = 12
    at_once: Annotated[int, Meta(ge=1, le=1000)] = 1
    note: Note = ""


class PurgeStorm(Dated, frozen=True, tag="purge-storm"):
    """`per_s` purges a second of all live objects, sent to a node in `zone`; one purge if `for_s` is 1."""

    for_s: Span
    zone: str
    per_s: Annotated[float, Meta(gt=0, le=1000)] = 1
    note: Note = ""


class Override(Dated, frozen=True, tag="override"):
    """An operator sets the degradation level of the cluster for `for_s`, at a node in `zone`."""

    for_s: Span
    zone: str
    level: Level
    note: Note = ""


Fault = Partition | IspLoss | NodeKill | OriginOutage | RollingUpdate | PurgeStorm | Override
