"""Sending a response before its handler returns, as a node does for nginx."""

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from edge.http.body import ArrivingBody, Body, BrokenBodyError
from edge.http.response import Response
from edge.public.port.sending import send, to_web_response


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


@pytest.mark.parametrize("make_body", [memoryview, lambda view: ArrivingBody.of(bytes(view))])
async def test_aiohttp_takes_size_and_content_from_the_private_fields_of_a_payload(http, make_body):
    """Run this before raising the upper bound of aiohttp's version."""

    async def respond(_):
        return to_web_response(Response(200, {}, make_body(memoryview(b"--media")[2:])), lambda _: None)

    async with RawTestServer(respond, host="127.0.0.1") as server, http.get(server.make_url("/")) as answer:
        assert (answer.headers["Content-Length"], await answer.read()) == ("5", b"media")
