"""hls.js goes back to the present CDN by the steps of docs/other-cdns.md."""

import pytest

from conformance.zone import started_zone
from live_demo.browser import wait_for
from manual.pages import blocks
from needs import CHROMIUM, needs
from node.routing.beside_a_cdn import GO_BACK, follow
from players.browser import library_of

pytestmark = [pytest.mark.nightly, needs("ffmpeg", "nginx", CHROMIUM)]

MAIN = "/live/multivariant.m3u8"
(ON_ERROR,) = (block.text for block in blocks("docs/other-cdns.md") if "Hls.Events.ERROR" in block.text)
PAGE = """<!doctype html><video muted autoplay></video><script src=hls.js></script><script>
const video = document.querySelector("video"), player = new Hls(), cdnUrl = "%s";
let shown = "";
player.on(Hls.Events.FRAG_CHANGED, (_, { frag }) => (shown = frag.url));
%s
player.loadSource("%s");
player.attachMedia(video);
</script>"""


async def wait_until_playing_from(page, url):
    await wait_for(page, f"shown.startsWith('{url}/')")
    await wait_for(page, f"video.currentTime > {await page.evaluate('video.currentTime')} + 1")


@pytest.mark.parametrize("backend", ["embedded", "nginx"])
async def test_sessions_go_back(backend, origin, encoder, running, http, page, tmp_path):
    """The origin stands in for the CDN."""
    await encoder.start("main.m3u8", "red", "-b:v", "100k", "-master_pl_name", "multivariant.m3u8")
    await encoder.wait_for_segments(3)
    origin.serve("/hls.js", (await library_of("hls.js")).read_bytes(), {"Content-Type": "text/javascript"})
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"], cache__origin=origin.url) as (
        site,
    ):
        url = f"{site.url}/v1/route{MAIN}"
        origin.serve(
            "/app.html", (PAGE % (origin.url + MAIN, ON_ERROR, url)).encode(), {"Content-Type": "text/html"}
        )
        await page.goto(f"{origin.url}/app.html")
        await wait_until_playing_from(page, site.url)
        await follow(GO_BACK, site.node, origin.url)
        await wait_until_playing_from(page, site.url)
        async with http.get(url, allow_redirects=False) as new_session:
            assert new_session.headers["Location"] == origin.url + MAIN
        await running.stop(site.node.member.name)
    await wait_until_playing_from(page, origin.url)
    await page.goto(f"{origin.url}/app.html")  # while the cluster is down
    await wait_until_playing_from(page, origin.url)
