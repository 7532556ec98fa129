"""Routing viewers to nodes: `/v1/route`."""

import time
from datetime import datetime

import orjson
import pytest
from yarl import URL

from edge.config import RoutingConfig
from edge.model import Status
from edge.public.routing.route_query import MOVED
from public.conftest import node_of_zone


async def test_viewer_is_redirected_to_a_node_of_its_zone(site):
    for zone in ("pune", "delhi"):
        status, _, headers = await site.request(f"/v1/route?path=/live/main.m3u8&zone={zone}")
        assert status == 302
        assert headers["Location"] == f"http://{zone}:80/live/main.m3u8"
        assert headers["Cache-Control"] == "no-store"
        assert headers["Edge-Route"].startswith(f"{zone}; zone {zone}; ")
        assert headers["Access-Control-Allow-Origin"] == "*"
    assert site.public.routes.redirects == {"pune": 1, "delhi": 1}


@pytest.mark.parametrize(
    ("query", "field"),
    [
        ("", "path"),
        ("?path=", "path"),
        ("?path=live", "path"),
        ("?path=//evil.example/", "path"),
        ("?path=/" + 2048 * "x", "path"),
        ("?path=/a%0d%0aSet-Cookie:x", "path"),
        ("?path=/v1/route?path=/x", "path"),
        ("?path=/x&zone=" + 64 * "x", "zone"),
        ("?path=/x&isp=%0a", "isp"),
        ("?path=/x&node=%00", "node"),
        ("?path=/x&format=xml", "format"),
    ],
)
async def test_invalid_query_is_refused_with_an_explanation(site, query, field):
    status, text, _ = await site.request(f"/v1/route{query}")
    assert status == 400
    assert text.startswith(f"{field} must ")


async def test_other_query_fields_are_passed_on(site):
    asked = "/v1/route?path=/live/main.m3u8&token=a%20b&zone=pune&CMCD=sid%3D%22x%22&isp=jio&node=delhi"
    assert await site.location(asked) == "http://pune:80/live/main.m3u8?token=a%20b&CMCD=sid%3D%22x%22"
    own = "/v1/route?path=%2Flive%2Fmain.m3u8%3Ftoken%3Dx&zone=pune&b=2"
    assert await site.location(own) == "http://pune:80/live/main.m3u8?token=x&b=2"
    assert (await site.location("/v1/route/live/7.m4s?token=x")).endswith(":80/live/7.m4s?token=x")


async def test_location_is_percent_encoded(site):
    found = await site.location("/v1/route?path=/live/l%C3%A4uft%20%23.m3u8&zone=pune")
    assert found == "http://pune:80/live/l%C3%A4uft%20%23.m3u8"


async def test_only_alive_nodes_get_viewers(site):
    site.change("pune", Status.SUSPECT)
    assert await site.location("/v1/route?path=/x&zone=pune") == "http://delhi:80/x"
    site.change("delhi", Status.UNREACHABLE)
    status, text, headers = await site.request("/v1/route?path=/x&zone=pune")
    assert (status, text) == (503, "no node takes viewers at the moment\n")
    assert headers["Access-Control-Expose-Headers"] == "Edge-Route, Retry-After"
    assert site.public.routes.unroutable == 1


async def test_retry_after_is_random(site):
    for name in ("pune", "delhi"):
        site.change(name, Status.SUSPECT)
    told = {(await site.request("/v1/route?path=/x"))[2]["Retry-After"] for _ in range(60)}
    assert told == {"1", "2", "3", "4", "5"}


async def test_json_response(site):
    for question, fields in (("&format=json", {}), ("", {"Accept": "application/json"})):
        status, text, headers = await site.request(
            f"/v1/route?path=/live/main.m3u8&zone=pune&t=1{question}", **fields
        )
        found = orjson.loads(text)
        assert (status, headers["Content-Type"]) == (200, "application/json")
        assert headers["Cache-Control"] == "no-store"
        expires = datetime.fromisoformat(found.pop("expires").replace("Z", "+00:00"))
        assert 5 < (expires - datetime.now(expires.tzinfo)).total_seconds() <= 10
        assert found == {
            "node": "pune",
            "url": "http://pune:80/live/main.m3u8?t=1",
            "reason": "zone pune; choice 1 by hash, load " + found["reason"].rpartition("load ")[2],
            "ttl_s": 10,
        }
    for name in ("pune", "delhi"):
        site.change(name, Status.SUSPECT)
    status, text, headers = await site.request("/v1/route?path=/x&format=json")
    told = {"reason": "no node takes viewers at the moment", "retry_after_s": int(headers["Retry-After"])}
    assert (status, orjson.loads(text)) == (503, told)


async def test_head_counts_no_viewer(site):
    status, text, headers = await site.request("/v1/route?path=/live/main.m3u8&zone=pune", "HEAD")
    assert (status, text, headers["Location"]) == (302, "", "http://pune:80/live/main.m3u8")
    assert site.public.routes.redirects == {}


async def test_preflight_request(site):
    for path in ("/v1/route?path=/x", "/v1/route/live/7.m4s"):
        status, _, headers = await site.request(
            path, "OPTIONS", Access_Control_Request_Headers="cmcd-session"
        )
        assert status == 204
        assert headers["Access-Control-Allow-Origin"] == "*"
        assert headers["Access-Control-Allow-Headers"] == "cmcd-session"


async def test_viewer_stays_with_its_current_node(site):
    reasons = []
    for name in ("pune", "delhi"):
        _, _, headers = await site.request(f"/v1/route?path=/live/main.m3u8&node={name}")
        assert headers["Location"] == f"http://{name}:80/live/main.m3u8"
        reasons.append(headers["Edge-Route"].endswith("; the viewer stays there"))
    assert sorted(reasons) == [False, True]  # the hash would choose one of them anyway


async def test_change_of_the_cluster_needs_one_new_table(site):
    await site.location("/v1/route?path=/x&zone=pune")
    tables = site.public.routes.router.tables_built
    site.cluster["pune"] = node_of_zone("pune", Status.SUSPECT)

    for _ in range(10_000):
        if (await site.request("/v1/route?path=/x&zone=pune", "HEAD"))[2]["Location"] == "http://delhi:80/x":
            break
    else:
        pytest.fail("the router never used the change")
    assert site.public.routes.router.tables_built == tables + 1


async def test_viewer_moved_by_a_draining_node_is_not_moved_again(site):
    """Else two nodes that start to drain at the same time could redirect a viewer in a loop."""
    site.public.draining = True
    own = {"Host": "pune:80"}
    site.change("pune", Status.SUSPECT)  # so that the router does not choose this node
    moved = URL(await site.location("/live/7.m4s?t=1", **own), encoded=True)
    assert (moved.host, moved.raw_path, moved.query["t"]) == ("delhi", "/live/7.m4s", "1")
    status, _, headers = await site.request(f"/live/7.m4s?{moved.raw_query_string}", **own)
    assert status != 302
    assert "Location" not in headers
    later = URL(await site.location(f"/live/7.m4s?{MOVED}={int(time.time()) - 10}&t=1", **own), encoded=True)
    assert sorted(later.query) == [MOVED, "t"], (
        "in a rolling update, the next node drains some ten seconds later"
    )


@pytest.mark.parametrize(
    "site",
    [RoutingConfig(trusted_proxies=("127.0.0.0/8",), zone_header="X-Zone", isp_header="X-Isp")],
    indirect=True,
)
async def test_zone_header_of_a_trusted_proxy_is_used(site):
    assert await site.location("/v1/route?path=/x", X_Zone="delhi") == "http://delhi:80/x"
    assert await site.location("/v1/route?path=/x&zone=pune", X_Zone="delhi") == "http://pune:80/x"
    assert (await site.location("/v1/route/live/7.m4s", X_Zone="delhi")).startswith("http://delhi:80/")


@pytest.mark.parametrize("site", [RoutingConfig(zone_header="X-Zone")], indirect=True)
async def test_zone_header_of_others_is_ignored(site):
    for name in ("delhi", "pune"):
        headers = (await site.request("/v1/route?path=/x", X_Zone=name))[2]
        assert "none was requested" in headers["Edge-Route"]


async def test_header_repeats_no_control_characters(site):
    _, _, headers = await site.request("/v1/route?path=/live/main.m3u8&zone=a%C2%9B%E2%80%AEb")
    assert headers["Edge-Route"].isprintable()
