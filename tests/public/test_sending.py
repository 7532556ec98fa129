"""Sending a response before its handler returns, as a node does for nginx."""

import aiohttp
import pytest
from aiohttp import web

from edge.http.body import Body, BrokenBodyError
from edge.http.response import Response
from edge.public.sending import send, to_web_response


class BreakingBody(Body):
    size = 100

    async def pieces(self, first=0, size=None):
        yield b"begin"
        raise BrokenBodyError


async def test_a_body_that_breaks_off_closes_the_connection_and_logs_no_traceback(http, caplog):
    async def respond(request):
        response = to_web_response(Response(200, {}, BreakingBody()), lambda _: None)
        await send(request, response)
        return response

    runner = web.ServerRunner(web.Server(respond))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    with pytest.raises(aiohttp.ClientError):
        await (await http.get(f"http://127.0.0.1:{runner.addresses[0][1]}/")).read()
    await runner.cleanup()
    assert [one.message for one in caplog.records if one.exc_info] == []
