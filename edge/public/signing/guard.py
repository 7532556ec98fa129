"""Signed URLs: refuses requests without a valid token, at this port and for the nginx in front of it.

Each token is verified once and then remembered until it expires, so a cache hit costs one dictionary lookup. A viewer
that requests a playlist with a token in its query gets the token in the URIs of the playlist, and as a cookie for its
folder. Tokens may also ask to be renewed while they are used.
"""

import math
import re
import time
from collections.abc import Callable, Collection
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

from aiohttp import web
from msgspec.structs import replace

from edge.cache.keys import BadTargetError, normal_path
from edge.cache.lifetime import Kind, kind_of
from edge.cache.objects import CacheResponse
from edge.cache.playlists.multivariant import is_multivariant
from edge.cache.respond import CORS
from edge.config import PACKAGE, SigningConfig
from edge.config.cdns import Cdn
from edge.config.protection import Protection
from edge.config.services import Service, ServiceTable
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.nginx import auth_request
from edge.nginx.headers import NO_STORE, last_fresh_second
from edge.nginx.keys import encode_path, is_unambiguous
from edge.public.bodies import read_body
from edge.public.redirects import PATH
from edge.public.services import ServicePaths
from edge.public.signing.container import Container
from edge.public.signing.playlists import SIGNED_MAX_BYTES, add_token
from edge.public.signing.token import REASONS, Grant, TokenError, has_compact_form
from edge.public.signing.uris import SignedUris
from edge.public.signing.verifier import TokenVerifier

_TOKEN_FIELD = f"{PACKAGE}="
_TOKEN_IN_QUERY = re.compile(rf"(?:^|&){PACKAGE}=([^&]*)")
_ADDED_BY_PLAYERS = re.compile(r"(?:^|&)(?:CMCD|edge-moved|edge-shard|_HLS_\w+|_DASH_\w+)=[^&]*")
_SLASHES = re.compile("//+")
_COOKIE_PATH = re.compile(r"/[A-Za-z0-9/._~!$&'()*+:@%=-]*")
_COOKIE_MAX_S = 365 * 86_400
_REMEMBERED_PATHS = 4096
# Headers that do not fit a changed playlist.
_REPLACED = frozenset({"ETag", "Last-Modified", "Accept-Ranges"})


class _Rule(NamedTuple):
    """What a path needs."""

    verifier: TokenVerifier
    service: Service | None


class _Accepted(NamedTuple):
    """A valid token of a request."""

    token: str
    grant: Grant
    uri: str  # without query, as the token has it
    verifier: TokenVerifier
    in_query: bool

    @property
    def covers_folder(self) -> bool:
        """Whether the token is valid for the whole folder."""
        return self.grant.container.covers(_folder_of(self.uri))


class TokenGuard:
    """Checks the tokens of requests.

    Args:
        config: which paths need a token, and which tokens are valid.
        secure: whether viewers connect with TLS.
        wall: seconds since 1970.
        backend_agent: User-Agent of the backend's own requests, which need no token; empty: it sends none.
        node_urls: returns scheme and host of all nodes, in normal form.

    Raises:
        ConfigError: the keys file cannot be used.
    """

    def __init__(
        self,
        config: SigningConfig,
        secure: bool = False,
        wall: Callable[[], float] = time.time,
        backend_agent: str = "",
        node_urls: Callable[[], Collection[str]] = frozenset,
    ) -> None:
        self._config = config
        self._secure = secure or config.authority.startswith("https:")
        self._wall = wall
        self._backend_agent = backend_agent
        self._node_urls = node_urls
        self._uris = SignedUris(config, "https" if secure else "http", node_urls)
        self._verifiers: dict[str, TokenVerifier] = {}  # by keys file, of all services so far
        self._paths = ServicePaths()
        self._renews = False  # whether any token so far asks to be renewed
        self._protection = Protection(ServiceTable(), config.required_prefixes)
        self._rule = lru_cache(_REMEMBERED_PATHS)(self._find_rule)
        self._services_files: set[str] = set()  # keys files of the current services; "": signing.keys_file
        self.files = FileWatcher()
        if config.keys_file:
            self._add_verifier(config.keys_file, "signing.keys_file")
        self.refused = dict.fromkeys(REASONS, 0)

    @property
    def keys(self) -> int:
        """Number of keys."""
        return sum(len(one.keys) for one in self._verifiers.values())

    @property
    def rejected_files(self) -> set[str]:
        """Keys files in use whose present contents were rejected."""
        return self.files.rejected & {self._config.keys_file, *self._services_files}

    @property
    def verified(self) -> int:
        """Number of tokens whose signature was verified."""
        return sum(one.verified for one in self._verifiers.values())

    def prepare_services(self, table: ServiceTable) -> None:
        """Read the keys files of services that will be used.

        Raises:
            ConfigError: a service that needs tokens has no keys, or its file cannot be used.
        """
        for service in table.services:
            field = f"services.{service.name}.signing_keys_file"
            if not service.signing:
                continue
            if not (file := service.signing_keys_file or self._config.keys_file):
                hint = "name a JWKS file, or set signing.keys_file"
                raise ConfigError(field, "is needed with signing = true", hint)
            if file not in self._verifiers:
                self._add_verifier(file, field)

    def update_services(self, protection: Protection) -> None:
        """Use these services from now on.

        Raises:
            ConfigError: see `prepare_services`.
        """
        table = protection.table
        self.prepare_services(table)
        self._protection = protection
        self._rule.cache_clear()
        self._uris.services = table
        self._paths.update(table)
        for verifier in self._verifiers.values():
            verifier.folders.clear()
        self._services_files = {one.signing_keys_file for one in table.services if one.signing}

    def refusal(self, request: web.BaseRequest, path: str) -> web.Response | None:
        """A 403 response if a raw path inside the cluster needs a token and the request has no valid one."""
        if (rule := self._rule(path)) is None or request.method not in ("GET", "HEAD"):
            return None
        verifier, tokens = rule.verifier, _tokens(request.rel_url.raw_query_string, request)
        key = (tokens[0] or tokens[-1], request.headers.get("Host", ""), path[: path.rfind("/") + 1])
        if verifier.folders.get(key, 0.0) > self._wall():
            return None
        folders = verifier.folders  # if the keys change meanwhile, the result is forgotten
        try:
            accepted = self._accept(request, path, rule)
        except TokenError as error:
            return None if self._is_backend(request) else self._refuse(error)
        if accepted.token == key[0] and "%" not in path and accepted.covers_folder:
            verifier.add_folder(key, accepted.grant, folders)
        return None

    def folder_allowed_until(self, request: web.BaseRequest, folder: str, cdn: Cdn) -> float:
        """Until when a viewer may get all that another CDN has in and below a plain folder inside the cluster.

        Returns:
            Seconds since 1970: 0 if the viewer may not, infinite if no token is needed.
        """
        until = math.inf
        for prefix in self._protection.prefixes_at_cdn(folder, cdn):
            if (rule := self._rule(prefix)) is None:
                continue
            try:
                accepted = self._accept(request, prefix, rule)
            except TokenError:
                return 0.0
            grant = accepted.grant
            # The CDN would not renew a token, so its viewer goes there only if no node can serve them.
            if not grant.container.covers(accepted.uri) or (grant.renewal and cdn.role == "share"):
                return 0.0
            until = min(until, grant.expires)
        return until

    def add_cookie(self, request: web.BaseRequest, path: str, response: web.StreamResponse) -> None:
        """Return a renewed token, or else that of a playlist's query, as a cookie. `refusal` has checked it."""
        is_playlist = PACKAGE in request.rel_url.raw_query_string and kind_of(path) is Kind.PLAYLIST
        if not (is_playlist or self._renews) or response.status not in (200, 206):
            return
        if (rule := self._rule(path)) is None:
            return
        try:
            accepted = self._accept(request, path, rule)
        except TokenError:  # it has expired a moment ago
            return
        asked = request.rel_url.raw_path.removeprefix(PATH)
        if cookie := self._renewed_cookie(accepted, asked):
            response.headers["Set-Cookie"] = cookie
        elif is_playlist and accepted.in_query and (attributes := self._cookie(asked, accepted.grant)):
            response.headers["Set-Cookie"] = f"{PACKAGE}={accepted.token}; {attributes}"

    async def personalize(self, request: web.BaseRequest, path: str, found: CacheResponse) -> CacheResponse:
        """Add the token of a playlist's query to the URIs in it; other responses stay as they are.

        Players that send no Origin send cookies. They need tokens only in playlists that lead to other nodes.

        Args:
            request: a viewer's, or that of nginx for it.
            path: raw path of the playlist inside the cluster.
            found: the response of the cache.
        """
        if (
            found.status != 200
            or PACKAGE not in request.rel_url.raw_query_string
            or kind_of(path) is not Kind.PLAYLIST
            or (rule := self._rule(path)) is None
        ):
            return found
        try:
            accepted = self._accept(request, path, rule)
        except TokenError:  # nginx remembers for some seconds that it was valid
            return found
        body = await read_body(found, SIGNED_MAX_BYTES) if accepted.in_query else None
        if body is None or not (
            path.endswith(".mpd") or is_multivariant(body) or request.headers.get("Origin")
        ):
            return found
        token = accepted.verifier.renew(accepted.token, accepted.grant) or accepted.token
        hosts = (request.headers.get("Host", "").lower(), *(rule.service.hosts if rule.service else ()))
        return replace(
            found,
            headers={name: value for name, value in found.headers.items() if name not in _REPLACED},
            body=add_token(body, token, self._node_urls(), hosts),
            stored=replace(found.stored, personal=True) if found.stored else None,
        )

    def authorize(self, request: web.BaseRequest) -> web.Response:
        """The response to an `auth_request` of nginx, which caches it if the token is valid for the whole folder."""
        if self._is_backend(request):
            return web.Response(headers=NO_STORE)
        asked, _, query = request.headers.get(auth_request.URI_HEADER, "").partition("?")
        tokens = request.headers.get(auth_request.TOKEN_HEADER, "").split(" ", 1)
        try:
            rules, host = self._rules_for_nginx(request, asked), request.headers.get("Host", "")
            checked = [
                (path, self._accept_first(tokens, host, (path, query), rule)) for path, rule in rules.items()
            ]
        except TokenError as error:
            response = self._refuse(error)
            response.headers.update({auth_request.REFUSAL_HEADER: error.reason, **NO_STORE})
            return response
        if not checked:
            return web.Response(headers=NO_STORE)
        _, accepted = checked[0]
        if cookie := self._renewed_cookie(accepted, asked):
            return web.Response(headers={auth_request.RENEWED_HEADER: cookie, **NO_STORE})
        headers, now = dict(NO_STORE), self._wall()
        ttl_s = min(auth_request.ANSWER_CACHED_S, accepted.verifier.unchanged_for_s(accepted.grant))
        # nginx stores the answer for the token in the query, if there is one. It would store that for a token of
        # another form as the answer for requests without any.
        is_stored = (accepted.in_query or not tokens[0]) and has_compact_form(accepted.token)
        if (
            is_stored
            and ttl_s >= 2
            and all(one.covers_folder and self._folder_has_one_rule(path) for path, one in checked)
        ):
            headers["X-Accel-Expires"] = f"@{last_fresh_second(ttl_s, now)}"
        if accepted.in_query and (attributes := self._cookie(asked, accepted.grant)):
            headers[auth_request.COOKIE_HEADER] = attributes
        return web.Response(headers=headers)

    def _rules_for_nginx(self, request: web.BaseRequest, asked: str) -> dict[str, _Rule]:
        """What a raw path needs, by path inside the cluster. nginx may have selected another service than this process.

        Raises:
            TokenError: the path is invalid.
        """
        try:
            path = normal_path(asked)
        except BadTargetError:
            raise TokenError("uri") from None
        served = _SLASHES.sub("/", encode_path(unquote_to_bytes(path)))  # nginx serves /live/a for /live%2Fa
        paths = [(self._paths.inside(request, path), self._paths.inside(request, served))]
        if scope := request.headers.get(auth_request.SCOPE_HEADER):
            paths.append((scope[:-1] + path, scope[:-1] + served))
        return {inside: rule for inside, stored in paths if (rule := self._rule(stored))}

    def _folder_has_one_rule(self, path: str) -> bool:
        """Whether all objects in the folder of a path need the same keys. A prefix may end within their names."""
        folder = _folder_of(path)
        below = self._protection.prefixes_below(folder)
        rules = {self._rule(prefix) for prefix in below if _folder_of(prefix) == folder}
        return is_unambiguous(path) and rules <= {self._rule(path), None}

    def _is_backend(self, request: web.BaseRequest) -> bool:
        return self._backend_agent != "" and request.headers.get("User-Agent") == self._backend_agent

    def _add_verifier(self, file: str, field: str) -> None:
        verifier = TokenVerifier(file, field, self._config, self._wall)
        self.files.add((file,), verifier.read_keys)
        self._verifiers[file] = verifier

    def _find_rule(self, path: str) -> _Rule | None:
        """What a raw path inside the cluster needs; None: no token."""
        if (found := self._protection.requirement(path)) is None:
            return None
        return _Rule(
            self._verifiers[found.keys_file or self._config.keys_file], self._protection.table.of_path(path)
        )

    def _accept(self, request: web.BaseRequest, path: str, rule: _Rule) -> _Accepted:
        """The valid token of a request, for a raw path inside the cluster.

        Raises:
            TokenError: it has none.
        """
        query = request.rel_url.raw_query_string
        return self._accept_first(
            _tokens(query, request), request.headers.get("Host", ""), (path, query), rule
        )

    def _accept_first(
        self, tokens: Collection[str], host: str, target: tuple[str, str], rule: _Rule
    ) -> _Accepted:
        """The first valid one of the tokens in the query and in the cookie. The one in the query may have expired.

        Raises:
            TokenError: none is valid for the target, which is a path and a query.
        """
        refused = None
        for number, token in enumerate(tokens):
            try:
                grant = rule.verifier.verify(token)
                uri = self._allowed_uri(grant, host, target, rule)
            except TokenError as error:
                if refused is None or refused.reason == "missing":
                    refused = error
                continue
            self._renews = self._renews or grant.renewal is not None
            return _Accepted(token, grant, uri, rule.verifier, number == 0)
        raise refused or TokenError("missing")

    def _allowed_uri(self, grant: Grant, host: str, target: tuple[str, str], rule: _Rule) -> str:
        """The URI of a request, without query, that a token allows.

        Raises:
            TokenError: it allows none.
        """
        path, query = target
        for uri in self._uris.find(grant.container, host, path, rule.service):
            if _allows(grant.container, uri):
                return uri
            rest = _ADDED_BY_PLAYERS.sub("", _TOKEN_IN_QUERY.sub("", query)).lstrip("&")
            if rest and _allows(grant.container, uri, f"?{rest}"):
                return uri
        raise TokenError("uri")

    def _renewed_cookie(self, accepted: _Accepted, asked: str) -> str:
        """A cookie with a renewed token; empty if it is not due."""
        renewal = accepted.grant.renewal
        if renewal is None or not (token := accepted.verifier.renew(accepted.token, accepted.grant)):
            return ""
        segments = asked.split("/")
        if len(segments) - 1 < renewal.depth:
            return ""
        path = "/".join(segments[: renewal.depth + 1]) or "/"
        attributes = self._attributes(path, self._wall() + renewal.lifetime_s)
        return f"{PACKAGE}={token}; {attributes}" if attributes else ""

    def _cookie(self, asked: str, grant: Grant) -> str:
        """Attributes of the cookie for the folder of a path; empty if it cannot have one."""
        return self._attributes(_folder_of(asked), grant.expires)

    def _attributes(self, path: str, expires: float) -> str:
        age_s = min(int(expires - self._wall()), _COOKIE_MAX_S)
        if age_s <= 0 or not _COOKIE_PATH.fullmatch(path):
            return ""
        site = "; Secure; SameSite=None" if self._secure else "; SameSite=Lax"
        return f"Path={path}; Max-Age={age_s}; HttpOnly{site}"

    def _refuse(self, error: TokenError) -> web.Response:
        self.refused[error.reason] += 1
        headers = {**CORS, "Cache-Control": "no-store"}
        return web.Response(
            status=403, text=f"signed URL: {error.reason}: the token {error}\n", headers=headers
        )


def _folder_of(path: str) -> str:
    return path[: path.rfind("/") + 1]


def _allows(container: Container, uri: str, query: str = "") -> bool:
    """Whether a token allows a URI. To most origins %2F is a slash, so it must not match a pattern such as `[^/]*`."""
    decoded = uri.replace("%2F", "/").replace("%2f", "/") if container.pattern else uri
    return container.allows(uri + query) and (decoded == uri or container.allows(decoded + query))


def _tokens(query: str, request: web.BaseRequest) -> tuple[str, ...]:
    """The tokens in the query and in a cookie, in this order; empty ones are missing."""
    in_query, cookie = _find_token(query, "&"), request.headers.get("Cookie")
    return (in_query, _find_token(cookie, ";").strip('"')) if cookie else (in_query,)


def _find_token(text: str, separator: str) -> str:
    """The token in a query or a Cookie header. A regular expression would take most of the time of a cache hit."""
    at = text.find(_TOKEN_FIELD)
    while at > 0 and text[at - 1] not in (separator, " "):
        at = text.find(_TOKEN_FIELD, at + 1)
    if at < 0:
        return ""
    end = text.find(separator, at)
    return text[at + len(_TOKEN_FIELD) : end if end >= 0 else None]
