"""The live page plays each stream that it lists."""

import pytest

from live_demo.browser import play, wait_for
from needs import CHROMIUM, needs
from players.ladder import DASH, HLS, live_ladder
from public.signing.signer import Signer

pytestmark = [pytest.mark.speed, needs(CHROMIUM, "ffmpeg")]
TOKEN = "a-token-for-the-page"


@pytest.mark.nightly(but="free")
@pytest.mark.parametrize("access", ["free", "signed"])
async def test_hls_and_dash_play_whatever_their_paths(running, origin, files, http, page, tmp_path, access):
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
        for path, engine in ((HLS, "hls.js"), (DASH, "dash.js"), (HLS, "hls.js")):
            headers = {"Authorization": f"Bearer {TOKEN}"}
            for wanted in (path, "/live/media_0.m3u8"):  # the node lists what somebody has asked for
                async with http.get(f"{node.admin}/v1/preview{wanted}", headers=headers) as response:
                    assert response.status == 200
            if errors or await page.locator("#player option").count() > 1:
                await page.select_option("#player select", path)
            await wait_for(
                page, f"document.querySelector('#player-state').textContent.includes('p with {engine}')"
            )
            await play(page, 2)
            assert await page.input_value("#player select") == path
            assert (
                await page.get_attribute("#player", "data-source")
                == {"free": "public", "signed": "admin"}[access]
            )
    assert await page.get_attribute("[data-answer=refused]", "data-level") == "ok"
    assert all(url.startswith((node.admin, node.public, "blob:", "data:")) for url in urls)
    assert errors == []
