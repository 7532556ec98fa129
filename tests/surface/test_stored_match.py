"""Today's node opens what a match has left at a node of a release. See `match.py`."""

import asyncio
import json
import shutil
import time

import pytest

from http_client import Viewer
from surface.match import settings_in
from surface.origin import PLAYLISTS
from surface.releases import STORED, read_stored, with_stored
from surface.sessions import SETTINGS
from virtual_time import CLOCK
from wait import until

pytestmark = pytest.mark.parametrize("release", with_stored("match"))
FIGURES = ("total", "streams", "zones", "curve", "origin_bytes")


@pytest.fixture
async def stored(release):
    """The clock is set to its time."""
    stored = read_stored(release, "match/match.json")
    CLOCK._epoch += round(stored["time"] - time.time())
    return stored


@pytest.fixture
def start(release, stored, running, tmp_path):
    folder = shutil.copytree(STORED / release / "match", tmp_path / "match")
    return lambda: running.start("first", **settings_in(folder))


async def test_report_has_the_same_figures(start, stored, http):
    then, admin = stored["report"], Viewer(http, (await start()).member.admin)
    now = json.loads((await admin.get(f"/v1/report?since={then['start']}&until={then['end']}")).body)
    assert then["total"]["peak_viewers"] == 40
    assert [now[name] for name in FIGURES] == [then[name] for name in FIGURES]


async def test_reroute_goes_on(start, stored):
    node = await start()
    await until(node.rerouter.status)
    assert node.rerouter.status() == stored["reroutes"]


async def test_restart_reaches_a_node_that_has_missed_it(start, running, origin, http):
    origin.serve("/free/v240/7.m4s", b"old", {"Cache-Control": "max-age=3600"})
    away = await running.start("away", gossip__keys_file=SETTINGS["gossip__keys_file"])
    viewer = Viewer(http, away.member.public)
    await viewer.get("/free/v240/7.m4s")
    origin.serve("/free/v240/7.m4s", b"new", {"Cache-Control": "max-age=3600"})
    await start()
    await asyncio.sleep(5)
    await viewer.get("/free/v240/7.m4s")  # after a soft purge, the first viewer may get the stale object
    assert (await viewer.get("/free/v240/7.m4s")).body == b"new"


async def test_order_of_a_signing_key_is_applied(start, tmp_path):
    await start()
    await until(lambda: '"added"' in (tmp_path / "match/signing.json").read_text("utf-8"))


async def test_session_outlasts_its_token_until_it_is_revoked(start, stored, origin, http):
    origin.serve("/akamai/v240/playlist.m3u8", PLAYLISTS["playlist.m3u8"])
    node = await start()
    viewer = Viewer(http, node.member.public)
    await asyncio.sleep(120)
    assert (await viewer.get(stored["session"])).status == 200
    await node.revoker.order({"subscribers": ["alice"]})
    assert (await viewer.get(stored["session"])).status == 403
