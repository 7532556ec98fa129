"""Simulated viewers and real nodes for a few seconds."""

import asyncio
import json
import re
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

import pytest
from click.testing import CliRunner

from edge.model import ConfigError
from loadtest.load.drive.command import drive_command
from loadtest.load.drive.coordination import Start
from loadtest.load.drive.faults import skipped_faults
from loadtest.load.drive.run import Setting, drive
from loadtest.load.scenario.load import load, steady
from player.live_origin import LiveOrigin
from wait import PATIENCE_S

ROOT = Path(__file__).resolve().parents[3]
SCENARIO = """\
title = "ten seconds"
for_s = 40
fleet = { nodes = 3, capacity = 100 }
event = [{ kind = "crowd", at_s = 0, share = 1.0, over_s = 10 }]
fault = [
  { kind = "purge-storm", at_s = 5, for_s = 1, zone = "london" },
  { kind = "cut", at_s = 10, for_s = 10, zones = ["paris"] },
]
expect = [{ figure = "hit-ratio", op = ">=", value = 0.3 }]

[audience]
peak = 1000
cities = { london = 0.4, paris = 0.3, rome = 0.3 }
session_s = 86_400  # nobody leaves, so no viewer is between two sessions when they are counted
rung = [{ name = "240p", kbps = 300, share = 0.5 }, { name = "540p", kbps = 900, share = 0.5 }]
"""


def passed_run(folder, scenario, options):
    """The report of a run that met its expectations. Its output says so if the machine was too slow for it."""
    file, out = folder / "short.toml", folder / "out"
    file.write_text(scenario)
    result = CliRunner().invoke(drive_command, [str(file), "--speed=4", f"--out={out}", *options.split()])
    assert result.exit_code == 0, result.output
    return json.loads((out / "report.json").read_text())


@pytest.mark.integration
@pytest.mark.speed
def test_viewers_watch_real_nodes(tmp_path):
    report = passed_run(tmp_path, SCENARIO, "--local 3 --viewers 20 --workers 2 --media3 50%")
    assert "Media3 50%, hls.js 50%" in (tmp_path / "out/report.html").read_text()
    assert report["failed_outside"] == 0, report["errors"]
    assert max(report["series"]["viewers"]) == 20
    assert report["latency_ms"]["segment"]["count"] > 20
    assert sum(report["rungs"].values()) > 20
    assert len(report["nodes"]) == 3
    assert (report["verdicts"][0]["figure"], report["verdicts"][0]["found"]) == (
        "hit-ratio",
        report["hit_ratio"],
    )
    assert list(report["target"]["nodes"]) == ["london", "paris", "rome"]
    assert report["origin"]["source"] == "nodes"
    assert 0 < report["origin"]["requests"] < report["counts"]["requests"]
    assert [(one["kind"], one["failed"]) for one in report["faults"]] == [("purge-storm", 0)]
    assert [one["kind"] for one in report["left_out"]] == ["cut"]


@pytest.mark.integration
@pytest.mark.speed
@pytest.mark.nightly
def test_an_overflow_cdn_gets_the_viewers_for_whom_nodes_have_no_room(tmp_path):
    scenario = re.sub(r"fault = \[.*?\n\]\n", "", SCENARIO, flags=re.DOTALL)
    report = passed_run(
        tmp_path, scenario, "--local 2 --viewers 48 --capacity 0.1 --cdn-mbps 200 --workers 1"
    )
    assert report["failed_outside"] == 0, report["errors"]
    assert max(report["series"]["viewers"]) == 48
    assert len(report["nodes"]) == 3
    assert 0 < report["cdn"]["peak_mbps"] <= 200


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("", "has no nodes"),
        ("--local 2 --url http://h", "cannot be combined"),
        ("--url h:80", "is not a base URL"),
        ("--local 2 --index 2 --of 2", "--index: 2 is not below --of"),
        ("--local 2 --path live", "does not begin with /"),
        ("--url http://h --cdn-mbps 5", "--cdn-mbps: needs --local"),
    ],
)
def test_wrong_options_are_explained(options, message):
    error = CliRunner().invoke(drive_command, ["toss-to-toss", *options.split()]).exception
    assert isinstance(error, ConfigError)
    assert message in str(error)


@pytest.mark.nightly
@pytest.mark.integration
async def test_a_run_has_its_whole_length_after_a_wait_for_other_machines():
    class SlowMachines:
        async def begin(self):
            await asyncio.sleep(1.5)
            self.began = time.monotonic()
            return Start(0.0, time.time())

    others = SlowMachines()
    setting = Setting(scenario=steady(1, 2, 0), urls=("http://127.0.0.1:9",), viewers=1, workers=1)
    report = await drive(setting, lambda *_: None, others)
    assert time.monotonic() - others.began > 1.9
    assert report["seconds"] == 2


@pytest.mark.nightly
@pytest.mark.integration
async def test_the_time_until_a_late_start_does_not_count_as_a_delay_of_the_workers(monkeypatch):
    class LateStart:
        async def begin(self):
            return Start(4.0, time.time() + 4)

    monkeypatch.setattr("loadtest.load.drive.worker_pool._LATE_S", 3.0)
    setting = Setting(scenario=steady(1, 2, 0), urls=("http://127.0.0.1:9",), viewers=1, workers=1)
    assert (await drive(setting, lambda *_: None, LateStart()))["seconds"] == 2


def test_no_fault_is_caused_in_a_running_cluster():
    faults = load("toss-to-toss").fault
    assert list(skipped_faults(faults, None)) == list(range(len(faults)))


LOADED_PACKAGES = """
import sys
from importlib.metadata import packages_distributions
at_start = set(sys.modules)  # .pth files load some
import loadtest.load.drive.command, loadtest.load.drive.play_command
known = packages_distributions()
print(*sorted({one for name in sys.modules.keys() - at_start for one in known.get(name.partition(".")[0], ())}))
"""


@pytest.mark.integration
def test_drive_needs_only_the_packages_of_its_image():
    locked = set()
    for name in ("requirements.lock", "loadtest/requirements.lock"):
        locked |= set(re.findall(r"^([a-z0-9-]+)==", (ROOT / name).read_text("utf-8"), re.MULTILINE))
    command = [sys.executable, "-c", LOADED_PACKAGES]
    output = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_S, check=True
    ).stdout
    loaded = {name.lower().replace("_", "-") for name in output.split()} - {"edge-coordinator"}
    assert {"aiohttp", "hdrhistogram"} <= loaded <= locked


@pytest.mark.integration
async def test_the_kinds_of_players_are_mixed():
    """After a 403 for the stream's URL, hls.js gives up, and Media3 asks again at once."""
    origin, requests = LiveOrigin(), Counter()

    def refuse(request):
        requests[request.query["CMCD"]] += 1
        return 403

    origin.refuse = refuse
    await origin.start()
    try:
        setting = Setting(
            scenario=steady(40, 3, 1), urls=(origin.url,), route=False, viewers=40, workers=1, media3=0.25
        )
        await drive(setting, lambda *_: None)
    finally:
        await origin.stop()
    assert len(requests) == 40
    assert 5 <= sum(count > 1 for count in requests.values()) <= 15


@pytest.mark.integration
async def test_two_runs_with_the_same_seed_are_different_viewers():
    origin = LiveOrigin()
    await origin.start()
    try:
        setting = Setting(
            scenario=steady(5, 3, 1), urls=(origin.url,), path="/main.m3u8", route=False, viewers=5, workers=1
        )
        await asyncio.gather(*(drive(setting, lambda *_: None) for _ in range(2)))
    finally:
        await origin.stop()
    assert len({request.headers["User-Agent"] for request in origin.seen}) == 10
    assert len({re.search('sid="(.+?)"', request.query["CMCD"])[1] for request in origin.seen}) == 10
