"""Creates all HTTP clients."""

from typing import Any

import aiohttp


def create_client(**options: Any) -> aiohttp.ClientSession:
    """A client that keeps no cookies; `options` are those of `aiohttp.ClientSession`.

    One client sends the requests of many viewers. With aiohttp's cookie jar, all would act as the last who logged in.
    """
    return aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar(), **options)
