"""A token that a request has passed with, and the cookies that it leads to."""

import re
from typing import NamedTuple

from edge.config import TOKEN_FIELD
from edge.http.keys import Kind
from edge.http.request import ROUTE_PATH, Request
from edge.http.response import Response
from edge.public.signing.token import Grant, has_compact_form
from edge.public.signing.verifier import TokenVerifier

_COOKIE_PATH = re.compile(r"/[A-Za-z0-9/._~!$&'()*+:@%=-]*")
_COOKIE_MAX_S = 365 * 86_400


class AcceptedToken(NamedTuple):
    """A valid token of a request."""

    token: str
    grant: Grant
    uri: str  # without query, as the token has it
    verifier: TokenVerifier
    in_query: bool
    prefix: str  # of a proxy, which viewers have in their paths, and so need in those of cookies

    @property
    def covers_folder(self) -> bool:
        """Whether the token is valid for the whole folder."""
        return self.grant.container.covers(folder_of(self.uri))

    def for_uris(self) -> str:
        """The token to write into URIs, renewed if that is due; empty if it is from a cookie, which is secret."""
        token = (self.verifier.renew(self.token, self.grant) or self.token) if self.in_query else ""
        return token if has_compact_form(token) else ""

    def has_cookie_for_segments(self, request: Request) -> bool:
        """Whether a player shows that it keeps cookies and sends them here. Then it can share media playlists."""
        headers = request.headers
        return f"{TOKEN_FIELD}=" in headers.get("Cookie", "") and not (
            headers.get("Origin") or request.is_routed
        )

    def add_cookie(self, request: Request, response: Response) -> None:
        """Return a renewed token, or else that of a playlist's query, as a cookie."""
        is_playlist = self.in_query and request.key.kind is Kind.PLAYLIST
        if not (is_playlist or self.grant.renewal) or response.status not in (200, 206):
            return
        path = request.raw_path.removeprefix(ROUTE_PATH) if request.is_routed else request.raw_path
        if cookie := self.renewed_cookie(path, request.scheme):
            response.cookies += (cookie,)
        elif is_playlist and (attributes := self.cookie_attributes(path, request.scheme)):
            response.cookies += (f"{TOKEN_FIELD}={self.token}; {attributes}",)

    def renewed_cookie(self, path: str, scheme: str) -> str:
        """The Set-Cookie value with a renewed token; empty if no renewal is due. `path` is the request's raw path."""
        renewal, segments = self.grant.renewal, path.split("/")
        if renewal is None or len(segments) - 1 < renewal.depth:
            return ""
        token, folder = self.verifier.renew(self.token, self.grant), "/".join(segments[: renewal.depth + 1])
        attributes = self._attributes(folder or "/", renewal.lifetime_s, scheme) if token else ""
        return f"{TOKEN_FIELD}={token}; {attributes}" if attributes else ""

    def cookie_attributes(self, path: str, scheme: str) -> str:
        """Attributes of the cookie for the folder of a raw path; empty if it cannot have one."""
        return self._attributes(folder_of(path), self.grant.expires - self.verifier.wall(), scheme)

    def _attributes(self, path: str, lifetime_s: float, scheme: str) -> str:
        age_s, path = int(min(lifetime_s, _COOKIE_MAX_S)), self.prefix + path
        if age_s <= 0 or not _COOKIE_PATH.fullmatch(path):
            return ""
        is_secure = scheme == "https" or self.verifier.config.authority.startswith("https:")
        site = "Secure; SameSite=None" if is_secure else "SameSite=Lax"
        return f"Path={path}; Max-Age={age_s}; HttpOnly; {site}"


def folder_of(path: str) -> str:
    """A path up to its last slash."""
    return path[: path.rfind("/") + 1]
