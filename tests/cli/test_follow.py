"""`edge events --follow`, with scripted event streams and with a real node."""

import asyncio
import signal
import sys

import aiohttp
import orjson
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.cli import follow
from edge.cli.follow import STREAM_TIMEOUT, EventFollower
from edge.model import ConfigError
from programs import Process
from wait import PATIENCE_S, until


def server_event(name, id, **data):
    return f"event: {name}\nid: {id}\ndata: ".encode() + orjson.dumps(data) + b"\n\n"


def seen(process, number):
    """An event that the node observed at second `number`; the follower prints its text, such as p3."""
    return server_event("seen", f"{process}-{number}", time=number, text=f"{process}{number}")


def durable(key, time):
    return server_event("durable", "p-0", kind="user", key=key, origin="a", time=time)


def known(id):
    """The end of the events that happened before the connection."""
    return server_event("known", id)


class EventServer:
    """Sends one list of `streams` per connection, then keeps the last connection open."""

    def __init__(self):
        self.streams = []
        self.status = 200
        self.last_event_ids = []  # header of each request
        self.printed = []
        self.notices = []

    async def respond(self, request):
        self.last_event_ids.append(request.headers.get("Last-Event-ID", ""))
        if self.status != 200:
            return web.Response(status=self.status, text="no\n")
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        await response.prepare(request)
        for event in self.streams.pop(0):
            await response.write(b":\n\n" + event)
        if not self.streams:
            await asyncio.sleep(30)
        return response

    def on_event(self, name, data):
        self.printed.append(data["text"] if name == "seen" else data["key"])

    async def follow(self, *streams, last=40, names=("seen", "durable")):
        """Follow these streams to the end of the last one; returns the follower."""
        self.streams = list(streams)
        app = web.Application()
        app.router.add_get("/", self.respond)
        async with TestServer(app) as server, aiohttp.ClientSession(timeout=STREAM_TIMEOUT) as http:
            follower = EventFollower(
                str(server.make_url("/")), last, self.on_event, self.notices.append, names
            )
            task = asyncio.create_task(follower.run(http))
            try:
                await until(lambda: task.done() or (self.last_event_ids and not self.streams))
                await asyncio.sleep(0.05)  # until the last stream is read
                if task.done():
                    task.result()
            finally:
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
        return follower


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setattr(follow, "_BACKOFF_S", (0.01,))
    return EventServer()


@pytest.mark.parametrize(
    ("last", "names", "printed"),
    [
        (2, ("seen", "durable"), ["toss", "p2", "p3", "end"]),
        (1, ("durable",), ["toss", "end"]),
    ],
)
async def test_last_events_are_printed_by_time_then_new_ones(server, last, names, printed):
    history = [seen("p", 1), seen("p", 2), durable("toss", 1.5), known("p-2")]
    await server.follow([*history, seen("p", 3), durable("end", 9)], last=last, names=names)
    assert server.printed == printed


async def test_reconnecting_neither_repeats_nor_misses_events(server):
    follower = await server.follow(
        [seen("p", 1), durable("toss", 1.5), known("p-1"), seen("p", 2)],
        [seen("p", 3), durable("toss", 1.5), durable("end", 2.5), known("p-3")],
        [durable("toss", 1.5), durable("end", 2.5), known("p-3"), seen("p", 4)],
    )
    assert server.last_event_ids == ["", "p-2", "p-3"]
    assert server.printed == ["p1", "toss", "p2", "end", "p3", "p4"]
    assert follower.missed == 0
    assert len(server.notices) == 4  # lost and restored, twice


async def test_events_that_the_node_no_longer_has_are_counted(server):
    follower = await server.follow(
        [known("p-0"), seen("p", 1)],
        [seen("p", 5), known("p-5")],
        [seen("q", 1), seen("q", 2), known("q-2")],  # the node has restarted
    )
    assert server.printed == ["p1", "p5", "q1", "q2"]
    assert follower.missed == 3
    assert any(notice.startswith("3 events are missing") for notice in server.notices)


async def test_error_of_the_first_connection_ends_the_command(server):
    with pytest.raises(ConfigError, match="gave no answer"):
        await server.follow([b"data: {no JSON\n\n"])
    server.status = 401
    with pytest.raises(ConfigError, match="answered 401: no"):
        await server.follow([])


@pytest.mark.integration
async def test_command_follows_a_node_until_ctrl_c(running, tmp_path):
    pune = await running.start("pune")
    command = (sys.executable, "-m", "edge", "events", "--follow", "--output=json")
    process = Process("follow", tmp_path, *command, f"--admin={pune.member.admin}")
    try:
        pune.events.create_user_event({"key": "toss", "body": "heads"})
        await process.wait_for_output('"stream":"durable".*"body":"heads"')
        await running.start("delhi")
        await process.wait_for_output('"stream":"seen".*"kind":"joined","node":"delhi"')
        await running.crash("pune")
        await process.wait_for_output("edge: no events from .*; reconnecting")
        process.popen.send_signal(signal.SIGINT)
        assert await asyncio.to_thread(process.popen.wait, PATIENCE_S) == 0
    finally:
        process.kill()
