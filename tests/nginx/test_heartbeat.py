"""The file that tells nginx that the node runs."""

import asyncio
import os

from edge.nginx.heartbeat import Heartbeat
from edge.nginx.shared_folder import SharedFolder
from wait import until


def test_a_node_whose_disk_is_full_still_counts_as_running(tmp_path):
    """nginx.sh looks at the time of the file, and would send all viewers elsewhere."""
    heartbeat, file = Heartbeat(SharedFolder(tmp_path), lambda: ""), tmp_path / "heartbeat"
    heartbeat.write("http://pune:7780")
    written_at = file.stat().st_mtime
    os.utime(file, (0, 0))
    (tmp_path / "heartbeat.new").mkdir()  # writing fails, as on a full disk
    heartbeat.write("http://delhi:7780")
    assert file.stat().st_mtime >= written_at
    assert file.read_text("ascii") == "http://pune:7780"


async def test_missing_folder_is_reported_once_and_used_when_it_returns(tmp_path, caplog):
    folder = tmp_path / "missing"
    task = asyncio.create_task(Heartbeat(SharedFolder(folder), lambda: "").run())
    await asyncio.sleep(10)
    assert caplog.text.count("heartbeat cannot be written: No such file") == 1
    folder.mkdir()
    await until((folder / "heartbeat").exists, 5)
    task.cancel()
