"""nginx as release 0.1.0 has configured it works with today's node, until its configuration is generated again."""

from pathlib import Path

import pytest

from cache.fake_origin import ENDED_PLAYLIST, MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from edge.cache.purge import Purge
from edge.config import TOKEN_FIELD
from needs import needs
from nginx.site import Site, backend, not_stored, reported, total
from public.signing.signer import HOST, Signer
from public.test_sessions import MAIN, MULTIVARIANT
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]
RELEASED = Path(__file__).with_name("released.conf")  # what `edge nginx-config` of the release printed


@pytest.fixture
async def site(origin, http, tmp_path, monkeypatch):
    def released_config(_):
        text = RELEASED.read_text("utf-8").replace("/FOLDER", str(site.folder))
        for name, address in (
            ("public__bind", "127.0.0.1:7001"),
            ("nginx__bind", "127.0.0.1:7002"),
            ("nginx__status_bind", "127.0.0.1:7003"),
        ):
            text = text.replace(address, site.settings[name])
        return f"user {site.settings['nginx__user']};\n{text}"

    monkeypatch.setattr("nginx.site.render", released_config)
    site = Site(tmp_path / "shared", origin.url, http)
    await site.start_nginx()
    yield site
    await site.stop_nginx()


async def test_released_nginx_stores_and_purges_objects(site, running, origin):
    origin.serve(PLAYLIST, ENDED_PLAYLIST, {"Cache-Control": "max-age=3600"})
    node = await site.start_node(running)
    for _ in range(3):
        assert [(await site.get(path)).status for path in (SEGMENT, PLAYLIST)] == [200, 200]
    assert total(await reported(node), "nginx_answers_stored") == 2
    assert (await site.get(SEGMENT)).cache == "hit"
    await until(lambda: backend(node).figures().reasons["nginx_served"]["HIT"] >= 3)
    origin.serve(SEGMENT, b"newer", {"Cache-Control": "max-age=60"})
    node.backend.purge(Purge("url", SEGMENT))
    await until(lambda: node.backend.recorded)
    assert (await site.get(SEGMENT)).body == b"newer"


async def test_released_nginx_stores_no_object_with_a_query(site, running, origin):
    """It would serve the object for all queries."""
    node = await site.start_node(running)
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    assert (await site.get(f"{SEGMENT}?n=1")).status == 200
    assert not_stored(await reported(node)) == {"key": 1}


async def test_released_nginx_gets_playlists_that_all_viewers_can_read(site, running, origin):
    playlist = MEDIA_PLAYLIST * 100
    origin.serve(PLAYLIST, playlist, {"Content-Type": "application/vnd.apple.mpegurl"})
    await site.start_node(running)
    assert (await site.get(PLAYLIST, Accept_Encoding="gzip")).body == playlist
    plain = await site.get(PLAYLIST, Accept_Encoding="identity")
    assert (plain.body, plain.headers.get("Content-Encoding")) == (playlist, None)


async def test_nginx_that_knows_of_no_tokens_serves_nothing_without_one(site, running, tmp_path):
    signer = Signer(tmp_path)
    site.settings |= {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }
    node = await site.start_node(running)
    assert (await site.get(f"{SEGMENT}?{TOKEN_FIELD}={signer.token()}")).status == 200
    assert (await site.get(SEGMENT)).status == 403
    assert not_stored(await reported(node)) == {"unchecked": 1}


async def test_released_nginx_serves_segments_and_announces_the_cap(site, running, origin):
    """It does not pace them, and passes on the header that says how."""
    origin.serve(MAIN, MULTIVARIANT)
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    origin.serve(SEGMENT, bytes(75_000), {"Cache-Control": "max-age=60"})
    node = await site.start_node(running)
    node.monsoon.order_override({"level": 1})
    await until(lambda: node.monsoon.level == 1)
    await site.get(MAIN)
    assert (await site.get(PLAYLIST)).headers["CMSD-Dynamic"] == '"pune";mb=800'
    for _ in range(2):
        assert (await site.get(SEGMENT)).body == bytes(75_000)
