"""JSON bodies of the admin port's responses, for the OpenAPI document. Later versions may add fields."""

# ruff: noqa: UP013  # as classes these tables would be twice as long

from typing import Annotated, Any, NotRequired, TypedDict

from msgspec import Meta

from edge.admin.audit import AuditEntry
from edge.admin.view_json import SeenEvent
from edge.decide.overload.override import LEVEL_MAX

Object = dict[str, Any]  # not described further
Count = Annotated[int, Meta(ge=0)]
KeyId = Annotated[str, Meta(max_length=2, pattern="^[0-9a-f]{2}$")]

CdnPurge = TypedDict("CdnPurge", {"outcome": str, "problem": str})
Event = TypedDict(
    "Event",
    {
        "kind": str,
        "key": str,
        "body": str,
        "origin": str,
        "time": float,
        "ttl_s": Annotated[int, Meta(ge=1)],
        "reached": list[str],
        "members": Count,
        "missing": list[str],
        "unreachable": list[str],
        "acted_ms": dict[str, Count],
        "purge_id": NotRequired[str],  # this and the next two: of purges and revocations
        "count": NotRequired[Count],
        "cdns": NotRequired[dict[str, CdnPurge]],
        "ids": NotRequired[list[str]],  # in the response to a revocation
        "until": NotRequired[float],
        "stored": NotRequired[bool],  # this and the next two: in the response to the order
        "not_stored": NotRequired[str],
        "store_failed": NotRequired[bool],  # false: the node has no place for orders
    },
)
Events = TypedDict("Events", {"events": list[Event], "seen": list[SeenEvent]})
Revocation = TypedDict("Revocation", {"id": str, "until": Count})
Revocations = TypedDict("Revocations", {"self": str, "count": Count, "revocations": list[Revocation]})
SharedToken = TypedDict("SharedToken", {"id": str, "addresses": Count, "nodes": Count, "revoked": bool})
SharedTokens = TypedDict(
    "SharedTokens", {"self": str, "window_s": float, "tokens": list[SharedToken], "missing": list[str]}
)
Load = TypedDict("Load", {"streams": Count, "capacity": Count})
Member = TypedDict(
    "Member",
    {
        "name": str,
        "status": str,
        "zone": str,
        "region": str,
        "isp": str,
        "admin": str,
        "public": str,
        "gossip": str,
        "load": NotRequired[Load | None],
    },
)
Members = TypedDict("Members", {"self": str, "cluster": str, "members": list[Member]})
Partition = TypedDict("Partition", {"majority": bool})
PopularPath = TypedDict("PopularPath", {"path": str, "rate": float, "nodes": Count})
StreamViewers = TypedDict("StreamViewers", {"stream": str, "viewers": Count, "zones": dict[str, Count]})
Viewers = TypedDict(
    "Viewers",
    {
        "level": str,
        "watching": Count,
        "by_stream": list[StreamViewers],  # the largest first; the name "" stands for all others
        "trouble": Object,
        "refused": Object,
        "capped": Object,
        "streams": Object,
        "places": list[Object],
        "addresses": list[Object],  # zone addresses that are dead
        "unknown": Object | None,  # the other side of a partition
        "silent": Object | None,  # viewers who have left at once, or are cut off
    },
    total=False,
)
View = TypedDict(
    "View",
    {
        "self": str,
        "cluster": str,
        "version": Count,
        "uptime_s": float,
        "totals": dict[str, float],
        "viewers": NotRequired[Viewers],
        "reroutes": NotRequired[list[Object]],
        "preview": NotRequired[str],  # see `previews_json`
        "protected": NotRequired[list[str]],
        "partition": Partition | None,
        "members": list[Member],
        "hot": list[PopularPath],
        "events": list[SeenEvent],
    },
)
Route = TypedDict(
    "Route",
    {
        "query": Object,
        "answer": Object | None,
        "reason": str,
        "candidates": list[Object],
        "reroute": NotRequired[str],
    },
)
Monsoon = TypedDict(
    "Monsoon",
    {
        "self": str,
        "mode": str,
        "level": Annotated[int, Meta(ge=0, le=LEVEL_MAX)],
        "since": float,
        "reason": str,  # of the last change
        "conditions": NotRequired[str],  # now
        "signals": Object,
        "shortages": list[Object],
        "zones": list[Object],
        "overrides": list[Object],
        "transitions": list[Object],
    },
)
Prewarm = TypedDict(
    "Prewarm",
    {
        "self": str,
        "streams": list[Object],
        "trending": list[Object],
        "announced": list[Object],
        "counters": Object,
    },
)
Quality = TypedDict(
    "Quality",
    {
        "self": str,
        "places": list[Object],
        "samples": Count,
        "room": Object,
        "paths": list[Object],
        "reroutes": list[Object],
    },
    total=False,
)
Logging = TypedDict("Logging", {"self": str, "configured": str, "format": str, "changed": list[Object]})
Schedule = TypedDict("Schedule", {"self": str, "nodes": Count, "capacity": Count, "events": list[Object]})
Key = TypedDict(
    "Key",
    {
        "id": KeyId,
        "fingerprint": str,
        "held": list[str],
        "seals": list[str],
        "lacking": list[str],
        "needing": list[str],
        "wanted": bool,
    },
)
Keys = TypedDict(
    "Keys",
    {
        "self": str,
        "cluster": str,
        "file": str,
        "trouble": str,
        "unread": str,
        "unsaved": str,
        "saving": NotRequired[bool],  # this node's file still lacks a change
        "unreachable": NotRequired[list[str]],
        "waits": str,
        "members": Count,
        "silent": list[str],
        "keys": list[Key],
    },
)
Cdns = TypedDict("Cdns", {"self": str, "cdns": list[Object]})
Origins = TypedDict(
    "Origins", {"self": str, "origins": list[Object], "streams": list[Object], "chosen": dict[str, str]}
)
ServiceOrigin = TypedDict(
    "ServiceOrigin",
    {
        "url": str,  # without a password
        "priority": Annotated[int, Meta(ge=1)],
        "weight": Count,
        "up": bool,
    },
)
Service = TypedDict(
    "Service",
    {
        "name": str,
        "hosts": list[str],
        "paths": list[str],
        "query": str,
        "origins": list[ServiceOrigin],
        "totals": dict[str, Count],
    },
)
Services = TypedDict(
    "Services", {"self": str, "services": list[Service], "others": dict[str, Count] | None}, total=False
)
Audit = TypedDict(
    "Audit", {"self": str, "count": Count, "orders": list[AuditEntry], "origins": dict[str, Count]}
)
