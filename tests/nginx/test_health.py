"""The workers measure the health of viewers, whichever of them has the playlist, and count each refused one once."""

import asyncio
import itertools
from collections import Counter

import pytest

from cache.fake_origin import SEGMENT
from edge.config import TOKEN_FIELD
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site
from public.signing.signer import HOST, Signer
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]

VIEWERS = [f"viewer {number}" for number in range(8)]
PLAYLIST = "/free/v/a.m3u8"
MAIN = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=8000\nv/a.m3u8\n"
HLS = {"Content-Type": "application/vnd.apple.mpegurl"}


def live(first):
    entries = "".join(f"#EXTINF:0.1,\n{number}.ts\n" for number in range(first, first + 3))
    return f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:{first}\n{entries}".encode()


@pytest.fixture
async def site(origin, http, tmp_path):
    origin.serve(PLAYLIST, live(0), HLS)
    origin.serve("/free/main.m3u8", MAIN, HLS)
    signing = {"signing__keys_file": str(Signer(tmp_path).file), "signing__required_prefixes": "/live/"}
    site = Site(tmp_path / "shared", origin.url, http, signing__authority=HOST, node__capacity="8", **signing)
    await site.start_nginx()
    yield site
    await site.stop_nginx()


async def all_get(site, path, viewers=VIEWERS):
    answers = await asyncio.gather(*(site.get(path, User_Agent=viewer) for viewer in viewers))
    return Counter(one.status for one in answers)


@pytest.mark.nightly
async def test_sessions_are_late_and_then_stuck(site, origin, running):
    node, numbers = await site.start_node(running), itertools.count()
    health = node.serving.health

    async def are_late():
        number = next(numbers)
        origin.serve(PLAYLIST, live(number), HLS)
        origin.serve(path := f"/free/v/{number}.ts", b"media", MEDIA)
        await all_get(site, PLAYLIST)
        assert await all_get(site, path) == {200: len(VIEWERS)}
        return health.cluster().total.reasons == {"late": len(VIEWERS)} and health.streams == {PLAYLIST: True}

    await until(are_late, every_s=0.5)

    async def are_stuck():
        await all_get(site, PLAYLIST)
        return health.cluster().total.reasons == {"stuck": len(VIEWERS)}

    await until(are_stuck, every_s=0.2)
    assert health.streams == {PLAYLIST: False}


async def test_refused_viewers_count_once_with_their_reason(site, running):
    node = await site.start_node(running)
    others = [f"other {number}" for number in range(6)]

    async def are_refused():
        await all_get(site, PLAYLIST)  # these fill the node
        await all_get(site, f"{SEGMENT}?{TOKEN_FIELD}=x", ["thief", "guest"])
        if node.gossip.view().node("pune").ratio >= 1:
            await all_get(site, "/free/main.m3u8", others)
        return node.serving.health.cluster().refused == {"token_malformed": 2, "full": len(others)}

    await until(are_refused, every_s=0.2)
