"""Players reach the backup that their playlist or MPD lists, when the primary packager fails. Steering is on."""

import re

import pytest
from aiohttp import web

from conformance.conftest import started
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from live_demo.browser import play, wait_for
from needs import CHROMIUM, needs
from nginx.site import Site, nodes_for_viewers
from players.browser import start_player
from players.encoder import SEGMENT_S
from programs import Process
from public.signing.signer import Signer
from wait import until

pytestmark = needs("ffmpeg", "nginx", "npm", CHROMIUM)

_VARIANT = '#EXT-X-STREAM-INF:BANDWIDTH=200000,RESOLUTION=160x90,CODECS="avc1.42c00b{1}\n{0}/media_0.m3u8\n'
_AUDIO = '#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="{0}",NAME="Hindi",DEFAULT=YES,URI="{0}/media_1.m3u8"\n'
FOLDERS = ("primary", "backup")
PLAYLISTS = {
    "variants": "".join(_VARIANT.format(folder, '"') for folder in FOLDERS),
    "audio-groups": "".join(
        _AUDIO.format(folder) + _VARIANT.format(folder, f',mp4a.40.2",AUDIO="{folder}"') for folder in FOLDERS
    ),
}
PLAYLISTS["other-bitrate"] = PLAYLISTS["variants"].replace("200000", "190000", 1)  # this one is steered
MPDS = {  # where the BaseURLs are inserted, and what they begin with
    "relative": ("(?=<Period)", ""),
    "relative-in-period": ("<Period[^>]*>", ""),
    "urls": ("(?=<Period)", "{url}/live/"),
    "urls-in-period": ("<Period[^>]*>", "{url}/live/"),
}


class Packagers:
    """One live stream in the folders primary/ and backup/ of an origin."""

    def __init__(self, origin, folder):
        self.public_url = ""
        self.used = self.failed = None  # folders
        self._folder = folder
        origin.otherwise = self._respond

    async def _respond(self, request):
        folder, _, name = request.path.removeprefix("/live/").rpartition("/")
        form = name.partition(".")[0]
        if form in PLAYLISTS:
            return web.Response(text=f"#EXTM3U\n{PLAYLISTS[form]}")
        if form in MPDS:
            return web.Response(text=self._mpd(*MPDS[form]), content_type="application/dash+xml")
        if folder == self.failed or not (self._folder / name).is_file():
            return web.Response(status=404)
        if name.startswith("chunk-stream0"):
            self.used = folder
        return web.Response(body=(self._folder / name).read_bytes())

    def _mpd(self, place, start):
        text = (self._folder / "main.mpd").read_text().replace('Delay="PT2S"', f'Delay="PT{4 * SEGMENT_S}S"')
        start = start.format(url=self.public_url)
        base_urls = "".join(f"<BaseURL>{start}{folder}/</BaseURL>" for folder in FOLDERS)
        return re.sub(place, lambda match: match[0] + base_urls, text)


@pytest.fixture
async def packagers(origin, files):
    files.mkdir()
    command = [
        *("ffmpeg", "-v", "error", "-nostdin"),
        *("-re", "-f", "lavfi", "-i", "color=red:size=160x90:rate=10", "-re", "-f", "lavfi", "-i", "sine"),
        *("-c:v", "libx264", "-preset", "ultrafast", "-tune", "zerolatency", "-pix_fmt", "yuv420p"),
        *("-g", "10", "-b:v", "100k", "-c:a", "aac", "-b:a", "64k"),
        *(
            "-f",
            "dash",
            "-seg_duration",
            str(SEGMENT_S),
            "-window_size",
            "15",
            "-hls_playlist",
            "1",
            "main.mpd",
        ),
    ]
    process = Process("encoder", files, *command, cwd=files)
    try:
        await until((files / "chunk-stream0-00004.m4s").exists)
        yield Packagers(origin, files)
    finally:
        process.kill()


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture(params=["embedded", "nginx", "signed"])
async def subject(request, origin, running, http, tmp_path, signer):
    """A node with steering: with each backend, and behind nginx with signed URLs."""
    settings = {"steering__enabled": "true"}
    if request.param == "signed":
        settings |= {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    async with started(request.param.replace("signed", "nginx"), site, running, http, **settings) as subject:
        await until(lambda: nodes_for_viewers(subject.node))
        token = signer.token(cdniuc=claim_for_prefix(f"{subject.url}/live/"))
        yield subject.url, f"?{TOKEN_FIELD}={token}" if request.param == "signed" else ""


@pytest.mark.nightly(but=["nginx-hls.js-audio-groups", "embedded-Shaka Player-relative.mpd"])
@pytest.mark.parametrize(
    ("player", "name"),
    [
        *((player, f"{form}.m3u8") for player in ("hls.js", "Shaka Player") for form in PLAYLISTS),
        *(("Shaka Player", f"{form}.mpd") for form in MPDS),
        # dash.js ignores all BaseURLs after a relative one, also without a cache.
        ("dash.js", "urls.mpd"),
        ("dash.js", "urls-in-period.mpd"),
    ],
)
async def test_player_goes_on_with_the_backup(packagers, subject, origin, page, player, name):
    url, query = subject
    packagers.public_url = url
    await start_player(page, origin, player, f"{url}/live/{name}{query}")
    await play(page, 1)
    packagers.failed = packagers.used  # players differ in which they choose first
    buffered_to = await page.evaluate("video.buffered.end(video.buffered.length - 1)")
    await wait_for(page, f"video.currentTime > {buffered_to + 3 * SEGMENT_S}")
    assert packagers.used != packagers.failed
