"""URIs of a service's origin, as viewers need them: absolute paths get the service's scope, and lose `origin_path`.

So they lead to the service at every host. Relative URIs do so anyway.
"""

import re
from collections.abc import Iterable

from edge.config.urls import without_password
from edge.playlists.parse import Format, format_of
from edge.playlists.uris import Hosts, has_absolute_uris, map_uris, normal_authority
from edge.playlists.variables import map_bases

_SERVER = re.compile(rb"https?://[^/?#]*(?=/)", re.IGNORECASE)
_RELATIVE = rb"(?=[^\s/?<])(?![A-Za-z][A-Za-z0-9+.-]{0,32}:)"
_is_relative = re.compile(_RELATIVE).match
_RELATIVE_BASE = re.compile(rb"(BaseURL(?:\s[^<>]{0,512})?>\s{0,64})" + _RELATIVE)
# All before the first BaseURL of an MPD that has none for all periods.
_MPD_START = re.compile(
    rb"""<MPD\b[^<>"']*+(?:"[^"]*+"[^<>"']*+|'[^']*+'[^<>"']*+)*+>(?:.*</ProgramInformation>)?""",
    re.DOTALL,
)


class OriginUris:
    """The URIs of one service.

    Args:
        scope: what the service's paths begin with inside the cluster; may be empty.
        origin_path: what the origin's paths begin with; may be empty.
        servers: http(s)://host:port of the origins, whose absolute URLs become paths.
    """

    def __init__(self, scope: str, origin_path: str, servers: Iterable[str]) -> None:
        self._scope = scope.encode()
        self._origin_path = origin_path.encode() + b"/"
        self._hosts = Hosts({normal_authority(without_password(server)) for server in servers})

    def uri(self, uri: bytes) -> bytes:
        """A URI for viewers; it stays as it is if it is relative or leads to another host."""
        server = _SERVER.match(uri)
        path = uri[server.end() :] if server and self._hosts.has(server[0]) else uri
        if not path.startswith(b"/") or path.startswith(b"//"):
            return uri
        inside = path[len(self._origin_path) - 1 :] if path.startswith(self._origin_path) else path
        return path if inside.startswith(b"//") else self._scope + inside

    def playlist(self, body: bytes, folder: bytes = b"") -> bytes:
        """A playlist for viewers; other bodies stay as they are.

        If the origin has redirected the request to another folder, `folder` is the path that relative URIs begin at.
        """
        if (form := format_of(body)) is None:
            return body
        if folder and form is Format.MPD:
            body = _with_base_url(body, folder)
        elif folder and form is not Format.PATCH:
            body = map_uris(body, form, self._hosts, lambda uri: folder + uri if _is_relative(uri) else uri)
        if not has_absolute_uris(body, form):
            return body
        return map_uris(map_bases(body, self.uri), form, self._hosts, self.uri)


def _with_base_url(body: bytes, folder: bytes) -> bytes:
    """An MPD whose relative URIs begin at a folder."""
    head, mark, periods = body.partition(b"<Period")
    if b"<BaseURL" in head:
        head = _RELATIVE_BASE.sub(lambda match: match[1] + folder, head)
    elif start := _MPD_START.match(head, head.find(b"<MPD")):
        head = b"%s<BaseURL>%s</BaseURL>%s" % (head[: start.end()], folder, head[start.end() :])
    return head + mark + periods
