"""The viewers of one zone, who come at given times: `python -m loadtest.checks.comparison.first_viewer.viewers FILE`.

FILE has the `Target`. Of the `Files` beside it, `start` has the sessions, and `report` gets a `Visit` for each.
"""

import asyncio
import gc
import random
import signal
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import msgspec

from edge.player.access import Access, Ticket
from edge.player.client import Response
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
    client.get = _recorded(client.get, requests)  # type: ignore[method-assign]
    profile = ViewerProfile(urls, ticket, language=session.language, client=client)
    viewer = Viewer(profile, Counts(), None, random.Random(f"{target.url} {session}"), began)
    viewer.playback = playback = Playback(("v", "a"))
    viewer.tracks = [TrackPosition(kind, position=session.position) for kind in playback.tracks]
    await viewer.watch(until)
    start_ms = 1000 * ((playback.began or until) - began)
    return Visit(session.path, 1000 * (began - due), start_ms, playback.began is not None, requests)


def _recorded(get: Callable[..., Awaitable[Response]], requests: list[Sent]) -> Callable[..., Any]:
    async def recorded_get(url: str, *arguments: Any, **options: Any) -> Response:
        requests.append(sent := Sent(time.time(), urlsplit(url).path))
        response = await get(url, *arguments, **options)
        if response.status:
            sent.headers_ms = round(1000 * response.first_byte_s)
            sent.cache = response.headers.get("Cache-Status") or response.headers.get("X-Cache", "")
        return response

    return recorded_get


async def _watch_all(files: Files) -> None:
    target = msgspec.json.decode(files.audience.read_bytes(), type=Target)
    sessions = msgspec.json.decode(await wait_for_start(files), type=list[Session])
    visits = await asyncio.gather(*(visit(target, session) for session in sessions))
    write_whole(files.report, msgspec.json.encode(visits))


if __name__ == "__main__":
    gc.set_threshold(*GC_THRESHOLDS)
    asyncio.run(_watch_all(files_of(Path(sys.argv[1]))))
    signal.pause()  # the comparison takes a program that ends for a failure
