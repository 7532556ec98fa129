import pytest

from cache.fake_origin import Clock
from edge.config import NginxConfig
from edge.nginx.cache_files import VolumeUsage
from edge.nginx.write_limit import FULL, RATE_LIMITED, WriteLimiter

MIB = 1 << 20
CONFIG = NginxConfig(max_bytes=100 * MIB, fill_bytes_s=2 * MIB, disk_high=0.8)


@pytest.fixture
def clock():
    return Clock()


def create_limiter(clock, used=0, cached=0):
    limiter = WriteLimiter(CONFIG, clock)
    limiter.update_usage(VolumeUsage(used * MIB, 1000 * MIB), cached * MIB)
    return limiter


def test_no_limit_below_the_maximum_size(clock):
    writes = create_limiter(clock)
    assert [writes.reason_not_stored(MIB) for _ in range(100)] == [""] * 100


def test_rate_limit_at_the_maximum_size(clock):
    writes = create_limiter(clock, cached=100)
    taken = 0
    for _ in range(1000):  # ten seconds, a hundred megabytes a second
        clock.now += 0.01
        taken += writes.reason_not_stored(MIB) == ""
    assert 20 <= taken <= 22  # the burst, and what the rate allows


@pytest.mark.parametrize(("share", "stored"), [(1.0, 22), (0.5, 11)])
def test_rate_limit_begins_between_two_updates(clock, share, stored):
    writes = WriteLimiter(CONFIG, clock)
    writes.update_usage(VolumeUsage(0, 1000 * MIB), 80 * MIB, share)
    assert [writes.reason_not_stored(MIB) for _ in range(50)].count("") == stored  # the rest, and the burst
    writes.update_usage(VolumeUsage(0, 1000 * MIB), 80 * MIB, share)  # measured before these writes
    assert writes.reason_not_stored(MIB) == RATE_LIMITED


def test_large_object_delays_the_next_ones(clock):
    writes = create_limiter(clock, cached=100)
    assert writes.reason_not_stored(10 * MIB) == ""
    clock.now += 3.9
    assert writes.reason_not_stored(1) == RATE_LIMITED
    clock.now += 0.2
    assert writes.reason_not_stored(1) == ""


def test_urgent_objects_ignore_the_rate_limit_but_count(clock):
    writes = create_limiter(clock, used=700, cached=100)
    assert [writes.reason_not_stored(MIB, urgent=True) for _ in range(50)] == [""] * 50
    clock.now += 23.9
    assert writes.reason_not_stored(1) == RATE_LIMITED
    clock.now += 0.2
    assert writes.reason_not_stored(1) == ""
    assert writes.reason_not_stored(101 * MIB, urgent=True) == FULL


def test_no_more_is_stored_than_was_free(clock):
    writes = create_limiter(clock, used=790)
    assert [writes.reason_not_stored(4 * MIB) for _ in range(4)] == ["", "", FULL, FULL]
    assert writes.is_volume_full
    writes.update_usage(VolumeUsage(790 * MIB, 1000 * MIB), 0)  # not written yet
    assert writes.reason_not_stored(1) == FULL


def test_storing_resumes_with_hysteresis(clock):
    writes = create_limiter(clock, used=801)
    assert writes.is_volume_full
    for used, full in ((790, True), (779, False), (790, False), (800, True)):
        writes.update_usage(VolumeUsage(used * MIB, 1000 * MIB), 0)
        assert writes.is_volume_full is full
    writes.update_usage(VolumeUsage(0, 0), 0)
    assert writes.is_volume_full


def test_bytes_beyond_the_expected_size_count(clock):
    writes = create_limiter(clock, used=790)
    assert writes.reason_not_stored(MIB) == ""
    writes.count_write(9 * MIB)
    assert writes.reason_not_stored(MIB) == FULL
