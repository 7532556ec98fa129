"""What nodes say about viewers during the comparison's faults, beside what the players have seen. `-s` shows both."""

import json
import math
import os
import time
from dataclasses import replace
from typing import NamedTuple

import pytest

from edge.report.records import STEP_S
from loadtest.checks.comparison.deployment import PROGRAMS, deploy
from loadtest.checks.comparison.run import Run, StartedRun
from loadtest.checks.comparison.scenarios import SCENARIOS, Parameters, Trouble
from loadtest.checks.comparison.systems import EDGE, System
from loadtest.checks.comparison.topology import TROUBLED, ZONES
from needs import needs

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.speed,
    pytest.mark.timeout(400),
    needs(*PROGRAMS),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

PARAMETERS = Parameters(seconds=80, seed=int(os.environ.get("TEST_SEED", "1")))
FOLLOWS_S = 20
WINDOW_S = 10  # both shares are means of so many seconds, because a few viewers stall in bursts
LIVE_POINTS = 0.055  # two of the 36 viewers, since nodes gossip whole viewers every 2 s
WITNESS = ZONES[-1].caches[0]  # no fault hits it
FAULTS = {
    name: SCENARIOS[name].trouble(PARAMETERS)
    for name in ("node-lost", "zone-lost", "thin-uplink", "frozen-origin", "peak-beyond", "flash-crowd")
}
FAULTS["zone-lost-unsteered"] = replace(FAULTS["zone-lost"], has_backups=False)
UNSTEERED = System("edge-unsteered", {"steering.enabled": "false"})


class Observed(NamedTuple):
    players: object  # the `Playback` of all
    series: dict  # of the players of all zones, for each second
    live: list  # `viewers` of /v1/view, for each second
    report: dict


def observe(trouble, folder, after_s=0):
    """Run with `edge`, and go on watching for `after_s` when all viewers have left."""
    system = EDGE if trouble.has_backups else UNSTEERED
    with deploy(system, trouble, folder) as deployment:
        run = StartedRun(Run(SCENARIOS["flash-crowd"], system, PARAMETERS.seed), PARAMETERS, deployment)
        run.wait_until_ready()
        begin_s = STEP_S * math.ceil((time.time() + 1) / STEP_S)  # a report has whole steps
        run.begin(begin_s)
        seconds = trouble.seconds(PARAMETERS) + after_s
        live = []
        for second in range(seconds):
            time.sleep(max(0.0, begin_s + second - time.time()))
            run.on_second(second)
            live.append(json.loads(deployment.ask_node(WITNESS, "/v1/view"))["viewers"])
        players = run.result(0).everyone
        time.sleep(max(0.0, begin_s + seconds + STEP_S + 3 - time.time()))
        path = f"/v1/report?since={begin_s}&until={begin_s + seconds}"
        report = json.loads(deployment.ask_node(WITNESS, path))
    zones = {
        zone: json.loads((folder / f"{zone.viewers.name}.report.json").read_text())["series"]
        for zone in ZONES
    }
    series = {
        name: list(map(sum, zip(*(zone[name] for zone in zones.values()), strict=False)))
        for name in ("viewers", "stalled")
    }
    series["starting"] = zones[TROUBLED]["starting"]
    (folder / "shown.json").write_text(json.dumps([begin_s, series, live, report]))  # for a closer look
    return Observed(players, series, live, report)


def is_near(shown, lowest, highest, points=0.01):
    """Whether a share is within a third, or some points, of a share in a range."""
    return lowest - max(points, lowest / 3) <= shown <= highest + max(points, highest / 3)


def shown_viewers(viewers):
    """Those in trouble or missing since their zone has stopped answering, and all."""
    trouble = viewers["trouble"]
    missing = viewers["unknown"]["missing"] if viewers["unknown"] else 0
    known = trouble["viewers"] / trouble["share"] if trouble["share"] else viewers["watching"]
    return trouble["viewers"] + missing, known + missing


def shares(seconds):
    """For each second, the share in the window that ends with it. Each has a part of the viewers, and all."""
    windows = (seconds[max(0, end - WINDOW_S) : end] for end in range(1, len(seconds) + 1))
    return [sum(part for part, _ in window) / max(1, sum(whole for _, whole in window)) for window in windows]


@pytest.mark.parametrize("name", FAULTS)
def test_the_share_in_trouble_is_that_of_the_players(tmp_path, name):
    trouble = FAULTS[name]
    players, series, live, report = observe(trouble, tmp_path / name)
    # A player that waits for its first picture has not stalled. In a lost zone it counts, because it never gets one.
    is_zone_lost = trouble.killed == TROUBLED.servers
    stalled_share = players.stalled_share if is_zone_lost else players.interrupted_share
    rows = list(zip(series["stalled"], series["viewers"], series["starting"], strict=True))
    stalls = shares([(stalled, viewers) for stalled, viewers, _ in rows])
    with_starts = shares(
        [
            (stalled + starting, viewers + starting)
            if second > PARAMETERS.trouble_at_s
            else (stalled, viewers)
            for second, (stalled, viewers, starting) in enumerate(rows)
        ]
    )
    true = with_starts if is_zone_lost else stalls
    most = with_starts if trouble.origin_link else true  # nodes see the starts that wait for their origin
    shown = shares(list(map(shown_viewers, live)))
    reported = report["trouble"]["share"]
    print(
        f"\n{name}: players {stalled_share:.1%} ({players.stalled_share:.1%} with starts), report {reported:.1%}"
    )
    for label, curve in (("players", true), ("live", shown)):
        print(f"{label:>8}:", *(f"{100 * share:3.0f}" for share in curve[::5]))

    assert is_near(reported, stalled_share, players.stalled_share if trouble.origin_link else stalled_share)
    # Late in a peak, players that have fallen behind start again, and then count as refused although they stall.
    for second, share in enumerate(shown):
        if trouble.is_peak and PARAMETERS.seconds - WINDOW_S <= second < PARAMETERS.seconds + FOLLOWS_S:
            assert live[second]["refused"]["level"] == "critical"
            continue
        lately = slice(max(0, second - FOLLOWS_S), second + WINDOW_S // 2)
        assert is_near(share, min(true[lately]), max(most[lately]), LIVE_POINTS), f"second {second}"


def test_viewers_who_all_leave_at_once_are_not_in_trouble(tmp_path):
    players, _, live, report = observe(Trouble(), tmp_path / "all-leave", after_s=40)
    print(f"\nall leave: players {players.stalled_share:.1%}, report {report['trouble']['share']:.1%}")
    assert is_near(report["trouble"]["share"], players.stalled_share, players.stalled_share)
    assert {viewers["trouble"]["level"] for viewers in live[PARAMETERS.seconds :]} == {"ok"}
    assert live[-1]["watching"] == 0
