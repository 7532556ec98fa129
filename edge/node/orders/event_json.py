"""Describes durable events and purges for operators: what they are, and which nodes have applied them."""

from collections.abc import Mapping
from typing import Any

from edge.decide.orders.table import is_stored
from edge.gossip import GossipNode
from edge.model import PURGE_BATCH_MAX, Durable, PurgeRecord, Status
from edge.state.orders.events import TICK_BITS
from edge.state.orders.purges import Entry
from edge.state.orders.revocations import ids_in


def event_json(node: GossipNode, event: Durable) -> dict[str, Any]:
    """A durable event. The body of a key command is left out, because it may contain an encrypted key."""
    fields = {
        "kind": event.kind.name.lower(),
        "key": event.key,
        "body": event.body if is_stored(event) else "",
    }
    return fields | _progress(node, event, node.reached(event), node.acted_s(event))


def purge_json(node: GossipNode, entry: Entry, count: int = 1) -> dict[str, Any]:
    """Describe a purge or revocation, or a batch of `count` of them that ends with this entry.

    Nodes apply the records of a batch in order, so a node that has acknowledged the last one has applied all.
    """
    record = entry.record
    batch = {"purge_id": f"{record.stream:x}-{record.number:x}-{count:x}", "count": count}
    fields = {"kind": "purge", "key": record.key, "body": record.body}
    if record.is_revocation:
        ids = ids_in(record)
        fields |= {"kind": "revocation", "key": ids[-1] if ids else ""}
    return fields | _progress(node, record, *node.purge_reached(entry)) | batch


def entries_of(node: GossipNode, ident: str) -> list[Entry]:
    """The entries of the batch that a `purge_id` names: stream, last number and count, in hexadecimal.

    The list is empty if the id is invalid, or if this node no longer keeps all of the entries.
    """
    try:
        stream, last, count = (int(part, 16) for part in ident.split("-"))
    except ValueError:
        return []
    first = last + 1 - min(count, PURGE_BATCH_MAX)
    entries = [node.purges.streams.find(stream, number) for number in range(first, last + 1)]
    return [entry for entry in entries if entry] if all(entries) else []


def _progress(
    node: GossipNode, order: Durable | PurgeRecord, reached: list[str], acted_s: Mapping[str, float]
) -> dict[str, Any]:
    """The fields that events and purges share: who created it and when, and which nodes have acknowledged it."""
    audience = node.audience()
    unreachable = [peer.name for peer in node.view().nodes if peer.member.status is Status.UNREACHABLE]
    return {
        "origin": order.origin,
        "time": (order.at >> TICK_BITS) / 1000,
        "ttl_s": order.ttl_s,
        "reached": sorted(reached),
        "members": len(audience),
        "missing": sorted(set(audience).difference(reached)),
        "unreachable": sorted(set(unreachable).difference(audience)),
        "acted_ms": {name: round(1000 * s) for name, s in sorted(acted_s.items())},
    }
