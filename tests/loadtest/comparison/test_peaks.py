"""The figures and verdicts of runs with a peak."""

import pytest
from msgspec.structs import replace

from comparison_results import result
from loadtest.checks.comparison.figures import Peak, add_seeds
from loadtest.checks.comparison.peaks import measure_peak
from loadtest.checks.comparison.scenarios import SCENARIOS, Parameters
from loadtest.checks.comparison.table import format_table
from loadtest.checks.comparison.topology import ZONES, read_ladder, zone_kbps

GOOD = Peak(refused=0, crowd_kbps=400, elsewhere_kbps=400, played_share=0.86, sent_share=0.97, back_s=20)


@pytest.mark.parametrize(("low_until_s", "back_s"), [(80, 21), (96, None)])
def test_only_the_peak_counts_and_only_what_is_played(low_until_s, back_s):
    trouble = SCENARIOS["peak-5x"].trouble(Parameters())
    rates = [400 if 25 <= second < low_until_s else 1600 for second in range(96)]
    series = {"t_s": range(96), "viewers": [30] * 96, "stalled": [10] * 96, "media_s": [25] * 96}
    series["media_bytes"] = [25 * 125 * kbps for kbps in rates]
    peak = measure_peak(
        {zone: {"series": series, "counts": {"refused_sessions": 2}} for zone in ZONES},
        3 * 35 * 125 * 9000,
        trouble,
        Parameters(),
    )
    assert (peak.refused, peak.crowd_kbps, peak.back_s) == (6, 400, back_s)
    assert peak.sent_share == pytest.approx(9000 / zone_kbps(read_ladder(), trouble.zone_capacity))
    assert peak.played_share == pytest.approx(20 * 400 / zone_kbps(read_ladder(), trouble.zone_capacity))


@pytest.mark.parametrize(
    ("scenario", "stalled_s", "changes", "words"),
    [
        ("peak-5x", 100, {}, "met"),
        ("peak-5x", 102, {"refused": 1, "crowd_kbps": 380}, "missed in stalls, refusals, bitrate"),
        ("peak-beyond", 9, {"refused": 50}, "met"),
        ("peak-beyond", 11, {"played_share": 0.8, "back_s": None}, "missed in stalls, played, recovery"),
    ],
)
def test_the_table_names_each_missed_aim(scenario, stalled_s, changes, words):
    baseline = result("baseline", 100, scenario=scenario, peak=replace(GOOD, crowd_kbps=300))
    edge = result("edge", stalled_s, scenario=scenario, peak=replace(GOOD, **changes))
    assert format_table([baseline, edge]).split("|")[-2].strip() == words


def test_the_slowest_recovery_of_all_seeds_counts():
    for back_s in (30, None):
        [both] = add_seeds([result("edge", 0, peak=peak) for peak in (GOOD, replace(GOOD, back_s=back_s))])
        assert both.peak.back_s == back_s
