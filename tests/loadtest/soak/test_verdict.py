"""The verdict of a soak: a slow rise is found in noisy samples, and single peaks are ignored."""

import random
from dataclasses import replace

import pytest

from loadtest.checks.soak.verdict import HOUR_S, RISE_BYTES_MAX, WARM_UP_S, Sample, judge, warm_up_s

MB = 1e6


def samples(memory_mb, *, length_s=HOUR_S, life=0):
    """A sample every ten seconds, with noise like that of a real node."""
    rng = random.Random(7)
    times = [10.0 * number for number in range(int(length_s / 10))]
    noisy = [round(memory_mb(at_s) * MB + rng.gauss(0, 0.3 * MB)) for at_s in times]
    return [
        Sample(at_s, "delhi", life, own, 0, 0, 20, at_s / 20, {})
        for at_s, own in zip(times, noisy, strict=True)
    ]


def warm_up(at_s):
    return 40 + 8 * min(1.0, at_s / WARM_UP_S)


@pytest.mark.parametrize("length_s", [HOUR_S, 24 * HOUR_S])
def test_constant_memory_after_the_warm_up_is_flat(length_s):
    [verdict] = judge(samples(warm_up, length_s=length_s), length_s)
    assert verdict.judged
    assert verdict.flat
    assert verdict.median_bytes == pytest.approx(48 * MB, rel=0.01)
    assert verdict.cores == pytest.approx(0.05)


@pytest.mark.parametrize("leak_mb_h", [3.0, 10.0])
def test_leak_is_found(leak_mb_h):
    [verdict] = judge(samples(lambda at_s: warm_up(at_s) + leak_mb_h * at_s / HOUR_S), HOUR_S)
    assert not verdict.flat
    assert verdict.rise_bytes_h == pytest.approx(leak_mb_h * MB, rel=0.1)


@pytest.mark.parametrize(("share", "flat"), [(0.015, True), (0.025, False)])
def test_much_memory_may_rise_by_two_percent_an_hour(share, flat):
    assert judge(samples(lambda at_s: 1000 * (1 + share * at_s / HOUR_S)), HOUR_S)[0].flat == flat


def test_peaks_are_no_leak():
    assert judge(samples(lambda at_s: 48 + 30 * (2000 < at_s < 2200) + at_s % 300 / 100), HOUR_S)[0].flat


def test_more_and_more_descriptors_are_found():
    [verdict] = judge([replace(one, files=20 + int(one.at_s / 300)) for one in samples(warm_up)], HOUR_S)
    assert verdict.rise_bytes_h < RISE_BYTES_MAX
    assert not verdict.flat


@pytest.mark.parametrize("length_s", [20, 600])  # one sample, or too few
def test_short_run_is_not_judged(length_s):
    [verdict] = judge(samples(lambda at_s: 40 + at_s, length_s=length_s), length_s)
    assert not verdict.judged
    assert verdict.flat


def test_longest_time_without_a_restart_is_judged():
    before = samples(lambda _: 20)[:100]
    after = [one for one in samples(lambda _: 60, life=1) if one.at_s > 1000]
    assert judge(before + after, HOUR_S)[0].median_bytes == pytest.approx(60 * MB, rel=0.01)


def test_warm_up_is_at_most_a_quarter_of_the_run():
    assert [warm_up_s(length_s) for length_s in (600, 24 * HOUR_S)] == [150, WARM_UP_S]


@pytest.mark.parametrize(("leak_mb_h", "flat"), [(0, True), (5, False)])
def test_restarted_node_warms_up_again(leak_mb_h, flat):
    life = samples(lambda at_s: warm_up(at_s) + leak_mb_h * at_s / HOUR_S, length_s=2200, life=1)
    [verdict] = judge([replace(sample, at_s=sample.at_s + 1000) for sample in life], HOUR_S)
    assert verdict.judged
    assert verdict.flat == flat
