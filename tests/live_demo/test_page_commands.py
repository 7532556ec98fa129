"""Commands on the live page: the token is requested once, and each command reports its success or failure."""

import pytest

from cluster import reserve_address
from live_demo.browser import block_stream, wait_for
from needs import CHROMIUM, needs

pytestmark = needs(CHROMIUM)

TOKEN = "a long random token for the page"


@pytest.fixture
async def nodes(cluster, page, tmp_path):
    """Two nodes whose admin ports require a token, with an origin: without one they would degrade their service."""
    await cluster.start_origin()
    file = tmp_path / "token"
    file.write_text(TOKEN)
    file.chmod(0o600)
    await block_stream(page)
    address = reserve_address()
    cluster.http.headers["Authorization"] = f"Bearer {TOKEN}"
    await cluster.start_node("mumbai", admin_bind=address, admin_token_file=file)
    await cluster.start_node("pune", admin_token_file=file, admin_page_origins=f"http://{address}")
    await cluster.wait_until_joined("mumbai", "pune")
    return cluster.nodes


async def submit(page, form, outcome, text, **fields):
    """Fill in a form and submit it; the form must report this outcome with this text."""
    for name, value in fields.items():
        field = page.locator(f"#{form} [name={name}]")
        if await field.evaluate("field => field.tagName") == "SELECT":
            await field.select_option(value)
        else:
            await field.fill(value)
    await page.click(f"#{form} button[type=submit], #{form} button:not([type])")
    await page.wait_for_selector(f"#{form} [role=status][data-outcome={outcome}]")
    report = await page.inner_text(f"#{form} [role=status]")
    assert text in report, report


async def enter_token(page, token):
    await page.wait_for_selector("#token-section:not([hidden])")
    assert await page.evaluate("document.activeElement.id") == "token"
    await page.fill("#token", token)
    await page.keyboard.press("Enter")


@pytest.mark.nightly
async def test_token_is_requested_once_and_kept_in_the_tab_only(nodes, page):
    await page.goto(nodes["mumbai"].admin)
    await enter_token(page, "a wrong one")
    await wait_for(page, "document.querySelector('#token-state').textContent.includes('refused')")
    await enter_token(page, TOKEN)
    await page.wait_for_selector("body[data-connection=live]")
    await page.reload()
    await page.wait_for_selector("body[data-connection=live]")
    assert await page.is_hidden("#token-section")
    assert TOKEN not in page.url
    assert await page.evaluate("Object.keys(localStorage).length + document.cookie.length") == 0

    await nodes["mumbai"].crash()  # the page continues with the other node
    await wait_for(page, "document.querySelector('#source').textContent === 'as seen by pune'")
    await page.fill("#purge [name=value]", "/live/9.m4s")
    await page.click("#purge button")
    report = "document.querySelector('#purge [role=status]').textContent"
    await wait_for(page, f"{report}.includes('Purged url:/live/9.m4s on')")


@pytest.mark.nightly(but="curly")
@pytest.mark.parametrize(
    "wrong", [f"“{TOKEN}”", "टोकन", "a\x01b", "x" * 20_000], ids=["curly", "hindi", "control", "long"]
)
async def test_any_wrong_token_is_refused_and_can_be_replaced(nodes, page, wrong):
    await page.goto(nodes["mumbai"].admin)
    await enter_token(page, wrong)
    for _ in range(2):  # the tab has stored it
        await page.wait_for_selector("#token-state:text-is('The node refused this token.')")
        await page.wait_for_selector("#source:text-is('the node needs a valid token')")
        await page.reload()
    await enter_token(page, TOKEN)
    await page.wait_for_selector("body[data-connection=live]")
    assert await page.is_hidden("#token-section")


@pytest.mark.nightly
async def test_token_for_reading_can_be_replaced(cluster, page, tmp_path):
    (tmp_path / "tokens").write_text(
        "read a a-token-that-may-only-read\npurge b a-token-that-may-also-purge\n"
    )
    node = await cluster.start_node("mumbai", admin_tokens_file=tmp_path / "tokens")
    await page.goto(node.admin)
    await enter_token(page, "a-token-that-may-only-read")
    await submit(page, "purge", "failed", "has role read", value="/live/7.m4s")
    await page.click("#change-token")
    await enter_token(page, "a-token-that-may-also-purge")
    await submit(page, "purge", "done", "Purged url:/live/7.m4s")


@pytest.mark.nightly
async def test_no_level_is_forced_until_one_is_chosen(cluster, page):
    node = await cluster.start_node("mumbai")
    orders = []
    page.on("request", lambda request: request.method == "POST" and orders.append(request.post_data_json))
    await page.goto(node.admin)
    await page.wait_for_selector("body[data-connection=live]")
    await page.click("#override button[type=submit]")
    assert await page.evaluate("document.activeElement.name") == "level"
    await submit(page, "override", "done", "to level 1", level="1")
    assert [order["level"] for order in orders] == [1]


@pytest.mark.nightly
async def test_purge_and_override(cluster, nodes, page):
    await page.goto(nodes["mumbai"].admin)
    await enter_token(page, TOKEN)
    await page.wait_for_selector("body[data-connection=live]")
    await submit(page, "purge", "failed", "Refused: ", value="live/without/slash")
    await page.check("#purge [name=soft]")
    await submit(page, "purge", "done", "on all 2 nodes", what="prefix", value="/live/v240/")

    override = {"scope": "node", "level": "2", "minutes": "5"}
    await submit(page, "override", "failed", "did you mean pune?", **override, name="puna")
    await submit(page, "override", "done", "Forced node pune to level 2", name="pune")
    await page.wait_for_selector('#nodes tr[data-node="pune"][data-level="2"]')
    assert (await cluster.get("pune", "/v1/monsoon"))["override"] == "monsoon/node/pune"
    await page.click('#overrides li[data-key="monsoon/node/pune"] button')
    await wait_for(
        page, "document.querySelector('#override [role=status]').textContent.includes('has ended')"
    )
    await page.wait_for_selector('#nodes tr[data-node="pune"][data-level="0"]')
    await wait_for(page, "document.querySelectorAll('#overrides li').length === 0")


@pytest.mark.nightly
async def test_command_without_a_response_has_failed(cluster, page):
    node = await cluster.start_node("mumbai")
    await page.goto(node.admin)
    await page.wait_for_selector("body[data-connection=live]")
    assert await page.is_hidden("#token-section")
    await node.crash()
    await submit(page, "purge", "failed", "did not respond", value="/live/7.m4s")
