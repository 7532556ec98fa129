"""How one event spreads: theory against closed forms, and the simulation against theory."""

import functools
import math
from dataclasses import replace

import pytest
from click.testing import CliRunner

from edge.model import ConfigError
from loadtest.simulations.epidemic.command import epidemic_command
from loadtest.simulations.epidemic.comparison import compare
from loadtest.simulations.epidemic.simulation import Setting, simulate
from loadtest.simulations.epidemic.theory import STEP_S, Model, expected_spread, model_of

NO_DELAY = ((0.0, 1.0),)  # becomes one step
PUSH = Model(nodes=300, push_per_s=50, pull_per_s=0, burst=0, send_limit=1_000_000, loss=0, delays=NO_DELAY)
PULL = replace(PUSH, push_per_s=0, pull_per_s=50)


@functools.cache
def compare_mode(mode):
    return compare(Setting(mode, 100), seed=1, runs=2)


def time_s(mode, share):
    return compare_mode(mode).mean.time_s(share, 100)


def test_theory_without_delays_is_the_logistic_curve():
    curve, first = expected_spread(PUSH), 1 / 300
    for share in (0.1, 0.5, 0.9):
        expected_s = math.log(share * (1 - first) / (first * (1 - share))) / 50
        assert curve.time_s(share) == pytest.approx(expected_s, rel=0.03)


@pytest.mark.parametrize("send_limit", [2, 3, 5])
def test_theory_with_few_sends_leaves_the_known_share_of_nodes(send_limit):
    lacking = 1 - expected_spread(replace(PUSH, nodes=100_000, send_limit=send_limit)).shares[-1]
    assert lacking == pytest.approx(math.exp(-send_limit * (1 - lacking)), rel=0.03)


def test_theory_with_long_delays_grows_by_the_euler_lotka_equation():
    delay_s = 0.02
    curve = expected_spread(replace(PUSH, nodes=1_000_000, delays=((delay_s, 1.0),)))
    growth = math.log(10) / (curve.time_s(1e-3) - curve.time_s(1e-4))
    assert 50 * math.exp(-growth * delay_s) == pytest.approx(growth, rel=0.02)


def test_theory_at_the_end_is_faster_by_pull_than_by_push():
    """In each interval, pull squares the share of nodes that lack the event, and push divides it by e."""
    interval_s = 1 / 50
    pull, push = expected_spread(PULL), expected_spread(PUSH)
    for share in (0.7, 0.9, 0.97):
        lacking = 1 - share
        assert 1 - pull.at(pull.time_s(share) + interval_s + 2 * STEP_S) <= lacking**2
        after_push = 1 - push.at(push.time_s(share) + interval_s)
        assert lacking / math.e <= after_push <= 1.02 * lacking * math.exp(-share)


def test_model_of_production_includes_the_burst_and_the_probes():
    model = model_of(Setting("eager", 300, loss=0.1))
    assert (model.burst, model.send_limit) == (5, 12)
    assert model.push_per_s == pytest.approx(3 / 0.06 + 2 / 0.2)
    assert sum(share for _, share in model.delays) == pytest.approx(1)


def test_simulated_push_is_close_to_theory():
    comparison = compare_mode("push")
    for share in (0.5, 0.95):
        assert time_s("push", share) == pytest.approx(comparison.theory.time_s(share), rel=0.15)
    assert len(comparison.mean.arrivals_s) == 100
    assert comparison.mean.event_datagrams == pytest.approx(12, abs=0.1)


def test_modes_differ_in_speed():
    assert time_s("push-pull", 0.95) < time_s("push", 0.95) / 1.2
    assert time_s("eager", 0.5) < time_s("push", 0.5) / 3
    assert time_s("eager", 0.95) < time_s("push", 0.95) / 3


def test_simulation_is_reproducible():
    setting = Setting("eager", 40, loss=0.1)
    assert simulate(setting, 7) == simulate(setting, 7)
    assert simulate(setting, 7) != simulate(setting, 8)


@pytest.mark.parametrize(("name", "start"), [("plot.svg", b"<?xml"), ("plot.png", b"\x89PNG")])
def test_command_prints_a_table_and_draws(tmp_path, name, start):
    out = tmp_path / "new" / name
    result = CliRunner().invoke(epidemic_command, ["--nodes", "10", "--runs", "1", "--out", str(out)])
    assert result.exit_code == 0, result.output
    assert "push-pull" in result.output
    assert out.read_bytes().startswith(start)


def test_other_image_formats_are_refused(tmp_path):
    result = CliRunner().invoke(epidemic_command, ["--out", str(tmp_path / "plot.gif")])
    assert isinstance(result.exception, ConfigError)
