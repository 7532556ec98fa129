"""The live page and its player in headless Chromium."""

import asyncio
import re

import pytest

from cluster import reserve_address
from live_demo.browser import block_stream, play, wait_for
from needs import CHROMIUM, needs
from players.control import control_beside
from public.signing.signer import Signer
from wait import until

pytestmark = needs(CHROMIUM)
CITIES = ("mumbai", "pune", "delhi")
_DIMMED = """[...document.querySelectorAll("body *")]
  .filter((element) => getComputedStyle(element).filter.includes("opacity")).map(({ id }) => id)"""
# The test calls the player's check of each second, and counts the seconds until the player looks for a node.
_MANUAL_SECONDS = """
  const [checks, realFetch] = [[], window.fetch];
  let probes = 0;
  window.setInterval = (check) => checks.push(check);
  window.fetch = (url, options) => {
    if (options?.method === "HEAD") probes += 1;
    return realFetch(url, options);
  };
  window.secondsUntilRestart = async () => {
    const loading = new Promise((done) => document.querySelector("video").addEventListener("loadstart", done));
    let seconds = 0;
    for (const before = probes; probes === before && seconds < 1000; seconds += 1) {
      for (const check of checks) check();
      await new Promise((done) => setTimeout(done));
    }
    if (seconds < 1000) await loading;
    return seconds;
  };
"""


@pytest.fixture
async def nodes(cluster):
    """Three nodes without viewers. Pages of mumbai may read the others' data."""
    await cluster.start_origin()
    page = reserve_address()
    await cluster.start_node("mumbai", admin_bind=page)
    for name in CITIES[1:]:
        await cluster.start_node(name, admin_page_origins=f"http://{page}")
    await cluster.wait_until_joined(*CITIES)
    return cluster.nodes


@pytest.mark.speed
@pytest.mark.nightly
@pytest.mark.parametrize("engine", ["native", "hlsjs"])
async def test_player_stays_with_one_node_until_that_fails(cluster, nodes, page, engine):
    errors, senders = [], set()
    page.on("pageerror", lambda error: errors.append(str(error)))
    async with control_beside(page):
        await page.goto(f"{nodes['mumbai'].admin}/?player={engine}")
        playing = asyncio.create_task(play(page, 5))
        while not playing.done():
            members = (await cluster.get("mumbai", "/v1/view"))["members"]
            senders |= {member["name"] for member in members if member["top"]}
            await asyncio.sleep(0.2)
        await playing
    assert await page.get_attribute("#player", "data-engine") == engine
    assert await page.get_attribute("#player", "data-source") == "public"
    assert len(senders) == 1
    if engine == "hlsjs":
        (name,) = senders
        assert await page.get_attribute("#player", "data-nodes") == name
        await nodes[name].crash()
        await play(page, 8)  # more than its buffer
        assert (await page.get_attribute("#player", "data-nodes")).split()[0] in set(CITIES) - senders
    assert await page.is_hidden("#demo")  # only the demo has these buttons
    assert await page.locator("#origins li").count() == 1
    assert errors == []


async def test_page_shows_failed_nodes_even_its_own(nodes, page):
    await block_stream(page)
    await page.goto(nodes["mumbai"].admin)
    await page.wait_for_selector("body[data-connection=live]")
    await wait_for(page, "document.querySelector('#total-alive').textContent === '3'")
    for name in CITIES:
        assert await page.locator(f'#nodes tr[data-node="{name}"][data-status="alive"]').count() == 1
        assert await page.locator(f'#map g[data-node="{name}"]').count() == 1

    await nodes["pune"].crash()
    await page.wait_for_selector('#nodes tr[data-node="pune"][data-status="unreachable"]')
    await page.wait_for_selector('#events li[data-kind="unreachable"][data-node="pune"]')
    assert await page.inner_text('#nodes tr[data-node="pune"] .number >> nth=0') == "–"  # its viewers

    await nodes["mumbai"].crash()  # the page continues with another node
    await page.wait_for_selector("body[data-connection=live]")
    await page.wait_for_selector('#nodes tr[data-node="mumbai"]:not([data-status="alive"])')
    assert await page.get_attribute("#other-page:visible", "href") == nodes["delhi"].admin
    assert await page.is_hidden("#outdated")
    assert await page.evaluate(_DIMMED) == []

    await nodes["delhi"].crash()  # the last one
    notice = await page.inner_text("#outdated:visible")
    assert re.fullmatch(r"Not live: all figures are from .*\d:\d\d:\d\d.*", notice)
    assert set(await page.evaluate(_DIMMED)) >= {"totals", "summary", "map", "nodes-section"}
    await asyncio.sleep(1.5)
    assert await page.inner_text("#outdated") == notice


@pytest.mark.nightly
async def test_events_of_a_restarted_node_begin_with_the_earlier_ones(cluster, page, tmp_path):
    settings = {"admin_bind": reserve_address(), "node_state_path": tmp_path / "state"}
    node = await cluster.start_node("mumbai", **settings)
    await block_stream(page)
    await page.goto(node.admin)
    other = await cluster.start_node("pune")
    await cluster.wait_until_joined("mumbai", "pune")
    await other.crash()
    loss = '#events li[data-node="pune"][data-kind="unreachable"]'
    await page.wait_for_selector(loss)
    await node.stop()
    await cluster.start_node("mumbai", **settings)
    await page.reload()
    await page.wait_for_selector(loss)


@pytest.mark.speed
@pytest.mark.nightly
async def test_player_retries_until_there_is_a_stream(nodes, page):
    await page.route("**/live/main.m3u8", lambda route: route.fulfill(status=502))
    await page.goto(f"{nodes['mumbai'].admin}/?player=native")
    await wait_for(page, "document.querySelector('video').error !== null")
    await page.unroute("**/live/main.m3u8")
    await play(page, 2)


@pytest.mark.speed
@pytest.mark.nightly
async def test_player_uses_the_admin_port_until_a_public_port_answers(cluster, page, tmp_path):
    (tmp_path / "tokens").write_text("read page a-token-that-may-only-read\n")
    await cluster.start_origin()
    node = await cluster.start_node("mumbai", admin_tokens_file=tmp_path / "tokens")
    held = []
    await page.route(f"{node.public}/**", lambda route: held.append(route))  # noqa: PLW0108  # it sets attributes
    await page.add_init_script("AbortSignal.timeout = () => undefined")
    await page.goto(node.admin)
    await page.fill("#token", "a-token-that-may-only-read")
    await page.keyboard.press("Enter")
    await play(page, 1)
    assert await page.get_attribute("#player", "data-source") == "admin"
    await wait_for(
        page, "document.querySelector('#player-nodes').textContent.includes('admin port of mumbai')"
    )

    await page.route(f"{node.public}/**", lambda route: route.continue_())
    await held[-1].continue_()
    await page.wait_for_selector("#player[data-source=public]")


@pytest.mark.speed
@pytest.mark.nightly(but="operate")
@pytest.mark.parametrize("role", ["operate", "read", None])
async def test_signed_stream_plays_only_for_an_operator_and_nobody_is_refused(cluster, page, tmp_path, role):
    (tmp_path / "tokens").write_text(f"{role} page a-token-for-the-page\n")
    settings = {"admin_tokens_file": tmp_path / "tokens"} if role else {}
    await cluster.start_origin()
    node = await cluster.start_node(
        "mumbai", signing_keys_file=Signer(tmp_path).file, signing_required_prefixes="/live/", **settings
    )
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    await page.goto(node.admin)
    if role:
        await page.fill("#token", "a-token-for-the-page")
        await page.keyboard.press("Enter")
    if role == "operate":
        await play(page, 4)
    else:
        await page.wait_for_selector("#player-state:has-text('The stream is protected')")
        await asyncio.sleep(4)  # in which a player would try again
        assert sum("/v1/preview/" in url for url in urls) == 1
    assert not any(url.startswith(node.public) for url in urls)
    assert set(await page.locator("#summary .verdict").all_text_contents()) == {"ok"}


@pytest.mark.nightly
async def test_player_waits_longer_after_each_restart_without_playback(cluster, page):
    node = await cluster.start_node("mumbai")
    await page.add_init_script(_MANUAL_SECONDS)
    await page.route("**/live/main.m3u8", lambda _: None)
    await page.goto(f"{node.admin}/?player=native")
    await page.wait_for_selector("#player[data-source=public]")
    assert [await page.evaluate("secondsUntilRestart()") for _ in range(3)] == [8, 16, 32]


@pytest.mark.nightly
async def test_page_shows_the_services_with_the_most_requests(cluster, page, tmp_path):
    names = [f"channel-{number}" for number in range(20)]
    tables = [f'[[services]]\nname = "{name}"\nhosts = ["{name}.example"]\n' for name in names]
    (tmp_path / "services.toml").write_text("".join(tables))
    await cluster.start_origin()
    node = await cluster.start_node("mumbai", cache_services_file=tmp_path / "services.toml")
    await page.goto(node.admin)
    await page.wait_for_selector("#services tr[data-service=channel-0]")

    async def has_figures():
        async with cluster.http.get(f"{node.public}/@channel-19/live/main.m3u8") as response:
            assert response.status == 200
        rows = await page.locator("#services tr[data-service=channel-19]").all_inner_texts()
        return rows and float(rows[0].split()[1]) > 0

    await until(has_figures, every_s=0.2)
    assert await page.locator("#services tbody tr").count() == 12
    assert "8 more" in await page.inner_text("#services")
