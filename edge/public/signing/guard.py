"""The phase `authorize`: refuses requests without a valid token.

Each token is verified once and then remembered until it expires, so a cache hit costs one dictionary lookup.
"""

import math
import re
from collections.abc import Callable, Sequence
from collections.abc import Container as Contains
from dataclasses import dataclass
from functools import lru_cache
from itertools import islice, product
from typing import NamedTuple

from edge.config import TOKEN_FIELD
from edge.config.cdns import Cdn
from edge.config.protection import Protection
from edge.config.services import QueryRule, Service
from edge.config.signing import RFC_9246
from edge.http.request import Request
from edge.http.response import Response, failure_response, text_response
from edge.http.tokens import tokens_of
from edge.http.wrapped_tokens import without_session, without_token_fields
from edge.public.signing.accepted import AcceptedToken, folder_with_slash
from edge.public.signing.container import Container
from edge.public.signing.seals import Seals
from edge.public.signing.token import REASONS, Grant, TokenError
from edge.public.signing.uris import SignedUris
from edge.public.signing.verifier import VALID_MAX, TokenVerifier, Verifiers
from edge.state.bounded import BoundedDict
from edge.state.orders.revocations import Holder
from edge.wire.keys import KeyRing

_NOT_SIGNED = re.compile(rf"(?:^|&)(?:{TOKEN_FIELD}|CMCD|edge-(?:moved|shard|vars)|_HLS_\w+|_DASH_\w+)=[^&]*")
_REMEMBERED_PATHS = 4096
_SIGNED_URIS_MAX = 8  # each costs a check of the signature


class Rule(NamedTuple):
    """What a path needs."""

    verifier: TokenVerifier
    service: Service | None
    # It leads to objects of another service, whose tokens may name no host. Their paths could mean others here.
    is_closed: bool


class _ForFolder(NamedTuple):
    """A token that is valid for a whole folder."""

    accepted: AcceptedToken
    rule: Rule
    until: float  # seconds since 1970
    generation: int  # of the verifier's keys


@dataclass(eq=False, repr=False)
class TokenGuard:
    """Checks the tokens of requests.

    It accepts no token until `is_informed` is set: until then, keys and revocations may be outdated.
    """

    verifiers: Verifiers  # have the keys
    uris: SignedUris  # by which signers know objects
    protection: Protection  # which paths need a token
    ring: Callable[[], KeyRing]  # returns the cluster's keys
    revoked: Contains[str]  # has the ids of tokens and subscribers that are refused

    def __post_init__(self) -> None:
        self.is_informed = False
        self.seals = Seals(self.verifiers, lambda: self.protection, self.ring)
        self.rule = lru_cache(_REMEMBERED_PATHS)(self._find_rule)
        self.refused = dict.fromkeys(REASONS, 0)
        self.verifiers.use(self.protection.table)
        # By token, whether it is in the query, scheme, Host and folder. Most requests need no other check.
        self._folders = BoundedDict[tuple[str, bool, str, str, str], _ForFolder](VALID_MAX)

    def update_services(self, protection: Protection) -> None:
        """Use these services from now on. `Verifiers.prepare` has read their keys."""
        self.protection = protection
        self.rule.cache_clear()
        self._folders.clear()
        self.verifiers.use(protection.table)

    def authorize(self, request: Request) -> AcceptedToken | Response | None:
        """The valid token of a request; a refusal if it has none; None if it needs none."""
        if (rule := self.rule(request.path)) is None or request.is_prefetch:
            return None
        if not self.is_informed:
            return failure_response(503, "this node does not know the revocations of its cluster yet\n")
        if request.marks and (sealed := self._sealed(request, rule)):
            return sealed
        tokens = tokens_of(request, rule.service)
        generation = rule.verifier.generation  # the keys may change meanwhile
        key = (
            tokens[0] or tokens[-1],
            bool(tokens[0]),
            request.scheme,
            request.host,
            folder_with_slash(request.path),
        )
        known = self._folders.get(key)
        now = rule.verifier.wall()
        if (
            known
            and known.rule == rule
            and known.generation == generation
            and now < known.until
            and not self._is_revoked(known.accepted.grant.holder)
        ):
            return known.accepted
        try:
            accepted = self.accept(request, tokens, request.path, request.query, rule)
        except TokenError as error:
            return self._refuse(error)
        if accepted.token == key[0] and "%" not in request.path and accepted.covers_folder:
            until = now + rule.verifier.unchanged_for_s(accepted.grant)
            self._folders.put(key, _ForFolder(accepted, rule, until, generation))
        return accepted

    def allows(self, request: Request, path: str, query: str, cdn: Cdn) -> bool:
        """Whether a viewer may get a normal path inside the cluster, with a raw query, at another CDN."""
        try:
            if rule := self.rule(path):
                tokens = tokens_of(request, rule.service)
                if cdn.signing == "none":  # it checks the viewer's own token, and knows no sessions of nodes
                    tokens = tuple(map(without_session, tokens))
                self.accept(request, tokens, path, query, rule)
        except TokenError:
            return False
        return True

    def folder_allowed_until(self, request: Request, folder: str, cdn: Cdn) -> float:
        """Until when a viewer may get all that another CDN has in and below a plain folder inside the cluster.

        Returns:
            Seconds since 1970: 0 if the viewer may not, infinite if no token is needed.
        """
        until = math.inf
        for prefix in self.protection.prefixes_at_cdn(folder, cdn):
            if (rule := self.rule(prefix)) is None:
                continue
            try:
                accepted = self.accept(request, tokens_of(request, rule.service), prefix, request.query, rule)
            except TokenError:
                return 0.0
            _, grant = accepted.for_session(request)
            # The CDN would not renew a token, so its viewer goes there only if no node can serve them.
            if not grant.container.covers(accepted.uri) or (grant.renewal and cdn.role == "share"):
                return 0.0
            until = min(until, grant.expires)
        return until

    def accept(
        self, request: Request, tokens: Sequence[str], path: str, query: str, rule: Rule
    ) -> AcceptedToken:
        """The first valid one of the tokens in the query and in the cookie. The one in the query may have expired.

        Raises:
            TokenError: none is valid for the raw path inside the cluster and the query.
        """
        if not self.is_informed:
            raise TokenError("key")
        refused = None
        query = without_token_fields(rule.service, query) if rule.service else query
        query = _NOT_SIGNED.sub("", query).lstrip("&")
        for number, token in enumerate(tokens):
            try:
                grant = self._verify(request, token, path, query, rule)
                if self._is_revoked(grant.holder):
                    raise TokenError("revoked", grant.holder)
                uri = self._allowed_uri(request, grant, path, query, rule)
            except TokenError as error:
                if refused is None or refused.reason == "missing":
                    refused = error
                continue
            prefix = self.uris.prefix_at(request.host)
            return AcceptedToken(token, grant, uri, rule.verifier, number == 0, prefix, self.seals)
        raise refused or TokenError("missing")

    def _refuse(self, error: TokenError) -> Response:
        """The response to a request without a valid token."""
        self.refused[error.reason] += 1
        response = text_response(403, f"signed URL: {error.reason}: the token {error}\n")
        response.holder = error.holder
        response.refusal = error.reason
        return response

    def _is_revoked(self, holder: Holder) -> bool:
        return holder.token_id in self.revoked or holder.subscriber_id in self.revoked

    def _sealed(self, request: Request, rule: Rule) -> AcceptedToken | None:
        """The token in the path of a request, if it has a valid seal."""
        if not (request.marks and (token := request.marks.token)):
            return None
        folder = request.scope + request.marks.folder
        if not self.seals.is_valid(token, request.key.service.name, folder, rule.verifier.wall()):
            return None
        if self._is_revoked(holder := Holder(token.ident, token.subscriber)):
            return None
        grant = Grant(
            Container(prefix=folder),
            0,
            int(token.expires) + 1,
            int(token.expires),
            holder=holder,
            key_reference=token.secret_id,
        )
        return AcceptedToken(token.jwt, grant, request.path, rule.verifier, True, "", self.seals)

    def _find_rule(self, path: str) -> Rule | None:
        """What a raw path inside the cluster needs; None: no token."""
        if (found := self.protection.requirement(path)) is None:
            return None
        service = self.protection.table.of_path(path)
        file = found.service.keys_file
        return Rule(self.verifiers.of(file), service, file.format != RFC_9246 and service != found.service)

    def _verify(self, request: Request, token: str, path: str, query: str, rule: Rule) -> Grant:
        """What a token grants, also one that signs its URI without containing it.

        Raises:
            TokenError: it is invalid.
        """
        try:
            return rule.verifier.verify(token)
        except TokenError as error:
            if error.reason != "uri":
                raise
        service = rule.service
        queries = [query]
        # As with Akamai's option "Ignore query string": a query that does not reach the origin need not be signed.
        if query and service and service.signing_format == "akamai":
            queries += [] if QueryRule.parse(service.query).apply(query) else [""]
        uris = islice(self.uris.find(Container(), request, path, service), _SIGNED_URIS_MAX)
        for uri, signed_query in product(uris, queries):
            try:
                return rule.verifier.verify(token, f"{uri}?{signed_query}" if signed_query else uri)
            except TokenError as error:
                if error.reason != "signature":
                    raise
        raise TokenError("signature")

    def _allowed_uri(self, request: Request, grant: Grant, path: str, query: str, rule: Rule) -> str:
        """The URI of a request, without query, that a token allows.

        Raises:
            TokenError: it allows none.
        """
        for uri in () if rule.is_closed else self.uris.find(grant.container, request, path, rule.service):
            if grant.container.allows(uri, query):
                return uri
        raise TokenError("uri", grant.holder)
