"""The live page plays each stream that it lists."""

from functools import partial

import pytest

from live_demo.browser import play
from needs import CHROMIUM, needs
from players.ladder import DASH, HLS, live_ladder
from public.signing.signer import Signer
from wait import until

pytestmark = [pytest.mark.speed, needs(CHROMIUM, "ffmpeg")]
TOKEN = "a-token-for-the-page"
BEARER = {"Authorization": f"Bearer {TOKEN}"}


@pytest.mark.nightly(but="free")
@pytest.mark.parametrize(("access", "source"), [("free", "public"), ("signed", "admin")])
async def test_hls_and_dash_play_whatever_their_paths(
    running, origin, files, http, page, tmp_path, access, source
):
    (tmp_path / "token").write_text(TOKEN)
    signer = Signer(tmp_path)
    settings = {"cache__origins": origin.url, "admin__token_file": str(tmp_path / "token")}
    if access == "signed":
        settings |= {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}
    errors, urls = [], []
    page.on("pageerror", lambda error: errors.append(str(error)))
    page.on("request", lambda request: urls.append(request.url))
    async with live_ladder(origin, files / "live", has_late_rendition=False):
        node = (await running.start("mumbai", **settings)).member
        await page.goto(node.admin)
        await page.fill("#token", TOKEN)
        await page.keyboard.press("Enter")

        async def is_offered(path):
            """A node lists the live streams whose playlists somebody reloads."""
            for playlist in (HLS, "/live/media_0.m3u8", DASH):
                async with http.get(f"{node.admin}/v1/preview{playlist}", headers=BEARER) as response:
                    assert response.status == 200
            return path in await page.locator("#player option").all_text_contents()

        await until(partial(is_offered, HLS), every_s=0.5)
        await play(page, 1)  # the origin lacks the usual stream
        for path, engine in ((HLS, "hls.js"), (DASH, "dash.js"), (HLS, "hls.js")):
            await until(partial(is_offered, path), every_s=0.5)
            await page.select_option("#player select", path)
            await page.wait_for_selector(f"#player-state:has-text('p with {engine}')")
            await play(page, 2)
            assert await page.input_value("#player select") == path
            assert await page.get_attribute("#player", "data-source") == source
    assert await page.get_attribute("[data-answer=refused]", "data-level") == "ok"
    assert all(url.startswith((node.admin, node.public, "blob:", "data:")) for url in urls)
    assert errors == []
