"""Simulated viewers on a host. Prints each of their requests as a JSON line, and their counters every second.

Run as `run_viewers.py ZONE VIEWERS ZONE=URL…`, with the public URL of each node. Ends with its standard input.
"""

import asyncio
import os
import random
import sys
import time
from contextvars import ContextVar

import orjson
from yarl import URL

from edge.demo.providers import ProviderPaths
from edge.demo.viewers import DemoViewer, ViewerContext, ViewerSettings, ViewerTotals
from edge.player.client import Client

COUNTS_EVERY_S = 1.0
_ARRIVE_S = 2.0
_HEADERS = ("Cache-Status", "Cache-Control", "Age", "Last-Modified")

_viewer = ContextVar("viewer")  # its number


def print_json(**fields):
    sys.stdout.write(f"{orjson.dumps(fields).decode()}\n")
    sys.stdout.flush()


def print_requests():
    """Let all clients print each request when it has ended."""
    get = Client.get

    async def get_and_print(client, *arguments, **options):
        at = time.time()
        response = await get(client, *arguments, **options)
        url = URL(response.url, encoded=True)
        print_json(
            at=at,
            took_s=response.first_byte_s or response.seconds,
            viewer=_viewer.get(),
            address=url.host,
            path=url.path,
            status=0 if response.problem else response.status,
            error=response.problem,
            headers={name: response.headers.get(name, "") for name in _HEADERS},
        )
        return response

    Client.get = get_and_print


async def watch(zone, number, context):
    """Run one viewer until cancelled."""
    _viewer.set(number)
    rng = random.Random(f"{zone} {number}")
    await asyncio.sleep(rng.uniform(0, _ARRIVE_S))
    await DemoViewer(zone, context, rng).run()


async def print_counts(counts):
    while True:
        await asyncio.sleep(COUNTS_EVERY_S)
        print_json(at=time.time(), counts=counts)


async def main(zone, viewers, *nodes):
    """Run the viewers until standard input ends; an exception in a viewer ends the program."""
    urls = tuple(tuple(node.split("=", 1)) for node in nodes)
    settings, counts = ViewerSettings(nodes=urls, viewers=int(viewers)), ViewerTotals()
    context = ViewerContext(settings, ProviderPaths(urls), counts)
    print_requests()
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(watch(zone, number, context)) for number in range(settings.viewers)]
        tasks.append(group.create_task(print_counts(counts)))
        await asyncio.to_thread(os.read, sys.stdin.fileno(), 1)
        for task in tasks:
            task.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
