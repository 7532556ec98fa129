"""Large files are slices in nginx."""

import os
import re
import shutil

import pytest

from cache.large_files import FILM, MIB, LargeFile
from edge.cache.purge import Purge
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from needs import needs
from nginx.site import Site, cached_files
from public.signing.signer import HOST, Signer
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]
ACROSS = {"Range": f"bytes={4 * MIB - 50}-{4 * MIB + 49}"}  # two slices


def across(film):
    return film.body[4 * MIB - 50 : 4 * MIB + 50]


@pytest.fixture
def film(origin):
    film = LargeFile(9 * MIB, **{"Surrogate-Key": "film"})
    origin.on(FILM, film)
    return film


async def stored(site, count):
    await until(lambda: sum("." not in file.name for file in cached_files(site.folder)) == count)


async def test_warm_ranges_need_no_python_and_purges_find_them_after_a_restart(site, running, film):
    await site.start_node(running)
    assert (await site.get(FILM, **ACROSS)).body == across(film)
    await stored(site, 2)
    await running.crash("pune")
    answer = await site.get(FILM, **ACROSS)
    assert (answer.status, answer.body, answer.cache) == (206, across(film), "hit")
    node = await site.start_node(running)
    for purge in (Purge("tag", "film"), Purge("url", FILM), Purge("prefix", FILM[:3])):
        assert node.backend.purge(purge) == 1
        await until(lambda: node.backend.recorded)
        assert cached_files(site.folder) == []
        film.body = os.urandom(len(film.body))  # with the same ETag
        assert (await site.get(FILM, **ACROSS)).body == across(film)
        await stored(site, 2)


async def test_a_file_that_is_replaced_by_a_small_one(site, running, origin, film):
    node = await site.start_node(running)
    await site.get(FILM, **ACROSS)
    origin.serve(FILM, b"trailer", {"Cache-Control": "max-age=60"})
    node.backend.purge(Purge("url", FILM))
    await until(lambda: node.backend.recorded)
    moved = await site.get(f"{FILM}?CMCD=x", Range="bytes=1-4")
    assert (moved.status, moved.headers["Location"]) == (307, f"./{FILM.rpartition('/')[2]}?CMCD=x")
    assert (await site.get(FILM, Range="bytes=1-4")).body == b"rail"


async def test_slices_need_a_token(origin, http, running, tmp_path, film):
    signer = Signer(tmp_path)
    signing = {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/",
        "signing__authority": HOST,
    }
    site = Site(tmp_path / "shared", origin.url, http, **signing)
    await site.start_nginx()
    try:
        await site.start_node(running)
        signed = f"{FILM}?{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{HOST}/'))}"
        assert (await site.get(signed, **ACROSS)).body == across(film)
        await stored(site, 2)
        assert (await site.get(signed, **ACROSS)).cache == "hit"
        assert [(await site.get(FILM, **fields)).status for fields in (ACROSS, {})] == [403, 403]
    finally:
        await site.stop_nginx()


async def test_without_modules_all_works_and_the_log_says_why_it_is_slower(
    origin, http, running, tmp_path, film, caplog
):
    """The nginx here has the modules; a wrapper hides them."""
    wrapper = tmp_path / "bin" / "nginx"
    wrapper.parent.mkdir()
    wrapper.write_text(f'#!/bin/sh\n[ "$1" = -V ] || exec {shutil.which("nginx")} "$@"\n')
    wrapper.chmod(0o755)
    signer = Signer(tmp_path)
    signing = {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/",
        "signing__authority": HOST,
    }
    origin.serve("/main.m3u8", f"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n{FILM[1:]}\n".encode())
    site = Site(tmp_path / "shared", origin.url, http, **signing)
    await site.start_nginx(by_script=True, PATH=f"{wrapper.parent}:{os.environ['PATH']}", LOOK_EVERY_S="60")
    try:
        await site.start_node(running)
        assert not re.search(r"(?m)^ *(secure_link|slice) ", (site.folder / "running.conf").read_text())
        main = await site.get(f"/main.m3u8?{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{HOST}/'))}")
        path = "/" + main.body.split()[-1].decode()
        assert path.startswith("/edge-token=")
        for _ in range(2):
            assert (await site.get(path, **ACROSS)).body == across(film)
        assert (await site.get(FILM, **ACROSS)).status == 403
    finally:
        await site.stop_nginx()
    assert [caplog.text.count(f"nginx lacks the module {name}") for name in ("secure_link", "slice")] == [
        1,
        1,
    ]
