"""`edge report`."""

import json
import re
import time
from datetime import datetime

import pytest
from markupsafe import escape

from edge.cli.report import parse_times
from edge.model import UrgentEvent
from edge.state.viewers.usage import Usage
from programs import run_edge

NAME = '/"><script>alert(1)</script>[/red]:smile:&amp;.m3u8'


@pytest.fixture
async def pune(running):
    return await running.start("pune")


async def test_names_of_streams_stay_text(pune, tmp_path):
    since = time.time() // 10 * 10 - 100
    viewers = {NAME: 7, "/\x1b[2J\u202e\udcff": 2}
    pune.recorder.add_usage(Usage(since, since + 60, viewers, {NAME: 105_000_000}))
    for name in viewers:
        pune.recorder.add_event(UrgentEvent("stream", name, f"stream {name} is stuck", 0))
    result = await run_edge("report", f"--admin={pune.member.admin}", f"--html={tmp_path / 'page.html'}")
    assert re.search(rf"{re.escape(NAME)} +7 +7 +105 MB +2,000", result.stdout)
    assert f"stream {NAME} is stuck" in result.stdout
    page = (tmp_path / "page.html").read_text("utf-8")
    assert page.count(escape(NAME)) >= 3  # legend, table and timeline
    assert "<script" not in page
    assert (page + result.stdout).replace("\n", "").isprintable()
    result = await run_edge("report", f"--admin={pune.member.admin}", "-o", "json")
    assert json.loads(result.stdout)["streams"][0]["name"] == NAME


@pytest.mark.parametrize("since", ["1s", "7d"])
async def test_report_without_viewers(pune, tmp_path, since):
    page = tmp_path / "page.html"
    result = await run_edge("report", f"--admin={pune.member.admin}", f"--since={since}", f"--html={page}")
    assert re.search("Peak viewers +0", result.stdout)
    assert page.read_text("utf-8").count("<svg") == 4


async def test_mistakes_are_explained(pune, origin, tmp_path):
    for arguments, message in {
        "finl": "EVENT: no event called 'finl' was recorded",
        "--since=noon": "--since: 'noon' is not a time",
        "--since=25:00": "--since: '25:00' is not a time",
        "--since=1800000000": "--since: '1800000000' is not a time",
        "--since=8d": "--since: a report covers at most 7 days",
        "--since=2999-01-01": "--since: is in the future",
        "--since=1h --until=2h": "--since: is not before the end",
        "--until=1900-01-01": "is not a time",
        f"--html={tmp_path}/no/page.html": "cannot be written",
        f"--admin={origin.url}": "check the address of the admin port",
    }.items():
        result = await run_edge("report", f"--admin={pune.member.admin}", *arguments.split())
        assert (result.exit_code, result.stdout) == (2, "")
        assert message in result.stderr


@pytest.mark.parametrize(
    ("since", "until", "expected"),
    [
        ("90m", None, ["21T18:30"]),
        ("9:30", "1h", ["21T09:30", "21T19:00"]),
        ("19:30", "23:00", ["21T19:30", "21T23:00"]),
        ("22:00", "01:00:30", ["20T22:00", "21T01:00:30"]),
        ("2026-11-18T19:30", "23:00", ["18T19:30", "18T23:00"]),
    ],
)
def test_times(since, until, expected):
    def at(text):
        return datetime.fromisoformat(f"2026-11-{text}").timestamp()

    assert list(parse_times(since, until, at("21T20:00")).values()) == [at(text) for text in expected]
