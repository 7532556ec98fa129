"""Answers nginx's question whether a viewer may get an object, and says whether nginx may store the answer.

nginx asks about a token without a valid seal, and about each new address of a restricted service. It stores an answer
under the signatures of the tokens and the folder of the path, so the answer must hold for that whole folder.
"""

import re
import time
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import unquote_to_bytes

from msgspec.structs import replace

from edge.config import TOKEN_FIELD
from edge.http.keys import BadTargetError
from edge.http.marks import ROUTE_PATH, split_marks
from edge.http.request import Request
from edge.http.response import Response
from edge.http.services import ServiceIndex
from edge.http.wrapped_tokens import unwrap
from edge.nginx import protocol
from edge.nginx.headers import holder_fields, last_fresh_second
from edge.nginx.keys import encode_path, is_unambiguous
from edge.public.authorization import Authorizer
from edge.public.signing.accepted import AcceptedToken, folder_with_slash
from edge.public.signing.token import has_compact_form
from edge.state.orders.revocations import Holder

if TYPE_CHECKING:
    from edge.public.signing.guard import TokenGuard

_SLASHES = re.compile("//+")


class Answer(NamedTuple):
    """The result of a question."""

    response: Response
    allows_address: bool = False  # in the restricted service that nginx has named


def answer(authorizer: Authorizer, services: ServiceIndex, question: Request, *, may_store: bool) -> Answer:
    """Answer a request for `AUTHORIZE_PATH`. `may_store`: whether nginx has room for the answer."""
    in_cookie = question.headers.get(protocol.TOKENS, "").partition(" ")[2]
    try:
        request = _viewer_request(services, question, in_cookie)
    except BadTargetError:
        return Answer(_response(403, {protocol.REFUSAL: "malformed"}))
    if not _means_the_same(authorizer, request, question):
        return Answer(_response(403, {protocol.REFUSAL: "uri"}))
    token = authorizer.authorize(request)
    if isinstance(token, Response) and token.is_failure:
        return Answer(_response(token.status, {}))
    if isinstance(token, Response):
        assert isinstance(token.body, bytes)
        reasons = {protocol.REFUSAL: token.refusal, protocol.REFUSAL_TEXT: token.body.decode().strip()}
        return Answer(replace(_response(403, reasons, token.holder), refusal=token.refusal))
    # nginx checks addresses only for the service that it knows of.
    restricted_by = authorizer.places.restricted_by(request.path)
    named = question.query.partition(":")[0]
    allows_address = restricted_by == named != "" and not request.is_prefetch
    if token is None or authorizer.tokens is None:
        return Answer(_response(200, {}), allows_address)
    path = request.marks.path if request.marks else request.raw_path
    response = _response(200, {}, token.grant.holder, token.grant.key_reference)
    if cookie := token.renewed_cookie(path, request.scheme):
        response.headers[protocol.RENEWED_COOKIE] = cookie
    ttl_s = min(protocol.ANSWER_CACHED_S, token.verifier.unchanged_for_s(token.grant))
    is_in_key = _is_in_key(token.token, question)
    is_lasting = ttl_s >= 2 and not cookie and restricted_by in ("", named)
    if may_store and is_in_key and is_lasting and _holds_for_folder(authorizer.tokens, token, request):
        response.headers["X-Accel-Expires"] = f"@{last_fresh_second(ttl_s, time.time())}"
    return Answer(response, allows_address)


def _is_in_key(token: str, question: Request) -> bool:
    """Whether only those who know a token would get the stored answer."""
    if not has_compact_form(token):
        return False
    listed = question.query.partition("::")[2]
    ends = (field[-protocol.SIGNATURE_CHARACTERS :] for field in unwrap(token)[1].split("&") if field)
    return not set(listed.split(",")).isdisjoint((token.rpartition(".")[2], *ends))


def _viewer_request(services: ServiceIndex, question: Request, in_cookie: str) -> Request:
    """The request that nginx asks about.

    Raises:
        BadTargetError: its target is invalid.
    """
    raw_path, _, query = question.headers.get(protocol.URI, "").partition("?")
    marks = split_marks(raw_path)
    path, key, _ = services.locate(question.host, marks.path if marks else raw_path, "")
    with_cookie = {"Host": question.host, "Cookie": f"{TOKEN_FIELD}={in_cookie}" if in_cookie else ""}
    headers = question.headers if key.service.token_names.fields else with_cookie
    return replace(question, key=key, path=path, raw_path=raw_path, query=query, headers=headers, marks=marks)


def _means_the_same(authorizer: Authorizer, request: Request, question: Request) -> bool:
    """Whether the object that nginx would serve is guarded just as the requested one. It serves /a/b for /a%2Fb."""
    served = _SLASHES.sub("/", encode_path(unquote_to_bytes(request.key.path)))
    scope = request.scope
    tokens = authorizer.tokens
    places = authorizer.places
    return (
        question.headers.get(protocol.SCOPE, f"{scope}/") == f"{scope}/"  # else it knows other services
        and not served.startswith(f"{scope}{ROUTE_PATH}/")  # in this spelling, only nginx takes it for a mark
        and (tokens is None or tokens.rule(served) == tokens.rule(request.path))
        and places.restricted_by(served) == places.restricted_by(request.path)
    )


def _holds_for_folder(guard: TokenGuard, token: AcceptedToken, request: Request) -> bool:
    """Whether all objects in the folder of a request accept its token. A prefix may end within their names."""
    path = request.key.path
    folder = folder_with_slash(request.key.path)
    below = guard.protection.prefixes_below(folder)
    rules = {guard.rule(prefix) for prefix in below if folder_with_slash(prefix) == folder}
    return token.covers_folder and is_unambiguous(path) and rules <= {guard.rule(path), None}


def _response(
    status: int, fields: dict[str, str], holder: Holder | None = None, key_reference: str = ""
) -> Response:
    return Response(status, protocol.NO_STORE | fields | holder_fields(holder, key_reference))
