"""A mock of nginx for tests in virtual time. It stores nothing, and passes each request on as nginx's `@node` does."""

import asyncio
import itertools
from contextlib import AsyncExitStack, suppress

import aiohttp
from aiohttp import web
from yarl import URL

from edge.http.request import QUESTION_PREFIX, READY_PATH
from edge.nginx.protocol import VIEWER_ADDRESS

_OF_CONNECTION = ("connection", "transfer-encoding")


async def run_mock_nginx(listener, main_url, sockets):
    """Serve until cancelled. `sockets` are those of the workers; they take turns, so they need their links."""
    options = {
        "auto_decompress": False,
        "cookie_jar": aiohttp.DummyCookieJar(),
        "timeout": aiohttp.ClientTimeout(),
    }
    options["skip_auto_headers"] = ("Accept", "Accept-Encoding", "User-Agent")

    async def forward(request):
        is_for_main = request.path.startswith((QUESTION_PREFIX, READY_PATH))
        headers = [*request.headers.items(), (VIEWER_ADDRESS, request.remote)]
        url = URL(main_url + request.raw_path, encoded=True)
        response = web.Response(status=502)
        with suppress(aiohttp.ClientError, ConnectionError):
            session = main if is_for_main else next(workers)
            async with session.request(request.method, url, headers=headers, allow_redirects=False) as answer:
                fields = [one for one in answer.headers.items() if one[0].lower() not in _OF_CONNECTION]
                response = web.StreamResponse(status=answer.status, headers=fields)
                await response.prepare(request)
                async for chunk in answer.content.iter_any():
                    await response.write(chunk)
                return response
        if request.transport:
            request.transport.abort()
        return response

    async with AsyncExitStack() as stack:
        connectors = (
            aiohttp.TCPConnector(limit=0),
            *(aiohttp.UnixConnector(str(one), limit=0) for one in sockets),
        )
        main, *sessions = [
            await stack.enter_async_context(aiohttp.ClientSession(connector=one, **options))
            for one in connectors
        ]
        workers = itertools.cycle(sessions)
        runner = web.ServerRunner(
            web.Server(forward, handler_cancellation=True, access_log=None), shutdown_timeout=0.1
        )
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.SockSite(runner, listener).start()
        await asyncio.Event().wait()
