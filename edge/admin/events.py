"""Creates durable events for HTTP requests, at the admin port and by `PURGE` at the public port."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import orjson
from aiohttp import web

from edge.admin.auth import AdminAuthorizer
from edge.admin.routes import PURGE_METHOD
from edge.gossip.events import EventRejectedError
from edge.model import ConfigError
from edge.node.orders.events import DurableEvents

# Creates an event from a request's fields, and describes it.
Accept = Callable[[dict[str, Any]], dict[str, Any] | Awaitable[dict[str, Any]]]


async def create_event_response(
    events: DurableEvents, accept: Accept, fields: dict[str, Any], status: int
) -> web.Response:
    """Let `accept` create an event of validated `fields`. Respond with `status` once a restart cannot undo it."""
    if fields.pop("majority", False) and (reason := events.minority_reason()):
        return web.Response(status=409, text=f"{reason}\n")
    try:
        created = accept(fields)
        event = created if isinstance(created, dict) else await created
    except ConfigError as error:
        return web.Response(status=400, text=f"{error}\n")
    except EventRejectedError as refusal:
        return web.Response(status=503, text=f"{refusal}\n", headers={"Retry-After": "10"})
    event = await events.acknowledge(event)
    return web.Response(status=status, body=orjson.dumps(event), content_type="application/json")


@dataclass(eq=False, repr=False)
class PurgeMethod:
    """`PURGE /path` at the public port, as in Varnish and Fastly; `PURGE /folder/*` purges everything below.

    It always requires a token of the admin port, because behind nginx every client has a loopback address.
    """

    events: DurableEvents  # the node's durable events
    authorizer: AdminAuthorizer  # of the admin port

    async def handle(self, request: web.BaseRequest, path: str) -> web.Response:
        """Purge a path inside the cluster on every node; `Fastly-Soft-Purge: 1` only marks it as stale."""
        if not self.authorizer.has_tokens:
            text = "PURGE is off: set admin.token_file to enable it\n"
            return web.Response(status=403, text=text)
        if self.authorizer.tls.requires_client_certificate:
            text = "PURGE is off: requests need a client certificate, which this port does not ask for\n"
            return web.Response(status=403, text=text)
        if refusal := self.authorizer.authorize_for(request, PURGE_METHOD):
            return refusal
        if query := request.rel_url.raw_query_string:
            path = f"{path}?{query}"
        fields = {"prefix": path.removesuffix("*")} if path.endswith("/*") else {"url": path}
        soft = request.headers.get("Fastly-Soft-Purge") == "1"
        response = await create_event_response(
            self.events, self.events.create_purge, fields | {"soft": soft}, 200
        )
        self.authorizer.write_audit_entry(request, PURGE_METHOD, response)
        return response
