"""Time and memory grow at most linearly with the length of an input."""

import time
import tracemalloc

import pytest

from fuzz.targets import TARGETS

FACTOR = 4  # between the lengths of two inputs
RATIO_MAX = 9.0  # of their times; it is 16 for quadratic growth
MEASURABLE_S = 0.004
TIME_MAX_S = 0.5
MEMORY_PER_BYTE = 400
MEMORY_BYTES = 4 << 20


def cpu_s(target, data, attempts):
    """Processor time of the fastest attempt."""
    times = []
    for _ in range(attempts):
        started_at = time.process_time()
        target.run(data)
        times.append(time.process_time() - started_at)
    return min(times)


@pytest.mark.speed
@pytest.mark.nightly
@pytest.mark.parametrize("name", TARGETS)
def test_time_is_linear(name):
    target = TARGETS[name]
    short_inputs = target.repetitive_inputs(target.max_bytes // FACTOR)
    long_inputs = target.repetitive_inputs(target.max_bytes)
    for short, long in zip(short_inputs, long_inputs, strict=True):
        if cpu_s(target, long, 1) > MEASURABLE_S:
            long_s, short_s = cpu_s(target, long, 3), cpu_s(target, short, 3)
            message = f"{long[:40]!r}: {short_s:.4f} s, {FACTOR} times as long: {long_s:.4f} s"
            assert long_s < max(MEASURABLE_S, RATIO_MAX * short_s), message
            assert long_s < TIME_MAX_S, message


@pytest.mark.nightly
@pytest.mark.parametrize("name", [name for name, target in TARGETS.items() if target.share >= 0.02])
def test_memory_is_linear(name):
    target = TARGETS[name]
    for data in target.repetitive_inputs(target.max_bytes):
        tracemalloc.start()
        try:
            target.run(data)
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        assert peak < MEMORY_BYTES + MEMORY_PER_BYTE * len(data), data[:40]
