"""The phase `edit`: adapts a whole playlist, or the Location of a redirect, to its viewer."""

import re
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING

from edge.config import TOKEN_FIELD
from edge.http.keys import Kind
from edge.http.request import STEERING_PREFIX, Request
from edge.http.response import NO_STORE, Response
from edge.playlists.parse import Format
from edge.playlists.uris import Hosts, has_absolute_uris, has_own_base, map_uris
from edge.public.node_urls import split_url
from edge.public.sessions import Sessions
from edge.public.steering import SteeringApi

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.accepted import AcceptedToken

EDITED_MAX_BYTES = 4 * 1024 * 1024  # a longer playlist stays as it is: it would block the event loop
_OF_ORIGINAL = ("ETag", "Last-Modified", "Accept-Ranges")  # fields that do not fit a changed playlist
_TOKEN = f"{TOKEN_FIELD}=".encode()
_STEERING = STEERING_PREFIX.encode()
_PATCH_LOCATION = re.compile(rb"<((?:[\w.-]+:)?PatchLocation)\b[^<]*</\1\s*>")


class Editor:
    """Removes capped bitrates, and adds steering, the path prefix of a proxy and the token, in this order.

    Args:
        sessions: know the bitrate caps.
        steering: knows the order of nodes.
        public_url: where viewers reach this node.
        node_urls: returns scheme and host of all nodes, in normal form.
    """

    def __init__(
        self,
        sessions: Sessions,
        steering: SteeringApi,
        public_url: str,
        node_urls: Callable[[], Collection[str]],
    ) -> None:
        self._sessions = sessions
        self._steering = steering
        self._node_urls = node_urls
        # Behind a proxy that removes a prefix, an absolute path leads here only with that prefix, and at its host.
        self._root = public_url.rstrip("/").encode() if split_url(public_url)[1] else b""

    def edit(self, request: Request, response: Response, token: "AcceptedToken | None") -> None:
        """Change a response of the cache in place; `token` is that of the request, if its path needs one."""
        stored, original = response.stored, response.body
        if stored is None:
            return
        if "Location" in response.headers:
            self._edit_location(request, response, token)
        form = stored.format
        if (
            response.status != 200
            or not form
            or not isinstance(original, bytes)
            or len(original) > EDITED_MAX_BYTES
        ):
            return
        body = self._sessions.without_capped(request, original) if form is Format.MULTIVARIANT else original
        is_capped = body is not original
        if form is Format.MPD:  # below the BaseURLs of several nodes, no one prefix would be right
            body = self._rooted(body, form)
        steered = self._steering.add(request, form, body, response.headers)
        if is_capped or steered is not body:
            response.headers |= NO_STORE
            response.is_personal = True
        body = self._rooted(steered, form)
        if token:
            # The cache in front looks for tokens in the query only if the name is that of a playlist.
            response.is_personal |= request.key.kind is not Kind.PLAYLIST
            is_covered = form is Format.MEDIA and body == steered and token.has_cookie_for_segments(request)
            if not is_covered and (value := token.for_uris()):
                body = add_token(body, form, value, self._own_hosts(request))
                response.is_personal = True
        if body != original:
            response.body = body
            for name in _OF_ORIGINAL:
                response.headers.pop(name, None)

    def _edit_location(self, request: Request, response: Response, token: "AcceptedToken | None") -> None:
        location = self._with_root(response.headers["Location"].encode(errors="surrogateescape"))
        if token and (value := token.for_uris()) and self._own_hosts(request).has(location):
            location = _with_token(location, _TOKEN + value.encode(), b"&")
        response.headers["Location"] = location.decode(errors="surrogateescape")
        response.is_personal |= token is not None

    def _rooted(self, body: bytes, form: Format) -> bytes:
        """A document whose absolute paths have the prefix."""
        return (
            map_uris(body, form, Hosts(), self._with_root)
            if self._root and has_absolute_uris(body, form)
            else body
        )

    def _with_root(self, uri: bytes) -> bytes:
        return self._root + uri if uri.startswith(b"/") and not uri.startswith(b"//") else uri

    def _own_hosts(self, request: Request) -> Hosts:
        return Hosts(self._node_urls(), (request.host.lower(), *request.key.service.hosts))


def add_token(body: bytes, form: Format, token: str, hosts: Hosts) -> bytes:
    """A document whose URIs have a token in their query, if they lead to `hosts`. It is a secret of this cluster.

    Cookies are not enough: they do not reach other nodes, other sites do not send them, and many apps keep none.
    """
    field, is_xml = _TOKEN + token.encode(), form in (Format.MPD, Format.PATCH)
    alone, separator = b"?" + field, b"&amp;" if is_xml else b"&"
    if form is Format.MPD and b"PatchLocation" in body and not has_own_base(body, hosts):
        body = _PATCH_LOCATION.sub(b"", body)  # its patches would not tell that their URIs lead elsewhere

    def signed(uri: bytes) -> bytes:
        # Relative URIs do not get the query of a BaseURL.
        if _STEERING in uri or (is_xml and uri.endswith(b"/")):
            return uri
        return _with_token(uri, field, separator) if b"?" in uri or b"#" in uri else uri + alone

    return map_uris(body, form, hosts, signed)


def _with_token(uri: bytes, field: bytes, separator: bytes) -> bytes:
    if _TOKEN in uri:
        return uri
    uri, mark, fragment = uri.partition(b"#")
    return uri + (separator if b"?" in uri else b"?") + field + mark + fragment
