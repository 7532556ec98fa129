"""Answers nginx's questions whether a viewer's address is allowed and its token valid (`edge.nginx.auth_request`)."""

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
from edge.public.restrictions import PlaceGuard
from edge.public.signing.accepted import AcceptedToken, folder_of
from edge.public.signing.guard import TokenGuard
from edge.public.signing.token import TokenError, has_compact_form
from edge.state.revocations import Holder

_SLASHES = re.compile("//+")


def authorize(guard: TokenGuard, places: PlaceGuard, services: ServiceIndex, request: Request) -> Response:
    """The response to an `auth_request`. nginx stores it if it holds for all requests with the same key."""
    asked, _, query = request.headers.get(auth_request.URI_HEADER, "").partition("?")
    known = request.headers.get(auth_request.TOKEN_HEADER, "").split(" ", 1)
    restricted_by, _, question = request.query.partition(":")  # as nginx sees it
    is_address_only = question == auth_request.ADDRESS_ONLY
    try:
        marks = _marks(asked)
        # As earlier versions configured it, nginx knows of no token in the path.
        asked, tokens = marks.path, [marks.token.jwt, *known[1:]] if marks.token else known
        paths = [] if request.is_prefetch else _paths(services, request, asked)
        restricting = [places.restricted_by(stored) for _, stored in paths]
        for service in (restricted_by, *restricting):
            if reason := places.refusal(request, service):
                return _refusal(places.refuse(reason), reason)
        rules = {
            inside: rule for inside, stored in paths if not is_address_only and (rule := guard.rule(stored))
        }
        checked = {path: guard.accept(request, tokens, path, query, rule) for path, rule in rules.items()}
    except TokenError as error:
        return _refusal(guard.refuse(error), error.reason)
    if (accepted := next(iter(checked.values()), None)) is None:
        return Response(200, dict(NO_STORE))
    headers = NO_STORE | _token_headers(accepted, asked, request.scheme)
    ttl_s = min(auth_request.ANSWER_CACHED_S, accepted.verifier.unchanged_for_s(accepted.grant))
    # nginx stores the answer for the token in the path or the query, if there is one. It would store that for a token
    # of another form as the answer for requests without any.
    is_known = tokens == known and (accepted.in_uri or not tokens[0]) and has_compact_form(accepted.token)
    is_stored = is_known and ttl_s >= 2 and auth_request.RENEWED_HEADER not in headers
    is_stored &= all(one in ("", restricted_by) for one in restricting)
    if is_stored and all(
        one.covers_folder and _folder_has_one_rule(guard, path) for path, one in checked.items()
    ):
        headers["X-Accel-Expires"] = f"@{last_fresh_second(ttl_s, accepted.verifier.wall())}"
    return Response(200, headers)


def _refusal(response: Response, reason: str) -> Response:
    response.headers |= {auth_request.REFUSAL_HEADER: reason, **NO_STORE, **_holder_headers(response.holder)}
    return response


def _token_headers(accepted: AcceptedToken, asked: str, scheme: str) -> dict[str, str]:
    headers = _holder_headers(accepted.grant.holder)
    if cookie := accepted.renewed_cookie(asked, scheme):
        headers[auth_request.RENEWED_HEADER] = cookie
    elif accepted.in_uri and (attributes := accepted.cookie_attributes(asked, scheme)):
        headers[auth_request.COOKIE_HEADER] = attributes
    return headers


def _holder_headers(holder: Holder | None) -> dict[str, str]:
    return {
        name: ident for name, ident in zip(auth_request.HOLDER_HEADERS, holder or (), strict=False) if ident
    }


def _marks(path: str) -> Marks:
    """The marks in a raw path.

    Raises:
        TokenError: they are invalid.
    """
    try:
        return split_marks(path) or Marks(path)
    except BadTargetError:
        raise TokenError("malformed") from None


def _paths(services: ServiceIndex, request: Request, asked: str) -> list[tuple[str, str]]:
    """A raw path inside the cluster, and what nginx serves for it; also in the service that nginx has selected.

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
    return paths


def _folder_has_one_rule(guard: TokenGuard, path: str) -> bool:
    """Whether all objects in the folder of a path need the same keys. A prefix may end within their names."""
    folder = folder_of(path)
    below = guard.protection.prefixes_below(folder)
    rules = {guard.rule(prefix) for prefix in below if folder_of(prefix) == folder}
    return is_unambiguous(path) and rules <= {guard.rule(path), None}
