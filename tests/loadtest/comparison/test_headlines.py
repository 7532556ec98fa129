"""The README's figures are those of the comparison."""

import re

import pytest

from comparison_results import result
from loadtest.checks.comparison.command import PAGE, README
from loadtest.checks.comparison.headlines import format_headlines

FAULTS = ("frozen-origin", "zone-lost", "flash-crowd")


def figures(page, section):
    block = re.search(rf"<!-- {section}: .*? -->(.*?)<!-- end of", page.read_text("utf-8"), re.DOTALL)[1]
    return set(re.findall(r"\d+(?:[.,]\d+)*%?", block))


@pytest.mark.parametrize("section", ["peaks", "bad paths", "results"])
def test_each_figure_of_the_readme_is_in_its_table(section):
    assert set() < figures(README, section) <= figures(PAGE, section)


def test_readme_has_no_other_measured_figure():
    typed = re.sub(
        r"<!-- [^\n]*make (comparison|bench).*?<!-- end", "", README.read_text("utf-8"), flags=re.DOTALL
    )
    assert not re.findall(r"\d ?(?:%|times|[kMG]b|m?s\b|viewers)", typed)


def test_edge_is_compared_with_the_tuned_baseline_and_a_slow_machine_is_named():
    stalled_s = {"baseline": 300, "baseline-tuned": 200, "edge": 10}
    results = [
        result(system, stalled, scenario=name, busy_share=0.99 if name == "zone-lost" else 0.5)
        for name in FAULTS
        for system, stalled in stalled_s.items()
    ]
    frozen, lost, _ = format_headlines("results", results).splitlines()
    assert frozen.endswith("(90 sessions). Viewers stall for 1.00% of the time, against 20.00%.")
    assert "too slow" in lost
