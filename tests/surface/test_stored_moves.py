"""Today's node opens a `state.db` in which a release has stored moves of streams. See `store.py`."""

import json
import shutil
import time

import pytest

from http_client import Viewer
from surface.releases import STORED, read_stored, with_stored
from virtual_time import CLOCK
from wait import until


@pytest.mark.parametrize("release", with_stored("moves"))
@pytest.mark.parametrize(
    ("zone", "reasons"), [("pune", ["failing", "frozen", "frozen"]), ("delhi", ["frozen", "frozen"])]
)
async def test_streams_stay_moved_but_a_failing_one_only_in_its_zone(
    release, zone, reasons, running, http, tmp_path
):
    stored = read_stored(release, "moves/moves.json")
    CLOCK._epoch += round(stored["time"] - time.time())
    shutil.copy(STORED / release / "moves/state.db", tmp_path)
    node = await running.start(
        "first", node__zone=zone, node__state_path=str(tmp_path), cache__origins=stored["origins"]
    )
    await until(node.streams.status)
    listed = json.loads((await Viewer(http, node.member.admin).get("/v1/origins")).body)["streams"]
    expected = [one for one in stored["listed"] if one["reason"] in reasons]
    assert [one["reason"] for one in listed] == reasons
    assert [{key: now[key] for key in then} for now, then in zip(listed, expected, strict=True)] == expected
    assert {one["aligned"] for one in listed} == {True, False}
    assert (node.store.problem, node.store.errors) == ("", 0)
