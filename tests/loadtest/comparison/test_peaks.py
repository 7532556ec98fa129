"""The figures and verdicts of runs with a peak."""

import pytest
from msgspec.structs import replace

from comparison_results import result
from loadtest.checks.comparison.figures import Peak, add_seeds
from loadtest.checks.comparison.limits import describe_learned, read_limits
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
def test_the_table_names_each_missed_aim_of_a_told_node(scenario, stalled_s, changes, words):
    assert last_cells("edge-told", scenario, stalled_s, changes)[-1] == words


@pytest.mark.parametrize(
    ("scenario", "stalled_s", "changes", "words"),
    [
        ("peak-5x", 100, {"crowd_kbps": 380, "learned_shares": (0.86, 1.14)}, "met"),
        ("peak-5x", 102, {"refused": 1, "crowd_kbps": 370}, "missed in stalls, refusals, bitrate"),
        ("peak-5x", 100, {"learned_shares": (1.0, 0.84)}, "missed in learned limit"),
        ("peak-5x", 100, {"learned_shares": (1.0, None)}, "missed in learned limit"),
        ("peak-beyond", 19, {"played_share": 0.6}, "met"),
        ("peak-beyond", 19, {"played_share": 0.82, "has_long_sessions": True}, "met"),
        ("peak-beyond", 21, {"played_share": 0.8, "has_long_sessions": True}, "missed in stalls, played"),
    ],
)
def test_the_table_names_each_missed_aim_of_the_defaults(scenario, stalled_s, changes, words):
    assert last_cells("edge", scenario, stalled_s, changes)[-1] == words


@pytest.mark.parametrize(
    ("is_second", "told_kbps", "words"),
    [(True, 440, "met"), (True, 450, "missed in second peak"), (False, 450, "met")],
)
def test_at_a_second_peak_the_defaults_come_close_to_a_told_node(is_second, told_kbps, words):
    told = result("edge-told", 100, scenario="peak-5x", peak=replace(GOOD, crowd_kbps=told_kbps))
    assert last_cells("edge", "peak-5x", 100, {"is_second": is_second}, told)[-1] == words


def test_the_row_of_the_rival_says_how_edge_compares():
    edge = result("edge", 110, scenario="peak-5x", peak=GOOD)
    words = last_cells("baseline-overflow", "peak-5x", 100, {"crowd_kbps": 500}, edge)[-1]
    assert words == "edge is worse in stalls; its crowd has 0.80 times the bitrate"


def test_limits_come_from_the_saved_metrics(tmp_path):
    trouble = SCENARIOS["peak-5x"].trouble(Parameters())
    kbps = 0.9 * zone_kbps(read_ladder(), trouble.zone_capacity)
    gauge = "edge_bandwidth_limit_bits_per_second"
    (tmp_path / "mumbai-1.metrics").write_text(f'{gauge}{{source="learned"}} {1000 * kbps}\n')
    (tmp_path / "pune-1.metrics").write_text(f'{gauge}{{source="interface"}} 1e10\n')
    (tmp_path / "delhi-1.metrics").write_text("edge_viewers 3\n")
    limits = read_limits(tmp_path)
    assert limits == {
        "mumbai-1": {"learned": pytest.approx(kbps)},
        "pune-1": {"interface": 1e7},
        "delhi-1": {},
    }

    series = dict.fromkeys(("t_s", "viewers", "stalled", "media_s", "media_bytes"), ())
    reports = {zone: {"series": series, "counts": {}} for zone in ZONES}
    shares = measure_peak(reports, 0, trouble, Parameters(), limits).learned_shares
    assert last_cells("edge", "peak-5x", 0, {"learned_shares": (*shares, None)})[-2] == "90%, none"

    said = describe_learned([result("edge", 0, limits=limits)])
    assert said == f"thin-link, edge, seed 1: mumbai-1 has learned {kbps:,.0f} kbit/s.\n"
    assert "no node has learned" in describe_learned([result("edge", 0, limits={"delhi-1": {}})])


def last_cells(system, scenario, stalled_s, changes, *others):
    """The row of a system, in a table with a baseline whose viewers stall for 100 s."""
    baseline = result("baseline", 100, scenario=scenario, peak=replace(GOOD, crowd_kbps=300))
    last = result(system, stalled_s, scenario=scenario, peak=replace(GOOD, **changes))
    row = format_table([baseline, *others, last]).splitlines()[-1]
    return [cell.strip() for cell in row.split("|")[1:-1]]


def test_the_slowest_recovery_of_all_seeds_counts():
    for back_s in (30, None):
        [both] = add_seeds([result("edge", 0, peak=peak) for peak in (GOOD, replace(GOOD, back_s=back_s))])
        assert both.peak.back_s == back_s
