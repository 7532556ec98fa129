"""Other CDNs are added, drained and removed while nodes run."""

import orjson
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from programs import run_edge
from wait import until

MAIN = "/live/main.m3u8"
MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=300000\nlow.m3u8\n"
CONFIGURED = '[[cdns]]\nname = "old"\nurl = "https://old.example.com"\n'


@pytest.fixture
def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, {"Content-Type": "application/vnd.apple.mpegurl"})
    return origin


async def command(node, *arguments):
    return await run_edge("cdns", *arguments, f"--admin={node.member.admin}")


async def listed(node, *names):
    """The listed CDNs with these fields."""
    data = orjson.loads((await command(node, "--output=json")).output)["cdns"]
    return [tuple(one[name] for name in names) for one in data]


async def test_viewers_without_a_node_get_the_added_cdn(running, http, tmp_path):
    file = tmp_path / "services.toml"
    file.write_text(CONFIGURED)
    nodes = await running.start_nodes("pune", "delhi", node__capacity="1", cache__services_file=str(file))
    viewers = iter(range(1000))

    async def target(node):
        """Where a full node sends a new viewer; "" if it refuses it."""
        headers = {"CMCD-Session": f'sid="{next(viewers)}"'}
        async with http.get(node.member.public + MAIN, headers=headers, allow_redirects=False) as answer:
            return answer.headers.get("Location", "").removesuffix(MAIN)

    async def all_send_to(url):
        return [await target(node) for node in nodes] == [url] * 2

    await until(lambda: all_send_to("https://old.example.com"))
    added = await command(nodes[0], "add", "new", "--url=https://new.example.com")
    assert added.stdout == "add new: applied by 2 of 2 members\n"
    assert (await command(nodes[1], "drain", "old")).exit_code == 0
    assert await all_send_to("https://new.example.com")
    assert await listed(nodes[0], "name", "drained", "changed_at") == [
        ("new", False, "pune"),
        ("old", True, "delhi"),
    ]
    assert "drained" in (await command(nodes[0])).output
    assert (await command(nodes[0], "remove", "new")).exit_code == 0
    assert await all_send_to("")
    assert (await command(nodes[0], "reset", "old")).exit_code == 0
    assert await all_send_to("https://old.example.com")
    assert await listed(nodes[1], "name", "drained", "changed_at") == [("old", False, "")]


async def test_list_claims_no_check_and_no_figures_of_other_nodes(running):
    pune = await running.start("pune")
    await command(pune, "add", "b", "--url=https://b.example.com")
    _, row, remark = (await command(pune)).stdout.splitlines()
    assert row.split()[:2] == ["b", "unchecked"]
    assert remark.startswith("The figures are those of pune alone")


async def test_added_cdn_is_checked(running):
    async def respond(_request):
        return web.Response(status=500)

    app = web.Application()
    app.router.add_get("/health", respond)
    pune = await running.start("pune")
    async with TestServer(app, host="127.0.0.1") as server:
        url = str(server.make_url("")).rstrip("/")
        assert (await command(pune, "add", "b", f"--url={url}", "--check-path=/health")).exit_code == 0

        async def is_down():
            return await listed(pune, "name", "up") == [("b", False)]

        await until(is_down, 20)


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["add", "new"], "url: '' is not a URL"),
        (["add", "new", "--url=https://a.example.com", "--percent=5"], "percent: is 5 with role overflow"),
        (["add", "New", "--url=https://a.example.com"], "a name of up to 63 lower-case letters"),
        (["drain", "new"], "no CDN is called 'new'; known are: none"),
    ],
)
async def test_mistakes_are_explained(running, arguments, problem):
    result = await command(await running.start("pune"), *arguments)
    assert result.exit_code == 2
    assert problem in result.output
