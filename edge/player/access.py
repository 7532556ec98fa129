"""How viewers get at a stream: its URLs, and their tokens, cookies, headers and trusted certificates."""

import functools
import re
import secrets
import ssl
import time
from dataclasses import dataclass
from urllib.parse import quote

import aiohttp
from yarl import URL

from edge.config import TOKEN_FIELD
from edge.http.marks import path_to_sign
from edge.http_client import create_viewer_client
from edge.model import Address
from edge.player.requester import CmcdMode, with_query
from edge.public.signing.container import claim_for_prefix
from edge.public.signing.keys import Key, read_signing_key
from edge.public.signing.token import create_token

VIEWER_HEADER = "X-Viewer"
_VALID_S = 2 * 86_400  # longer than any run
_SECRETS = re.compile(r"[?#].*|(?<=://)[^/@]*@|(?<==)[^/]{16,}", re.DOTALL)


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """What all viewers have in common. In URLs, headers and cookies, each gets their own {token} and {city}."""

    tokens: tuple[str, ...] = ()  # used in turn
    key_file: str = ""  # JWKS, with which each viewer signs the URL
    headers: tuple[tuple[str, str], ...] = ()
    cookies: tuple[tuple[str, str], ...] = ()
    ca_file: str = ""  # trusted beside the system's authorities
    connect_to: Address | None = None  # gets all requests, whatever their URL is
    keep_query: bool = False  # whether all requests get the query of the stream's URL
    cmcd: CmcdMode = "query"
    proxy_socket: str = ""  # of a local proxy that makes all connections; `VIEWER_HEADER` tells it whose


@dataclass(frozen=True, slots=True)
class Ticket:
    """The access of the viewer at one place of the audience."""

    access: Access
    place: int
    city: str = ""
    address: str = ""  # from which the viewer connects; empty: any

    def url(self, template: str) -> str:
        """A URL of the stream as this viewer has it."""
        url = self._fill(template.replace("{city}", quote(self.city, safe="")))
        if not self.access.key_file:
            return url
        parsed = URL(url, encoded=True)
        path = path_to_sign(parsed.raw_path, parsed.raw_query_string)
        claims = {
            "exp": int(time.time()) + _VALID_S,
            "sub": f"loadtest-{self.place}",
            "cdniv": 1,
            "cdniuc": claim_for_prefix(f"{parsed.origin()}{path[: path.rfind('/') + 1]}"),
        }
        return with_query(url, f"{TOKEN_FIELD}={create_token(claims, signing_key(self.access.key_file))}")

    def create_client(self, urls: tuple[str, ...]) -> aiohttp.ClientSession:
        """A client with connections and cookies of its own; the given cookies are for the hosts of `urls`."""
        access = self.access
        headers = [(name, self._fill(value)) for name, value in access.headers]
        if not any(name.lower() == "user-agent" for name, _ in headers):
            # With one for all, refused viewers would look like one player that tries again.
            headers.append(("User-Agent", f"edge-loadtest ({self.place})"))
        connector: aiohttp.BaseConnector
        if access.proxy_socket:
            connector = aiohttp.UnixConnector(access.proxy_socket)
            headers.append((VIEWER_HEADER, self.address or secrets.token_hex(8)))
        else:
            connector = aiohttp.TCPConnector(
                ssl=tls_context(access.ca_file) if access.ca_file else True,
                local_addr=(self.address, 0) if self.address else None,
            )
        session = create_viewer_client(
            connector=connector,
            headers=headers,
            middlewares=(functools.partial(_send_to, access.connect_to),) if access.connect_to else (),
            requote_redirect_url=False,
            timeout=aiohttp.ClientTimeout(),  # none: each request has those of its `LoadPolicy`
        )
        for url in urls if access.cookies else ():
            cookies = [(name, self._fill(value)) for name, value in access.cookies]
            session.cookie_jar.update_cookies(cookies, URL(self.url(url), encoded=True).origin())
        return session

    def _fill(self, text: str) -> str:
        tokens = self.access.tokens or ("",)
        return text.replace("{city}", self.city).replace("{token}", tokens[self.place % len(tokens)])


async def _send_to(
    address: Address, request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """The request keeps its Host field and the name for TLS, and the response keeps its URL."""
    request.server_hostname = request.url.raw_host
    request.url = request.url.with_host(address.host).with_port(address.port)
    return await send(request)


@functools.cache
def tls_context(ca_file: str) -> ssl.SSLContext:
    """Trusts the system's authorities and those in a file; raises OSError if that has none."""
    context = ssl.create_default_context()
    context.load_verify_locations(ca_file)
    return context


@functools.cache
def signing_key(key_file: str) -> Key:
    """The first private key in a file; raises ConfigError if it has none."""
    return read_signing_key(key_file, None, "--key-file")


def without_secrets(url: str) -> str:
    """A URL for messages and reports: without its query, its user and a token in its path."""
    return _SECRETS.sub("", url)
