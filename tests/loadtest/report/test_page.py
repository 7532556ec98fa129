"""The HTML page of a report."""

from html.parser import HTMLParser

import orjson
import pytest
from click.testing import CliRunner

from edge.model import ConfigError
from loadtest.load.report.files import read_report
from loadtest.simulations.report.command import report_command
from loadtest.simulations.report.page import create_page
from reports import driven, simulated

VOID_TAGS = {"meta", "link", "br", "path", "use", "rect", "col"}


class Parser(HTMLParser):
    """Checks that elements are closed in order; notes headings, URLs and the number of plots."""

    def __init__(self, text):
        super().__init__()
        self.open = []
        self.headings = []
        self.urls = []
        self.plots = 0
        self.feed(text)
        assert not self.open

    def handle_starttag(self, tag, attrs):
        self.plots += tag == "svg"
        self.urls += [value for name, value in attrs if name in ("src", "href")]
        if tag not in VOID_TAGS:
            self.open.append(tag)

    def handle_endtag(self, tag):
        if tag not in VOID_TAGS:
            assert self.open.pop() == tag

    def handle_data(self, data):
        if self.open and self.open[-1] in ("h1", "h2"):
            self.headings.append(data)


def test_page_of_a_simulated_match():
    text = create_page(simulated())
    page = Parser(text)
    title = "1.1 million more viewers a minute, for nine minutes"
    assert page.headings[:5] == [title, "Verdicts", "Key figures", "Figures that are not simulated", "Plots"]
    assert {"Sources", "Assumptions", "Settings", "Published figures"} <= {*page.headings}
    assert "No packet simulation was part of this run" in text
    assert page.plots >= 8
    assert all(url.startswith(("data:", "#")) for url in page.urls)  # the page needs no other file
    assert "<script" not in text
    assert len(text) < 1_500_000
    assert create_page(simulated()) == text


def test_page_of_a_drive_of_an_older_version():
    page = Parser(create_page(driven()))
    assert (
        page.headings[0] == "Passed: playback never stalled, and 5 requests failed during the planned faults."
    )
    assert "Skipped faults" in page.headings
    assert page.plots == 4  # without one of stalls, as there were none


@pytest.mark.nightly
def test_missed_expectations_come_first():
    report = simulated()
    report["verdicts"][0] |= {"holds": False, "found": None}
    text = create_page(report)
    assert text.index("1 of 6 expectations missed") < text.index("<svg")


@pytest.mark.nightly
def test_texts_of_scenarios_are_escaped():
    report = simulated()
    report["title"] = report["sources"][0]["what"] = "<script>alert(1)</script> $x$ & co"
    text = create_page(report)
    assert "<script" not in text
    assert "&lt;script&gt;alert(1)&lt;/script&gt; $x$ &amp; co" in text


def test_missing_parts_are_skipped():
    report = driven()
    for name in ("series", "latency_ms", "startup_ms", "nodes", "faults", "left_out", "title"):
        del report[name]
    assert Parser(create_page(report)).headings[0].startswith("Passed")


@pytest.mark.nightly
def test_command_creates_the_page_again(tmp_path):
    (tmp_path / "report.json").write_bytes(orjson.dumps(driven()))
    assert CliRunner().invoke(report_command, [str(tmp_path)]).exit_code == 0
    assert (tmp_path / "report.html").read_text() == create_page(driven())


@pytest.mark.parametrize(
    ("text", "problem"), [("{", "is not valid JSON"), ("[]", "is not the report"), (None, "No such file")]
)
def test_invalid_report_is_refused(tmp_path, text, problem):
    if text is not None:
        (tmp_path / "report.json").write_text(text)
    with pytest.raises(ConfigError, match=problem):
        read_report(tmp_path / "report.json")
