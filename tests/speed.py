"""A pytest plugin for upper limits of durations, and a measure of processor time for ratios."""

import threading
import time

import pytest

from virtual_time import CLOCK

TOO_SLOW = "The machine was too slow for this test"
_SLEEP_S = 0.05


class Control(threading.Thread):
    """Only sleeps, so only a slow machine makes it late."""

    def __init__(self):
        super().__init__(daemon=True)
        self.ended = threading.Event()
        self._woke_at = time.perf_counter()
        self._longest_s = 0.0

    def run(self):
        while not self.ended.wait(_SLEEP_S):
            now = time.perf_counter()
            self._longest_s = max(self._longest_s, now - self._woke_at)
            self._woke_at = now

    @property
    def late_s(self):
        """The most for one sleep. The current one counts, because after a pause the test may wake first."""
        return max(time.perf_counter() - self._woke_at, self._longest_s) - _SLEEP_S


@pytest.fixture
def speed_limit():
    """Asserts an upper limit for a duration. A failure says if a control was late by as much."""
    control = Control()
    control.start()

    def check(measured_s, limit_s):
        message = f"it took {measured_s:.3g} s; the limit is {limit_s:.3g} s"
        if not CLOCK.is_virtual and control.late_s >= measured_s - limit_s:
            message = f"{TOO_SLOW}: a control that only sleeps was {control.late_s:.3g} s late, and {message}"
        assert measured_s <= limit_s, message

    yield check
    control.ended.set()
    control.join()


def least_cpu_s(function, *arguments):
    """The processor time of the fastest of five calls. Compare it only with another from the same run."""
    times_s = []
    for _ in range(5):
        began = time.thread_time()
        function(*arguments)
        times_s.append(time.thread_time() - began)
    return min(times_s)
