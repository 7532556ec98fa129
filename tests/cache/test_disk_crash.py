"""Processes that are killed at random moments, and a full volume."""

import json
import os
import sys

import pytest

from needs import needs
from programs import TESTS, output_of

pytestmark = pytest.mark.integration

AS_USER = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]


async def test_kill_9_loses_no_files_and_undoes_no_purges(tmp_path, speed_limit):
    kills = int(os.environ.get("DISK_KILLS", "20"))
    printed = await output_of(sys.executable, f"{TESTS}/cache/crash.py", str(tmp_path), str(kills), "7")
    summary = json.loads(printed.splitlines()[-1])
    assert summary["lives"] == kills
    assert summary["found"] > kills
    assert summary["finished"] > kills
    speed_limit(summary["slowest_start_s"], 2)


@pytest.mark.nightly
@needs("mount", "unshare")
async def test_a_full_volume(tmp_path):
    script = f"{TESTS}/cache/full_disk.py"
    printed = await output_of("unshare", *AS_USER, "--mount", sys.executable, script, str(tmp_path))
    assert printed.split() == ["no_request_fails", "purges_hold", "it_starts_without_room"]
