"""The figures and verdicts of the scenarios with a bad path."""

import pytest
from msgspec.structs import replace

from comparison_results import result
from loadtest.checks.comparison.figures import add_seeds
from loadtest.checks.comparison.paths.plan import BADLY_PEERED, PathFault, Session, plan_sessions
from loadtest.checks.comparison.paths.timeline import Second, Timeline, measure_groups
from loadtest.checks.comparison.table import format_table
from loadtest.checks.comparison.verdicts import Verdict, judge_all, missed_on_path

FAULT = PathFault(at_s=30, for_s=120, link_kbps=4200)
END_S = 200


def viewer(*, stalled=(), low=(), away=(), begin_s=0, player="hls.js", place=BADLY_PEERED.name):
    """Has 1,600 kbit/s from Mumbai, except in the given seconds."""
    timeline = Timeline(Session("", place, "mumbai", player, begin_s, END_S))
    for at_s in range(begin_s, END_S):
        kbps = 200 if at_s in low else 1600
        zone = "pune" if at_s in away else "mumbai"
        timeline.seconds[at_s] = Second(
            zone=zone, kbps=kbps, stalled_s=float(at_s in stalled), media_s=1, media_bytes=125 * kbps
        )
        timeline.zones.append(zone)
    return timeline


def measure(*viewers, fault=FAULT):
    return measure_groups(viewers, fault, END_S, 200)


def run(system, scenario="bad-peering", others=None, **figures):
    group = measure(viewer())["affected"]
    groups = {"affected": replace(group, **figures), "others": replace(group, **(others or {}))}
    return result(system, 0, scenario=scenario, groups=groups)


@pytest.mark.parametrize(
    ("trouble", "well_s"),
    [
        ({}, 0),
        ({"stalled": range(45, 50)}, 20),
        ({"stalled": range(35, 50), "low": range(35, 70)}, 40),
        ({"stalled": [35, 129]}, 100),
        ({"low": range(35, 145)}, None),
        ({"begin_s": 80, "low": range(80, 90)}, 0),
        ({"begin_s": 80, "low": range(80, 91)}, 61),
    ],
)
def test_viewers_are_well_after_their_last_stall_or_low_bitrate(trouble, well_s):
    assert measure(viewer(**trouble))["affected"].well_s == well_s


def test_a_bitrate_that_the_thin_link_gives_to_all_is_not_well():
    assert measure(viewer(), fault=FAULT._replace(link_kbps=24 * 1600))["affected"].well_s is None


def test_nine_in_ten_must_be_well_and_all_must_be_back():
    left_behind = viewer(low=range(30, 150), away=range(140, 170))
    assert measure(left_behind, *[viewer()] * 8)["affected"].well_s is None
    group = measure(left_behind, *[viewer()] * 9)["affected"]
    assert (group.well_s, group.back_s, group.moved, group.moves_max) == (0, 20, 1, 2)
    group = measure(viewer(away=range(END_S)))["affected"]
    assert (group.back_s, group.moves_max) == (None, 1)


def test_each_group_has_its_stalls_and_bitrate_during_the_fault():
    groups = measure(
        viewer(stalled=range(138, 155)), viewer(player="Media3", low=range(90)), viewer(place="pune/jio")
    )
    assert {
        name: (group.stalled_share, group.bitrate_kbps, group.stalled_later_s)
        for name, group in groups.items()
    } == {
        "affected": (0.05, 1250, 5),
        "hls.js": (0.1, 1600, 5),
        "Media3": (0, 900, 0),
        "others": (0, 1600, 0),
    }


@pytest.mark.parametrize(
    ("figures", "missed"),
    [
        ({"well_s": 45, "back_s": 300, "moves_max": 2, "stalled_s": 12}, []),
        ({"well_s": 46, "back_s": None}, ["well", "back"]),
        ({"well_s": None, "back_s": 301}, ["well", "back"]),
        ({"moves_max": 3}, ["moves"]),
        ({"stalled_s": 13}, ["stalls"]),
        ({"media_s": 121}, ["bitrate"]),
        ({"others": {"moved": 1}}, ["others"]),
        ({"others": {"stalled_s": 1}}, ["others"]),
    ],
)
def test_aims_of_bad_peering(figures, missed):
    assert missed_on_path(run("edge", **figures), run("baseline-tuned", stalled_s=60, media_s=240)) == missed


def test_loss_is_judged_against_nginx_as_installed():
    def verdict(*results, **figures):
        return judge_all([run("edge", "monsoon-loss", **figures), *results])["monsoon-loss"]

    plain = run("baseline", "monsoon-loss", media_s=240)
    tuned = run("baseline-tuned", "monsoon-loss")
    assert verdict(plain, tuned) is Verdict.MET
    assert verdict(plain, tuned, media_s=121) is Verdict.MISSED
    assert verdict(moved=1) is Verdict.MISSED
    assert verdict(tuned) is Verdict.NO_BASELINE
    assert verdict(replace(plain, busy_share=1)) is Verdict.TOO_SLOW


def test_the_worst_seed_gives_the_times():
    runs = [run("edge", well_s=40, moved=2), run("edge", well_s=20, back_s=None, moved=1)]
    group = add_seeds(runs)[0].groups["affected"]
    assert (group.well_s, group.back_s, group.moved) == (40, None, 3)
    assert "missed in back |" in format_table(runs)


def test_viewers_have_addresses_of_their_own_and_half_have_media3():
    sessions = list(plan_sessions(460, 60, 0.5, 1))
    assert len({session.address for session in sessions}) == len(sessions) > 34
    players = [session.player for session in sessions if session.begin_s <= 100 < session.end_s]
    assert players.count("Media3") == players.count("hls.js") == 17


def test_link_narrows_during_the_onset():
    fault = FAULT._replace(onset_s=20, first_kbps=16_800)
    assert [fault.kbps_after(seconds) for seconds in (0, 10, 20, 30)] == [16_800, 8400, 4200, 4200]
