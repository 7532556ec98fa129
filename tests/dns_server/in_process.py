"""Runs the DNS process of a node as a task."""

import asyncio
import os
from contextlib import asynccontextmanager

from edge.dns.process import serve


@asynccontextmanager
async def dns_task(_module, files):
    """In place of `child_process`: the same server with the same sockets."""
    task = asyncio.create_task(serve(*map(os.dup, files), is_process=False))
    try:
        yield os.getpid()
    finally:
        await task
