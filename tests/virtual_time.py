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
import selectors
import socket
import subprocess
import time
from contextlib import contextmanager, suppress

import pytest

_READING_S = 1e-7  # so that no two readings of the clock are equal
_ITERATION_S = 2e-5  # of the event loop, so that time passes for a test that never waits
_SIOCOUTQNSD = 0x894B  # asks Linux for the number of unsent bytes of a TCP socket
_ZERO = bytes(4)

real_monotonic, _real_time = time.monotonic, time.time


class Clock:
    """Replaces `time.monotonic` and `time.time`."""

    def __init__(self):
        self.reset()

    def reset(self):
        """Show the real time."""
        self.is_virtual = False
        self.thread_jobs = set()  # futures that the event loop waits for
        self.real_speed_users = 0
        self._now = self._epoch = self._ahead_s = 0.0

    def use_virtual_time(self):
        """Begin at a whole second, because HTTP dates and incarnations count seconds."""
        self._now = float(math.ceil(real_monotonic()))
        self._epoch = math.floor(_real_time()) - self._now
        self.is_virtual = True

    def use_real_time(self):
        """For the rest of the test. The monotonic clock does not jump."""
        if self.is_virtual:
            self._ahead_s, self.is_virtual = self._now - real_monotonic(), False

    @contextmanager
    def real_speed(self):
        """Let the event loop really wait for its timers, because a thread depends on them."""
        self.real_speed_users += 1
        try:
            yield
        finally:
            self.real_speed_users -= 1

    def advance(self, seconds):
        self._now += seconds

    def monotonic(self):
        if not self.is_virtual:
            return real_monotonic() + self._ahead_s
        self._now += _READING_S
        return self._now

    def time(self):
        return self.monotonic() + self._epoch if self.is_virtual else _real_time()


# Before other modules are imported: they keep these functions as default arguments.
CLOCK = Clock()
time.monotonic, time.time = CLOCK.monotonic, CLOCK.time


class _Selector(selectors.DefaultSelector):
    """Advances the clock instead of waiting."""

    def select(self, timeout=None):
        if not CLOCK.is_virtual or timeout is None:
            return super().select(timeout)
        CLOCK.advance(_ITERATION_S)
        if (events := super().select(0)) or not timeout:
            return events
        if CLOCK.thread_jobs and not CLOCK.real_speed_users:
            return super().select()
        if CLOCK.real_speed_users or self._has_unsent_bytes():
            began = real_monotonic()
            events = super().select(timeout)
            CLOCK.advance(min(timeout, real_monotonic() - began))
        elif not (events := super().select(0)):  # the last bytes may have been sent meanwhile
            CLOCK.advance(timeout)
        return events

    def _has_unsent_bytes(self):
        """TCP may hold back a large body until a timer of the kernel expires."""
        for descriptor in self.get_map():
            with suppress(OSError):  # not TCP
                if fcntl.ioctl(descriptor, _SIOCOUTQNSD, _ZERO) != _ZERO:
                    return True
        return False


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self):
        super().__init__(_Selector())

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
