"""From the viewers' reports to figures, verdicts and the table."""

import pytest
from msgspec.structs import replace

from comparison_results import result
from edge.model import ConfigError
from edge.player.hls_playlists import parse_multivariant
from loadtest.checks.comparison.command import PAGE
from loadtest.checks.comparison.figures import add_playback, add_seeds
from loadtest.checks.comparison.plain_cache import redundant_playlist
from loadtest.checks.comparison.processors import Ticks, busiest_share
from loadtest.checks.comparison.run import Run, plan_rounds
from loadtest.checks.comparison.scenarios import NO_WORSE, SCENARIOS, TENTH, Parameters
from loadtest.checks.comparison.systems import SYSTEMS
from loadtest.checks.comparison.table import format_table, with_results
from loadtest.checks.comparison.topology import (
    ORIGIN,
    TROUBLED,
    ZONES,
    read_ladder,
    round_trips,
    zone_kbps,
    zone_url,
)
from loadtest.checks.comparison.verdicts import Verdict, judge, judge_all, judge_monsoon
from loadtest.load.drive.histograms import Histogram


def report(watched_s, stalled_s, waited_s, kbps, starts_s):
    startup = Histogram()
    for seconds in starts_s:
        startup.record(seconds)
    counts = {"sessions": len(starts_s) + 1, "failed_starts": 1, "watched_s": watched_s, "waited_s": waited_s}
    counts |= {"media_s": watched_s - stalled_s, "media_bytes": 125 * kbps * (watched_s - stalled_s)}
    return {"counts": counts, "stalls": {"seconds": stalled_s}, "histograms": {"startup": startup.encode()}}


def cells(table):
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()]


def test_zones_count_by_the_time_of_their_viewers():
    both = add_playback([report(300, 0, 10, 1600, [0.1, 0.1, 0.1]), report(150, 50, 40, 400, [3.0])])
    assert (both.sessions, both.failed_starts) == (6, 2)
    assert both.stalled_share == pytest.approx((50 + 50 - 3 * 0.1 - 2) / 500, rel=0.001)
    assert both.bitrate_kbps == pytest.approx(1300)
    assert (both.start_p50_ms, both.start_p99_ms) == pytest.approx((100, 3000), rel=0.02)


def test_only_the_wait_beyond_a_usual_start_counts_as_stalled():
    assert add_playback([report(98, 0, 2, 400, [0.2, 1.8])]).stalled_share == pytest.approx(0, abs=1e-4)
    assert add_playback([report(90, 0, 10, 400, [0.5, 9.5])]).stalled_share == pytest.approx(0.075, abs=1e-4)


def test_viewers_who_never_start_are_stalled_all_the_time():
    assert add_playback([report(0, 0, 600, 0, [])]).stalled_share == 1


@pytest.mark.parametrize(
    ("aim", "edge_s", "baseline_s", "verdict"),
    [
        (TENTH, 9, 100, Verdict.MET),
        (TENTH, 11, 100, Verdict.MISSED),
        (TENTH, 1.5, 5, Verdict.MISSED),
        (TENTH, 5, 0, Verdict.MISSED),
        (TENTH, 0.9, 0.5, Verdict.TIE),
        (TENTH, 0, 0, Verdict.TIE),
        (NO_WORSE, 50, 100, Verdict.MET),
        (NO_WORSE, 0.9, 0, Verdict.MET),
        (NO_WORSE, 101.5, 100, Verdict.MISSED),
    ],
)
def test_aim_is_judged_by_stalled_time(aim, edge_s, baseline_s, verdict):
    assert judge(aim, result("edge", edge_s), result("baseline", baseline_s)) is verdict


@pytest.mark.parametrize(
    ("starts_s", "failed", "words"),
    [
        ((0.84, 1.59), 2, "met; a tenth: met"),
        ((0.9, 1.5), 2, "missed in time to start"),
        ((0.5, 1.7), 2, "missed in time to start"),
        ((0.8, 1.5), 3, "missed in failed starts"),
    ],
)
def test_fewer_stalls_do_not_make_up_for_worse_starts(starts_s, failed, words):
    edge, baseline = result("edge", 0, starts_s=starts_s), result("baseline", 100)
    edge = replace(edge, everyone=replace(edge.everyone, failed_starts=failed))
    assert cells(format_table([baseline, edge]))[-1][-1] == f"no worse: {words}"
    assert (judge(TENTH, edge, baseline) is Verdict.MET) == words.startswith("met")


def test_all_seeds_are_judged_together():
    baseline = [result("baseline", 10, scenario="node-lost", seeds=(seed,)) for seed in (1, 2, 3)]
    edge = [
        result("edge", stalled_s, scenario="node-lost", seeds=(seed,), starts_s=(0.8, slow_s))
        for seed, stalled_s, slow_s in ((1, 0, 1.0), (2, 0, 1.2), (3, 36, 1.1))
    ]
    [together] = add_seeds(edge)
    assert (together.seeds, together.origin_requests) == ((1, 2, 3), 1100)
    assert (together.everyone.failed_starts, together.everyone.stalled_share) == (6, 0.012)
    assert together.everyone.start_p95_ms == pytest.approx(1100, rel=0.01)
    assert judge_all([*baseline, *edge]) == {"node-lost": Verdict.MISSED}
    assert judge_all([*baseline[:2], *edge[:2]]) == {"node-lost": Verdict.MET}
    assert judge_all([*baseline, *edge[:2]]) == {}
    edge[0] = replace(edge[0], busy_share=1.0)
    assert judge_all([*baseline, *edge]) == {"node-lost": Verdict.TOO_SLOW}


def test_refusing_viewers_does_not_meet_the_aim():
    assert judge(TENTH, result("edge", 0, waited_s=200), result("baseline", 100)) is Verdict.MISSED


@pytest.mark.parametrize("slow", [{"lateness_p99_ms": 101}, {"busy_share": 0.96}])
def test_run_on_a_slow_machine_is_marked_and_not_judged(slow):
    assert judge(TENTH, result("edge", 0, **slow), result("baseline", 100)) is Verdict.TOO_SLOW
    results = [result("baseline", 100, **slow), result("edge", 0)]
    baseline, edge = cells(format_table(results))[2:]
    assert (baseline[1], edge[1]) == ("baseline (machine too slow)", "edge")
    assert edge[-1] == f"no worse: {Verdict.TOO_SLOW}"


def test_only_edge_itself_is_judged_and_only_beside_the_baseline():
    results = [result("baseline", 100), result("edge", 50), result("edge-no-monsoon", 0)]
    assert judge_all([*results, result("edge", 0, scenario="node-lost")]) == {"thin-link": Verdict.MISSED}


def test_edge_is_judged_against_the_tuned_baseline_if_that_has_run():
    results = [result("baseline", 100), result("edge", 5)]
    assert judge_all(results) == {"thin-link": Verdict.MET}
    assert judge_all([*results, result("baseline-tuned", 20)]) == {"thin-link": Verdict.MISSED}
    assert judge_all([*results, result("baseline-tuned", 20, seeds=(2,))]) == {}


def test_monsoon_mode_must_harm_nobody():
    edge, without = result("edge", 5), result("edge-no-monsoon", 5)
    assert cells(format_table([edge, without]))[-1][-1] == "edge is no worse: met"
    for worse in (
        result("edge", 7),
        replace(edge, everyone=replace(edge.everyone, failed_starts=3)),
        replace(edge, elsewhere=replace(edge.elsewhere, bitrate_kbps=1400)),
    ):
        assert judge_monsoon(worse, without) is Verdict.MISSED


def test_table_has_a_row_for_each_run():
    results = [
        result("baseline", 100, scenario="node-lost"),
        result("edge", 20, waited_s=5, scenario="node-lost"),
    ]
    titles, _, baseline, edge = cells(format_table(results))
    assert dict(zip(titles, edge, strict=True)) == {
        "scenario": "node-lost",
        "system": "edge",
        "stalled": "2.50%",
        "failed starts": "2 of 90",
        "start p50 / p95, s": "0.80 / 1.50",
        "kbit/s": "1,234",
        "elsewhere": "1,500",
        "origin requests": "1,100",
        "origin MB": "60",
        "aim": "no worse: met",
    }
    assert (baseline[2], baseline[-1]) == ("10.00%", "")


def test_only_the_results_of_the_page_are_replaced():
    page = PAGE.read_text("utf-8")
    changed = with_results(with_results(page, "| first |\n"), "| second |\n")
    before, after = changed.split("\n| second |\n\n")
    assert "| first |" not in changed
    assert page.startswith(before)
    assert page.endswith(after)
    with pytest.raises(ConfigError, match="no place for results"):
        with_results("# Another page\n", "")


def test_five_busy_seconds_count_as_saturated_but_not_one():
    def samples(*idle):
        return [Ticks(sum(idle[:second]), 100 * second) for second in range(len(idle) + 1)]

    assert busiest_share(samples(50, 50, 0, 50, 50, 50, 50)) == pytest.approx(0.6)
    assert busiest_share(samples(90, 0, 0, 0, 0, 0, 90)) == 1


@pytest.mark.parametrize(("cores", "sizes"), [(1, [1, 1, 1, 1, 1, 1]), (2, [2, 1, 1, 1, 1]), (8, [5, 1])])
def test_runs_share_the_machine_as_far_as_they_fit(cores, sizes):
    runs = [
        Run(SCENARIOS["node-lost"], SYSTEMS[name], seed)
        for name in ("baseline", "edge")
        for seed in (1, 2, 3)
    ]
    rounds = plan_rounds(runs, cores)
    assert [len(together) for together in rounds] == sizes
    assert [run for together in rounds for run in together] == runs


def test_demand_is_a_share_of_the_bandwidth_of_one_zone():
    ladder, trouble = read_ladder(), SCENARIOS["zone-overload"].trouble(Parameters(demand=1.5))
    demands = {
        zone: trouble.viewers(zone)[1] * ladder.variants_kbps[-1] / zone_kbps(ladder) for zone in ZONES
    }
    assert demands == pytest.approx(dict.fromkeys(ZONES, 0.5) | {TROUBLED: 1.5})


def test_viewers_are_farther_from_other_zones_than_from_their_own():
    rtt_ms = {frozenset((a, b)): ms for near, far, ms in round_trips() for a in near for b in far}
    cache, other = TROUBLED.caches[0], ZONES[2]
    for ends, expected in (
        ((TROUBLED.viewers, TROUBLED.balancer), 100),
        ((TROUBLED.viewers, other.balancer), 120),
        ((cache, other.caches[1]), 20),
        ((other.caches[1], ORIGIN), 20),
        ((cache, TROUBLED.balancer), None),
    ):
        assert rtt_ms.get(frozenset(ends)) == expected


def test_baseline_offers_all_renditions_in_each_zone_and_its_own_first():
    mumbai, pune, delhi = ZONES
    offered = parse_multivariant(redundant_playlist(pune).encode(), f"{zone_url(pune)}/live/main.m3u8", {})
    assert offered.first == next(iter(offered.pathways))
    for zone, pathway in zip((pune, mumbai, delhi), offered.pathways.values(), strict=True):
        renditions = {*pathway.variants, pathway.audio(0, 0), pathway.audio(3, 1)}
        assert [one.url.rsplit("/", 2)[0] for one in renditions] == [f"{zone_url(zone)}/live"] * 6
