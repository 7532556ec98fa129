"""Finds the object behind a URL that an operator has copied from a player."""

import re
from collections.abc import Iterable

from edge.http.keys import BadTargetError, without_directives
from edge.http.marks import ROUTE_PATH, path_to_sign, without_tokens
from edge.http.services import ServiceIndex
from edge.model import ConfigError

_SERVER = re.compile(r"https?://([^/?#]+)", re.IGNORECASE)
_SHOWN_CHARACTERS = 80


def has_host(url: str) -> bool:
    """Whether it is a whole URL, and not only a path."""
    return _SERVER.match(url) is not None


def without_secrets(url: str) -> str:
    """A URL or path for messages and logs. Any field of its query may be a token."""
    return without_tokens(url.partition("?")[0])


def target_inside(services: ServiceIndex, url: str, field: str, proxy_prefixes: Iterable[str] = ()) -> str:
    """The normal path inside the cluster, and the query, without all that belongs to one session.

    `url` is whole, or a path with or without a query; `field` names it in errors. `proxy_prefixes` are what proxies
    remove from the paths of viewers.

    Raises:
        ConfigError: no object can have this URL.
    """
    server = _SERVER.match(url)
    marked, _, query = (url[server.end() :].partition("#")[0] if server else url).partition("?")
    path = without_tokens(marked)
    if server or path != marked or f"{ROUTE_PATH}/" in path:  # it is as a viewer has it
        path = min(
            (path[len(prefix) :] for prefix in proxy_prefixes if path.startswith(f"{prefix}/")),
            key=len,
            default=path,
        )
    path, query = path_to_sign(path, query), "" if path == ROUTE_PATH else query
    try:
        return without_directives(services.locate(server[1] if server else "", path, query).key.target)
    except BadTargetError as error:
        problem = f"{without_secrets(url)[:_SHOWN_CHARACTERS]!r} is not a valid path: {error}"
        raise ConfigError(field, problem, "use a URL or an absolute path, e.g. /live/v240/7.m4s") from None
