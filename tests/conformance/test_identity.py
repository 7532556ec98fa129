"""Which requests get the same object: those with the same path and query, except for fields of viewers and players."""

import asyncio

import pytest
from aiohttp import web

from cache.fake_origin import ENDED_PLAYLIST
from edge.cache.purge import Purge
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_uri
from nginx.site import nodes_for_viewers
from public.signing.signer import HOST, Signer
from wait import until

SEGMENT, OTHER_SEGMENT, WITHOUT_QUERY = "/live/seg.ts?n=41", "/live/seg.ts?n=42", "/live/seg.ts"
TARGETS = (
    *(SEGMENT, OTHER_SEGMENT, WITHOUT_QUERY),
    *("/keys/get.key?id=1", "/keys/get.key?id=2"),
    *("/dvr/main.m3u8", "/dvr/main.m3u8?start=1&end=2", "/dvr/main.m3u8?end=2&start=1"),
)


@pytest.fixture(autouse=True)
def asked(origin):
    """Targets that the origin was asked for. Each object ends with its own target."""
    asked = []

    async def echo(request):
        asked.append(request.raw_path)
        body = (ENDED_PLAYLIST + b"#" if request.path.endswith(".m3u8") else b"") + request.raw_path.encode()
        return web.Response(body=body, headers={"Cache-Control": "max-age=60", "Surrogate-Key": "all"})

    origin.otherwise = echo
    return asked


async def get_all(subject):
    return [(await subject.get(target)).body.decode().rpartition("#")[2] for target in TARGETS]


async def test_objects_that_differ_by_query_are_different(subject, asked):
    for _ in range(2):
        assert await get_all(subject) == list(TARGETS)
    assert sorted(asked) == sorted(TARGETS)


@pytest.mark.parametrize(
    "field",
    ["CMCD=sid%3D%22a%22", "_HLS_pathway=p", "_DASH_throughput=5", f"{TOKEN_FIELD}=a.b.c", "edge-shard=3"],
)
async def test_fields_of_viewers_and_players_name_no_object(subject, asked, field):
    for target in (f"{SEGMENT}&{field}", f"/live/seg.ts?{field}&n=41", SEGMENT):
        assert (await subject.get(target)).body.decode() == SEGMENT
    assert (await subject.get(f"{WITHOUT_QUERY}?{field}")).body.decode() == WITHOUT_QUERY
    assert asked == [SEGMENT, WITHOUT_QUERY]


@pytest.mark.parametrize(
    ("purge", "purged"),
    [
        (Purge("url", SEGMENT), [SEGMENT]),
        (Purge("url", WITHOUT_QUERY), [SEGMENT, OTHER_SEGMENT, WITHOUT_QUERY]),
        (Purge("url", "/dvr/main.m3u8?start=1&end=2&CMCD=x"), ["/dvr/main.m3u8?start=1&end=2"]),
        (Purge("prefix", "/keys/"), ["/keys/get.key?id=1", "/keys/get.key?id=2"]),
        (Purge("prefix", "/ except /live/,/dvr/"), ["/keys/get.key?id=1", "/keys/get.key?id=2"]),
        (Purge("tag", "all"), list(TARGETS)),
    ],
    ids=["one query", "all queries", "query with CMCD", "folder", "all but two folders", "tag"],
)
async def test_purge(subject, asked, purge, purged):
    await get_all(subject)
    asked.clear()
    subject.node.backend.purge(purge)
    await until(lambda: subject.node.backend.recorded)
    await get_all(subject)
    assert sorted(asked) == sorted(purged)


async def test_popularity_distinguishes_queries(subject):
    for _ in range(5):
        await subject.get(f"{SEGMENT}&CMCD=br%3D1")
    await subject.get(OTHER_SEGMENT)
    await until(lambda: subject.node.traffic.was_requested(OTHER_SEGMENT))
    assert subject.node.traffic.was_requested(SEGMENT)
    assert not subject.node.traffic.was_requested(WITHOUT_QUERY)


async def test_prewarming_fetches_the_object_of_a_query(subject, asked):
    subject.node.schedule.announce({"path": SEGMENT})
    await until(lambda: subject.node.prewarm.counters.fetched == 1)
    await until(lambda: subject.node.backend.holds(SEGMENT))
    assert not subject.node.backend.holds(OTHER_SEGMENT)
    assert (await subject.get(SEGMENT)).cache.startswith("hit")
    assert asked == [SEGMENT]


async def test_nodes_of_a_zone_fill_each_query_once(subject, running, asked, http):
    other = await running.start("delhi", node__zone="pune")
    await until(lambda: all(nodes_for_viewers(node) == 2 for node in running.nodes.values()))
    await until(lambda: len({node.member.zone for node in other.gossip.view().nodes}) == 1)
    for number in range(12):
        target = f"/live/seg.ts?n={number}"
        assert (await subject.get(target)).body.decode() == target
        async with http.get(other.member.public + target) as answer:
            assert await answer.text() == target
    assert len(asked) == 12


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


class TestSigned:
    """URLs with a token."""

    @pytest.fixture
    def settings(self, signer):
        return {
            "signing__keys_file": str(signer.file),
            "signing__required_prefixes": "/keys/",
            "signing__authority": HOST,
        }

    async def test_a_token_for_one_query_is_not_valid_for_another(self, subject, signer):
        token = signer.token(cdniuc=claim_for_uri(f"{HOST}/keys/get.key?id=1"))
        for _ in range(2):
            answers = await asyncio.gather(
                *(subject.get(f"/keys/get.key?id={number}&{TOKEN_FIELD}={token}") for number in (1, 2))
            )
            assert [answer.status for answer in answers] == [200, 403]
            assert answers[0].body == b"/keys/get.key?id=1"


class TestSteered:
    """Playlists with content steering."""

    @pytest.fixture
    def settings(self):
        return {"steering__enabled": "true"}

    async def test_each_query_of_a_playlist_is_steered_by_itself(self, subject, origin):
        async def channel(request):
            text = f"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n{request.query['channel']}.m3u8\n"
            return web.Response(text=text, headers={"Cache-Control": "max-age=60"})

        origin.on("/main.m3u8", channel)
        for number in ("1", "2", "1"):
            body = (await subject.get(f"/main.m3u8?channel={number}&edge-shard=3")).body.decode()
            assert "#EXT-X-CONTENT-STEERING" in body
            assert f"{number}.m3u8" in body
        assert origin.counts["/main.m3u8"] == 2
