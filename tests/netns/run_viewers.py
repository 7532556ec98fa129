"""Simulated viewers on a host. Prints each of their requests as a JSON line, and their counters every second.

Run as `run_viewers.py ZONE VIEWERS ZONE=URL…`, with the public URL of each node. Ends with its standard input.
"""

import asyncio
import os
import random
import sys
import time

import aiohttp
import orjson

from edge.demo.viewers import DemoViewer, ViewerContext, ViewerSettings, ViewerTotals

COUNTS_EVERY_S = 1.0
_ARRIVE_S = 2.0
_TIMEOUT = aiohttp.ClientTimeout(total=6, sock_connect=1)  # as in the demo
_HEADERS = ("Cache-Status", "Cache-Control", "Age", "Last-Modified")


def print_json(**fields):
    sys.stdout.write(f"{orjson.dumps(fields).decode()}\n")
    sys.stdout.flush()


def trace_requests(viewer):
    """Prints each request of a viewer when the response begins or the request fails."""

    async def on_start(_session, context, _params):
        context.at = time.time()

    async def on_response(_session, context, params):
        headers = {name: params.response.headers.get(name, "") for name in _HEADERS}
        print_request(context.at, params.url, status=params.response.status, error="", headers=headers)

    async def on_error(_session, context, params):
        if not isinstance(params.exception, asyncio.CancelledError):  # the viewer has left
            error = type(params.exception).__name__
            print_request(context.at, params.url, status=0, error=error, headers={})

    def print_request(at, url, **result):
        took_s = time.time() - at
        print_json(at=at, took_s=took_s, viewer=viewer, address=url.host, path=url.path, **result)

    trace = aiohttp.TraceConfig()
    trace.on_request_start.append(on_start)
    trace.on_request_end.append(on_response)
    trace.on_request_exception.append(on_error)
    return trace


async def watch(zone, number, settings, counts):
    """Run one viewer until cancelled."""
    rng = random.Random(number)
    await asyncio.sleep(rng.uniform(0, _ARRIVE_S))
    headers = {
        "CMCD-Session": f'sid="{zone}-{number}"',
        "CMCD-Request": "mtp=9000",
        "CMCD-Object": "br=240,ot=v",
    }
    traces = [trace_requests(number)]
    async with aiohttp.ClientSession(headers=headers, timeout=_TIMEOUT, trace_configs=traces) as http:
        await DemoViewer(zone, ViewerContext(settings, http, counts), rng).run()


async def print_counts(counts):
    while True:
        await asyncio.sleep(COUNTS_EVERY_S)
        print_json(at=time.time(), counts=counts)


async def main(zone, viewers, *nodes):
    """Run the viewers until standard input ends; an exception in a viewer ends the program."""
    urls = tuple(tuple(node.split("=", 1)) for node in nodes)
    settings, counts = ViewerSettings(nodes=urls, viewers=int(viewers)), ViewerTotals()
    async with asyncio.TaskGroup() as group:
        tasks = [
            group.create_task(watch(zone, number, settings, counts)) for number in range(settings.viewers)
        ]
        tasks.append(group.create_task(print_counts(counts)))
        await asyncio.to_thread(os.read, sys.stdin.fileno(), 1)
        for task in tasks:
            task.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
