"""Reads single key presses while a command runs."""

import asyncio
import contextlib
import os
import sys
import termios
import tty
from collections.abc import Callable, Iterator

_READ_BYTES = 64


@contextlib.contextmanager
def read_keys(on_key: Callable[[str], None]) -> Iterator[None]:
    """Call `on_key` for each key press, without Enter; restores the terminal afterwards. Ctrl-C stays a signal.

    Does nothing if standard input is no terminal.
    """
    if not sys.stdin.isatty():
        yield
        return
    loop = asyncio.get_running_loop()
    fd = sys.stdin.fileno()

    def read() -> None:
        data = os.read(fd, _READ_BYTES)
        if not data:  # the terminal is gone
            loop.remove_reader(fd)
        for key in data.decode("ascii", "ignore"):
            on_key(key)

    before = termios.tcgetattr(fd)
    tty.setcbreak(fd)
    loop.add_reader(fd, read)
    try:
        yield
    finally:
        loop.remove_reader(fd)
        termios.tcsetattr(fd, termios.TCSADRAIN, before)
