"""The tokens that a request has, valid or not. Those of other formats than RFC 9246 are wrapped."""

from edge.config import TOKEN_FIELD
from edge.config.services import Service
from edge.config.signing import RFC_9246
from edge.http.request import Request
from edge.http.wrapped_tokens import wrapped_from_headers, wrapped_from_query

_TOKEN = f"{TOKEN_FIELD}="


def tokens_of(request: Request, service: Service | None) -> tuple[str, ...]:
    """The token in the path or else the query, and then all others; empty ones are missing."""
    marks = request.marks
    in_uri = marks.token.jwt if marks and marks.token else _find_token(request.query, "&")
    if service and service.signing_format != RFC_9246:
        in_query = wrapped_from_query(service, request.query)
        in_headers = wrapped_from_headers(service, request.headers)
        return (in_uri, in_query, in_headers) if in_uri else (in_query, in_headers)
    cookie = request.headers.get("Cookie")
    return (in_uri, _find_token(cookie, ";").strip('"')) if cookie else (in_uri,)


def token_in_uri(request: Request) -> str:
    """The token in the path or else the query."""
    return tokens_of(request, request.key.service)[0]


def _find_token(text: str, separator: str) -> str:
    """The token in a query or a Cookie header. A regular expression would take most of the time of a cache hit."""
    at = text.find(_TOKEN)
    while at > 0 and text[at - 1] not in (separator, " "):
        at = text.find(_TOKEN, at + 1)
    if at < 0:
        return ""
    end = text.find(separator, at)
    return text[at + len(_TOKEN) : end if end >= 0 else None]
