"""Each alert has a runbook, and the metrics of the pages exist. tests/manual checks their commands and links."""

import re
from pathlib import Path

import pytest

from edge.chart_files import runbooks
from helm.alerts import alerts_of_hosts

DOCS = Path(__file__).resolve().parents[2] / "docs"
INDEX = DOCS / "runbooks/README.md"
PAGES = sorted(path for path in INDEX.parent.glob("*.md") if path != INDEX)


def test_each_alert_has_a_runbook_that_says_what_it_means_and_what_to_do():
    alerts = alerts_of_hosts()
    assert runbooks().keys() == {one["alert"] for one in alerts}
    for one in alerts:
        _, meaning, *steps = runbooks()[one["alert"]].strip().split("\n\n")
        assert meaning.startswith(f"Severity {one['labels']['severity']}, fires after {one['for']}. ")
        assert steps, one["alert"]


def test_index_lists_all_pages():
    assert [page.name for page in PAGES if f"]({page.name})" not in INDEX.read_text("utf-8")] == []


@pytest.mark.parametrize("page", PAGES, ids=lambda path: path.stem)
def test_metrics_of_a_page_exist(page):
    metrics = (DOCS / "METRICS.md").read_text("utf-8")
    assert [
        name
        for name in re.findall(r"\bedge_[a-z_]+[a-z]", page.read_text("utf-8"))
        if f"`{name}" not in metrics
    ] == []
