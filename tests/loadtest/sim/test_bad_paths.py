"""Reroutes in the final, on 300 nodes."""

import pytest

from loadtest.simulations.bad_paths.failures import PARTS
from loadtest.simulations.bad_paths.run import play


@pytest.mark.parametrize("part", PARTS)
def test_reroutes_help_and_neither_overfill_a_zone_nor_swing(part):
    failures = PARTS[part]
    figures = play(failures)
    assert 0.8 < max(figures.highest_loads.values()) < 1
    assert figures.displaced == 0
    assert figures.stalled_s < play(failures, has_reroutes=False).stalled_s / 5
    assert {step.place for step in figures.steps} == {failure.place for failure in failures}
    assert max(figures.back_s.values()) <= 300
    for failure in failures:
        if failure.is_last_mile:
            assert figures.moved_share(failure.place) == 1 / 16
        else:
            assert figures.reversals(failure.place) == 0
