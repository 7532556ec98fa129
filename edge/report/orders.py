"""Puts durable events into sentences, for `edge events` and the timeline. Times are local."""

from urllib.parse import unquote

from edge.decide.orders import table
from edge.node.orders import signing_key_orders
from edge.report.wording import duration, local

PURGED = "an operator purged "
_DONE = {"add": "added or changed", "drain": "drained", "remove": "removed", "reset": "reset"}


def describe_purge(key: str) -> str:
    """A purge, from a key such as `prefix:/live/`."""
    return PURGED + key.replace(":", " ", 1)


def describe_order(kind: str, key: str, body: str, created_s: float) -> str:
    """What a durable event does, from its fields in `GET /v1/events`. An unknown one is shown as it is."""
    if kind == "purge":
        return describe_purge(key) + (f" ({body})" if body else "")
    if kind == "revocation":
        return f"an operator changed which tokens are revoked: {key}"
    if kind == "user":
        return f"an operator sent the event {key}" + (f": {body}" if body else "")
    if text := _describe_change(key, body, created_s) or _describe_scheduled(key, body):
        return f"an operator {text}"
    return _describe_decision(key, body) or f"{key} {body}"


def _describe_change(key: str, body: str, created_s: float) -> str:
    if origin := table.ORIGIN_CHANGES.parse(key, body):
        service = f" of service {origin.service}" if origin.service else ""
        return f"{_DONE[origin.action]} origin {origin.server.name}{service}"
    if choice := table.ORIGIN_CHOICES.parse(key, body):
        return f"chose {choice.origin or 'the usual origin'} for stream {choice.path}"
    if cdn := table.CDN_CHANGES.parse(key, body):
        return f"{_DONE[cdn.action]} CDN {cdn.name}"
    if table.SIGNING_KEYS.parse(key, body):
        action = {"": "removed", signing_key_orders.WITHDRAWN: "could not remove"}.get(body, "added")
        return f"{action} signing key {unquote(key.rpartition('/')[2])}"
    if command := table.KEY_COMMANDS.parse(key, body):  # its body is secret
        return (
            "changed the cluster's key"
            if command.name == "use"
            else f"installed or removed key {command.name}"
        )
    if member := table.FORGOTTEN_MEMBERS.parse(key, body):
        return f"removed member {member.name}"
    if forced := table.OVERRIDES.parse(key, body):
        if forced.level is None:
            return f"ended the forced monsoon level of {forced.target}"
        length = duration(max(0, forced.until_ms / 1000 - created_s))
        return f"forced monsoon level {forced.level} on {forced.target} for {length}"
    return ""


def _describe_scheduled(key: str, body: str) -> str:
    if (event := table.SCHEDULED_EVENTS.parse(key, body) or table.ANNOUNCEMENTS.parse(key, body)) is None:
        return ""
    zone, _, path = event.name.partition(":")
    name = (
        f"the prefetch of {path} in {zone or 'all zones'}" if event.is_announcement else f"event {event.name}"
    )
    if event.at_ms is None:
        return f"withdrew {name}"
    return f"scheduled {name} for {local(event.at_ms / 1000, '%Y-%m-%d %H:%M:%S')}"


def _describe_decision(key: str, body: str) -> str:
    if order := table.MOVES.parse(key, body):
        move = order.move
        if not move.to:
            return f"stream {order.stream} returned to its usual origin"
        why = f"{move.reason} at {move.left} since {local(move.since, '%H:%M:%S')}; " if move.left else ""
        return f"stream {order.stream} {why}moved to {move.to}" + (
            "" if move.aligned else ", which is not aligned"
        )
    if restart := table.RESTARTS.parse(key, body):
        return f"{restart.body} /{restart.name} is revalidated, because an encoder may have restarted"
    if limit := table.BANDWIDTHS.parse(key, body):
        if not limit.kbps:
            return f"{limit.node} no longer knows a limit of its link"
        return f"{limit.node} has learned that it can send {limit.kbps / 1000:,g} Mbit/s"
    reroute = table.REROUTES.parse(key, body)
    return reroute.describe() if reroute else ""
