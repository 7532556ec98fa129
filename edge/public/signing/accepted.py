"""A token that a request has passed with, and the cookies and URIs that it leads to."""

import re
from typing import NamedTuple

from edge.config import TOKEN_FIELD
from edge.config.signing import RFC_9246
from edge.http.keys import Kind
from edge.http.request import Request
from edge.http.response import Response
from edge.http.tokens import token_in_uri
from edge.public.playlists.uri_tokens import UriTokens
from edge.public.signing.formats.akamai import begin_session
from edge.public.signing.seals import Seals
from edge.public.signing.token import TOKEN_MAX, Grant, has_compact_form
from edge.public.signing.verifier import TokenVerifier

_COOKIE_PATH = re.compile(r"/[A-Za-z0-9/._~!$&'()*+:@%=-]*")
_COOKIE_MAX_S = 365 * 86_400


class AcceptedToken(NamedTuple):
    """A valid token of a request."""

    token: str
    grant: Grant
    uri: str  # without query, as the token has it
    verifier: TokenVerifier
    in_uri: bool  # in the query or the path, not in a cookie
    prefix: str  # of a proxy, which viewers have in their paths, and so need in those of cookies
    seals: Seals

    @property
    def covers_folder(self) -> bool:
        """Whether the token is valid for the whole folder."""
        return self.grant.container.covers(folder_with_slash(self.uri))

    def for_session(self, request: Request) -> tuple[str, Grant]:
        """The token with which the player goes on, and its grant. One in a cookie or a path cannot be replaced."""
        if self.grant.session_s and self.in_uri and not request.has_path_token:
            return begin_session(self.token, self.grant)
        return self.token, self.grant

    def uri_tokens(self, request: Request, *, may_seal: bool = False) -> UriTokens:
        """What the URIs in the response get. `may_seal`: a token of the query moves into paths, for nginx to check."""
        if request.marks and request.marks.token:
            folder = request.marks.folder
            for_path = str(request.marks.token)
        else:
            folder = self._widest_folder(request) if may_seal else ""
            for_path = folder and self._sealed(request, folder)
        return UriTokens(
            self.in_uri, self._for_queries(request), self._for_segments(request), for_path, folder
        )

    def _for_queries(self, request: Request) -> str:
        """The token to write into queries, renewed if that is due; empty if it is from a cookie, which is secret."""
        if not self.in_uri:
            return ""
        token = self.verifier.renew(self.token, self.grant) or self.for_session(request)[0]
        return token if has_compact_form(token) else ""

    def _for_segments(self, request: Request) -> str:
        """As `_for_queries`, for a media playlist. Players stop if a segment's URI changes (RFC 8216 §6.3.4).

        So this is always the token in the playlist's own URI, also after a cookie has replaced it.
        """
        token = self.token if self.in_uri else token_in_uri(request)
        return token if len(token) <= TOKEN_MAX and has_compact_form(token) else ""

    def _sealed(self, request: Request, folder: str) -> str:
        return str(
            self.seals.seal(*self.for_session(request), request.key.service.name, request.scope + folder)
        )

    def _widest_folder(self, request: Request) -> str:
        """The widest folder of a request's path that the token is valid for; empty if it cannot go into paths.

        It has the first segment of the path, by which a proxy may choose this cluster. Tokens that are renewed stay in
        queries and cookies, because players keep their paths.
        """
        path = request.viewer_path
        widest = ""
        if not self.in_uri or self.grant.renewal or not has_compact_form(self.token) or "%2F" in path:
            return ""
        folder = folder_with_slash(path)
        while self.uri.endswith(rest := path[len(folder) :]):
            if not self.grant.container.covers(self.uri.removesuffix(rest)):
                break
            widest, folder = folder, folder_with_slash(folder[:-1])
            if len(folder) <= 1:
                break
        return widest

    def add_cookie(self, request: Request, response: Response) -> None:
        """Return a renewed token, or else that of a playlist's query, as a cookie."""
        is_playlist = self.in_uri and not request.has_path_token and request.key.kind is Kind.PLAYLIST
        if not (is_playlist or self.grant.renewal) or response.status not in (200, 206):
            return
        path = request.marks.path if request.marks else request.raw_path
        if cookie := self.renewed_cookie(path, request.scheme):
            response.cookies += (cookie,)
        elif is_playlist and (attributes := self._cookie_attributes(path, request.scheme)):
            response.cookies += (f"{TOKEN_FIELD}={self.token}; {attributes}",)

    def renewed_cookie(self, path: str, scheme: str) -> str:
        """The Set-Cookie value with a renewed token; empty if no renewal is due. `path` is the request's raw path."""
        renewal = self.grant.renewal
        segments = path.split("/")
        if renewal is None or len(segments) - 1 < renewal.depth:
            return ""
        token = self.verifier.renew(self.token, self.grant)
        folder = "/".join(segments[: renewal.depth + 1])
        attributes = self._attributes(folder or "/", renewal.lifetime_s, scheme) if token else ""
        return f"{TOKEN_FIELD}={token}; {attributes}" if attributes else ""

    def _cookie_attributes(self, path: str, scheme: str) -> str:
        """Attributes of the cookie for the folder of a raw path; empty if it cannot have one."""
        return self._attributes(folder_with_slash(path), self.grant.expires - self.verifier.wall(), scheme)

    def _attributes(self, path: str, lifetime_s: float, scheme: str) -> str:
        age_s = int(min(lifetime_s, _COOKIE_MAX_S))
        path = self.prefix + path
        if age_s <= 0 or self.verifier.file.format != RFC_9246 or not _COOKIE_PATH.fullmatch(path):
            return ""
        is_secure = scheme == "https" or self.verifier.config.authority.startswith("https:")
        site = "Secure; SameSite=None" if is_secure else "SameSite=Lax"
        return f"Path={path}; Max-Age={age_s}; HttpOnly; {site}"


def folder_with_slash(path: str) -> str:
    """A path up to and with its last slash."""
    return path[: path.rfind("/") + 1]
