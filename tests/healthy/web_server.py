"""What the origins of these tests have in common."""

import zlib
from contextlib import AsyncExitStack, asynccontextmanager


@asynccontextmanager
async def serving(origins):
    """Yields the origins while they listen."""
    async with AsyncExitStack() as stack:
        for one in origins:
            await one.start()
            stack.push_async_callback(one.stop)
        yield origins


def etag_of(body):
    return f'"{zlib.crc32(body)}"'


def select(request, body, headers, *, has_ranges=True):
    """Status, header fields and body for a request that may have a condition or a range."""
    if request.headers.get("If-None-Match", "") == headers.get("ETag"):
        return 304, headers, b""
    if not (has_ranges and "Range" in request.headers):
        return 200, headers, body
    span = range(len(body))[request.http_range]
    content_range = f"bytes {f'{span[0]}-{span[-1]}' if span else '*'}/{len(body)}"
    return 206 if span else 416, headers | {"Content-Range": content_range}, body[request.http_range]
