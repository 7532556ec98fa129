"""A web server for the models in `content`. It records what it gets and sends, and may have one fault."""

import asyncio
import math
import re
import time
from contextlib import suppress
from dataclasses import dataclass

from aiohttp import web

from cache.fake_origin import PretendOrigin
from healthy.content import LADDER_KBPS, Channel, File, Radio
from healthy.exchanges import Exchange
from healthy.web_server import etag_of, select

PAUSE_S = 5
FIRST_COPY = r"/match/(viewer\d+/)?a/"
_SLOW_SHARE = 1.2  # of its duration, which a segment of the highest bitrate takes on a slow link
_PIECE_BYTES = 500_000


@dataclass(frozen=True)
class Fault:
    """`kind` is a status, or "reset", "freeze" (of the encoder), "slow" (segments) or "pause" (within segments)."""

    kind: object
    at: float
    length_s: float = math.inf
    where: str = "/match/"  # a regular expression for the paths that have it

    @property
    def is_error(self):
        return self.kind not in ("freeze", "slow", "pause")

    @property
    def is_hiccup(self):
        return self.length_s < math.inf

    def meets(self, exchange, after_s=0.0):
        """Whether a request was under way during the fault, or up to `after_s` later."""
        is_during = exchange.ended_at >= self.at and exchange.began_at < self.at + self.length_s + after_s
        return is_during and bool(re.search(self.where, exchange.path))


class FaultyOrigin(PretendOrigin):
    def __init__(self, contents, fault=None, round_trip_s=0.0):
        super().__init__("127.0.0.1")
        self._contents, self._fault, self._round_trip_s = contents, fault, round_trip_s
        self.encoder = None  # set when the test begins
        self.log = []
        self.otherwise = self._respond

    @property
    def now(self):
        return time.time() - self.encoder.began_at

    async def _respond(self, request):
        await asyncio.sleep(self._round_trip_s)
        exchange = Exchange(self.encoder.name, request.raw_path, self.now, self.now)
        exchange.headers = request.headers
        self.log.append(exchange)
        fault = self._fault if self._fault and self._fault.meets(exchange) else None
        if fault and fault.is_error:
            if fault.kind == "reset" and request.transport:
                request.transport.abort()
            return web.Response(status=500 if fault.kind == "reset" else fault.kind)
        match next((one for one in self._contents if one.name == exchange.name), None):
            case Channel() as channel:
                response, pieces = self._of_channel(request, channel, fault)
            case File() as file:
                response, pieces = _of_file(request, file)
            case Radio() as radio:
                response, pieces = self._of_radio(radio)
            case _:
                return web.Response(status=404)
        with suppress(ConnectionError):
            await response.prepare(request)
            for pause_s, piece in pieces:
                await asyncio.sleep(pause_s)
                await response.write(piece)
                exchange.size_bytes += len(piece)
                exchange.ended_at = self.now
        return response

    def _of_channel(self, request, channel, fault):
        """A response, and the pieces of its body, each with the pause before it."""
        kind = fault and fault.kind
        now = fault.at if kind == "freeze" else self.now
        if not (found := channel.respond(request.path, request.query.get("session"), self.encoder, now)):
            return web.Response(status=404), ()
        body, headers = found
        is_segment = request.path.endswith(".m4s")
        is_whole = not (is_segment and channel.is_chunked)
        headers |= {"ETag": etag_of(body)} if is_whole else {}
        response, body = _select(request, body, headers, has_length=is_whole)
        if is_segment and kind == "slow":
            bytes_s = 125 * LADDER_KBPS[-1] / _SLOW_SHARE
            return response, _paced(body, bytes_s // 10, bytes_s)
        half = len(body) // 2
        if is_segment and kind == "pause":
            return response, [(0, body[:half]), (PAUSE_S, body[half:])]
        return response, [(0, body)] if is_whole else [(0, body[:half]), (0.2, body[half:])]

    def _of_radio(self, radio):
        headers = {"Content-Type": "audio/mpeg"} | ({"Cache-Control": radio.caching} if radio.caching else {})
        return web.StreamResponse(headers=headers), iter(lambda: (radio.BLOCK_S, radio.block(self.now)), None)


def _of_file(request, file):
    headers = {"Content-Type": "video/mp4", "Cache-Control": "max-age=600"}
    headers |= {"ETag": file.etag} if file.etag else {}
    response, body = _select(
        request, memoryview(file.body()), headers, has_length=file.has_length, has_ranges=file.has_ranges
    )
    return response, _paced(body, _PIECE_BYTES, file.BYTES_S)


def _select(request, body, headers, *, has_length, has_ranges=True):
    """A response whose body is still to be written, and that body."""
    status, headers, body = select(request, body, headers, has_ranges=has_ranges)
    response = web.StreamResponse(status=status, headers=headers)
    response.content_length = len(body) if has_length or status != 200 else None
    return response, body


def _paced(body, piece_bytes, bytes_s):
    step = int(piece_bytes)
    return ((step / bytes_s, body[at : at + step]) for at in range(0, len(body), step))
