"""The phase `deliver`: the header fields that follow from a request's service, and the compression of playlists."""

import asyncio
import gzip
import re
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache

import zstandard

from edge.config.response_headers import parse_response_headers
from edge.http import cors
from edge.http.request import Client, Request
from edge.http.response import Response, Vary

_FOR_SHARED_CACHES = re.compile(
    r'(?:^|,)\s*(?:public|s-maxage=[^,]*|private(?:="[^"]*")?)\s*(?=,|$)', re.IGNORECASE
)


def set_response_headers(request: Request, response: Response) -> None:
    """Apply `response_headers` to an object."""
    if lines := request.key.service.response_headers:
        own = parse_response_headers(lines)
        response.headers = {
            name: value for name, value in response.headers.items() if name.lower() not in own
        }
        response.headers.update([field for field in own.values() if field[1]])


def set_cors(request: Request, response: Response) -> None:
    """Say which pages may read a response, be it an object or a refusal. A cache in front does so for each viewer."""
    sites = request.key.service.cors_sites
    may_use_credentials = bool(sites) or "Origin" in request.forwarded
    is_for_all = not may_use_credentials and response.headers.get(cors.ALLOW_ORIGIN, "*") == "*"
    if is_for_all or request.shard is not None:
        return
    is_open = may_use_credentials and response.status in cors.WITHOUT_CONTENT
    if request.client is Client.VIEWER:
        cors.restrict(response.headers, request.headers, sites)
    if is_open:
        cors.allow(response.headers, request.headers.get("Origin", ""))
    if response.lease and (is_open or request.client is Client.VIEWER):
        response.lease.vary |= Vary.FIELDS


def make_private(request: Request, response: Response) -> None:
    """Forbid caches on the way to give an object to others, who may lack a token or be in another country."""
    if request.client is not Client.PEER:  # a node takes the lifetime from CDN-Cache-Control
        # Some CDNs prefer a field with their own name (RFC 9213).
        for name in [name for name in response.headers if name.endswith("-Cache-Control")]:
            del response.headers[name]
    response.headers["Cache-Control"] = _private(response.headers.get("Cache-Control", ""))


@lru_cache(maxsize=256)
def _private(control: str) -> str:
    rest = _FOR_SHARED_CACHES.sub("", control).strip(", ")
    return rest if rest == "no-store" else f"private, {rest}".removesuffix(", ")


_SIZE_MIN_BYTES = 1024  # a smaller playlist fits into one packet anyway
_IN_LOOP_BYTES = 32 * 1024  # compressing more would delay other requests by a millisecond
_KEPT_MAX_BYTES = 32 * 1024 * 1024
_UNUSED_MAX_S = 60.0  # or old versions of live playlists would pile up for hours
_LEVEL = 6  # of gzip
_ENCODINGS: dict[str, Callable[[bytes], bytes]] = {  # the preferred one first
    # The library's result takes as much memory as the original; a copy does not.
    "zstd": lambda body: memoryview(zstandard.ZstdCompressor().compress(body)).tobytes(),
    "gzip": lambda body: gzip.compress(body, _LEVEL, mtime=0),
}


@dataclass(slots=True)
class _Compressed:
    original: bytes
    result: asyncio.Future[bytes]
    used_at: float


class PlaylistCompressor:
    """Compresses playlists. It keeps the latest results, so each version of a playlist is compressed once."""

    def __init__(self) -> None:
        # By id of the original and encoding.
        self._kept: OrderedDict[tuple[int, str], _Compressed] = OrderedDict()
        self._kept_bytes = 0  # of originals; the results are much smaller

    async def compress(self, accepted: str, response: Response) -> None:
        """Compress a whole playlist, if the Accept-Encoding of its request allows that."""
        headers = response.headers
        body = response.body
        if response.status not in (200, 304) or "Content-Encoding" in headers:
            return
        if "accept-encoding" not in (vary := headers.get("Vary", "")).lower():
            headers["Vary"] = f"{vary}, Accept-Encoding" if vary else "Accept-Encoding"
        if (
            not isinstance(body, bytes)
            or len(body) < _SIZE_MIN_BYTES
            or not (encoding := choose_encoding(accepted))
        ):
            return
        headers["Content-Encoding"] = encoding
        if (etag := headers.get("ETag", "")).startswith('"'):
            headers["ETag"] = f"W/{etag}"  # a strong one would name the same bytes
        is_shared = response.stored is not None and body is response.stored.body
        response.body = await asyncio.shield(
            self._kept_result(encoding, body) if is_shared else _start(encoding, body)
        )

    def _kept_result(self, encoding: str, body: bytes) -> asyncio.Future[bytes]:
        key = (id(body), encoding)
        now = time.monotonic()
        if kept := self._kept.get(key):
            self._kept.move_to_end(key)
            kept.used_at = now
            return kept.result
        kept = self._kept[key] = _Compressed(body, _start(encoding, body), now)
        self._kept_bytes += len(body)
        self._evict(now)
        return kept.result

    def _evict(self, now: float) -> None:
        while self._kept:
            oldest = next(iter(self._kept.values()))
            if self._kept_bytes <= _KEPT_MAX_BYTES and now - oldest.used_at <= _UNUSED_MAX_S:
                break
            self._kept.popitem(last=False)
            self._kept_bytes -= len(oldest.original)


async def compressed(encoding: str, body: bytes) -> bytes | None:
    """A playlist for a single viewer in an encoding of `choose_encoding`; None if that would not pay."""
    return await _start(encoding, body) if encoding and len(body) >= _SIZE_MIN_BYTES else None


def _start(encoding: str, body: bytes) -> asyncio.Future[bytes]:
    if len(body) > _IN_LOOP_BYTES:
        return asyncio.ensure_future(asyncio.to_thread(_ENCODINGS[encoding], body))
    result = asyncio.Future[bytes]()
    result.set_result(_ENCODINGS[encoding](body))
    return result


def choose_encoding(accepted: str) -> str:
    """The best encoding that an Accept-Encoding field allows; "" if there is none."""
    if not accepted:
        return ""
    allowed = set()
    for entry in accepted.lower().split(","):
        name, _, parameter = entry.partition(";")
        if parameter.replace(" ", "").rstrip("0") not in ("q=", "q=0."):  # a weight of 0 forbids it
            allowed.add(name.strip())
    return next((name for name in _ENCODINGS if name in allowed), "")
