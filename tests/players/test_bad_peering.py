"""A real hls.js among the viewers of the comparison's `bad-peering` follows content steering to Pune."""

import asyncio
import os
import shlex
import shutil
import time

import pytest
from playwright.async_api import async_playwright

from live_demo.browser import play, wait_for
from loadtest.checks.comparison.deployment import PROGRAMS, deploy
from loadtest.checks.comparison.paths.plan import BADLY_PEERED, HOST
from loadtest.checks.comparison.run import Run, StartedPathRun
from loadtest.checks.comparison.scenarios import BAD_PEERING, Parameters
from loadtest.checks.comparison.systems import EDGE
from loadtest.checks.comparison.topology import STREAM_PATH, ZONES, zone_url
from needs import CHROMIUM, needs
from players.browser import library_of
from programs import output_of

pytestmark = [
    pytest.mark.nightly,
    needs(*PROGRAMS, CHROMIUM),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

MUMBAI, PUNE = map(zone_url, ZONES[:2])
ADDRESS = f"{BADLY_PEERED.network}.200.1"
SHARD = 5  # the viewers of shard 0 stay on the old path
PLAY = """url => {
  window.seen = { segments: [], orders: [], errors: [], fatal: [] };
  const hls = new Hls({ startLevel: 0 });
  // Behind a large segment, a playlist would time out, and the player would leave Mumbai by itself.
  hls.on(Hls.Events.MANIFEST_PARSED, () => (hls.autoLevelCapping = 0));
  hls.on(Hls.Events.FRAG_LOADED, (_, { frag }) => frag.type === "main" && seen.segments.push({
    server: new URL(frag.url).origin, pathway: hls.levels[0].pathwayId, ordered: seen.orders.at(-1),
  }));
  hls.on(Hls.Events.STEERING_MANIFEST_LOADED, (_, { steeringManifest }) => {
    seen.orders.push(steeringManifest["PATHWAY-PRIORITY"][0]);
  });
  hls.on(Hls.Events.ERROR, (_, { fatal, details }) => (fatal ? seen.fatal : seen.errors).push(details));
  hls.loadSource(url);
  hls.attachMedia(document.querySelector("video"));
}"""


@pytest.fixture
def run(tmp_path):
    parameters = Parameters(peering_onset_s=30)  # after a sudden fault, hls.js times out and leaves by itself
    with deploy(EDGE, BAD_PEERING.trouble(parameters), tmp_path / "out") as deployment:
        run = StartedPathRun(Run(BAD_PEERING, EDGE, 1), parameters, deployment)
        run.wait_until_ready()
        yield run


@pytest.fixture
async def page(run, tmp_path):
    """A page with hls.js, in a Chromium that has an address of the badly peered provider."""
    prefix = run.deployment.network.command_prefix(HOST)
    route = await output_of(*prefix, "ip", "route", "show", "default")
    await output_of(*prefix, "ip", "route", "change", *route.split(), "src", ADDRESS)
    program = tmp_path / "chromium"
    program.write_text(f'#!/bin/sh\nexec {shlex.join([*prefix, shutil.which(CHROMIUM)])} "$@"\n')
    program.chmod(0o755)
    flags = ["--disable-gpu", "--ignore-certificate-errors", "--no-proxy-server"]
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=program, args=flags)
        page = await browser.new_page(viewport={"width": 160, "height": 90})
        (file := tmp_path / "player.html").write_text("<!doctype html><video muted autoplay></video>")
        await page.goto(file.as_uri())
        await page.add_script_tag(path=await library_of("hls.js"))
        yield page
        await browser.close()


async def test_hls_js_follows_the_move_to_pune(run, page):
    deployment = run.deployment
    fault = deployment.trouble.path
    began_s = time.time()
    run.begin(began_s)
    await page.evaluate(PLAY, f"{MUMBAI}{deployment.prefix}{STREAM_PATH}?edge-shard={SHARD}")
    await play(page, 2)
    await wait_for(page, "seen.orders.length")
    balancer = deployment.network.command_prefix(BADLY_PEERED.zone.balancer)
    assert await output_of(*balancer, "ss", "-tnH", "dst", ADDRESS)

    for second in range(fault.at_s, fault.repair_at_s):
        await asyncio.sleep(began_s + second - time.time())
        seen = await page.evaluate("seen")
        if elsewhere := [segment for segment in seen["segments"] if segment["server"] != MUMBAI]:
            break
        run.on_second(second)

    assert elsewhere, f"it has stayed in Mumbai: {seen['orders']}, {seen['errors']}"
    assert second > fault.at_s, "it has left before the fault"
    assert elsewhere[0]["pathway"] == elsewhere[0]["ordered"], f"it has left by itself: {seen['errors']}"
    await play(page, 10)
    later = await page.evaluate(f"seen.segments.slice({len(seen['segments'])})")
    assert {segment["server"] for segment in later} == {PUNE}
    assert await page.evaluate("seen.fatal") == []
