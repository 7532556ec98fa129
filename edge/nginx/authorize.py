"""Answers nginx's questions whether a viewer's token is valid (`edge.nginx.auth_request`)."""

import re
from urllib.parse import unquote_to_bytes

from edge.http.keys import BadTargetError, normal_path
from edge.http.marks import ROUTE_PATH, Marks, split_marks
from edge.http.request import Request
from edge.http.response import Response
from edge.http.services import ServiceIndex
from edge.nginx import auth_request
from edge.nginx.headers import NO_STORE, last_fresh_second
from edge.nginx.keys import encode_path, is_unambiguous
from edge.public.signing.accepted import folder_of
from edge.public.signing.guard import Rule, TokenGuard
from edge.public.signing.token import TokenError, has_compact_form

_SLASHES = re.compile("//+")


def authorize(guard: TokenGuard, services: ServiceIndex, request: Request) -> Response:
    """The response to an `auth_request`. nginx caches it if the token is valid for the whole folder."""
    headers = dict(NO_STORE)
    asked, _, query = request.headers.get(auth_request.URI_HEADER, "").partition("?")
    known = request.headers.get(auth_request.TOKEN_HEADER, "").split(" ", 1)
    try:
        marks = _marks(asked)
        # As earlier versions configured it, nginx knows of no token in the path.
        asked, tokens = marks.path, [marks.token.jwt, *known[1:]] if marks.token else known
        rules = {} if request.is_prefetch else _rules(guard, services, request, asked)
        checked = [(path, guard.accept(request, tokens, path, query, rule)) for path, rule in rules.items()]
    except TokenError as error:
        response = guard.refuse(error)
        response.headers |= {auth_request.REFUSAL_HEADER: error.reason, **NO_STORE}
        return response
    if not checked:
        return Response(200, headers)
    _, accepted = checked[0]
    if cookie := accepted.renewed_cookie(asked, request.scheme):
        return Response(200, headers | {auth_request.RENEWED_HEADER: cookie})
    ttl_s = min(auth_request.ANSWER_CACHED_S, accepted.verifier.unchanged_for_s(accepted.grant))
    # nginx stores the answer for the token in the path or the query, if there is one. It would store that for a token
    # of another form as the answer for requests without any.
    is_known = tokens == known and (accepted.in_uri or not tokens[0])
    is_stored = is_known and has_compact_form(accepted.token) and ttl_s >= 2
    if is_stored and all(one.covers_folder and _folder_has_one_rule(guard, path) for path, one in checked):
        headers["X-Accel-Expires"] = f"@{last_fresh_second(ttl_s, accepted.verifier.wall())}"
    if accepted.in_uri and (attributes := accepted.cookie_attributes(asked, request.scheme)):
        headers[auth_request.COOKIE_HEADER] = attributes
    return Response(200, headers)


def _marks(path: str) -> Marks:
    """The marks in a raw path.

    Raises:
        TokenError: they are invalid.
    """
    try:
        return split_marks(path) or Marks(path)
    except BadTargetError:
        raise TokenError("malformed") from None


def _rules(guard: TokenGuard, services: ServiceIndex, request: Request, asked: str) -> dict[str, Rule]:
    """What a raw path needs, by path inside the cluster. nginx may have selected another service than this process.

    Raises:
        TokenError: the path is invalid.
    """
    try:
        path = normal_path(asked)
    except BadTargetError:
        raise TokenError("uri") from None
    served = _SLASHES.sub("/", encode_path(unquote_to_bytes(path)))  # nginx serves /live/a for /live%2Fa
    if served.startswith(f"{ROUTE_PATH}/"):  # in this spelling, nginx removes it and this process does not
        raise TokenError("uri")
    paths = [(services.inside(request.host, path), services.inside(request.host, served))]
    if scope := request.headers.get(auth_request.SCOPE_HEADER):
        paths.append((scope[:-1] + path, scope[:-1] + served))
    return {inside: rule for inside, stored in paths if (rule := guard.rule(stored))}


def _folder_has_one_rule(guard: TokenGuard, path: str) -> bool:
    """Whether all objects in the folder of a path need the same keys. A prefix may end within their names."""
    folder = folder_of(path)
    below = guard.protection.prefixes_below(folder)
    rules = {guard.rule(prefix) for prefix in below if folder_of(prefix) == folder}
    return is_unambiguous(path) and rules <= {guard.rule(path), None}
