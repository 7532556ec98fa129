"""Explains mistakes in the URL of a server."""

from edge.model import is_http_url


def without_password(url: str) -> str:
    """A URL, valid or not, without user and password, for logs, metrics and messages."""
    if "@" not in url:
        return url
    scheme, separator, rest = url.partition("://")
    return scheme + separator + rest.rpartition("@")[2] if separator else url.rpartition("@")[2]


def explain_url(url: str, kind: str, example: str, *, path_allowed: bool = False) -> tuple[str, str]:
    """What is wrong with the URL of a server, and what would be right.

    Args:
        url: the invalid URL; its password is left out.
        kind: what it should be, e.g. "the URL of an origin".
        example: a hint if no better one is known.
        path_allowed: whether it may have a path.
    """
    shown = without_password(url)
    scheme, separator, rest = shown.rpartition("://")
    server, slash, path = rest.partition("/")
    if not is_http_url(f"http://{server}") or (separator and scheme not in ("http", "https")):
        return f"{shown!r} is not {kind}", example
    if not separator:
        return f"{shown!r} has no scheme", f"use http://{server} or https://{server}"
    if slash and path and not path_allowed:
        more = "; a service can add a path (origin_path)" if "origin" in kind else ""
        return f"{shown!r} has a path", f"use {scheme}://{server}{more}"
    return f"{shown!r} is not {kind}", example
