"""Marks: segments of a path that say something about the viewer's session, and are not part of the object's name.

    /v1/route/edge-node=pune-1/live/final/edge-token=…/video/7.m4s     is the object /live/final/video/7.m4s

Players keep them when they resolve relative URIs. So the playlists below them can be the same for all viewers. nginx
removes marks by the same expressions.
"""

import re
from typing import NamedTuple
from urllib.parse import parse_qs, quote, unquote

from edge.config import TOKEN_FIELD
from edge.http.keys import BadTargetError, normal_path

ROUTE_PATH = "/v1/route"
NODE_MARK = "edge-node="
TOKEN_MARK = "edge-token="  # noqa: S105 - only a name
NODE_NAME = "[A-Za-z0-9._-]{1,63}"
TOKEN_FIELDS = {  # of `PathToken`, which are joined by dots
    "ident": "[0-9a-f]{16}",
    "subscriber": "(?:[0-9a-f]{16})?",
    "secret_id": "[0-9a-f]{16}",
    "expires": "[0-9]{1,16}",
    "seal": "[A-Za-z0-9_-]{22}",
    "jwt": r"[A-Za-z0-9_-]++\.[A-Za-z0-9_-]++\.[A-Za-z0-9_-]++",
}
SEALED = (
    "{secret}|{ident}|{subscriber}|{expires}|{jwt}|{folder}|{secret}"  # the text whose digest is the seal
)
_ROUTED = f"{ROUTE_PATH}/"
# Shaka Player resolves the BaseURL of an MPD against its Location, and each of them adds the mark of the node.
NODE_MARKS = "{0,2}"
_ROUTE = re.compile(f"{ROUTE_PATH}(?:/{NODE_MARK}({NODE_NAME})(?=/)){NODE_MARKS}")
_TOKEN = re.compile(f"/{TOKEN_MARK}" + r"\.".join(f"({pattern})" for pattern in TOKEN_FIELDS.values()) + "/")
# A token as a parameter of the path (RFC 9246 §2). Such a request is redirected to the same token in the query.
TOKEN_PARAMETER = f";{TOKEN_FIELD}="
# For a raw path, and for nginx's with a query. After two slashes or a backslash, the redirect could name another host.
WITH_TOKEN_PARAMETER = (
    r"^(?![^?]*(?://|\x5c))(?!/;[^/?;]*+(?!/))(?P<edge_before>(?:/[^/?]+)*?)/?"
    f"{TOKEN_PARAMETER}(?P<edge_parameter>[A-Za-z0-9_.=-]*+)"
    r"(?P<edge_after>(?:[/;][^?]*)?)(?:[?]|$)"
)
# What is logged of a path with a token that is no valid mark. nginx uses it as well.
BEFORE_TOKEN = f"^(?P<edge_before_token>.*?)(?:(?<=/){TOKEN_MARK}|{TOKEN_PARAMETER})"
_BEFORE_TOKEN = re.compile(BEFORE_TOKEN)
_WITH_TOKEN_PARAMETER = re.compile(WITH_TOKEN_PARAMETER)
_ANY_TOKEN = re.compile(f"/{TOKEN_MARK}[^/]*|{TOKEN_PARAMETER}[^/;]*")


class TokenParameterError(BadTargetError):
    """The path of a request has a token as a parameter. `location` is relative, and has it in the query."""

    def __init__(self, location: str) -> None:
        super().__init__(307, "the token belongs in the query")
        self.location = location


class PathToken(NamedTuple):
    """A viewer's token with a seal, which nginx can check (`edge.public.signing.seals`)."""

    ident: str  # this and the next one: `edge.state.orders.revocations.Holder`
    subscriber: str
    secret_id: str
    expires: str  # the last second in which the seal is valid, since 1970
    seal: str
    jwt: str  # or a wrapped token; it counts if the seal does not

    def __str__(self) -> str:
        return ".".join(self)


class Marks(NamedTuple):
    """A raw path, divided into its marks and the rest."""

    path: str
    route: str = ""  # `ROUTE_PATH`, with the mark of a node
    node: str = ""  # that the viewer stays with
    folder: str = ""  # the part of `path` before the token
    token: PathToken | None = None


def route_of(node: str) -> str:
    """What the paths of viewers begin with who stay with a node."""
    return f"{ROUTE_PATH}/{NODE_MARK}{node}"


def with_token(path: str, folder: str, token: str) -> str:
    """A path in or below a folder, with a token after the folder."""
    return f"{folder}{TOKEN_MARK}{token}/{path[len(folder) :]}"


def without_tokens(path: str) -> str:
    """A raw path for logs and traces."""
    return _ANY_TOKEN.sub("", path)


def before_token(path: str) -> str:
    """A raw path up to its first token."""
    return found[1] if (found := _BEFORE_TOKEN.match(path)) else path


def path_to_sign(raw_path: str, raw_query: str) -> str:
    """The raw path that a token must be valid for: at `ROUTE_PATH`, that of the object to which it leads."""
    if raw_path == ROUTE_PATH and (paths := parse_qs(raw_query).get("path")):
        return quote(paths[-1].partition("?")[0], safe="/!$&'()*+,;=:@%")
    return (
        raw_path[found.end() :]
        if raw_path.startswith(_ROUTED) and (found := _ROUTE.match(raw_path))
        else raw_path
    )


def token_parameter_error(path: str, query: str) -> BadTargetError:
    """What to answer for a raw path with `TOKEN_PARAMETER`. Like any relative URI, it keeps the prefix of a proxy.

    Raises:
        BadTargetError: the path is invalid.
    """
    normal_path(path)
    if not (found := _WITH_TOKEN_PARAMETER.match(path)):
        return BadTargetError(400, f"the path has a malformed parameter {TOKEN_FIELD}")
    before, token, after = found.groups()
    root = "../" * (path.count("/") - 1) or "./"
    fields = f"{query}{'&' if query else ''}{TOKEN_FIELD}={token}"
    return TokenParameterError(f"{root}{(before + after).removeprefix('/')}?{fields}")


def split_marks(path: str) -> Marks | None:
    """The marks in a raw path; None if it has none.

    Raises:
        BadTargetError: it has a malformed token, or several.
    """
    if not (path.startswith(_ROUTED) or TOKEN_MARK in path or "%" in path):  # most requests end here
        return None
    route = ""
    node = ""
    folder = ""
    token = None
    if path.startswith(_ROUTED) and (found := _ROUTE.match(path)):
        route = found[0]
        node = found[1] or ""
        path = path[found.end() :]
    if found := _TOKEN.search(path):
        folder = path[: found.start() + 1]
        token = PathToken(*found.groups())
        path = folder + path[found.end() :]
    if f"/{TOKEN_MARK}" in unquote(path):  # nginx decodes a path first, and would remove this as well
        raise BadTargetError(400, f"the path may have one segment {TOKEN_MARK}, as a playlist gave it")
    return Marks(path, route, node, folder, token) if route or token else None
