"""Compresses playlists for viewers. Each version of a playlist is compressed once."""

import asyncio
import gzip
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

import zstandard

from edge.http.response import Response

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
    """Compresses playlists, and keeps the latest results."""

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
