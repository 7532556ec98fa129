"""Requests to the admin port of a running node."""

import asyncio
import json
import os
import ssl
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import aiohttp
import click
import orjson
from click.core import ParameterSource

from edge.cli.ending import fail, print_at_end
from edge.cli.local_node import SETTINGS_FILE, read_local_admin, read_local_token
from edge.http_client import create_client
from edge.model import PURGE_BATCH_MAX, Address, ConfigError
from edge.net.text import printable
from edge.net.text_files import read_text

TIMEOUT_S = 10.0  # longer than a node waits for its disk and for earlier purges
_HINT = "check the address of the admin port, --token-file, and --cert and --key if it needs them"
_RATE_LIMIT_WAITS = 15  # of a second, for one request; the lowest rate allows one in ten seconds
_POLL_S = 0.25
_BATCH_MAX_BYTES = 500_000  # as JSON; a node reads 1 MiB
_META = "edge.admin."
_TOKEN_FILE = f"{_META}token_file"
_LOCAL_TOKEN_FILE = f"{_META}local_token_file"
_HINTS = {
    401: f"{_HINT}; on the node's machine, try sudo",
    403: "use a token or certificate with that role",
    429: "send fewer commands a second",
    409: "without --majority it applies to this side now, and to the others when they return",
    503: "try again later",
}


class NoAnswerError(ConfigError):
    """The node did not answer; `reason` is the system's error message."""

    def __init__(self, url: str, error: Exception) -> None:
        number = error.errno if isinstance(error, aiohttp.ClientOSError) else None
        self.reason = os.strerror(number) if number and number > 0 else str(error) or "timed out"
        hint = "is a node running there?"
        if isinstance(error, aiohttp.ClientConnectorCertificateError):
            self.reason = str(error.certificate_error)
            hint = "pass its certificate authority with --ca FILE, and use a host name from its certificate"
        problem = f"{url} gave no answer ({self.reason})"
        super().__init__("--admin", problem, hint)


class RateLimitError(ConfigError):
    """The node has refused a request because the caller sends too many."""


def node_options(command: Any) -> Any:
    """Options of every command that prints what a node answers."""
    return connection_options(output_option(command))


def connection_options(command: Any) -> Any:
    """Options of every command that sends requests to a node.

    The command gets only `admin`. The token file and the TLS options are stored in click's context, where
    `open_session` finds them.
    """
    for option in (
        *_tls_options(),
        click.option(
            "--token-file",
            envvar="EDGE_ADMIN_TOKEN_FILE",
            metavar="FILE",
            expose_value=False,
            callback=_keep_token_file,
            help="File with the admin token.",
        ),
        click.option(
            "--admin",
            envvar="EDGE_ADMIN",
            default="http://127.0.0.1:7701",
            show_default=True,
            metavar="URL",
            callback=_admin_url,
            help="Admin port of the node, as a URL or host:port. Without it, port and token are those in "
            f"{SETTINGS_FILE}, if that is readable.",
        ),
    ):
        command = option(command)
    return command


def output_option(command: Any) -> Any:
    """The option of commands that print a table, or the same data as JSON."""
    formats = click.Choice(["table", "json"])
    return click.option("--output", "-o", type=formats, default="table", show_default=True)(command)


def _admin_url(context: click.Context, _: click.Parameter, value: str) -> str:
    """The URL of an admin port. Without a scheme it is HTTPS if --ca or --cert is given, else HTTP.

    Raises:
        ConfigError: the text is neither a URL nor host:port.
    """
    context.meta[_LOCAL_TOKEN_FILE] = None  # a subcommand may have --admin although its group has not
    if context.get_parameter_source("admin") is ParameterSource.DEFAULT:
        return _use_local_admin(context) or value
    if "://" in value:
        return value
    address = Address.parse(value.rstrip("/"), "--admin")
    scheme = "https" if any(context.meta.get(f"{_META}tls_{name}") for name in ("ca", "cert")) else "http"
    return f"{scheme}://{address}"


def _use_local_admin(context: click.Context) -> str:
    """The URL of this machine's node, whose files become the defaults of the command; empty if there is none."""
    try:
        local = read_local_admin()
    except ConfigError as error:  # the node may run with what the file had before
        _warn_once(str(error))
        return ""
    if local is None:
        return ""
    context.meta[_LOCAL_TOKEN_FILE] = local.token_file
    context.meta[f"{_META}tls_ca"] = context.meta.get(f"{_META}tls_ca") or local.ca_file
    return local.url


def _keep_token_file(context: click.Context, _: click.Parameter, value: str | None) -> None:
    """Keep the given file, or else the one that `_admin_url` has found: click calls that first without the flag."""
    context.meta[_TOKEN_FILE] = context.meta.get(_LOCAL_TOKEN_FILE) if value is None else value


def _tls_options() -> list[Any]:
    """TLS options. Their names in click have a prefix, because `edge event` has an argument `key`."""

    def keep(context: click.Context, option: click.Parameter, value: str | None) -> None:
        context.meta[f"{_META}{option.name}"] = value

    return [
        click.option(
            f"--{name}",
            f"tls_{name}",
            envvar=f"EDGE_{name.upper()}",
            metavar="FILE",
            help=text,
            expose_value=False,
            is_eager=True,  # `_admin_url` reads them
            callback=keep,
        )
        for name, text in (
            ("key", "Key of the client certificate, PEM without a password."),
            ("cert", "Client certificate, PEM, if the node requires one."),
            (
                "ca",
                "Certificate authorities, PEM, that sign the servers' certificates [default: the system's].",
            ),
        )
    ]


def order_options(command: Any) -> Any:
    """As `node_options`, for commands whose order can require the majority side of a partition."""
    text = "Fail if a network partition separates the node from the majority of the cluster."
    return click.option("--majority", is_flag=True, help=text)(node_options(command))


def request(
    admin: str,
    path: str,
    body: dict[str, Any] | None = None,
    *,
    method: str = "",
    timeout_s: float = TIMEOUT_S,
) -> Any:
    """Send one request and return the JSON response. The default method is GET, or POST if there is a body.

    If the node has not stored an order, the command says so. It also fails, unless the node is not meant to store any.

    Raises:
        ConfigError: no response, or an error response; the message says why.
    """
    method = method or ("GET" if body is None else "POST")
    answer = asyncio.run(_request_once(method, admin.rstrip("/") + path, body, timeout_s))
    if isinstance(answer, dict) and (reason := answer.get("not_stored")):
        report = fail if answer.get("store_failed") else _warn_once
        report(f"not stored: {reason}")
    return answer


def poll(admin: str, path: str, is_done: Callable[[Any], bool], wait_s: float) -> Any:
    """Repeat a GET `request` until its response `is_done`, for at most `wait_s`. Return the last response."""
    deadline = time.monotonic() + wait_s
    while not is_done(data := request(admin, path)) and time.monotonic() < deadline:
        time.sleep(_POLL_S)
    return data


def in_batches(values: Iterable[str]) -> Iterator[list[str]]:
    """Split values into lists that each fit into one request."""
    batch = list[str]()
    size = 0
    for value in values:
        value_bytes = len(json.dumps(value))
        if batch and (len(batch) == PURGE_BATCH_MAX or size + value_bytes > _BATCH_MAX_BYTES):
            yield batch
            batch = []
            size = 0
        batch.append(value)
        size += value_bytes
    yield batch


def post_list(
    admin: str, path: str, named: Iterable[tuple[str, str]], body_of: Callable[[list[str]], dict[str, Any]]
) -> list[Any]:
    """As `post_all`, for values with their places in a list. Each is sent once."""
    places: dict[str, str] = {}
    for where, value in named:
        places.setdefault(value, where)
    parts = {}
    done = 0
    for batch in in_batches(places):
        progress = f"{done:,} of {len(places):,} values were accepted: all before {places[batch[0]]}"
        parts[progress] = body_of(batch)
        done += len(batch)
    return post_all(admin, path, parts)


def post_all(admin: str, path: str, parts: Mapping[str, dict[str, Any]]) -> list[Any]:
    """As `request`, for the parts of one command. Once it has begun, it waits for the node's rate limit.

    Each body stands under the text that says how far the command has got if it ends there.
    """
    answers: list[Any] = []
    for progress, body in parts.items():
        try:
            answers.append(_post(admin, path, body, _RATE_LIMIT_WAITS if answers else 0))
        except ConfigError, KeyboardInterrupt:
            if answers:
                click.echo(f"edge: {printable(progress)}. It is safe to repeat the command.", err=True)
            raise
    return answers


def _post(admin: str, path: str, body: dict[str, Any], waits: int) -> Any:
    for _ in range(waits):
        try:
            return request(admin, path, body)
        except RateLimitError:
            time.sleep(1)
    return request(admin, path, body)


def _warn_once(text: str) -> None:
    """Print a warning at the end of the running command. JSON output has it as a field instead."""
    command = click.get_current_context(silent=True)
    if command and command.params.get("output") != "json":
        print_at_end(text)


def open_session(timeout: aiohttp.ClientTimeout) -> aiohttp.ClientSession:
    """An HTTP session for several requests, each with this timeout. Needs a running event loop.

    Raises:
        ConfigError: a file cannot be read.
    """
    token = read_token()
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    connector = aiohttp.TCPConnector(ssl=_tls_context())
    return create_client(timeout=timeout, headers=headers, connector=connector)


def viewer_tls_context() -> ssl.SSLContext:
    """The TLS settings for public ports: the authorities of the system and of --ca, and no client certificate.

    Raises:
        ConfigError: the file cannot be used.
    """
    context = ssl.create_default_context()
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # browsers accept certificates that this refuses
    if ca := click.get_current_context().meta.get(f"{_META}tls_ca"):
        try:
            context.load_verify_locations(ca)
        except OSError as error:
            raise ConfigError("--ca", f"{ca}: {error.strerror}", "use a file of PEM certificates") from None
    return context


def _tls_context() -> ssl.SSLContext | bool:
    """The TLS settings from --ca, --cert and --key.

    Raises:
        ConfigError: a file cannot be used.
    """
    command = click.get_current_context(silent=True)
    meta = command.meta if command else {}
    ca, cert, key = (meta.get(f"{_META}tls_{name}") for name in ("ca", "cert", "key"))
    if not ca and not cert:
        return True
    try:
        context = ssl.create_default_context(cafile=ca)
    except (ssl.SSLError, OSError) as error:
        raise ConfigError("--ca", f"{ca}: {error.strerror}", "use a file of PEM certificates") from None
    if cert:
        try:
            context.load_cert_chain(cert, key)
        except (ssl.SSLError, OSError) as error:
            hint = "use a certificate and its key, both as PEM"
            raise ConfigError("--cert", f"{cert}, {key}: {error.strerror}", hint) from None
    return context


async def fetch_json(
    http: aiohttp.ClientSession, url: str, method: str = "GET", body: dict[str, Any] | None = None
) -> Any:
    """Send one request and return the JSON response.

    Raises:
        NoAnswerError: no response.
        ConfigError: an error response.
    """
    try:
        async with http.request(method, url, json=body) as response:
            content = await response.read()
            if response.status not in (200, 202):
                raise error_from_response(url, response.status, content)
            return orjson.loads(content)
    except (aiohttp.ClientError, TimeoutError, orjson.JSONDecodeError) as error:
        raise NoAnswerError(url, error) from None


def error_from_response(url: str, status: int, content: bytes) -> ConfigError:
    """An error response as a `ConfigError`, with a hint for its status."""
    text = content[:300].decode(errors="replace").strip()
    problem, _, hint = text.partition("; ")
    if status == 403 and hint:
        return ConfigError("--admin", f"{url} answered 403: {problem}", hint)
    if status != 400:
        kind = RateLimitError if status == 429 else ConfigError
        return kind("--admin", f"{url} answered {status}: {text}", _HINTS.get(status, _HINT))
    field, _, detail = problem.partition(" ")
    if parameter := _parameter_name(field.removesuffix(":")):
        return ConfigError(parameter, detail, hint or "correct the value")
    return ConfigError(f"{url} answered 400", problem, hint or "correct the request")


def _parameter_name(field: str) -> str:
    """The option or argument of the running command that sets a field of the request; empty if there is none."""
    context = click.get_current_context(silent=True)
    for parameter in context.command.params if context else ():
        if field == parameter.name or f"--{field}" in parameter.opts:
            is_option = isinstance(parameter, click.Option)
            return max(parameter.opts, key=len) if is_option else parameter.human_readable_name
    return ""


def read_token() -> str:
    """That in the file of `--token-file`; empty without one."""
    command = click.get_current_context(silent=True)
    if not (command and (token_file := command.meta.get(_TOKEN_FILE))):
        return ""
    is_local = command.get_parameter_source("token_file") is ParameterSource.DEFAULT
    return (read_local_token(token_file) if is_local else read_text(token_file, "--token-file")).strip()


async def _request_once(method: str, url: str, body: dict[str, Any] | None, timeout_s: float) -> Any:
    async with open_session(aiohttp.ClientTimeout(total=timeout_s)) as http:
        return await fetch_json(http, url, method, body)
