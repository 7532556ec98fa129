"""How viewers get at a stream: its URLs, and their tokens, cookies, headers and trusted certificates."""

import functools
import os
import re
import ssl
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import pycurl
from yarl import URL

from edge.config import TOKEN_FIELD
from edge.http.marks import path_to_sign
from edge.model import Address
from edge.player.client import Client
from edge.player.requester import CmcdMode, with_query
from edge.public.signing.container import claim_for_prefix
from edge.public.signing.keys import Key, read_signing_key
from edge.public.signing.token import create_token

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
    http2: bool = False  # where a server with TLS offers it
    run: str = ""  # tells the viewers of this run from those of another with the same seed


@dataclass(frozen=True, slots=True)
class Ticket:
    """The access of the viewer at one place of the audience."""

    access: Access
    place: int
    city: str = ""
    address: str = ""  # from which the viewer connects; empty: any

    @property
    def name(self) -> str:
        """Of the subscriber."""
        return f"{self.access.run}-{self.place}" if self.access.run else str(self.place)

    def url(self, template: str) -> str:
        """A URL of the stream as this viewer has it."""
        url = self._fill(template.replace("{city}", quote(self.city, safe="")))
        if not self.access.key_file:
            return url
        parsed = URL(url, encoded=True)
        path = path_to_sign(parsed.raw_path, parsed.raw_query_string)
        claims = {
            "exp": int(time.time()) + _VALID_S,
            "sub": f"loadtest-{self.name}",
            "cdniv": 1,
            "cdniuc": claim_for_prefix(f"{parsed.origin()}{path[: path.rfind('/') + 1]}"),
        }
        return with_query(url, f"{TOKEN_FIELD}={create_token(claims, signing_key(self.access.key_file))}")

    def create_client(self, urls: tuple[str, ...]) -> Client:
        """The client of this viewer; the given cookies are for the hosts of `urls`."""
        access = self.access
        options: dict[int, object] = {
            # With one for all, refused viewers would look like one player that tries again.
            pycurl.USERAGENT: f"edge-loadtest ({self.name})",
            pycurl.HTTP_VERSION: pycurl.CURL_HTTP_VERSION_2TLS
            if access.http2
            else pycurl.CURL_HTTP_VERSION_1_1,
            pycurl.PIPEWAIT: access.http2,  # for the connection that is being made, in place of a second one
        }
        if authorities := authorities_file(access.ca_file):
            options[pycurl.CAINFO] = authorities
        if self.address:
            options[pycurl.INTERFACE] = f"host!{self.address}"
        if access.connect_to:
            options[pycurl.CONNECT_TO] = [f"::{access.connect_to}"]
        headers = [f"{name}: {self._fill(value)}" if value else f"{name};" for name, value in access.headers]
        cookies = [
            f"{URL(self.url(url), encoded=True).raw_host}\tFALSE\t/\tFALSE\t0\t{name}\t{self._fill(value)}"
            for url in urls
            for name, value in access.cookies
        ]
        return Client(options, headers, cookies)

    def _fill(self, text: str) -> str:
        tokens = self.access.tokens or ("",)
        return text.replace("{city}", self.city).replace("{token}", tokens[self.place % len(tokens)])


@functools.cache
def authorities_file(ca_file: str) -> str:
    """A file with the system's authorities and those in `ca_file`; raises OSError if that has none."""
    system = ssl.get_default_verify_paths().cafile
    if not ca_file:
        return system or ""
    ssl.create_default_context(cafile=ca_file)
    paths = filter(None, (system, ca_file))
    with tempfile.TemporaryFile() as file:
        file.write(b"\n".join(Path(path).read_bytes() for path in paths))
        return f"/proc/self/fd/{os.dup(file.fileno())}"


@functools.cache
def signing_key(key_file: str) -> Key:
    """The first private key in a file; raises ConfigError if it has none."""
    return read_signing_key(key_file, None, "--key-file")


def without_secrets(url: str) -> str:
    """A URL for messages and reports: without its query, its user and a token in its path."""
    return _SECRETS.sub("", url)
