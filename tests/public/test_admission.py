"""Admission of sessions and bitrate caps on running nodes."""

import asyncio

import orjson
import pytest

from cache.fake_origin import SEGMENT
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.decide.routing.sessions import Reason, Refused, Session, Way
from edge.state.view import VIEW_AGE_S
from public.stream import HIGH, HLS, LOW, MAIN, MEDIA, MULTIVARIANT
from wait import until

VOD = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n1.m4s\n#EXT-X-ENDLIST\n"


@pytest.fixture
def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    origin.serve("/film/main.m3u8", MULTIVARIANT, HLS)
    for path in (LOW, HIGH):
        origin.serve(path, MEDIA, HLS)
        origin.serve(path.replace("/live/", "/film/"), VOD, HLS)
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    origin.serve("/live/main.mpd", b"<MPD/>", {"Cache-Control": "max-age=1"})
    return origin


class Viewers:
    """Sends requests of viewers with the given session id."""

    def __init__(self, http):
        self._http = http

    async def __call__(self, node, path, sid, **fields):
        headers = {"CMCD-Session": f'sid="{sid}"', **fields}
        url = node.member.public + path
        async with self._http.get(url, headers=headers, allow_redirects=False) as answer:
            return answer.status, await answer.read(), answer.headers


@pytest.fixture
def get(http):
    return Viewers(http)


async def test_full_node_refuses_only_new_sessions(running, get):
    pune = await running.start("pune", node__capacity="2")
    for sid in "ab":
        assert (await get(pune, MAIN, sid))[0] == 200
    for _ in range(3):
        status, text, headers = await get(pune, MAIN, "c")
        assert (status, text) == (503, b"no node has capacity for another viewer; please try again later\n")
        assert 10 <= int(headers["Retry-After"]) <= 20
        assert headers["Cache-Control"] == "no-store"
        assert headers["Access-Control-Allow-Origin"] == "*"
    assert (await get(pune, "/live/main.mpd", "c"))[0] == 503
    for path in (MAIN, "/live/main.mpd", LOW, SEGMENT):
        assert (await get(pune, path, "a"))[0] == 200
    for path in (LOW, SEGMENT):  # another node has admitted this session
        assert (await get(pune, path, "d"))[0] == 200
    assert pune.serving.sessions.refusals() == {"full": 4, "capped": 0}


async def test_simultaneous_sessions_are_admitted_up_to_capacity(running, get):
    pune = await running.start("pune", node__capacity="5")
    answers = await asyncio.gather(*(get(pune, MAIN, f"viewer-{number}") for number in range(40)))
    assert sorted(status for status, _, _ in answers) == [200] * 5 + [503] * 35


async def test_full_node_redirects_new_sessions_to_another_node(running, get):
    pune = await running.start("pune", node__capacity="1")
    agra = await running.start("agra", node__capacity="2")
    await until(lambda: _knows_load(pune, "agra") and _knows_load(agra, "pune"))
    assert (await get(pune, MAIN, "a"))[0] == 200
    status, _, headers = await get(pune, MAIN + "?token=x", "b")
    assert status == 302
    assert headers["Location"].startswith(f"{agra.member.public}{MAIN}?token=x&edge-moved=")
    assert headers["Edge-Route"].startswith("agra; this node is full; ")
    assert headers["Cache-Control"] == "no-store"
    query = headers["Location"].partition("?")[2]
    assert (await get(pune, f"{MAIN}?{query}", "b"))[0] == 503  # a viewer is redirected only once
    assert (await get(agra, f"{MAIN}?{query}", "b"))[0] == 200


async def test_route_refuses_new_sessions_while_all_nodes_are_full(running, get):
    pune = await running.start("pune", node__capacity="1")
    await until(lambda: _knows_load(pune, "pune"))
    assert (await get(pune, f"/v1/route?path={MAIN}", "a"))[0] == 302
    assert (await get(pune, MAIN, "a"))[0] == 200
    await until(lambda: _viewers(pune) == 1)
    status, text, headers = await get(pune, f"/v1/route?path={MAIN}", "b")
    assert (status, text) == (503, b"no node has capacity for another viewer; please try again later\n")
    assert 10 <= int(headers["Retry-After"]) <= 20
    assert (await get(pune, f"/v1/route{SEGMENT}", "b"))[0] == 302  # the session exists
    assert (await get(pune, f"/v1/route?path={MAIN}&node=pune", "a"))[0] == 302  # likewise
    status, text, headers = await get(pune, f"/v1/route?path={MAIN}&format=json", "b")
    answer = orjson.loads(text)
    assert (status, headers["Content-Type"]) == (503, "application/json")
    assert answer == {
        "reason": "no node has capacity for another viewer; please try again later",
        "retry_after_s": int(headers["Retry-After"]),
    }
    assert pune.serving.routes.redirects == {"pune": 2}  # viewers, not their segments


async def test_route_prefers_a_node_with_capacity(running, get):
    pune = await running.start("pune", node__capacity="1")
    await running.start("agra", node__capacity="1")
    assert (await get(pune, MAIN, "a"))[0] == 200
    await until(lambda: _viewers(pune) == 1 and _knows_load(pune, "agra"))
    by_hash = RouteAnswer("pune", pune.member.public, "choice 1 by hash")
    new = Session(Way.ROUTED, RouteQuery(MAIN), chosen=by_hash)

    def begin(session, method="GET"):
        return pune.serving.routes.begin(pune._server.parser.parse_head(method, MAIN, "", {}), session)

    assert begin(new, "HEAD").answer.node == "agra"
    await asyncio.sleep(2 * VIEW_AGE_S)
    assert begin(new).answer.node == "agra"  # no viewer follows a HEAD request, so there was still room
    await until(lambda: begin(new) == Refused(Reason.FULL))  # the viewer sent there counts already
    assert begin(new._replace(is_new=False)).answer is by_hash


async def test_live_sessions_are_admitted_at_higher_load_than_recordings(running, get):
    pune = await running.start("pune", node__capacity="10")
    for path in ("/film/main.m3u8", "/film/v240/playlist.m3u8", "/film/v720/playlist.m3u8"):
        assert (await get(pune, path, "viewer-0"))[0] == 200
    for number in range(1, 9):
        assert (await get(pune, MAIN, f"viewer-{number}"))[0] == 200
    assert (await get(pune, "/film/main.m3u8", "new"))[0] == 503
    assert (await get(pune, MAIN, "new"))[0] == 200


async def test_bandwidth_limits_the_published_capacity(running, get):
    pune = await running.start("pune", node__capacity="1000", admission__kbps="100")
    for sid in "ab":
        for path in (MAIN, *[HIGH] * 20):
            assert (await get(pune, path, sid))[0] == 200
    await until(lambda: pune.serving.overload.judge.capacity.limit == "bandwidth")
    load = pune.gossip.load_of("pune")
    assert load is not None
    assert load.capacity < 1000


async def test_revalidated_playlist_starts_a_session(running, get):
    pune = await running.start("pune", node__capacity="1", monsoon__ladder_kbps="800")
    held = {"If-None-Match": '"1"'}
    assert (await get(pune, MAIN, "a"))[0] == 200
    assert (await get(pune, MAIN, "a", **held))[0] == 304
    assert (await get(pune, MAIN, "b", **held))[0] == 503
    pune.monsoon.order_override({"level": 1})
    await until(lambda: pune.monsoon.level == 1)
    status, body, headers = await get(pune, MAIN, "a", **held)
    assert (status, b"v240/" in body, b"v720/" in body) == (200, True, False)
    assert headers["Content-Type"] == "application/vnd.apple.mpegurl"


async def test_admission_can_be_disabled(running, get):
    pune = await running.start("pune", node__capacity="1", admission__enabled="false")
    for sid in "abc":
        assert (await get(pune, MAIN, sid))[0] == 200


async def test_bitrate_cap_filters_playlists_of_new_sessions(running, get):
    pune = await running.start("pune", monsoon__ladder_kbps="800")
    assert (await get(pune, MAIN, "a"))[1] == MULTIVARIANT
    pune.monsoon.order_override({"level": 1})
    await until(lambda: pune.monsoon.level == 1)
    status, body, headers = await get(pune, MAIN, "b")
    assert (status, b"v240/" in body, b"v720/" in body) == (200, True, False)
    assert headers["CMSD-Dynamic"] == '"pune";mb=800'
    assert "ETag" not in headers  # the playlist differs from the origin's
    assert int(headers["Content-Length"]) == len(body)
    assert headers["Cache-Control"] == "no-store"
    assert (await get(pune, HIGH, "a"))[0] == 200
    assert (await get(pune, LOW, "a"))[0] == 200
    assert (await get(pune, SEGMENT, "a"))[0] == 200
    pune.monsoon.order_override({"level": None})
    await until(lambda: pune.monsoon.level == 0)
    assert (await get(pune, HIGH, "a"))[0] == 200
    assert (await get(pune, MAIN, "b"))[1] == MULTIVARIANT


async def test_media_playlist_without_known_bitrate_is_served(running, get):
    pune = await running.start("pune", monsoon__ladder_kbps="800")
    pune.monsoon.order_override({"level": 1})
    assert (await get(pune, HIGH, "a"))[0] == 200


async def test_other_nodes_get_the_unfiltered_playlist(running, get):
    pune = await running.start("pune", node__zone="west", monsoon__ladder_kbps="800")
    agra = await running.start("agra", node__zone="west", monsoon__ladder_kbps="800")
    await until(lambda: _knows_load(pune, "agra") and _knows_load(agra, "pune"))
    pune.monsoon.order_override({"scope": "node", "name": "pune", "level": 1})
    await until(lambda: pune.monsoon.level == 1)
    for node, rungs in ((pune, 1), (agra, 2)):
        assert (await get(node, MAIN, "a"))[1].count(b"STREAM-INF") == rungs


async def test_degradation_levels_refuse_more_and_more_requests(running, get):
    """Level 3 refuses recordings, and new sessions above 90 % load; level 4 also what is not cached."""
    pune = await running.start("pune", node__capacity="10", monsoon__ladder_kbps="800")
    film = "/film/main.m3u8", "/film/v240/playlist.m3u8"
    for path in (MAIN, LOW, HIGH, SEGMENT, *film):
        assert (await get(pune, path, "viewer-0"))[0] == 200
    for number in range(1, 9):
        assert (await get(pune, MAIN, f"viewer-{number}"))[0] == 200

    async def statuses(level):
        pune.monsoon.order_override({"level": level})
        await until(lambda: pune.monsoon.level == level)
        paths = {"new": MAIN, "known": MAIN, "moved": LOW, "high": HIGH, "media": SEGMENT, "film": film[1]}
        paths |= {"uncached": f"/other-{level}/1.m4s"}
        return {
            name: (await get(pune, path, {"new": "new", "moved": "moved"}.get(name, "viewer-1")))[0]
            for name, path in paths.items()
        }

    expected = {
        "new": 200,
        "known": 200,
        "moved": 200,
        "high": 200,
        "media": 200,
        "film": 200,
        "uncached": 404,
    }
    assert await statuses(1) == await statuses(2) == expected
    level_3 = expected | {"new": 503, "film": 503}
    pune.traffic.viewers.remove("new")
    pune.traffic.viewers.remove("moved")
    assert await statuses(3) == level_3
    pune.traffic.viewers.remove("moved")
    assert await statuses(4) == level_3 | {"uncached": 503}


async def test_level_3_redirects_new_sessions_of_a_full_node(running, get):
    pune, agra = await running.start("pune", node__capacity="1"), await running.start("agra")
    await until(lambda: _knows_load(pune, "agra"))
    assert (await get(pune, MAIN, "a"))[0] == 200
    pune.monsoon.order_override({"scope": "node", "name": "pune", "level": 3})
    await until(lambda: pune.monsoon.level == 3)
    status, _, headers = await get(pune, MAIN, "b")
    assert (status, headers["Location"].startswith(agra.member.public)) == (302, True)


def _knows_load(at, name):
    return at.gossip.load_of(name) is not None


def _viewers(node):
    load = node.gossip.load_of(node.member.name)
    return load.streams if load else 0
