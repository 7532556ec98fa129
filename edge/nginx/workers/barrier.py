"""The barrier between purges and responses. Neither side waits for the other, or wakes it.

    a purge, in the main process     advances the `Epoch`, then reads the `WriteLog`
    a response, in a worker          is entered in the `WriteLog`, then reads the `Epoch`

So if the two meet, either the purge finds the response, also if the worker has died meanwhile, or the response waits
for the purge. Messages alone could not do this: they may still be on their way.
"""

import fcntl
import os
from contextlib import suppress
from typing import NamedTuple

import msgspec

from edge.nginx.cache_state import Write

_PIPE_BYTES = 1024 * 1024
_decode = msgspec.json.Decoder(Write).decode_lines


class Epoch(NamedTuple):
    """A number that all processes share. A worker answers no request before it has the `Update` of the current one.

    It is the position in an empty file that the workers inherit. Unlike a mapped file, that works on a full volume.
    """

    fd: int

    def current(self) -> int:
        """Its value."""
        return os.lseek(self.fd, 0, os.SEEK_CUR)

    def advance(self) -> None:
        """Begin a new one, which ends all leases."""
        os.lseek(self.fd, 1, os.SEEK_CUR)


class WriteLogReader:
    """The main process's end of a pipe, which it also reads with each report. `writer_fd` is for the worker."""

    def __init__(self) -> None:
        self._fd, self.writer_fd = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        with suppress(OSError):  # the usual 64 KiB are enough unless the main process is late
            fcntl.fcntl(self._fd, fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
        self._rest = b""

    def read(self) -> list[Write]:
        """All new entries."""
        try:
            lines, _, self._rest = (self._rest + os.read(self._fd, _PIPE_BYTES)).rpartition(b"\n")
        except BlockingIOError:
            return []
        return _decode(lines)

    def close(self) -> None:
        """Close this end."""
        os.close(self._fd)


class WriteLog:
    """A worker's end: the responses that it lets nginx store."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self._rest = b""  # of a line for which the pipe had too little room
        self._rest_serial = 0
        self.sent: list[int] = []  # serials of the responses that have ended, for the next report

    def add(self, write: Write) -> bool:
        """Enter a response. False if the pipe is full; then nginx must not store it."""
        with suppress(BlockingIOError, BrokenPipeError):
            if self._rest:
                if not self._write(self._rest):
                    return False
                self.sent.append(self._rest_serial)
            self._rest_serial = write.response_id.serial
            return self._write(msgspec.json.encode(write) + b"\n")
        return False

    def _write(self, line: bytes) -> bool:
        self._rest = line[os.write(self._fd, line) :]
        return not self._rest
