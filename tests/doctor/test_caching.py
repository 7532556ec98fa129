"""Why objects are not cached; with real nodes."""

import itertools

import pytest
from aiohttp import web

from doctor.streams import HLS, faults, findings, has, only_fault, service
from edge.http.explain import EXPLAIN, NOT_STORED

FRESH = {"Cache-Control": "max-age=60"}


@pytest.mark.parametrize(
    ("headers", "fault", "remedy"),
    [
        ({"Cache-Control": "private, max-age=60"}, "Cache-Control: private", "public"),
        ({"Cache-Control": "no-store"}, "Cache-Control: no-store", "public"),
        ({"Cache-Control": "no-cache"}, "Cache-Control: no-cache", "ttl_min_s"),
        ({"Cache-Control": "max-age=0"}, "max-age=0", "ttl_min_s"),
        ({"Expires": "0"}, "stale at once", "ttl_min_s"),
        (FRESH | {"CDN-Cache-Control": "no-store"}, "CDN-Cache-Control", "max-age"),
        (FRESH | {"Vary": "*"}, "Vary: *", "Remove"),
        (FRESH | {"Set-Cookie": "AWSALB=value"}, "sets a cookie (AWSALB)", "ignore_cookies"),
    ],
)
async def test_headers_of_the_origin(running, recording, headers, fault, remedy):
    recording.media_headers = headers
    found = await only_fault((await running.start("pune")).member.public + HLS)
    assert has(found, "problem cache", "/live/v/0.m4s reaches the origin", fault, remedy)


async def test_live_playlist_that_is_not_stored_is_a_warning(running, streams):
    streams.playlist_headers = {"Cache-Control": "no-store"}
    found = await only_fault((await running.start("pune")).member.public + HLS)
    assert has(found, "warning cache", "index.m3u8 reaches the origin", "no-store")


async def test_forwarded_credentials(running, recording, tmp_path):
    recording.playlist_headers = {"Cache-Control": "public, max-age=60"}
    node = await running.start("pune", **service(tmp_path, 'forward_headers = ["Authorization"]'))
    found = await only_fault(node.member.public + HLS, headers={"Authorization": "Bearer viewer"})
    assert has(found, "problem cache", "Cookie or Authorization", "forward_headers")


async def test_object_that_is_too_large(running, recording):
    recording.media = bytes(1536 * 1024)
    sliced = await running.start("goa", cache__object_max_bytes="1MiB")
    assert faults(await findings(sliced.member.public + HLS)) == []
    await running.crash("goa")
    node = await running.start("pune", cache__memory_bytes="1MiB")
    assert has(await only_fault(node.member.public + HLS), "too large", "cache.object_max_bytes")


@pytest.mark.parametrize("is_forwarded", [True, False])
async def test_vary_matters_only_for_forwarded_headers(running, recording, tmp_path, is_forwarded):
    recording.media_headers = FRESH | {"Vary": "User-Agent"}
    node = await running.start("pune", **service(tmp_path, 'forward_headers = ["User-Agent"]' * is_forwarded))
    found = faults(await findings(node.member.public + HLS))
    assert [has(one, "Vary: User-Agent", "forward_headers") for one in found] == [True] * is_forwarded


@pytest.mark.parametrize("has_remedy", [False, True])
async def test_query_that_differs_until_the_remedy_is_applied(running, streams, tmp_path, has_remedy):
    numbers, remedy = itertools.count(), 'query = "except session"'
    streams.query = lambda: f"?lang=en&session={next(numbers)}"
    node = await running.start("pune", **service(tmp_path, remedy * has_remedy))
    found = faults(await findings(node.member.public + HLS))
    assert [has(one, "problem cache", remedy) for one in found] == ([] if has_remedy else [True])


async def test_query_that_segments_get_from_the_url_is_a_note(running, recording):
    recording.query = lambda: "?user=7"
    lines = await findings(f"{(await running.start('pune')).member.public}{HLS}?user=7")
    assert faults(lines) == []
    assert any(has(line, "note cache", 'query = "except user"') for line in lines)


@pytest.mark.parametrize("given", ["", "?pass=7"], ids=["differing", "inherited"])
async def test_no_advice_to_leave_out_a_field_that_the_origin_needs(running, origin, streams, given):
    numbers, answer = itertools.count(), origin.otherwise

    async def check(request):
        is_refused = request.path.endswith(".m4s") and "pass" not in request.query
        return web.Response(status=401) if is_refused else await answer(request)

    origin.otherwise, streams.query = check, lambda: given or f"?pass={next(numbers)}"
    said = " ".join(await findings((await running.start("pune")).member.public + HLS + given))
    assert "The origin needs this query" in said
    assert "except" not in said


async def test_url_of_the_origin_in_place_of_the_cluster(origin, recording):
    assert has(await only_fault(origin.url + HLS), "no Cache-Status of a node")


async def test_node_explains_only_on_request(running, recording, http):
    recording.media_headers = {"Cache-Control": "private"}
    url = f"{(await running.start('pune')).member.public}/live/v/0.m4s"
    for headers, reason in (({}, None), ({EXPLAIN: "1"}, "private")):
        async with http.get(url, headers=headers) as response:
            assert response.headers.get(NOT_STORED) == reason
