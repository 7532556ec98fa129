"""At /v1/route/<path>, a viewer stays with one node while that is healthy, and counts only there."""

import re
import time
from urllib.parse import urljoin

import pytest

from cache.fake_origin import ENDED_PLAYLIST
from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.model import PROTOCOL_TAG, TAGS_MAX, ConfigError
from wait import until

HOUR = {"Cache-Control": "max-age=3600"}
MAIN, VIEWERS, SEGMENTS = "/v1/route/live/main.m3u8", 12, 3


def routed_to(node):
    """How many nodes take viewers in a node's routing table, which follows its view with a delay."""
    return sum(
        one.load is not None and one.takes_viewers for one in node.serving.routes.shards.table.view.nodes
    )


async def follow(subjects, router, path):
    """Which node serves a path that a router is asked for."""
    answer = await router.get(path)
    if answer.status == 302:
        router = next(one for one in subjects if answer.headers["Location"].startswith(one.url))
        answer = await router.get(answer.headers["Location"].removeprefix(router.url))
    assert answer.body == b"media"
    return router.node.member.name


async def test_the_base_url_of_an_mpd_works_against_its_location_too(subject, origin):
    """Shaka Player resolves it that way."""
    origin.serve("/live/final/main.mpd", b'<MPD type="dynamic"><Period/></MPD>')
    origin.serve("/live/final/1.m4s", b"media", HOUR)
    await until(lambda: routed_to(subject.node))
    mpd = (await subject.get(path := "/v1/route/live/final/main.mpd")).body.decode()
    base, location = (re.search(f"<{name}>(.*?)<", mpd)[1] for name in ("BaseURL", "Location"))
    for reference in (path, urljoin(path, location)):
        assert (await subject.get(urljoin(reference, base) + "1.m4s")).body == b"media"
    assert origin.counts["/live/final/1.m4s"] == 1


@pytest.mark.parametrize("backend", BACKENDS)
async def test_a_viewer_has_one_node_whichever_node_is_asked(backend, origin, running, http, tmp_path):
    origin.serve("/live/main.m3u8", b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/playlist.m3u8\n", HOUR)
    origin.serve("/live/v240/playlist.m3u8", ENDED_PLAYLIST, HOUR)
    for number in range(SEGMENTS):
        origin.serve(f"/live/v240/{number}.m4s", b"media", HOUR)
    hosts, settings = ["127.0.0.1"] * 3, {"node__capacity": "10", "monsoon__enabled": "false"}
    async with started_zone(
        backend, running, http, tmp_path, hosts, cache__origin=origin.url, **settings
    ) as nodes:

        async def watch(viewer, playlist, routers):
            """The nodes that serve a viewer's segments."""
            session = f"?CMCD=sid%3D%22{viewer}%22"
            assert (await routers[viewer % len(routers)].get(playlist + session)).body == ENDED_PLAYLIST
            paths = (urljoin(playlist, f"{number}.m4s{session}") for number in range(SEGMENTS))
            return {await follow(nodes, routers[at % len(routers)], path) for at, path in enumerate(paths)}

        def counted():
            return sum(one.node.traffic.viewer_count(time.monotonic()) for one in nodes)

        await until(lambda: all(routed_to(one.node) == len(nodes) for one in nodes))
        playlists, used = [], []
        for viewer in range(VIEWERS):
            main = await nodes[0].get(f"{MAIN}?CMCD=sid%3D%22{viewer}%22")
            playlists.append(urljoin(MAIN, main.body.split()[-1].decode()))
            (name,) = await watch(viewer, playlists[-1], nodes)
            used.append(name)
        assert len(set(used)) > 1
        await until(lambda: sum(one.node.traffic.requests_total for one in nodes) == VIEWERS * (2 + SEGMENTS))
        assert 0 < counted() <= VIEWERS  # on a slow machine, the first ones have left by now

        rest = [one for one in nodes if one.node.member.name != used[0]]
        await running.stop(used[0])
        await until(lambda: all(routed_to(one.node) == 2 and one.node.backend.recorded for one in rest))
        for viewer, name in enumerate(used):
            (now,) = await watch(viewer, playlists[viewer], rest)
            assert (now == name) is (name != used[0])


async def test_media_without_a_mark_have_one_node_for_each_viewer(subject, origin):
    for query in ("", "?a=1&CMCD=sid%3D%22a%22"):
        answer = await subject.get(f"/v1/route/live/caf%C3%A9/7.m4s{query}")
        assert answer.headers["Location"] == f"{subject.url}/live/caf%C3%A9/7.m4s{query}"
        assert (answer.headers["Cache-Control"], answer.headers["Access-Control-Allow-Origin"]) == (
            "no-store",
            "*",
        )


async def test_tags_must_leave_room_for_that_of_the_protocol(running):
    tags = [f"t{number}=1" for number in range(TAGS_MAX)]
    with pytest.raises(ConfigError, match=r"node-tags.*up to 15"):
        await running.start("pune", node__tags=",".join(tags))
    node = await running.start("pune", node__tags=",".join(tags[1:]))
    assert node.member.tags[PROTOCOL_TAG] == "2"
