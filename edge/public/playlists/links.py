"""Writes a viewer's token and node into the URIs of a document: as marks in their paths, or the token into queries."""

import os.path
import re
from collections.abc import Collection, Mapping
from dataclasses import KW_ONLY, dataclass
from urllib.parse import urljoin

from edge.config import TOKEN_FIELD
from edge.http.marks import ROUTE_PATH, with_token
from edge.http.request import STEERING_PREFIX, Request
from edge.playlists.parse import Format
from edge.playlists.uris import Hosts, has_own_base, map_uris, normal_authority

_TOKEN = f"{TOKEN_FIELD}=".encode()
_STEERING = STEERING_PREFIX.encode()
_PATCH_LOCATION = re.compile(rb"<((?:[\w.-]+:)?PatchLocation)\b[^<]*</\1\s*>")
_URI = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*:(?://[^/?#]*)?|//[^/?#]*)?([^?#]*)(.*)", re.DOTALL)


@dataclass(eq=False, repr=False)
class MarkedLinks:
    """Leads the URIs in the response to a request to paths with marks (`edge.http.marks`).

    They are relative wherever that is possible. So they work at every host and behind every proxy, and have no token if
    the request has it in its own path.
    """

    request: Request  # for the document
    route: str  # what the new paths begin with; may be empty
    folder: str  # raw, as the viewer knows it: the paths in and below it get the token; empty: none does
    _: KW_ONLY
    token: str  # for paths
    query_token: str  # for the URIs that lead elsewhere; may be empty
    node_urls: Mapping[str, Collection[str]]  # see `NodeUrls`
    moved: tuple[str, ...] = ("/",)  # what the absolute paths begin with that are changed; by default all are

    def __post_init__(self) -> None:
        self._path = self.request.viewer_path
        self._scope = self.request.scope
        marks = self.request.marks
        here = with_token(self._path, marks.folder, self.token) if marks and marks.token else self._path
        self._here = (marks.route if marks else "") + here
        # For URIs that stay in the folder.
        self.base = self._relative(self._path[: self._path.rfind("/") + 1])

    def link(self, uri: bytes, separator: bytes = b"&") -> bytes:
        """What to write in place of a URI that leads to this cluster."""
        if _STEERING in uri or not (parts := _URI.fullmatch(uri.decode(errors="surrogateescape"))):
            return uri
        server, path, rest = parts.groups("")
        if server:
            linked = self._at_node(server, path)
        elif path.startswith("/"):
            linked = self._marked(path.removeprefix(self._scope)) if self._is_moved(path) else None
        elif path and ".." not in path:
            linked = self.base + path.removeprefix("./") if self.base else path
        else:
            linked = self._marked(urljoin(self._path, path))
            if linked is None:  # a mark is one more segment to climb
                server = ""
                path = self._relative(urljoin(self._path, path))
        written = ((server + path if linked is None else linked) + rest).encode(errors="surrogateescape")
        needs_query = linked is None and self.query_token
        return with_query_token(written, self.query_token.encode(), separator) if needs_query else written

    def keep_routed(self, uri: bytes) -> bytes:
        """As `link`, for a URI whose base is not known: an absolute path stays absolute, and gets no marks."""
        is_moved = _STEERING not in uri and self._is_moved(uri.decode(errors="surrogateescape"))
        return ROUTE_PATH.encode() + uri if is_moved and not uri.startswith(b"//") else uri

    def _is_moved(self, path: str) -> bool:
        return path.startswith(f"{self._scope}/") and path.removeprefix(self._scope).startswith(self.moved)

    def _marked(self, path: str) -> str | None:
        """The relative URI of a path; None if the token is not for it."""
        return (self._relative(path) or "./") if path.startswith(self.folder) else None

    def _at_node(self, server: str, path: str) -> str | None:
        for prefix in self.node_urls.get(normal_authority(server), ()):
            if self.folder and path.startswith(folder := prefix + self._scope + self.folder):
                return server + with_token(path, folder, self.token)
        return None

    def _relative(self, path: str) -> str:
        if self.folder and path.startswith(self.folder):
            path = with_token(path, self.folder, self.token)
        path = self.route + path
        common = os.path.commonprefix((self._here, path)).rfind("/") + 1  # noqa: RUF071
        relative = "../" * self._here.count("/", common) + path[common:]
        return f"./{relative}" if relative.startswith("/") or ":" in relative.partition("/")[0] else relative


def add_token(body: bytes, form: Format, token: str, hosts: Hosts) -> bytes:
    """A document whose URIs have a token in their query, if they lead to `hosts`. It is a secret of this cluster.

    Cookies are not enough: they do not reach other nodes, other sites do not send them, and many apps keep none.
    """
    value = token.encode()
    is_xml = form in (Format.MPD, Format.PATCH)
    alone = b"?" + _TOKEN + value
    separator = b"&amp;" if is_xml else b"&"
    if form is Format.MPD and b"PatchLocation" in body and not has_own_base(body, hosts):
        body = _PATCH_LOCATION.sub(b"", body)  # its patches would not tell that their URIs lead elsewhere

    def signed(uri: bytes) -> bytes:
        # Relative URIs do not get the query of a BaseURL.
        if _STEERING in uri or (is_xml and uri.endswith(b"/")):
            return uri
        return with_query_token(uri, value, separator) if b"?" in uri or b"#" in uri else uri + alone

    return map_uris(body, form, hosts, signed)


def with_query_token(uri: bytes, token: bytes, separator: bytes) -> bytes:
    """A URI with a token in its query, unless it has one."""
    return uri if _TOKEN in uri else with_field(uri, _TOKEN + token, separator)


def with_field(uri: bytes, field: bytes, separator: bytes = b"&") -> bytes:
    """A URI with one more field in its query."""
    uri, mark, fragment = uri.partition(b"#")
    return uri + (separator if b"?" in uri else b"?") + field + mark + fragment
