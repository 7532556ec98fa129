"""Part of the phase `deliver`: the header fields that follow from the service of a request."""

import re
from functools import lru_cache

from edge.config.response_headers import parse_response_headers
from edge.http import cors
from edge.http.request import Client, Request
from edge.http.response import Response, Vary

_FOR_SHARED_CACHES = re.compile(
    r'(?:^|,)\s*(?:public|s-maxage=[^,]*|private(?:="[^"]*")?)\s*(?=,|$)', re.IGNORECASE
)


def set_response_headers(request: Request, response: Response) -> None:
    """Apply `response_headers` to an object."""
    if lines := request.key.service.response_headers:
        own = parse_response_headers(lines)
        response.headers = {
            name: value for name, value in response.headers.items() if name.lower() not in own
        }
        response.headers.update([field for field in own.values() if field[1]])


def set_cors(request: Request, response: Response) -> None:
    """Say which pages may read a response, be it an object or a refusal. A cache in front does so for each viewer."""
    sites = request.key.service.cors_sites
    may_use_credentials = bool(sites) or "Origin" in request.forwarded
    is_for_all = not may_use_credentials and response.headers.get(cors.ALLOW_ORIGIN, "*") == "*"
    if is_for_all or request.shard is not None:
        return
    is_open = may_use_credentials and response.status in cors.WITHOUT_CONTENT
    if request.client is Client.VIEWER:
        cors.restrict(response.headers, request.headers, sites)
    if is_open:
        cors.allow(response.headers, request.headers.get("Origin", ""))
    if response.lease and (is_open or request.client is Client.VIEWER):
        response.lease.vary |= Vary.FIELDS


def make_private(request: Request, response: Response) -> None:
    """Forbid caches on the way to give an object to others, who may lack a token or be in another country."""
    if request.client is not Client.PEER:  # a node takes the lifetime from CDN-Cache-Control
        # Some CDNs prefer a field with their own name (RFC 9213).
        for name in [name for name in response.headers if name.endswith("-Cache-Control")]:
            del response.headers[name]
    response.headers["Cache-Control"] = _private(response.headers.get("Cache-Control", ""))


@lru_cache(maxsize=256)
def _private(control: str) -> str:
    rest = _FOR_SHARED_CACHES.sub("", control).strip(", ")
    return rest if rest == "no-store" else f"private, {rest}".removesuffix(", ")
