"""An origin that sends its body in parts, and may break off."""

import asyncio
import random
from dataclasses import dataclass, field

from aiohttp import web

BODY = random.Random(7).randbytes(300_000)
HALF = len(BODY) // 2
TAGGED = {"Cache-Control": "max-age=3600", "ETag": '"a"'}
LENGTH = {"Content-Length": str(len(BODY))}


@dataclass
class Parts:
    """An origin that closes the connection after half of a body, and answers range requests."""

    etag: str = '"a"'  # of the second answer
    body: bytes = BODY
    given: list[str] = field(default_factory=list)

    async def __call__(self, asked):
        self.given.append(asked.headers.get("Range", ""))
        if "Range" not in asked.headers:
            half = web.StreamResponse(headers={**TAGGED, **LENGTH})
            await half.prepare(asked)
            await half.write(BODY[:HALF])
            await asyncio.sleep(0.05)
            assert asked.transport
            asked.transport.close()
            return half
        assert asked.headers["If-Range"] == '"a"'
        fields = {**TAGGED, "ETag": self.etag}
        if self.etag != '"a"':
            return web.Response(body=self.body, headers=fields)
        where = f"bytes {HALF}-{len(BODY) - 1}/{len(BODY)}"
        return web.Response(status=206, body=self.body[HALF:], headers={**fields, "Content-Range": where})
