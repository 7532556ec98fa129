"""`make soak` for half a minute; all its processes end with it."""

import asyncio
import csv
import json
import signal
import subprocess
import sys

import pytest

from programs import Process, has_ended
from wait import PATIENCE_S, until

pytestmark = pytest.mark.nightly

NODES = 3


def soak_command(minutes, folder):
    options = (f"--nodes={NODES}", "--viewers=6", "--every-s=1", f"--out={folder}")
    return [sys.executable, "-m", "loadtest", "soak", minutes, *options]


def test_short_soak_records_samples_of_all_processes(tmp_path):
    result = subprocess.run(soak_command("0.5", tmp_path), capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "too short to judge" in result.stdout
    report = json.loads((tmp_path / "report.json").read_text())
    for command, minimum in (("kill", 1), ("purge", 4), ("monsoon", 2)):
        assert report["done"][command] >= minimum
    assert report["refused"] == {}
    assert report["viewers"]["segments"] > 20
    with (tmp_path / "samples.csv").open(newline="") as file:
        rows = list(csv.DictReader(file))
    assert {row["node"] for row in rows} == {"mumbai", "delhi", "bangalore", "origin"}
    started = [row for row in rows if float(row["cpu_s"]) >= 0.5]  # the others still import their modules
    # On a fast machine, the origin never needs so much.
    started += [row for row in rows if row["node"] == "origin"][-1:]
    assert {row["node"] for row in started} == {row["node"] for row in rows}
    assert min(int(row["own_bytes"]) for row in started) > 10_000_000
    assert max(int(row["life"]) for row in rows if row["node"] == "bangalore") >= 1  # restarted
    for metric in ("edge_cache_stored_bytes", "edge_gossip_durable_events"):
        assert max(float(row[metric] or 0) for row in rows) > 0


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
async def test_all_processes_end_with_the_soak(number, tmp_path):
    soak = Process("soak", tmp_path, *soak_command("5", tmp_path))
    try:
        await until(lambda: len(soak.popen.children(recursive=True)) == NODES + 1)
        children = soak.popen.children(recursive=True)
        await until((tmp_path / "samples.csv").exists)
        soak.popen.send_signal(number)
        await asyncio.to_thread(soak.popen.wait, PATIENCE_S)
        await until(lambda: all(map(has_ended, children)))
    finally:
        soak.kill()
