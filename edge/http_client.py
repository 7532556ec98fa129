"""Creates all HTTP clients."""

import ssl
from dataclasses import dataclass
from typing import Any

import aiohttp


@dataclass(slots=True)
class ClientTls:
    """How to verify servers whose URL is https://. It may be changed at any time."""

    context: ssl.SSLContext | bool = True  # True: with the certificate authorities of the system
    name: str | None = None  # the name in their certificates; None: the host in their URL


def create_client(**options: Any) -> aiohttp.ClientSession:
    """A client that keeps no cookies; `options` are those of `aiohttp.ClientSession`.

    One client sends the requests of many viewers. With aiohttp's cookie jar, all would act as the last who logged in.
    """
    return aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar(), **options)


def create_viewer_client(**options: Any) -> aiohttp.ClientSession:
    """A client for one simulated viewer, which keeps cookies as a browser does, also those of IP addresses."""
    return aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True, quote_cookie=False), **options)
