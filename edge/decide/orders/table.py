"""The table of orders: how each type is written as a durable event, and what becomes of that event.

An order is something that all nodes must do, such as draining an origin. A durable event carries it: a key and a body
that gossip spreads and each node stores. The newest event of a key wins.

Keys and bodies are stored and sent to nodes of other versions, so they may only gain optional fields.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Annotated, Any, NamedTuple

import msgspec
from msgspec import Meta, Struct

from edge.config.origins import PRIORITY_MAX, WEIGHT_MAX, OriginServer
from edge.decide.orders import schedule
from edge.decide.orders.cdn_changes import CdnChange
from edge.decide.orders.origin_changes import Action, OriginChange, parse_url
from edge.decide.orders.schedule import ScheduledEvent, create_announcement, validate_event
from edge.decide.origins.moves import MOVE_TTL_S, Move, OriginChoice, StreamMove
from edge.decide.overload.common_link import LearnedLimit
from edge.decide.overload.override import LEVEL_MAX, Override, create_override
from edge.decide.routing.reroutes import REROUTE_TTL_S, Reroute
from edge.gossip import forgotten
from edge.model import ConfigError, Count, Durable, EventKind
from edge.wire import key_commands

TTL_MAX_S = 7 * 86_400
_IN_ZONE = "?zone="


class RenewedBy(Enum):
    """Who creates an order again before it expires."""

    NOBODY = auto()
    AUTHOR = auto()
    """The nodes that have decided it, while they see its cause."""
    CLUSTER = auto()
    """The live member whose name sorts first, while the order has an effect."""


class Text(NamedTuple):
    """An order whose body is plain text."""

    name: str  # the key without its prefix
    body: str


@dataclass(frozen=True, slots=True, eq=False)
class OrderType[Order]:
    """One row of the table."""

    kind: EventKind
    prefix: str  # of the key; the rest of the key is the order's name
    body: type  # what the JSON in the body holds; `str`: the body is plain text
    from_parts: Callable[[str, Any, str], Order]  # name, body, and the node that has accepted it
    to_parts: Callable[[Order], tuple[str, object]]  # name and body
    ttl_s: int = TTL_MAX_S  # unless the order brings its own lifetime
    renewal: RenewedBy = RenewedBy.NOBODY
    is_stored: bool = True  # in `state.db`
    in_kubernetes: bool = False  # whether it is also saved in the ConfigMap, which many people can read

    def holds(self, event: Durable) -> bool:
        """Whether an event has the kind and the prefix of this type."""
        return event.kind is self.kind and event.key.startswith(self.prefix)

    def write(self, order: Order) -> tuple[str, str]:
        """Key and body of the event for an order."""
        name, body = self.to_parts(order)
        return self.prefix + name, body if isinstance(body, str) else msgspec.json.encode(body).decode()

    def key_of(self, order: Order) -> str:
        """Key of the event for an order."""
        return self.write(order)[0]

    def read(self, event: Durable) -> Order | None:
        """The order in an event; None if it is of another type, or this version cannot read it."""
        return self.parse(event.key, event.body, event.origin) if event.kind is self.kind else None

    def parse(self, key: str, text: str, accepted_by: str = "") -> Order | None:
        """As `read`, from the key and the body of an event."""
        if not key.startswith(self.prefix):
            return None
        try:
            body = text if self.body is str else msgspec.json.decode(text, type=self.body)
            return self.from_parts(key.removeprefix(self.prefix), body, accepted_by)
        except msgspec.DecodeError, ConfigError:
            return None

    def read_all(self, events: Iterable[Durable]) -> list[Order]:
        """The orders of this type among some events."""
        return [order for event in events if (order := self.read(event)) is not None]


class _OverrideBody(Struct, frozen=True):
    level: Annotated[int, Meta(ge=0, le=LEVEL_MAX)] | None  # None: withdrawn
    # Since 1970. The event may live longer, because it must not expire before the one that it replaces.
    until_ms: Count


class _OriginBody(Struct, frozen=True):
    action: Action
    priority: Annotated[int, Meta(ge=1, le=PRIORITY_MAX)] = 1
    weight: Annotated[int, Meta(ge=1, le=WEIGHT_MAX)] = 1


class _CdnBody(Struct, frozen=True):
    action: Action
    settings: dict[str, Any] = {}


class _AnnouncementBody(Struct, frozen=True):
    at_ms: Count | None  # since 1970; None: withdrawn


class _EventBody(_AnnouncementBody, frozen=True, omit_defaults=True):
    peak: Count = 0
    growth: Count = 0
    for_s: Annotated[int, Meta(ge=1, le=schedule.DURATION_MAX_S)] = schedule.DURATION_DEFAULT_S
    paths: list[str] = []
    zones: dict[str, float] = {}


def _read_override(name: str, body: _OverrideBody, accepted_by: str) -> Override:
    """The name is `cluster`, `zone/pune` or `node/edge-3`."""
    scope, _, target = name.partition("/")
    return replace(create_override(scope, target, body.level, body.until_ms), accepted_by=accepted_by)


def _write_override(override: Override) -> tuple[str, _OverrideBody]:
    name = f"{override.scope}/{override.name}" if override.name else override.scope
    return name, _OverrideBody(override.level, override.until_ms)


def _read_origin(name: str, body: _OriginBody, accepted_by: str) -> OriginChange:
    """The name is service and origin, such as `live/http://b:8080`. The service is empty for section `cache`."""
    service, _, url = name.partition("/")
    if parse_url(url) != url:
        raise ConfigError("url", f"{url!r} is not in its normal form", "leave out the last slash")
    return OriginChange(service, OriginServer(url, body.priority, body.weight), body.action, accepted_by)


def _write_origin(change: OriginChange) -> tuple[str, _OriginBody]:
    server = change.server
    return f"{change.service}/{server.url}", _OriginBody(change.action, server.priority, server.weight)


def _read_event(name: str, body: _EventBody, accepted_by: str) -> ScheduledEvent:
    paths = tuple(body.paths)
    event = ScheduledEvent(
        name, body.at_ms, body.peak, body.growth, body.for_s, paths, body.zones, accepted_by
    )
    return validate_event(event)


def _write_event(event: ScheduledEvent) -> tuple[str, _EventBody]:
    paths = list(event.paths)
    body = _EventBody(event.at_ms, event.peak, event.growth_per_minute, event.duration_s, paths, event.zones)
    return event.name, body


def _read_announcement(name: str, body: _AnnouncementBody, accepted_by: str) -> ScheduledEvent:
    """The name is zone and path, such as `pune:/live/main.m3u8`. The zone is empty for all zones."""
    zone, _, path = name.partition(":")
    return replace(create_announcement(path, zone, body.at_ms), accepted_by=accepted_by)


def _read_move(name: str, move: Move, _accepted_by: str) -> StreamMove:
    """The name is the stream's path without its first slash, and perhaps the only zone in which the move holds."""
    path, is_local, zone = name.partition(_IN_ZONE)
    return StreamMove(f"/{path}", move, zone if is_local else None)


def _write_move(order: StreamMove) -> tuple[str, Move]:
    in_zone = "" if order.only_in is None else _IN_ZONE + order.only_in
    return order.stream.removeprefix("/") + in_zone, order.move


def _write_reroute(reroute: Reroute) -> tuple[str, Reroute]:
    """The name is zone and provider, such as `mumbai/jio`."""
    return "/".join(name.replace("/", "%2F") for name in reroute.place), reroute


def _text_type(
    kind: EventKind, prefix: str, ttl_s: int = TTL_MAX_S, *, is_stored: bool = True
) -> OrderType[Text]:
    """A row for orders whose bodies are plain text."""
    return OrderType(
        kind,
        prefix,
        str,
        lambda name, body, _: Text(name, body),
        lambda text: text,
        ttl_s,
        is_stored=is_stored,
    )


# Operators give these.
OVERRIDES = OrderType(
    EventKind.OVERRIDE, "monsoon/", _OverrideBody, _read_override, _write_override, in_kubernetes=True
)
ORIGIN_CHANGES = OrderType(
    EventKind.OVERRIDE,
    "origins/",
    _OriginBody,
    _read_origin,
    _write_origin,
    renewal=RenewedBy.CLUSTER,
    in_kubernetes=True,
)
ORIGIN_CHOICES = OrderType[OriginChoice](
    EventKind.OVERRIDE,
    "origins/stream:",
    OriginChoice,
    lambda _path, choice, _accepted_by: choice,
    lambda choice: (choice.path, choice),
    renewal=RenewedBy.CLUSTER,
    in_kubernetes=True,
)
CDN_CHANGES = OrderType[CdnChange](
    EventKind.OVERRIDE,
    "cdns/",
    _CdnBody,
    lambda name, body, accepted_by: CdnChange(name, body.action, body.settings, accepted_by),
    lambda change: (change.name, _CdnBody(change.action, dict(change.settings))),
    renewal=RenewedBy.CLUSTER,
    in_kubernetes=True,
)
SCHEDULED_EVENTS = OrderType(
    EventKind.SCHEDULE,
    "event:",
    _EventBody,
    _read_event,
    _write_event,
    renewal=RenewedBy.CLUSTER,
    in_kubernetes=True,
)
ANNOUNCEMENTS = OrderType[ScheduledEvent](
    EventKind.SCHEDULE,
    "prewarm:",
    _AnnouncementBody,
    _read_announcement,
    lambda announcement: (announcement.name, _AnnouncementBody(announcement.at_ms)),
)
SIGNING_KEYS = _text_type(EventKind.OVERRIDE, "signing-keys/")  # see `edge.node.orders.signing_key_orders`
# These may hold an encrypted key. Their results are in the keys file, which operators edit.
KEY_COMMANDS = _text_type(EventKind.OVERRIDE, key_commands.PREFIX, is_stored=False)
# Gossip creates and applies these itself.
FORGOTTEN_MEMBERS = _text_type(EventKind.OVERRIDE, forgotten.PREFIX)
CUSTOM_EVENTS = _text_type(EventKind.USER, "", 3600)

# Nodes decide these.
MOVES = OrderType(EventKind.OVERRIDE, "stream/", Move, _read_move, _write_move, MOVE_TTL_S, RenewedBy.AUTHOR)
REROUTES = OrderType[Reroute](
    EventKind.OVERRIDE,
    "reroute/",
    Reroute,
    lambda _place, reroute, _accepted_by: reroute,
    _write_reroute,
    REROUTE_TTL_S,
    RenewedBy.AUTHOR,
)
BANDWIDTHS = OrderType[LearnedLimit](
    EventKind.OVERRIDE,
    "bandwidth/",
    LearnedLimit,
    lambda _node, limit, _accepted_by: limit,
    lambda limit: (limit.node, limit),
    renewal=RenewedBy.CLUSTER,
)
# The name is a path to revalidate, without its first slash. The body says whether that is a `url` or a `prefix`.
RESTARTS = _text_type(EventKind.OVERRIDE, "restart/", 60)

ORDER_TYPES: tuple[OrderType[Any], ...] = (
    *(OVERRIDES, ORIGIN_CHANGES, ORIGIN_CHOICES, CDN_CHANGES, SCHEDULED_EVENTS, ANNOUNCEMENTS),
    *(SIGNING_KEYS, KEY_COMMANDS, FORGOTTEN_MEMBERS, CUSTOM_EVENTS, MOVES, REROUTES, BANDWIDTHS, RESTARTS),
)
_NOT_STORED = [order_type for order_type in ORDER_TYPES if not order_type.is_stored]
_IN_KUBERNETES = [order_type for order_type in ORDER_TYPES if order_type.in_kubernetes]


def is_stored(event: Durable) -> bool:
    """Whether an event belongs in `state.db`. One of a later version does, so that a rollback loses nothing."""
    return not any(order_type.holds(event) for order_type in _NOT_STORED)


def is_saved_in_kubernetes(event: Durable) -> bool:
    """Whether an event belongs in the ConfigMap. One of a later version does not, because it may be secret."""
    return any(order_type.holds(event) for order_type in _IN_KUBERNETES)
