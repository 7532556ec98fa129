"""`python -m loadtest.checks.bench.servers.plain_aiohttp`: an aiohttp server that does as little as possible.

A path such as /films/1000.mp4 returns 1000 bytes that may be cached for an hour; /redirect is always the same 302. It
prints its URL and serves until it is killed.
"""

import asyncio

import uvloop
from aiohttp import web

_HEADERS = {"Content-Type": "video/mp4", "Cache-Control": "max-age=3600"}
_BODY_MAX_BYTES = 4 * 1024 * 1024


_bodies: dict[int, bytes] = {}


async def send_bytes(request: web.Request) -> web.Response:
    """As many bytes as the file name says."""
    size = int(request.path.rpartition("/")[2].partition(".")[0])
    if size not in _bodies:
        _bodies[size] = bytes(min(size, _BODY_MAX_BYTES))
    return web.Response(body=_bodies[size], headers=_HEADERS)


async def run_app(app: web.Application) -> None:
    """Print the URL, and serve until the process is killed."""
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    host, port = runner.addresses[0][:2]
    print(f"http://{host}:{port}", flush=True)
    await asyncio.Event().wait()


async def serve() -> None:
    """Serve until the process is killed."""

    async def redirect(_: web.Request) -> web.Response:
        return web.Response(status=302, headers={"Location": "http://10.0.0.1:7780/live/main.m3u8"})

    app = web.Application()
    app.router.add_get("/redirect", redirect)
    app.router.add_get("/{path:.*}", send_bytes)
    await run_app(app)


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as loop:
        loop.run(serve())
