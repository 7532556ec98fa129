"""How the main process learns which responses a worker lets nginx store, without being woken for each.

The worker writes a line to a pipe before nginx gets the response. The main process reads the pipe with each report, and
before each purge. So a purge finds every file, also if the worker has died meanwhile.
"""

import fcntl
import os
from contextlib import suppress

import msgspec

from edge.nginx.cache_state import Write

_PIPE_BYTES = 1024 * 1024
_decode = msgspec.json.Decoder(Write).decode_lines


class WriteLogReader:
    """The end of the main process. `writer_fd` is for the worker; the caller closes it."""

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
    """The end of a worker."""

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
