"""The load test plays what real packagers make, also from a wheel, and its viewers stall as hls.js does."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import time
import zipfile
from contextlib import AsyncExitStack
from itertools import pairwise
from pathlib import Path

import pytest
from hatchling.builders.wheel import WheelBuilder

from conformance.zone import started_zone
from edge.player import load_policy
from live_demo.browser import wait_for
from needs import CHROMIUM, needs
from player.viewers import watching
from players import streams
from players.browser import start_player
from players.encoder import SEGMENT_S, Encoder
from players.mediamtx import PLAYLIST
from public.signing.signer import Signer
from wait import until

pytestmark = needs("ffmpeg", "npm")

ROOT = Path(__file__).resolve().parents[2]
CURVE = (
    '\ufeff"Time";"Viewers"\r\n2026-01-01 19:30:00;2\r\n2026-01-01 19:31:00;6\r\n2026-01-01 19:34:00;6\r\n'
)
MEASURE_STALLS = """() => {
  let position = video.currentTime, before = performance.now();
  window.stalledMs = 0;
  setInterval(() => {
    const now = performance.now();
    if (video.currentTime === position) window.stalledMs += now - before;
    [position, before] = [video.currentTime, now];
  }, 100);
}"""
OUTAGE_S = 12


@pytest.mark.nightly
@pytest.mark.parametrize("path", streams.ALL)
async def test_a_viewer_fetches_all_media_of_a_recorded_stream(recorded, files, origin, path):
    folder = (recorded / path).parent
    shutil.copytree(folder, (files / path).parent)
    async with watching(f"{origin.url}/{path}", cmcd="headers") as (_, counters):
        await until(lambda: counters.failures or counters.counts["media_s"] >= 3 * streams.DURATION_S)
    assert not counters.failures
    fetched = {}
    for request in origin.seen:
        file = files / request.path_qs[1:]
        fetched.setdefault(file.name, set()).add(range(file.stat().st_size)[request.http_range])
    for file in (one for one in folder.iterdir() if one.suffix in {".m4s", ".mp4", ".ts"} or "?" in one.name):
        ranges = sorted(fetched[file.name], key=lambda one: one.start)
        assert ranges[-1].stop == file.stat().st_size
        # The first: initialization.
        assert all(one.stop == after.start for one, after in pairwise(ranges[1:]))


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """The folder into which the wheel was unpacked."""
    folder = tmp_path_factory.mktemp("installed")
    (wheel,) = WheelBuilder(str(ROOT)).build(directory=str(folder))
    with zipfile.ZipFile(wheel) as packed:
        packed.extractall(folder)
    return folder


async def rehearse(installed, folder, url, *options):
    """The output and the report of `edge loadtest` with a curve, in a folder outside the checkout."""
    folder.mkdir()
    (folder / "final.csv").write_text(CURVE)
    command = [
        sys.executable,
        "-m",
        "edge",
        "loadtest",
        url,
        "--curve=final.csv",
        "--duration=12s",
        "--workers=1",
    ]
    done = await asyncio.to_thread(
        subprocess.run,
        [*command, *options],
        cwd=folder,
        env=os.environ | {"PYTHONPATH": str(installed)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert not done.stderr
    report = json.loads((folder / "build/drive/final/report.json").read_text())
    assert (report["errors"], report["failed_starts"]["count"], report["counts"]["sessions"]) == ({}, 0, 6)
    assert max(report["series"]["viewers"]) == 6
    assert report["bitrate_kbps"] > 0
    assert 0 < report["hit_ratio"] < 1
    return done.stdout, report


def signing(signer):
    return {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}


@pytest.mark.nightly
@needs("nginx")
@pytest.mark.parametrize(("name", "description"), [("main.m3u8", "live HLS"), ("main.mpd", "live DASH")])
async def test_the_wheel_plays_ffmpeg(installed, encoder, origin, running, http, tmp_path, name, description):
    signer = Signer(tmp_path)
    await encoder.start(name, "red")
    settings = {"cache__origin": origin.url, "admission__enabled": "false", "monsoon__enabled": "false"}
    async with started_zone(
        "nginx", running, http, tmp_path, ["localhost"], **settings, **signing(signer)
    ) as (paid,):
        free = await running.start("free", gossip__seeds="", steering__enabled="true", **settings)
        await encoder.wait_for_segments(3)
        key, admin = f"--key-file={signer.file}", f"--admin={free.member.admin}"
        (output, report), _ = await asyncio.gather(
            rehearse(installed, tmp_path / "a", f"{free.member.public}/live/{name}", admin, "--no-page"),
            rehearse(installed, tmp_path / "b", f"{paid.url}/live/{name}", key, "--no-page"),
        )
    assert f"One viewer played: {description}, segments of 2 s" in output
    if name == "main.mpd":  # ffmpeg's playlist is a media playlist, which cannot be steered
        assert report["latency_ms"]["steering"]["count"] >= 6
    assert report["origin"]["source"] == "nodes"


@pytest.mark.nightly
@needs("mediamtx", "nginx")
async def test_the_wheel_plays_mediamtx(installed, mediamtx, running, http, tmp_path):
    signer = Signer(tmp_path)
    settings = {"cache__origin": mediamtx, "admission__enabled": "false", "monsoon__enabled": "false"}
    async with started_zone(
        "nginx", running, http, tmp_path, ["localhost"], **settings, **signing(signer)
    ) as (paid,):
        free = await running.start("free", gossip__seeds="", **settings)
        (output, report), _ = await asyncio.gather(
            rehearse(installed, tmp_path / "a", free.member.public + PLAYLIST),
            rehearse(
                installed, tmp_path / "b", paid.url + PLAYLIST, f"--key-file={signer.file}", "--no-page"
            ),
        )
    assert "low latency" in output
    assert report["counts"]["parts"] > report["counts"].get("segments", 0)
    page = (tmp_path / "a/build/drive/final/report.html").read_text()
    places = [page.index(one) for one in ("verdict holds", "time to start", "hit ratio", "Expectations")]
    assert places == sorted(places)
    assert free.member.public + PLAYLIST in page


def assert_same_limits(config):
    """`config` is the default configuration of hls.js."""
    for name, ours in (
        ("manifest", load_policy.MANIFEST),
        ("playlist", load_policy.PLAYLIST),
        ("frag", load_policy.FRAGMENT),
        ("steeringManifest", load_policy.STEERING_MANIFEST),
    ):
        theirs = config[f"{name}LoadPolicy"]["default"]
        times_s = theirs["maxTimeToFirstByteMs"] / 1000, theirs["maxLoadTimeMs"] / 1000
        assert ours == load_policy.LoadPolicy(
            *times_s, theirs["timeoutRetry"]["maxNumRetry"], theirs["errorRetry"]["maxNumRetry"]
        )
        for problem, retry in (("timeout", theirs["timeoutRetry"]), ("status 502", theirs["errorRetry"])):
            assert ours.retry_delay_s(problem, 0) == retry["retryDelayMs"] / 1000


@pytest.mark.nightly
@needs(CHROMIUM)
async def test_viewers_stall_as_long_as_hls_js(files, origin, running, page, speed_limit):
    files.mkdir()
    encoder = Encoder(files / "live")
    async with AsyncExitStack() as stack:
        await encoder.start("main.m3u8", "red", "-hls_list_size", "15")
        stack.callback(encoder.process.kill)
        node = await running.start("a", admission__enabled="false")
        url = f"{node.member.public}/live/main.m3u8"
        await encoder.wait_for_segments(4)
        await start_player(page, origin, "hls.js", url)
        assert_same_limits(await page.evaluate("Hls.DefaultConfig"))
        viewer, counters = await stack.enter_async_context(watching(url))
        await wait_for(page, "video.currentTime > 0 && !video.seeking && video.readyState > 2")
        await page.evaluate(MEASURE_STALLS)
        await origin.stop()
        await asyncio.sleep(OUTAGE_S)
        assert viewer.playback.is_stalled(time.monotonic())
        position = await page.evaluate("video.currentTime")
        await origin.start()
        await wait_for(page, f"video.currentTime > {position + 1}")
        await until(lambda: not viewer.playback.is_stalled(time.monotonic()))
        theirs_s = await page.evaluate("window.stalledMs") / 1000
    ours_s = counters.counts["stalled_s"]
    print(f"stalls: hls.js {theirs_s:.1f} s, load test {ours_s:.1f} s")  # noqa: T201  (`-rP` shows it)
    assert counters.counts["stalls"] == 1
    assert min(ours_s, theirs_s) > OUTAGE_S - 4 * SEGMENT_S
    speed_limit(abs(ours_s - theirs_s), SEGMENT_S)
