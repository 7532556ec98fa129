"""Each remedy names evidence that exists."""

import re

import pytest

from manual.pages import ROOT

PAGE = ROOT / "docs/remedies.md"
ROWS = [
    line.strip("| ").split(" | ") for line in PAGE.read_text("utf-8").splitlines() if line.startswith("| [")
]


def test_each_remedy_has_one_row():
    assert len({row[0] for row in ROWS}) == len(ROWS) > 0


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0][1:].partition("]")[0])
def test_evidence_is_a_test_a_comparison_or_a_benchmark(row):
    *_, evidence = row
    links = re.findall(r"\[(.*?)\]\(([^)#]*)", evidence)
    assert links
    for name, file in links:
        is_test = file.endswith(".py")
        wanted = f"def test_{name.replace(' ', '_')}(" if is_test else name.removesuffix("`")
        assert wanted in (PAGE.parent / file).read_text("utf-8")
