"""The DNS process. It gets the settings, then snapshots, and replies to each of these with its counts."""

import asyncio
import socket
from contextlib import ExitStack, closing, suppress

from edge.config import Config
from edge.dns.responder import DnsCounts, Responder
from edge.dns.transport import Transport
from edge.net.children import SILENCE_MAX_S, receive_message, send_message
from edge.net.logs import configure_logging
from edge.net.machine import allow_open_files
from edge.public.viewers.geo import Locator


async def serve(channel: int, *files: int, is_process: bool = True) -> None:
    """Answer queries until the channel closes; `is_process`: False if this runs in a process that is set up."""
    with ExitStack() as stack, suppress(EOFError, ConnectionError):
        sockets = [stack.enter_context(socket.socket(fileno=descriptor)) for descriptor in files]
        reader, writer = await asyncio.open_connection(sock=socket.socket(fileno=channel))
        stack.enter_context(closing(writer))
        config: Config = await receive_message(reader)
        if is_process:
            configure_logging(config.log)
            allow_open_files()
        locator = Locator(config.routing, must_exist=False)
        stack.callback(asyncio.create_task(locator.places.files.run()).cancel)
        responder = Responder(config.dns, locator)
        responder.update(await receive_message(reader))
        transport = Transport(responder, config.dns.queries_per_s)
        for sock in sockets:
            await transport.listen(sock, stack)
        while not writer.is_closing():
            counts, responder.counts = responder.counts, DnsCounts()
            send_message(writer, counts)
            # If the main process hangs, other name servers know better.
            expiry = asyncio.get_running_loop().call_later(SILENCE_MAX_S, responder.update, None)
            responder.update(await receive_message(reader))
            expiry.cancel()
