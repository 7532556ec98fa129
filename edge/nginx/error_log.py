"""Logs nginx's critical errors without their requests, which may have tokens. nginx sends them as syslog messages."""

import asyncio
import logging
import re
import socket
import time

from edge.http.marks import without_tokens
from edge.nginx.shared_folder import SharedFolder, bind_socket
from edge.state.token_bucket import TokenBucket

log = logging.getLogger(__name__)

_LOGGED_PER_S = 1
_LOGGED_AT_ONCE = 20
# What follows the time, the level and the ids of process and connection, up to the description of the request.
_MESSAGE = re.compile(r"\] \d+#\d+: (?:\*\d+ )?(.*?)(?:, client: |$)", re.DOTALL)


class ErrorLog:
    """Receives the errors at a socket in the shared folder."""

    def __init__(self, folder: SharedFolder) -> None:
        self._folder = folder
        self._limit = TokenBucket(_LOGGED_PER_S, _LOGGED_AT_ONCE, time.monotonic())
        self.errors = 0  # also those that were too many to log

    async def run(self) -> None:
        """Receive until cancelled."""
        with bind_socket(self._folder, self._folder.error_socket, socket.SOCK_DGRAM) as receiver:
            receiver.setblocking(False)
            while True:
                message = await asyncio.get_running_loop().sock_recv(receiver, 4096)
                self.errors += 1
                found = _MESSAGE.search(message.decode(errors="replace"))
                if found and self._limit.take(time.monotonic()):
                    log.error("nginx: %s", without_tokens(found[1]))
                await asyncio.sleep(0)  # a flood of them must not keep the event loop to itself
