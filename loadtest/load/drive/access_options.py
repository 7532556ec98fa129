"""The options with which viewers get at a protected stream."""

import re
from collections.abc import Callable, Mapping, Sequence
from http.cookies import CookieError, SimpleCookie
from typing import Any, get_args

import click
from yarl import URL

from edge.model import Address, ConfigError
from edge.net.text_files import read_text
from edge.player.access import Access, Ticket, authorities_file, signing_key, without_secrets
from edge.player.requester import CmcdMode

_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)  # of a header or cookie (RFC 9110 §5.6.2)
_TOKEN = re.compile(r"[!-~]+")
_TOKENS_MAX_BYTES = 256 << 20  # each worker process gets a copy
_OPTIONS = (
    click.option(
        "--tokens",
        metavar="FILE",
        help="One token in each line. Viewers use them in turn for {token} in URLs, headers and cookies.",
    ),
    click.option(
        "--key-file",
        metavar="FILE",
        help="JWKS file with a private key, with which each viewer's URL is signed, as by `edge sign-url`.",
    ),
    click.option("--header", "headers", multiple=True, metavar="'NAME: VALUE'", help="For all requests."),
    click.option("--cookie", "cookies", multiple=True, metavar="NAME=VALUE", help="For the host of the URL."),
    click.option("--keep-query", is_flag=True, help="Add the query of the URL to all requests."),
    click.option("--ca-file", metavar="FILE", help="Certificates of private authorities, as PEM."),
    click.option(
        "--connect-to",
        metavar="HOST:PORT",
        help="Send all requests there, in place of the hosts in their URLs.",
    ),
    click.option(
        "--http2", is_flag=True, help="Use HTTP/2 where a server with TLS offers it, as browsers do."
    ),
    click.option(
        "--cmcd",
        type=click.Choice(get_args(CmcdMode)),
        default="headers",
        show_default=True,
        help="How viewers report their session and buffer.",
    ),
)


def access_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options to a command."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def read_access(options: Mapping[str, Any], urls: Sequence[str]) -> Access:
    """The access that the options give to these URLs; raises ConfigError if an option or a URL is wrong."""
    access = Access(
        tokens=_read_tokens(options["tokens"]) if options["tokens"] else (),
        key_file=options["key_file"] or "",
        headers=tuple(_pair("--header", one, ":") for one in options["headers"]),
        cookies=tuple(_pair("--cookie", part, "=") for one in options["cookies"] for part in one.split(";")),
        ca_file=options["ca_file"] or "",
        connect_to=Address.parse(options["connect_to"], "--connect-to") if options["connect_to"] else None,
        http2=options["http2"],
        keep_query=options["keep_query"],
        cmcd=options["cmcd"],
    )
    has_placeholder = any("{token}" in one for one in (*urls, *options["headers"], *options["cookies"]))
    if has_placeholder and not access.tokens:
        raise ConfigError("{token}", "has no values", "add --tokens with a file that has one in each line")
    if access.tokens and not has_placeholder:
        raise ConfigError(
            "--tokens", "would have no effect", "put {token} into the URL, a header or a cookie"
        )
    try:
        SimpleCookie(dict(access.cookies))
    except CookieError as error:
        raise ConfigError("--cookie", str(error), "give only names and values, without attributes") from None
    if access.key_file:
        signing_key(access.key_file)
    if access.ca_file:
        try:
            authorities_file(access.ca_file)
        except OSError as error:
            problem = f"{access.ca_file} cannot be read: {error.strerror}"
            raise ConfigError("--ca-file", problem, "name a PEM file with certificates") from None
    for url in urls:
        _check_url(url, Ticket(Access(tokens=access.tokens), 0, "city"))
    return access


def _check_url(template: str, ticket: Ticket) -> None:
    try:
        url = URL(ticket.url(template), encoded=True)
        is_valid = url.scheme in ("http", "https") and url.host and url.port and _TOKEN.fullmatch(str(url))
    except ValueError:
        is_valid = False
    if not is_valid:
        hint = "write e.g. https://video.example.com/live/main.m3u8, with spaces and the like percent-encoded"
        raise ConfigError("URL", f"{without_secrets(template)!r} is not an HTTP address", hint)


def _read_tokens(path: str) -> tuple[str, ...]:
    lines = [line.strip() for line in read_text(path, "--tokens", bytes_max=_TOKENS_MAX_BYTES).splitlines()]
    for number, line in enumerate(lines, 1):
        if line and not _TOKEN.fullmatch(line):
            problem = "has a space or a letter that is not ASCII"
            raise ConfigError(f"--tokens: {path}, line {number}", problem, "write one token in each line")
    if not any(lines):
        raise ConfigError("--tokens", f"{path} is empty", "write one token in each line")
    return tuple(filter(None, lines))


def _pair(option: str, text: str, separator: str) -> tuple[str, str]:
    """A name and a value. The error leaves the text out, which may be a secret."""
    name, found, value = (one.strip() for one in text.partition(separator))
    if not found or not _NAME.fullmatch(name) or not value.isprintable():
        raise ConfigError(option, "has no valid name and value", f"write 'NAME{separator}VALUE' on one line")
    return name, value
