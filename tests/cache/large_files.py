"""An origin with a large file, which counts the bytes that it sends."""

import random

from aiohttp import web

from edge.http.ranges import UnsatisfiableError, parse_range

FILM = "/vod/film.mp4"
MIB = 1 << 20
_BLOCK = random.Random(1).randbytes(1_000_003)  # a prime, so that no two slices are equal


class LargeFile:
    """A handler of `PretendOrigin`.

    Args:
        size: bytes.
        has_ranges: whether it sends parts.
        fields: of the header.
    """

    def __init__(self, size, has_ranges=True, **fields):
        self.body = (_BLOCK * (size // len(_BLOCK) + 1))[:size]
        self.has_ranges = has_ranges
        self.fields = {"ETag": '"1"', "Cache-Control": "max-age=600", **fields}
        self.ranges = []  # of requests; "" for the whole body
        self.sent_bytes = 0

    async def __call__(self, request):
        self.ranges.append(request.headers.get("Range", ""))
        fields = dict(self.fields)
        if "ETag" in fields and request.headers.get("If-None-Match") == fields["ETag"]:
            return web.Response(status=304, headers=fields)
        status, body = 200, memoryview(self.body)
        if self.has_ranges:
            fields["Accept-Ranges"] = "bytes"
            validators = (None, fields.get("ETag"), fields.get("Last-Modified"))
            if "Range" in request.headers and request.headers.get("If-Range") in validators:
                try:
                    span = parse_range(request.headers["Range"], len(body))
                except UnsatisfiableError:
                    return web.Response(status=416, headers={"Content-Range": f"bytes */{len(body)}"})
                fields["Content-Range"] = f"bytes {span.first}-{span.last}/{len(body)}"
                status, body = 206, body[span.first : span.last + 1]
        response = web.StreamResponse(status=status, headers={**fields, "Content-Length": str(len(body))})
        await response.prepare(request)
        for first in range(0, len(body), 65536):
            piece = bytes(body[first : first + 65536])
            await response.write(piece)
            self.sent_bytes += len(piece)
        return response
