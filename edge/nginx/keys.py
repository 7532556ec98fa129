"""Converts between the node's cache keys and those of nginx.

nginx's key is `$uri`, which is the decoded path, and the fields of the query that name the object (`edge.http.keys`).
The content encoding is not part of it, because the origin is asked for `identity` only: there is one representation of
each object.

Before a variant, nginx's key has its name and a tab. In the node's key it follows a `#`, so purges match it. Slices
are variants, and so are playlists at paths with marks, because their URIs differ.
"""

import hashlib
import re
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import quote, unquote_to_bytes

from edge.config.services import QueryRule
from edge.http.keys import IGNORED_FIELD, BadTargetError, Kind, normal_path, normal_target, target_of
from edge.http.marks import Marks
from edge.http.request import Request
from edge.nginx.protocol import CACHE_FILL

CHECKED = "!"  # in a `NginxFill`: nginx checks the tokens of requests for the path
PLAYLIST_NAMES = r"\.(m3u8|mpd)$"
# What nginx wants, if it is not the whole object: a slice, or the node of the shard whose number follows.
SLICE = "slice"
SHARD = "shard="
PERSONAL = (
    "personal"  # a playlist with a token in its query: nginx has checked nothing, and will not store it
)
WITHOUT_QUERY = "|||"
_WITHOUT_QUERY = WITHOUT_QUERY.encode()
_BEFORE_QUERY = b"\t"  # no stored path contains a tab
_EXPRESSION_MAX = 4000  # characters; nginx reads no longer ones
# Characters that a normal path contains as they are, besides those quote() keeps.
_UNESCAPED = "/:@!$&'()*+,;=~"
_PLAIN_PATH = re.compile(r"[\w./-]*", re.ASCII)


def query_patterns(rule: QueryRule) -> dict[str, str]:
    """The entries of a map by which nginx finds the fields of a query that name the object, as the node does.

    A map cannot remove all matches of an expression. Each of these finds a certain number of runs of fields that name
    the object. If there are more, nginx's key differs from that of the node, and nginx does not store the response.
    """
    names = "|".join(map(re.escape, sorted(rule.names)))
    ignored = f"(?:{IGNORED_FIELD})"
    runs = 2
    nothing = "^CMCD=[^&]*+$"  # most queries, without the expressions below
    if rule.keeps_named:
        ignored = rf"(?:{IGNORED_FIELD}|(?!(?:{names})(?![^=&]))[^&]*)"
        runs = 4
        nothing = f"^{ignored}(?:&{ignored})*+$"
    elif names:
        ignored = rf"(?:{IGNORED_FIELD}|(?:{names})(?![^=&])[^&]*)"
    kept = f"(?!{ignored})[^&]*+(?:&(?!{ignored})[^&]*+)*+"
    expressions = {nothing: ""}
    start = rf"^(?:{ignored}(?:&|$))*+"
    value = ""
    for run in range(1, runs + 1):
        start += f"(?<edge_run{run}>{kept})"
        value += f"$edge_run{run}"
        expressions[f"{start}(?:&{ignored})*+$"] = value
        start += f"(?:&{ignored})++&"
        value += "&"
    return {
        expression: value for expression, value in expressions.items() if len(expression) < _EXPRESSION_MAX
    }


class NginxFill(NamedTuple):
    """What nginx would store as the response to its request."""

    services: str  # version of the services that nginx knows
    key: str  # the node's key of the object; empty if no object has such a key
    checked: bool = False  # whether nginx checks the tokens of requests for it
    variant: str = ""  # of a playlist
    part: str = ""  # see `SLICE`
    restricted_by: str = ""  # the service whose countries and networks nginx checks for it

    @classmethod
    def parse(cls, value: str, request: Request) -> NginxFill:
        """Parse the field `CACHE_FILL` of a request. server.conf.j2 has its form."""
        value, route, secret_id, part, *_ = [*value.split(" "), "", "", ""]
        selected, _, query = value.removeprefix(CHECKED).partition("?")
        services, slash, scope = selected.partition("/")
        services, _, restricted_by = services.partition(":")
        marks = request.marks or Marks(request.raw_path)
        key = ""
        variant = ""
        # If nginx has removed other marks than the node, they mean different objects.
        if (route, secret_id) == (marks.route, marks.token.secret_id if marks.token else ""):
            with suppress(BadTargetError):
                key = normal_path(slash + scope + marks.path) + (f"?{query}" if query else "")
        if key and request.marks and request.key.kind is Kind.PLAYLIST:
            entry = "node" if marks.node else "route" if marks.route else ""
            variant = f"{entry}:{marks.folder and normal_path(marks.folder)}"
        return cls(services, key, value.startswith(CHECKED), variant, part, restricted_by)

    @staticmethod
    def is_personal(request: Request) -> bool:
        """Whether nginx asks for `PERSONAL`."""
        return request.headers.get(CACHE_FILL, "").endswith(f" {PERSONAL}")

    @staticmethod
    def shard_in(value: str) -> int | None:
        """The shard in a field `CACHE_FILL`, if nginx asks for its node."""
        _, mark, shard = value.partition(f" {SHARD}")
        return int(shard) if mark and shard.isascii() and shard.isdigit() else None


def with_variant(target: str, variant: str) -> str:
    """The node's key of a variant in nginx's cache."""
    return f"{target}{'' if '?' in target else '?'}#{variant}" if variant else target


def nginx_key(key: str) -> bytes:
    """nginx's key of the object that the node knows under `key`."""
    path, _, query = target_of(key).partition("?")
    own = unquote_to_bytes(path) + (_BEFORE_QUERY + query.encode() if query else _WITHOUT_QUERY)
    return unquote_to_bytes(key.partition("#")[2]) + _BEFORE_QUERY + own if "#" in key else own


def cache_file_name(key: str) -> str:
    """The name of nginx's cache file of the object that the node stores under `key`."""
    return hashlib.md5(nginx_key(key), usedforsecurity=False).hexdigest()


def node_key(key: bytes) -> str:
    """The node's key of the object that nginx stores under `key`; empty if no object has such a key."""
    variant = b""
    if not key.startswith(b"/"):
        variant, _, key = key.partition(_BEFORE_QUERY)
    path, tab, query = key.partition(_BEFORE_QUERY)
    if not tab:
        path = key.removesuffix(_WITHOUT_QUERY)
        if path == key:
            return ""
    try:
        return with_variant(
            normal_target(f"{encode_path(path)}?{query.decode('latin-1')}"), encode_path(variant)
        )
    except BadTargetError:
        return ""


def encode_path(decoded: bytes | str) -> str:
    """Percent-encode a decoded path. The result is in normal form."""
    return quote(decoded, safe=_UNESCAPED)


def is_unambiguous(path: str) -> bool:
    """Whether nginx distinguishes this normal path from all others. To nginx, /a%2Fb and /a//b are /a/b."""
    if "//" in path:
        return False
    return _PLAIN_PATH.fullmatch(path) is not None or encode_path(unquote_to_bytes(path)) == path
