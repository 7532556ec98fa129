"""Bodies of POST requests to the admin port: each struct validates one body and describes it in the OpenAPI document.

A field's description completes the sentence "FIELD must be …" in the error about an invalid value.
"""

import re
import reprlib
from typing import Annotated, Any, ClassVar, Literal

import msgspec
from aiohttp import web
from msgspec import UNSET, Meta, Struct, UnsetType

from edge.admin.log_levels import FOR_MAX_S
from edge.admin.schemas import schema_of
from edge.cache.purge import TAG_MAX_BYTES
from edge.config.origins import PRIORITY_MAX, WEIGHT_MAX
from edge.decide.orders.schedule import DURATION_MAX_S
from edge.decide.orders.table import TTL_MAX_S
from edge.decide.overload.override import LEVEL_MAX
from edge.model import PURGE_BATCH_MAX
from edge.state.orders.revocations import REVOKED_FOR_MAX_S

_NAME_MAX = 63
_URL_MAX = 8192  # with a token
# These may contain a secret, so an error does not repeat the value.
_SECRET = ("install", "use", "remove", "tokens", "subscribers")


def _seconds(maximum: int) -> Meta:
    return Meta(ge=1, le=maximum, description=f"whole seconds from 1 to {maximum}")


def _batch(items: str) -> Meta:
    return Meta(
        min_length=1, max_length=PURGE_BATCH_MAX, description=f"a list of 1 to {PURGE_BATCH_MAX} {items}"
    )


Flag = Annotated[bool, Meta(description="true or false")]
Text = Annotated[str, Meta(description="a string")]
Name = Annotated[str, Meta(max_length=_NAME_MAX, description="the name of a node or zone")]
Zone = Annotated[str, Meta(max_length=_NAME_MAX, pattern="^[^:]*$", description="the name of a zone")]
Path = Annotated[
    str, Meta(max_length=512, pattern="^/", description="an absolute path such as /live/v240/7.m4s")
]
Target = Annotated[
    str,
    Meta(
        max_length=_URL_MAX,
        pattern="^/|^https?://",
        description="an absolute path such as /live/v240/7.m4s, or a URL",
    ),
]
TagText = Annotated[
    str,
    Meta(
        max_length=TAG_MAX_BYTES,
        pattern=r"^[\x21-\x2b\x2d-\x7e]+$",
        description=f"1 to {TAG_MAX_BYTES} printable ASCII characters without spaces and commas",
    ),
]
EventKey = Annotated[str, Meta(min_length=1, max_length=512, description="1 to 512 characters")]
EventName = Annotated[
    str, Meta(min_length=1, max_length=_NAME_MAX, description="1 to 63 letters, digits and ._-")
]
OriginUrl = Annotated[str, Meta(max_length=256, description="the URL of an origin, http(s)://host:port")]
CdnName = Annotated[
    str,
    Meta(
        pattern="^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$",
        description="a name of up to 63 lower-case letters, digits and hyphens",
    ),
]
Claim = Annotated[str, Meta(min_length=1)]
Bound = Annotated[int, Meta(ge=0, le=1_000_000_000, description="a whole number")]
UnixTime = Annotated[float, Meta(description="a Unix time in seconds")]
Viewers = Annotated[float, Meta(ge=0, description="a number of viewers, e.g. 25000000")]
Lifetime = Annotated[int, _seconds(TTL_MAX_S)]
KeyId = Annotated[
    str, Meta(max_length=2, pattern="^[0-9a-f]{2}$", description="a key id that `edge keys list` shows")
]
Majority = Annotated[bool, Meta(description="true, to refuse on a partition's minority side, or false")]
Subscribers = Annotated[list[Claim], _batch("names of subscribers, their ids or their tokens")]
Scope = Annotated[Literal["node", "zone", "cluster"], Meta(description="node, zone or cluster")]
Paths = Annotated[list[Path], Meta(description='a list of paths such as ["/live/main.m3u8"]')]
ZoneShares = Annotated[
    dict[str, Annotated[float, Meta(gt=0, le=1)]],
    Meta(description='each zone\'s share of the viewers, e.g. {"mumbai": 0.5}'),
]
ServiceName = Annotated[str, Meta(max_length=_NAME_MAX, description="the name of a service")]
ServiceNames = Annotated[list[Name], Meta(max_length=64, description="a list of names of services")]
Priority = Annotated[int, Meta(ge=1, le=PRIORITY_MAX, description=f"1 to {PRIORITY_MAX}")]
CdnRole = Annotated[Literal["overflow", "failover", "share"], Meta(description="overflow, failover or share")]
CdnPurge = Annotated[Literal["none", "http", "external"], Meta(description="none, http or external")]


class EventRequest(Struct, forbid_unknown_fields=True, kw_only=True):
    """Creates a durable event."""

    one_of: ClassVar[tuple[str, ...]] = ()  # fields of which exactly one is required

    majority: Majority | UnsetType = UNSET

    def __post_init__(self) -> None:
        if self.one_of and sum(getattr(self, name) is not UNSET for name in self.one_of) != 1:
            raise ValueError(f"Exactly one of {', '.join(self.one_of)} is required")


class PurgeRequest(EventRequest):
    """Purges one URL, all URLs with a prefix, or all objects with a tag; or a batch of one of these."""

    one_of = ("url", "prefix", "tag", "urls", "prefixes", "tags")

    url: Target | UnsetType = UNSET
    prefix: Target | UnsetType = UNSET
    tag: TagText | UnsetType = UNSET
    urls: Annotated[list[Target], _batch("absolute paths")] | UnsetType = UNSET
    prefixes: Annotated[list[Target], _batch("absolute paths")] | UnsetType = UNSET
    tags: Annotated[list[TagText], _batch("tags without spaces and commas")] | UnsetType = UNSET
    soft: Flag | UnsetType = UNSET
    ttl_s: Lifetime | UnsetType = UNSET


class RevocationRequest(EventRequest):
    """Revokes tokens, or all tokens of subscribers; or undoes that."""

    one_of = ("tokens", "subscribers")

    tokens: Annotated[list[Claim], _batch("tokens, signed URLs or ids")] | UnsetType = UNSET
    subscribers: Subscribers | UnsetType = UNSET
    ttl_s: Annotated[int, _seconds(REVOKED_FOR_MAX_S)] | UnsetType = UNSET
    undo: Flag | UnsetType = UNSET


class CustomEventRequest(EventRequest):
    """Sends a key and a body to every node."""

    key: EventKey
    body: Text | UnsetType = UNSET
    ttl_s: Lifetime | UnsetType = UNSET


class OverrideRequest(EventRequest):
    """Forces a degradation level, or ends an earlier override."""

    level: Annotated[
        Annotated[int, Meta(ge=0, le=LEVEL_MAX)] | None,
        Meta(description=f"0 to {LEVEL_MAX}, or null to end the override"),
    ]
    scope: Scope | UnsetType = UNSET
    name: Name | UnsetType = UNSET
    for_s: Lifetime | UnsetType = UNSET


class PrewarmRequest(EventRequest):
    """Announces a path that viewers will request, or cancels the announcement."""

    path: Target
    at: UnixTime | UnsetType = UNSET
    zone: Zone | UnsetType = UNSET
    cancel: Flag | UnsetType = UNSET


class ScheduleRequest(EventRequest):
    """Schedules an event, or changes it."""

    name: EventName
    at: Annotated[UnixTime, Meta(ge=0)]
    expected_peak: Viewers
    growth_per_minute: Viewers | UnsetType = UNSET
    duration_s: Annotated[float, _seconds(DURATION_MAX_S)] | UnsetType = UNSET  # fractions are cut off
    paths: Paths | UnsetType = UNSET
    zones: ZoneShares | UnsetType = UNSET


class KeyRequest(EventRequest):
    """Installs a gossip key, makes it the primary key, or removes it."""

    one_of = ("install", "use", "remove")

    install: Annotated[str, Meta(description="a key that `edge keygen` prints")] | UnsetType = UNSET
    use: KeyId | UnsetType = UNSET
    remove: KeyId | UnsetType = UNSET
    force: Flag | UnsetType = UNSET


class SigningKeyRequest(EventRequest):
    """Adds a public key for signed URLs, or removes a key."""

    one_of = ("add", "remove")

    add: Annotated[dict[str, Any], Meta(description="a public key, as a JWK")] | UnsetType = UNSET
    remove: Annotated[str, Meta(description="an id that `edge signing-keys list` shows")] | UnsetType = UNSET
    service: ServiceName | UnsetType = UNSET
    force: Flag | UnsetType = UNSET


class OriginRequest(EventRequest):
    """Adds, drains or removes an origin, or follows the configuration again."""

    one_of = ("add", "drain", "remove", "reset")

    add: OriginUrl | UnsetType = UNSET
    drain: OriginUrl | UnsetType = UNSET
    remove: OriginUrl | UnsetType = UNSET
    reset: OriginUrl | UnsetType = UNSET
    service: Name | UnsetType = UNSET
    priority: Priority | UnsetType = UNSET
    weight: Annotated[int, Meta(ge=1, le=WEIGHT_MAX, description=f"1 to {WEIGHT_MAX}")] | UnsetType = UNSET


class ChoiceRequest(EventRequest):
    """Chooses the usual origin of a live stream. Without `origin`, priorities and weights decide again."""

    stream: Path
    origin: OriginUrl | UnsetType = UNSET
    host: Annotated[str, Meta(max_length=256, description="the host name of the stream")] | UnsetType = UNSET


class CdnRequest(EventRequest):
    """Adds, drains or removes another CDN, or follows the configuration again."""

    one_of = ("add", "drain", "remove", "reset")

    add: CdnName | UnsetType = UNSET
    drain: CdnName | UnsetType = UNSET
    remove: CdnName | UnsetType = UNSET
    reset: CdnName | UnsetType = UNSET
    url: Annotated[str, Meta(max_length=256, description="the URL of the CDN")] | UnsetType = UNSET
    role: CdnRole | UnsetType = UNSET
    percent: Annotated[float, Meta(ge=0, le=100, description="0 to 100")] | UnsetType = UNSET
    max_mbps: Bound | UnsetType = UNSET
    viewer_kbps: Bound | UnsetType = UNSET
    session_s: Bound | UnsetType = UNSET
    services: ServiceNames | UnsetType = UNSET
    check_path: Path | UnsetType = UNSET
    checks_access: Flag | UnsetType = UNSET
    purge: CdnPurge | UnsetType = UNSET


class LogRequest(Struct, forbid_unknown_fields=True):
    """Changes a log level for a limited time, or restores the configured one."""

    level: Annotated[
        Literal["debug", "info", "warning", "error", None],
        Meta(description="debug, info, warning, error, or null for the configured level"),
    ]
    logger: Annotated[str, Meta(description="the name of a logger")] | UnsetType = UNSET
    for_s: Annotated[int, _seconds(FOR_MAX_S)] | UnsetType = UNSET


def parse(kind: type[Struct], body: Any) -> dict[str, Any]:
    """The fields that a decoded JSON body sets, validated.

    Raises:
        web.HTTPBadRequest: names the invalid field, its value and what is valid.
    """
    try:
        fields: dict[str, Any] = msgspec.to_builtins(msgspec.convert(body, kind))
    except msgspec.ValidationError as error:
        raise web.HTTPBadRequest(text=_explain(kind, body, str(error))) from None
    return fields


def _explain(kind: type[Struct], body: Any, problem: str) -> str:
    fields = schema_of(kind)["properties"]
    invalid = re.search(r" - at `\$\.(\w+)(?:\[(\d+)\])?", problem)
    if not invalid:
        return f"{problem}; the fields are {', '.join(fields)}"
    name = invalid[1]
    got = reprlib.repr(body[name])
    if index := invalid[2]:
        got = f"{reprlib.repr(body[name][int(index)])} at index {index}"
    value = "" if name in _SECRET else f" (got {got})"
    return f"{name} must be {fields[name]['description']}{value}"
