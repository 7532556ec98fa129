"""`edge route`, with real nodes."""

import orjson
import pytest

from geoip import city, write_database
from programs import run_edge
from wait import until


@pytest.fixture
async def nodes(running, tmp_path):
    """Two nodes; only the first has a table of locations."""
    table = tmp_path / "locations"
    table.write_text("203.0.113.0/24 delhi airtel north\n")
    nodes = [
        await running.start("pune", node__isp="jio", routing__places_file=str(table)),
        await running.start("delhi", node__isp="airtel", node__region="north"),
    ]
    await until(lambda: all(len(node.gossip.view().alive) == 2 for node in nodes))
    await until(lambda: all(member.load for member in nodes[0].gossip.view().nodes))
    return nodes


async def edge_route(node, *arguments):
    return await run_edge("route", *arguments, "--admin", node.member.admin)


async def test_chosen_node_is_printed_with_its_url_and_no_viewer_is_redirected(nodes):
    result = await edge_route(nodes[0], "/live/main.m3u8", "--zone", "delhi")
    assert result.exit_code == 0
    [line] = result.output.splitlines()
    assert line.startswith(f"delhi, {nodes[1].member.public}/live/main.m3u8: ")
    assert nodes[0].serving.routes.redirects == {}


async def test_viewer_address_is_looked_up_in_the_nodes_table(nodes):
    arguments = ("/live/main.m3u8", "--address", "203.0.113.9", "--output", "json")
    with_table, without = [orjson.loads((await edge_route(node, *arguments)).output) for node in nodes]
    assert (with_table["query"]["zone"], with_table["query"]["isp"]) == ("delhi", "airtel")
    assert with_table["answer"]["node"] == "delhi"
    assert without["query"]["zone"] == ""


async def test_explain_lists_all_nodes(nodes):
    arguments = ("/live/main.m3u8", "--zone", "delhi", "--explain")
    _, head, *rows = (await edge_route(nodes[0], *arguments)).output.splitlines()
    assert head.split() == ["NODE", "ZONE", "ISP", "LOAD", "ALLOWED", "BY", "HASH", "VERDICT"]
    assert [row.split()[:3] for row in rows] == [["delhi", "delhi", "airtel"], ["pune", "pune", "jio"]]
    data = orjson.loads((await edge_route(nodes[0], *arguments, "--output", "json")).output)
    for row, candidate in zip(rows, data["candidates"], strict=True):
        assert row.rstrip().endswith(candidate["verdict"])


async def test_relative_path_is_refused(nodes):
    result = await edge_route(nodes[0], "live/main.m3u8")
    assert result.exit_code == 2
    assert "PATH: must be an absolute path" in result.output


async def test_exit_status_is_1_if_no_node_accepts_viewers(running):
    node = await running.start("pune", node__capacity="0")
    result = await edge_route(node, "/live/main.m3u8", "--explain")
    assert result.exit_code == 1
    assert result.output.startswith("nowhere: ")
    assert result.output.rstrip().endswith("has capacity 0")


async def test_viewer_gets_the_nearest_zone_that_has_nodes(running, tmp_path):
    database = write_database(tmp_path / "city.mmdb", {"203.0.113.0/24": city("IN", 27.18, 78.01)})
    pune = await running.start("pune", node__tags="lat=18.52,lon=73.86", routing__geoip_files=database)

    async def zone():
        result = await edge_route(pune, "/live/main.m3u8", "--address", "203.0.113.9", "--output", "json")
        return orjson.loads(result.output)["query"]["zone"]

    await until(lambda: len(pune.serving.routes.locator.sites.positions) == 1)
    assert await zone() == "pune"
    await running.start("delhi", node__tags="lat=28.61,lon=77.21")
    await until(lambda: len(pune.serving.routes.locator.sites.positions) == 2)
    assert await zone() == "delhi"
