"""Converts between this process's cache keys and those of nginx.

nginx's key is `$uri`, which is the decoded path, and the fields of the query that name the object (`edge.http.keys`).
The content encoding is not part of it, because the origin is asked for `identity` only: there is one representation of
each object.
"""

import hashlib
import re
from typing import NamedTuple
from urllib.parse import quote, unquote_to_bytes

from edge.config.services import QueryRule
from edge.http.keys import IGNORED_FIELD, BadTargetError, normal_path, normal_target

CACHE_KEY = "$edge_scope$uri$edge_key_end"
CHECKED = "!"  # value of $edge_checked once nginx has asked this process about the token
FILL = "$edge_checked$edge_services$edge_scope?$edge_query"  # never empty, because nginx does not send empty headers
_WITHOUT_QUERY = b"|||"
_EARLIER_FILL = "||"  # from nginx as earlier versions configured it, for an object without a query
_BEFORE_QUERY = b"\t"  # no stored path contains a tab
_EXPRESSION_MAX = 4000  # characters; nginx reads no longer ones


def query_map(variable: str, rule: QueryRule) -> list[str]:
    """A map of nginx that finds the fields of a query that name the object, as this process does.

    A map cannot remove all matches of an expression. Each of these finds a certain number of runs of fields that name
    the object. If there are more, nginx's key differs from that of this process, and nginx does not store the response.
    """
    names = "|".join(map(re.escape, sorted(rule.names)))
    ignored, runs = f"(?:{IGNORED_FIELD})", 2
    nothing = "^CMCD=[^&]*+$"  # most queries, without the expressions below
    if rule.keeps_named:
        ignored, runs = rf"(?:{IGNORED_FIELD}|(?!(?:{names})(?![^=&]))[^&]*)", 4
        nothing = f"^{ignored}(?:&{ignored})*+$"
    elif names:
        ignored = rf"(?:{IGNORED_FIELD}|(?:{names})(?![^=&])[^&]*)"
    kept = f"(?!{ignored})[^&]*+(?:&(?!{ignored})[^&]*+)*+"
    expressions = {nothing: ""}
    start, value = rf"^(?:{ignored}(?:&|$))*+", ""
    for run in range(1, runs + 1):
        start += f"(?<edge_run{run}>{kept})"
        value += f"$edge_run{run}"
        expressions[f"{start}(?:&{ignored})*+$"] = value
        start += f"(?:&{ignored})++&"
        value += "&"
    return [
        f"map $args ${variable} {{",
        "    default $args;",
        '    "" "";',
        *(f'    "~{one}" "{value}";' for one, value in expressions.items() if len(one) < _EXPRESSION_MAX),
        "}",
    ]


KEY_MAPS = (
    'map "" $edge_checked { default ""; }',
    *query_map("edge_query", QueryRule.parse("all")),
    "map $edge_query $edge_key_end {",
    r'    default "\t$edge_query";',
    f'    "" "{_WITHOUT_QUERY.decode()}";',
    "}",
    "map $request_uri $edge_empty_segment {",  # $uri has none, so it would name another object
    '    default "";',
    '    "~//" $edge_empty_segment_in_path;',  # fast; the slower expression below is seldom evaluated
    "}",
    "map $request_uri $edge_empty_segment_in_path {",
    '    default "";',
    '    "~^[^?]*//" 1;',
    "}",
)
# Characters that a normal path contains as they are, besides those quote() keeps.
_UNESCAPED = "/:@!$&'()*+,;=~"


class Fill(NamedTuple):
    """What nginx would store as the response to its request."""

    services: str  # version of the services that nginx knows
    key: str  # this process's key; empty if no object has such a key
    checked: bool = False  # whether nginx checks the tokens of requests for it

    @classmethod
    def parse(cls, value: str, path: str) -> "Fill":
        """Parse what nginx sends as `FILL` with its request for a raw path."""
        if value == _EARLIER_FILL:
            value = "?"
        selected, _, query = value.removeprefix(CHECKED).partition("?")
        services, slash, scope = selected.partition("/")
        try:
            key = normal_path(slash + scope + path) + (f"?{query}" if query else "")
        except BadTargetError:
            key = ""
        return cls(services, key, value.startswith(CHECKED))


def nginx_key(key: str) -> bytes:
    """nginx's key of the object that this process stores under `key`."""
    path, _, query = key.partition("?")
    return unquote_to_bytes(path) + (_BEFORE_QUERY + query.encode() if query else _WITHOUT_QUERY)


def cache_file_name(key: str) -> str:
    """The name of nginx's cache file of the object that this process stores under `key`."""
    return hashlib.md5(nginx_key(key), usedforsecurity=False).hexdigest()


def node_key(key: bytes) -> str:
    """This process's key of the object that nginx stores under `key`; empty if no object has such a key."""
    path, tab, query = key.partition(_BEFORE_QUERY)
    if not tab:
        path = key.removesuffix(_WITHOUT_QUERY)
        if path == key:
            return ""
    try:
        return normal_target(f"{encode_path(path)}?{query.decode('latin-1')}")
    except BadTargetError:
        return ""


def encode_path(decoded: bytes | str) -> str:
    """Percent-encode a decoded path. The result is in normal form."""
    return quote(decoded, safe=_UNESCAPED)


def is_unambiguous(path: str) -> bool:
    """Whether nginx distinguishes this normal path from all others. To nginx, /a%2Fb and /a//b are /a/b."""
    return "//" not in path and encode_path(unquote_to_bytes(path)) == path
