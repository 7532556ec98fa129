"""Sessions that a release has begun go on at today's node: their paths have its marks. See `store.py`."""

import asyncio
import itertools
import time

import pytest

from http_client import Viewer
from loadtest.load.nodes.program import flags_of
from needs import needs
from surface.origin import PLAYLISTS
from surface.processes import get, node, until, until_joined
from surface.releases import LAST, read_stored, with_stored
from surface.sessions import SETTINGS, forgeries, plays, without_route
from wait import PATIENCE_S

pytestmark = pytest.mark.parametrize("release", with_stored("sessions.json"))


@pytest.fixture
def sessions(release):
    """By name, the targets that a player requests."""
    return read_stored(release, "sessions.json")


@pytest.fixture
def origin(origin):
    for folder in ("/free", "/paid"):
        origin.serve(f"{folder}/v240/playlist.m3u8", PLAYLISTS["playlist.m3u8"])
        origin.serve(f"{folder}/v240/7.m4s", f"{folder}/v240/7.m4s 1".encode())
    return origin


async def test_paths_play_by_their_seals(sessions, running, http):
    first = await running.start("first", **SETTINGS)
    for target in (target for targets in sessions.values() for target in targets):
        assert plays(target, await Viewer(http, first.member.public).get(target)), target
    assert first.serving.signing.verifiers.verified == 0, "the JWT beside a seal had to be verified"


async def test_other_nodes_send_viewers_to_the_node_in_the_path(sessions, running, http):
    first, *others = await running.start_nodes("first", "second", "third", **SETTINGS)
    await asyncio.sleep(5)  # for their loads
    for other, (*_, segment) in itertools.product(others, sessions.values()):
        answer = await Viewer(http, other.member.public).get(segment)
        assert answer.headers["Location"].startswith(f"{first.member.public}/")
        assert "the viewer stays there" in answer.headers["Edge-Route"]
        assert plays(segment, await Viewer(http, "").get(answer.headers["Location"]))


@pytest.mark.parametrize("name", ["signed HS256", "signed ES256", "signed DASH"])
async def test_changed_marks_are_refused(sessions, running, http, name):
    viewer, segment = (
        Viewer(http, (await running.start("first", **SETTINGS)).member.public),
        sessions[name][-1],
    )
    assert plays(segment, await viewer.get(segment))
    for what, target in forgeries(segment).items():
        assert (await viewer.get(target)).status == 403, what


@pytest.mark.integration
@pytest.mark.nightly(but=LAST)
@needs("nginx")
def test_nginx_checks_the_seals_by_itself(sessions, origin_url, tmp_path_factory):
    folder = tmp_path_factory.mktemp("nginx")
    with node("first", *flags_of(SETTINGS), "--cache-origin", origin_url, nginx_folder=folder) as first:
        until_joined(first)
        for target in (*sessions["unsigned HLS"], *sessions["paid-late"]):
            assert plays(target, get(first.public, target)), target
        segments = [sessions[name][-1] for name in ("signed HS256", "signed ES256", "signed DASH")]
        for segment in segments:
            for what, target in forgeries(segment).items():
                assert get(first.public, target).status == 403, what
        until(lambda: any(folder.glob("flags/vouched-*")), "the node does not vouch for nginx's cache")
        first.process.kill()  # after a planned stop, nginx would serve nothing
        first.process.wait(PATIENCE_S)
        time.sleep(1.1)  # nginx has looked for the flags again
        for segment in segments:  # no worker has seen these tokens
            assert plays(segment, get(first.public, without_route(segment))), segment
