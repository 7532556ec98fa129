"""The viewers of one zone, who come at given times: `python -m loadtest.checks.comparison.first_viewer.viewers FILE`.

FILE has the `Target`. Of the `Files` beside it, `start` has the sessions, and `report` gets a `Visit` for each.
"""

import asyncio
import gc
import random
import signal
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import aiohttp
import msgspec

from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.playback import Playback
from edge.player.requester import sleep_until
from edge.player.stream import TrackPosition
from edge.player.viewer import GC_THRESHOLDS, Viewer, ViewerProfile
from loadtest.checks.comparison.first_viewer.logs import Sent, Visit
from loadtest.checks.comparison.first_viewer.plan import Session
from loadtest.checks.comparison.viewers import Files, files_of, wait_for_start, write_whole


class Target(NamedTuple):
    """Where the viewers get their streams."""

    url: str  # without the path of a stream
    access: Access


async def visit(target: Target, session: Session) -> Visit:
    """Wait for the time of a session, and watch until its end."""
    due = time.monotonic() + session.begin_s - time.time()
    until = due + session.end_s - session.begin_s
    await sleep_until(due)
    began = time.monotonic()
    urls = (target.url + session.path,)
    ticket = Ticket(target.access, 0, address=session.address)
    requests: list[Sent] = []
    client = ticket.create_client(urls)
    client.trace_configs.append(_record_in(requests))
    profile = ViewerProfile(urls, ticket, language=session.language, client=client)
    viewer = Viewer(profile, Counts(), None, random.Random(f"{target.url} {session}"), began)
    viewer.playback = playback = Playback(("v", "a"))
    viewer.tracks = [TrackPosition(kind, position=session.position) for kind in playback.tracks]
    await viewer.watch(until)
    start_ms = 1000 * ((playback.began or until) - began)
    return Visit(session.path, 1000 * (began - due), start_ms, playback.began is not None, requests)


def _record_in(requests: list[Sent]) -> aiohttp.TraceConfig:
    async def on_start(_: object, context: SimpleNamespace, event: aiohttp.TraceRequestStartParams) -> None:
        context.sent = Sent(time.time(), event.url.path)
        requests.append(context.sent)

    async def on_headers(_: object, context: SimpleNamespace, event: aiohttp.TraceRequestEndParams) -> None:
        headers = event.response.headers
        context.sent.headers_ms = round(1000 * (time.time() - context.sent.at_s))
        context.sent.cache = headers.get("Cache-Status") or headers.get("X-Cache", "")

    trace = aiohttp.TraceConfig()
    trace.on_request_start.append(on_start)
    trace.on_request_end.append(on_headers)
    trace.freeze()
    return trace


async def _watch_all(files: Files) -> None:
    target = msgspec.json.decode(files.audience.read_bytes(), type=Target)
    sessions = msgspec.json.decode(await wait_for_start(files), type=list[Session])
    visits = await asyncio.gather(*(visit(target, session) for session in sessions))
    write_whole(files.report, msgspec.json.encode(visits))


if __name__ == "__main__":
    gc.set_threshold(*GC_THRESHOLDS)
    asyncio.run(_watch_all(files_of(Path(sys.argv[1]))))
    signal.pause()  # the comparison takes a program that ends for a failure
