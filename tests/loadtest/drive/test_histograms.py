import itertools
import random

import pytest

from loadtest.load.drive.histograms import Histogram, merge_histograms


def encoded(seconds):
    histogram = Histogram()
    for one in seconds:
        histogram.record(one)
    return histogram.encode()


def test_merging_equals_recording_all_in_one():
    rng = random.Random(1)
    parts = [[10 ** rng.uniform(-6, 1.8) for _ in range(count)] for count in (0, 7, 40)]
    merged = merge_histograms(encoded(part) for part in parts)
    assert merged.figures() == merge_histograms([encoded(itertools.chain(*parts))]).figures()


def test_precision_and_maximum():
    histogram = Histogram()
    assert set(histogram.figures().values()) == {0}
    histogram.record(0.0123456)
    assert histogram.percentile_ms(50) == pytest.approx(12.3456, rel=0.001)
    histogram.record(3600.0)
    assert histogram.figures()["max"] == pytest.approx(60_000, rel=0.001)
