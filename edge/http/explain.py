"""Tells a client that asks for it why a response was not stored. `edge doctor` does."""

from edge.http.request import Request, has_credentials
from edge.http.response import StoredResponse

EXPLAIN = "Edge-Explain"  # in a request, with any value; it also keeps a session out of another CDN's share
NOT_STORED = "Edge-Not-Stored"  # in its response
BY_NGINX = "nginx_"  # before the reasons of `edge_nginx_answers_passed_total`


def explain_not_stored(request: Request, headers: dict[str, str], reason: str) -> None:
    """Name the reason in the headers of a response, if the request asks for it. The first reason stays."""
    if EXPLAIN in request.headers:
        headers.setdefault(NOT_STORED, reason)


def reason_not_stored(request: Request, received: StoredResponse) -> str:
    """Why the node's own cache has not stored a response of the origin."""
    if received.cookies:
        return "cookie"
    if received.personal:
        return "credentials" if has_credentials(request.forwarded) else "private"
    return "size" if received.status == 200 else "status"
