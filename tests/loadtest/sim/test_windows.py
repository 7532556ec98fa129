"""Packet simulations of some seconds of a match: which seconds, what is measured, and that the match uses it."""

import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from loadtest.load.scenario.load import load
from loadtest.simulations.match.gossip_delays import measured_delays
from loadtest.simulations.match.packet_windows import (
    LENGTH_S,
    Window,
    WindowFigures,
    choose_windows,
    measure_window,
    simulate_in_background,
)
from loadtest.simulations.match.periods import Period, complete, with_windows
from loadtest.simulations.match.run import SHORT_NODES, Run, Setting
from wait import PATIENCE_S

NODES = 8


def test_windows_are_at_events_and_faults():
    windows = choose_windows(load("monsoon-mumbai"), 100, 1)
    assert [(one.at_s, one.what) for one in windows] == [(300, "isp-loss"), (480, "cut"), (540, "heal")]
    assert windows[1].zones == ("mumbai",)
    assert dict(windows[0].losses)["bsnl"] == 0.4
    windows = choose_windows(load("world-cup-final"), 5000, 1)
    assert [one.what for one in windows] == ["toss", "wicket", "push-notice", "star-walks-in", "wicket"]
    assert {one.nodes for one in windows} == {300}


def test_windows_divide_the_periods():
    scenario = load("monsoon-mumbai")
    periods = with_windows(complete(scenario, 0.5), choose_windows(scenario, NODES, 1))
    seconds = [at_s for one in periods for at_s in range(one.begin_s, one.end_s)]
    assert seconds == list(range(int(scenario.for_s)))
    with_packets = [(one.begin_s, one.end_s) for one in periods if one.window]
    assert with_packets == [(298, 318), (478, 498), (538, 558)]
    first = with_windows([Period(0, 100, 0.5)], [Window(0.0, "toss", NODES, 1)])[0]
    assert (first.begin_s, first.end_s) == (0, LENGTH_S - 2)  # the window begins before the match


def test_lost_datagrams_make_known_loads_older():
    window = Window(10.0, "toss", NODES, 1)
    figures = measure_window(window)
    assert figures == measure_window(window)
    assert 0 < figures.view_age_s <= figures.view_age_p99_s < 1
    assert 0 < figures.event_95_s <= figures.event_all_s < 1
    losses = (("airtel", 0.3), ("bsnl", 0.5), ("jio", 0.3))
    assert measure_window(Window(10.0, "isp-loss", NODES, 1, losses=losses)).view_age_s > figures.view_age_s


@pytest.mark.parametrize(("what", "zone"), [("cut", "mumbai"), ("heal", "mumbai"), ("node-kill", "delhi")])
def test_all_nodes_notice_a_fault(what, zone):
    assert 0 < measure_window(Window(10.0, what, NODES, 1, zones=(zone,))).seen_s < 3


def test_match_uses_the_measured_age():
    scenario, measured = load("toss-to-toss"), []
    windows = choose_windows(scenario, SHORT_NODES, 1)

    def figures_of(window):
        measured.append(window)
        return WindowFigures(6.0, 9.0, 0.1, 0.2, None)

    without = Run(Setting(scenario, SHORT_NODES, 1, measured_delays(), short=True))
    with_old_loads = Run(
        Setting(scenario, SHORT_NODES, 1, measured_delays(), True, windows), None, figures_of
    )
    for run in (without, with_old_loads):
        assert sum(1 for _ in run.play()) == run.seconds
    assert tuple(measured) == windows
    assert without.recorder.series["load_max"] != with_old_loads.recorder.series["load_max"]


def test_windows_are_simulated_in_other_processes():
    windows = (Window(0.0, "toss", 5, 1), Window(50.0, "wicket", 5, 2))
    with simulate_in_background(windows) as figures_of:
        assert [figures_of(one) for one in windows] == [measure_window(one) for one in windows]


def test_processes_end_with_a_command_that_is_terminated(tmp_path):
    command = [sys.executable, "-m", "loadtest", "sim", "toss-to-toss", "--windows", "--out", str(tmp_path)]
    with subprocess.Popen(command, cwd=Path(__file__).parents[3], stdout=subprocess.DEVNULL) as process:
        children = []
        while len(children) < 2:  # one is the resource tracker of multiprocessing
            assert process.poll() is None
            time.sleep(0.1)
            children = psutil.Process(process.pid).children()
        time.sleep(2)  # until they simulate
        process.terminate()
    _, running = psutil.wait_procs(children, timeout=PATIENCE_S)
    for one in running:
        one.kill()
    assert not running
