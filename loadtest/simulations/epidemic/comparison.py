"""Simulated runs beside theory."""

from typing import NamedTuple

from loadtest.simulations.epidemic.simulation import Setting, Spread, mean_spread, simulate
from loadtest.simulations.epidemic.theory import Curve, expected_spread, model_of


class Comparison(NamedTuple):
    """Several simulated runs of a setting, and theory."""

    setting: Setting
    runs: tuple[Spread, ...]
    mean: Spread
    theory: Curve


def compare(setting: Setting, seed: int, runs: int) -> Comparison:
    """Simulate a setting with `seed` and the seeds after it, and calculate what theory expects."""
    spreads = tuple(simulate(setting, seed + number) for number in range(runs))
    return Comparison(setting, spreads, mean_spread(spreads), expected_spread(model_of(setting)))
