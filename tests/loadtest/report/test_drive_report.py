"""What the terminal and the page say about a drive."""

import io
import re

import pytest
from rich.console import Console

from loadtest.load.drive.counters import Counters
from loadtest.load.drive.report import add_results, complete
from loadtest.load.drive.terminal import finish
from loadtest.load.drive.verdicts import _figures
from loadtest.load.report import wording
from loadtest.load.report.experience import findings
from loadtest.load.report.reported_run import ReportedRun

VERDICT = (
    "Failed: playback stalled for 3.3% of the time (expected: at most 0.5%); 1 request failed (expected: 0)."
)


def stalling(**counts):
    """Twenty viewers for 90 s, who all fetch a segment of 2 s in the same second."""
    counters = Counters(0.0)
    counters.counts.update(
        sessions=20, requests=900, watched_s=1800, stalled_s=60.123456, stalls=7, media_s=1800
    )
    counters.counts.update(counts)
    counters.rungs["400"] = 900
    counters.on_served("a.example")
    counters.on_served("b.example")
    counters.on_failure("segment timeout", 0.0)
    for _ in range(20):
        counters.startup.record(0.4321)
    described = {
        "kind": "drive",
        "scenario": "steady",
        "asked": 20,
        "seconds": 90,
        "began_s": 1_700_000_000,
        "target": {"local": 0, "urls": ["https://a.example/live/main.m3u8?token=x"], "path": ""},
        "expect": [{"figure": "stall-share", "op": "<=", "value": 0.005, "told": False}],
        "series": {
            "t_s": list(range(90)),
            "viewers": [20] * 90,
            "requests": [20, 0] * 45,
            "p50_ms": [5, 0] * 45,
        },
        "left_out": [],
    }
    return complete(described | add_results([counters.result()], ()))


def test_terminal_and_page_begin_with_the_verdict_and_what_was_tested(tmp_path):
    output = io.StringIO()
    with pytest.raises(SystemExit, match="1"):
        finish(stalling(), tmp_path, Console(file=output, width=200))
    page = (tmp_path / "report.html").read_text().partition("<main>")[2]
    for text in (output.getvalue(), re.sub(r"<svg.*?</svg>|<[^>]*>", "", page, flags=re.DOTALL)):
        assert text.strip().splitlines()[:3] == [
            VERDICT,
            "https://a.example/live/main.m3u8",
            "20 simulated viewers for 1 min 30 s, on 14 Nov 2023 at 22:13 UTC",
        ]
        assert not re.search(r"stall-share|failed-outside|held-back|p99|real viewers", text)
        assert "median; 90% within 0.43 s" in text
        assert "99% within" not in text  # of 20 samples


@pytest.mark.parametrize(
    ("counts", "shown"),
    [
        ({"redirects": 30}, ("30", "1.5 per session; 2 hosts answered")),
        ({"redirects": 0}, ("0", "2 hosts answered")),
        ({}, ("not counted", "2 hosts answered")),
    ],
)
def test_redirects_are_shown(counts, shown):
    assert ("redirects", *shown) in findings(stalling(**counts))


def test_plots_do_not_swing_with_each_segment():
    run = ReportedRun(stalling())
    assert set(run.series("requests")[3:]) == {10}
    assert set(run.series("p50_ms")) == {5}
    assert ReportedRun(stalling(media_s=5400)).window_s == 6


def test_shares_are_short_and_never_rounded_to_none_or_all():
    shares = (0, 1e-6, 0.00123456, 0.0999, 0.456789, 0.98765, 0.99999, 1)
    expected = ["0%", "< 0.01%", "0.12%", "10%", "46%", "98.8%", "> 99.9%", "100%"]
    assert [wording.percent(one) for one in shares] == expected


def test_each_figure_of_a_drive_has_a_wording():
    report = stalling()
    assert wording.WORDINGS.keys() == _figures(report).keys()
