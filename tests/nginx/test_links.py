"""Bodies between two workers, over real sockets."""

import asyncio
import os
from contextlib import aclosing
from types import SimpleNamespace

import pytest

from edge.http.body import PIECE_BYTES, ArrivingBody, BrokenBodyError
from edge.http.response import Response
from edge.nginx.workers.links import Links, create_inbox
from edge.nginx.workers.messages import GetObject
from edge.nginx.workers.replies import NoReply, Reply
from wait import until

CONFIG = SimpleNamespace(cache=SimpleNamespace(fill_timeout_s=5))
DATA = os.urandom(20 * PIECE_BYTES)


class Pair:
    def __init__(self, inbox, outbox):
        self._inbox = inbox
        self.asking = Links(CONFIG, [outbox])
        self.sent = []  # bytes, for each body that has ended
        self.start()

    def start(self):
        self._answering = Links(CONFIG, [])
        self._accepting = asyncio.create_task(self._answering.accept(self._inbox, self._answer))

    async def stop(self):
        self._accepting.cancel()
        await asyncio.gather(self._accepting, self._answering.close(), return_exceptions=True)

    async def _answer(self, _call):
        await asyncio.sleep(1)
        return Reply(Response(200, {}, self._body), on_sent=self.sent.append)

    async def get(self, body):
        self._body = body
        reply = await self.asking.get_object(0, GetObject(None, None, 0))
        return reply.response.body if isinstance(reply, Reply) else reply


@pytest.fixture
async def pair():
    inbox, outbox = create_inbox()
    with inbox, outbox:
        pair = Pair(inbox, outbox)
        yield pair
        await pair.stop()
        await pair.asking.close()


async def read(body):
    return body if isinstance(body, bytes) else b"".join([piece async for piece in body.pieces()])


@pytest.mark.parametrize("size", [1, PIECE_BYTES, PIECE_BYTES + 1, len(DATA)])
@pytest.mark.parametrize("kind", [bytes, memoryview, ArrivingBody.of])
async def test_a_body_arrives_whole(pair, size, kind):
    assert await read(await pair.get(kind(DATA[:size]))) == DATA[:size]
    assert len(pair.sent) == 1


@pytest.mark.parametrize("size", [None, 100])
@pytest.mark.parametrize("fault", ["origin", "worker"])
async def test_a_body_that_breaks_off_is_never_taken_for_whole(pair, size, fault):
    source = ArrivingBody(size, 1000)
    source.add(b"half")
    pieces = (await pair.get(source)).pieces()
    assert await anext(pieces) == b"half"
    source.cancel() if fault == "origin" else await pair.stop()
    with pytest.raises(BrokenBodyError):
        await anext(pieces)
    await until(lambda: pair.sent)


async def test_a_slow_reader_holds_up_only_its_own_body_which_ends_when_it_leaves(pair):
    body = await pair.get(ArrivingBody.of(DATA))
    body.pass_on()
    async with aclosing(body.pieces()) as pieces:
        await anext(pieces)
        assert await read(await pair.get(DATA)) == DATA
        assert body.received_bytes <= 2 * PIECE_BYTES
    await until(lambda: len(pair.sent) == 2 and not pair.asking._links[0]._arriving, within_s=1)


async def test_a_request_at_a_dying_worker_restarts_and_then_waits_for_its_successor(pair):
    first = asyncio.create_task(pair.get(b"media"))
    await asyncio.sleep(0.5)
    await pair.stop()
    assert await first is NoReply.RESTART
    second = asyncio.create_task(pair.get(b"media"))
    await asyncio.sleep(2)
    pair.start()
    assert await second == b"media"
