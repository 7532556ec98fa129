"""A pytest plugin that runs asynchronous tests in virtual time, with real sockets and files.

The clock stands still while the event loop or one of its threads works. When all wait, it jumps to the next timer. So
a sleep costs nothing, and a measured duration is the same on an idle and on a busy machine. This relies on loopback,
which has delivered a packet when `send` returns.

Other processes do not share this clock. So a test has real time once it starts one, and so have integration tests.
"""

import asyncio
import fcntl
import inspect
import math
import os
import selectors
import socket
import subprocess
import time
from contextlib import contextmanager, suppress

import pytest

_READING_S = 1e-6  # so that no two readings of the clock are equal
_ITERATION_S = 2e-4  # of the event loop, so that time passes for a test that never waits
_STEP_S = 0.005  # of real waits
_CHECK_EVERY_S = 0.1  # for unsent bytes, which takes a system call for each socket
_SIOCOUTQNSD = 0x894B  # asks Linux for the number of unsent bytes of a TCP socket
_ZERO = bytes(4)
_SEND_WINDOW = slice(228, 232)  # in Linux's `tcp_info`

_real_monotonic, _real_time = time.monotonic, time.time


class Clock:
    """Replaces `time.monotonic` and `time.time`."""

    def __init__(self):
        self.reset()

    def reset(self):
        """Show the real time."""
        self.is_virtual = False
        self.thread_jobs = set()  # futures that the event loop waits for
        self.waiting_threads = []  # a list, because threads change it
        self._now = self._epoch = self._ahead_s = 0.0

    def use_virtual_time(self):
        """Begin at a whole second, because HTTP dates and incarnations count seconds."""
        self._now = float(math.ceil(_real_monotonic()))
        self._epoch = math.floor(_real_time()) - self._now
        self.is_virtual = True

    def use_real_time(self):
        """For the rest of the test. The monotonic clock does not jump."""
        if self.is_virtual:
            self._ahead_s, self.is_virtual = self._now - _real_monotonic(), False

    @contextmanager
    def real_speed(self):
        """Let time pass while a thread waits for the event loop."""
        threads = self.waiting_threads
        threads.append(None)
        try:
            yield
        finally:
            threads.pop()

    def advance(self, seconds):
        self._now += seconds

    def monotonic(self):
        if not self.is_virtual:
            return _real_monotonic() + self._ahead_s
        self._now += _READING_S
        return self._now

    def time(self):
        return self.monotonic() + self._epoch if self.is_virtual else _real_time()


# Before other modules are imported: they keep these functions as default arguments.
CLOCK = Clock()
time.monotonic, time.time = CLOCK.monotonic, CLOCK.time
time.time_ns = lambda: int(1e9 * CLOCK.time())


class _Selector(selectors.DefaultSelector):
    """Advances the clock instead of waiting."""

    _checked_at = 0.0

    def select(self, timeout=None):
        if not CLOCK.is_virtual:
            return super().select(timeout)
        CLOCK.advance(_ITERATION_S)
        if (events := super().select(0)) or timeout == 0:
            return events
        if CLOCK.thread_jobs and not CLOCK.waiting_threads:
            while CLOCK.is_virtual and not (events or CLOCK.waiting_threads):
                events = super().select(_STEP_S)
        elif CLOCK.waiting_threads or timeout is None or self._has_unsent_bytes(timeout):
            step_s = min(_STEP_S, timeout or _STEP_S)
            events = super().select(step_s)
            CLOCK.advance(0 if events else step_s)
        elif not (events := super().select(0)):  # the last bytes may have been sent meanwhile
            CLOCK.advance(timeout)
        return events

    def _has_unsent_bytes(self, timeout):
        """TCP may hold back a large body until a timer of the kernel expires."""
        if CLOCK.monotonic() + timeout < self._checked_at + _CHECK_EVERY_S:
            return False
        for descriptor in self.get_map():
            with suppress(OSError):  # not TCP
                if fcntl.ioctl(descriptor, _SIOCOUTQNSD, _ZERO) != _ZERO and _has_window(descriptor):
                    return True
        self._checked_at = CLOCK.monotonic()
        return False


def _has_window(descriptor):
    """Whether the other end has room for more bytes. If not, it has stopped reading, and no timer will help."""
    with socket.socket(fileno=os.dup(descriptor)) as connection:
        info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _SEND_WINDOW.stop)
    return info[_SEND_WINDOW] != _ZERO


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self):
        super().__init__(_Selector())

    async def _accept_connection2(self, create_protocol, accepted, extra, tls, server, *timeouts):
        """asyncio forgets a connection whose server has closed since the last turn. Our programs use uvloop."""
        if server.is_serving():
            await super()._accept_connection2(create_protocol, accepted, extra, tls, server, *timeouts)
        else:
            accepted.close()

    async def shutdown_default_executor(self, *timeout):
        CLOCK.use_real_time()
        await super().shutdown_default_executor(*timeout)


def pytest_asyncio_loop_factories():
    return {"virtual time": _Loop}


@pytest.fixture(autouse=True)
def _virtual_time(request):
    if not inspect.iscoroutinefunction(request.function) or request.node.get_closest_marker("integration"):
        yield
        return
    wrap_future, popen, create_socket = asyncio.wrap_future, subprocess.Popen.__init__, socket.socket.__init__

    def track_thread_job(job, **options):
        future = wrap_future(job, **options)
        if isinstance(future.get_loop(), _Loop):
            CLOCK.thread_jobs.add(future)
            future.add_done_callback(CLOCK.thread_jobs.discard)
        return future

    def start_process(*arguments, **options):
        CLOCK.use_real_time()
        popen(*arguments, **options)

    def create_socket_without_pacing(self, *arguments, **options):
        create_socket(self, *arguments, **options)
        with suppress(OSError):  # not TCP
            self.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")  # BBR delays packets

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(asyncio, "wrap_future", track_thread_job)
        patch.setattr(asyncio.futures, "wrap_future", track_thread_job)  # for `run_in_executor`
        patch.setattr(subprocess.Popen, "__init__", start_process)
        patch.setattr(socket.socket, "__init__", create_socket_without_pacing)
        CLOCK.use_virtual_time()
        yield
    CLOCK.reset()
