"""What a response gets for one viewer, after collapsing: token, cookie, and the target or time of the next attempt."""

import random

from msgspec.structs import replace

from edge.http.request import Client
from edge.http.response import Response
from edge.nginx.headers import holder_fields
from edge.nginx.keys import NginxFill
from edge.nginx.workers.replies import Reply
from edge.nginx.workers.transaction import Transaction
from edge.public.delivery import compressed
from edge.public.gate import Question
from edge.public.routing.cdns import CdnRedirects
from edge.public.routing.route_query import redirect_target


async def personalize(transaction: Transaction, reply: Reply, cdns: CdnRedirects, placeholder: str) -> Reply:
    """A copy of a reply for the viewer of a transaction; the reply itself if it fits all viewers."""
    request = transaction.request
    token = transaction.decision.token
    lease = reply.response.lease
    is_personal = NginxFill.is_personal(request)
    needs_cookie = is_personal or (token and request.client is Client.VIEWER)  # else nginx sets it
    has_own_fields = lease and (lease.node_url or lease.cdn or lease.retry_after_s)
    if not (needs_cookie or reply.response.has_token or has_own_fields):
        return reply
    response = replace(reply.response, headers=dict(reply.response.headers))
    if lease and lease.node_url:
        is_moved = not request.is_routed or Question.ELSEWHERE in transaction.decision.questions
        response.headers["Location"] = lease.node_url + redirect_target(
            request, cdns.services, is_moved=is_moved
        )
    # A request with other traits is the leader, and has its URL from the main process.
    if lease and lease.cdn and (options := transaction.cdn_options) and lease.cdn_traits == options.traits:
        response.headers["Location"] = cdns.url(lease.cdn, options)
    if lease and lease.retry_after_s:
        response.headers["Retry-After"] = str(random.randint(lease.retry_after_s, 2 * lease.retry_after_s))
    if response.has_token:
        await _write_tokens(transaction, response, placeholder)
    if token and needs_cookie:
        token.add_cookie(request, response)
        response.holder = token.grant.holder
        response.key_reference = token.grant.key_reference
    if is_personal:
        response.headers |= holder_fields(response.holder, response.key_reference)
    return Reply(response, on_sent=reply.on_sent)


async def _write_tokens(transaction: Transaction, response: Response, placeholder: str) -> None:
    tokens = transaction.tokens
    assert tokens
    if location := response.headers.get("Location", "").encode(errors="surrogateescape"):
        location = tokens.replace_placeholders(location, placeholder)
        response.headers["Location"] = location.decode(errors="surrogateescape")
    if isinstance(response.body, bytes):
        response.body = tokens.replace_placeholders(response.body, placeholder)
        encoding = "gzip" if transaction.request.client is Client.FRONT else ""
        if smaller := await compressed(encoding, response.body):
            response.headers["Content-Encoding"] = "gzip"
            response.body = smaller
