"""Requests on real sockets: latencies count from when a request was due, and the rate has a maximum."""

import time
from contextlib import closing

import pytest
from aiohttp import web

from edge.player.access import Access, Ticket
from edge.player.cmcd import PlayerState
from edge.player.requester import RateLimit, Request, Requester, cache_result
from edge.player.stream import PlaybackError, Resource
from loadtest.load.drive.counters import Counters, Failure

CMCD = "CMCD=ot%3Dm%2Csf%3Dh%2Csid%3D%22a%22%2Cst%3Dl"


async def respond(request):
    query = request.rel_url.raw_query_string
    if request.path == "/old":
        return web.Response(status=302, headers={"Location": f"/new?{query}&kept=%7E"})
    text = query or request.headers.get("CMCD-Session", "")
    kind = "text/html" if request.path == "/login" else "text/plain"
    return web.Response(text=text, content_type=kind, status=404 if request.path == "/missing" else 200)


@pytest.fixture
async def url():
    runner = web.ServerRunner(web.Server(respond))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    host, port = runner.addresses[0][:2]
    yield f"http://{host}:{port}"
    await runner.cleanup()


@pytest.fixture
async def requester():
    counters = Counters(time.monotonic() - 7.5)
    with closing(Ticket(Access(), 0).create_client(())) as client:
        yield Requester(client, counters, RateLimit(100, counters), lambda _: PlayerState("a", "m"))


async def test_latency_counts_from_when_the_request_was_due(url, requester):
    await requester.send(Request(Resource(f"{url}/x"), "segment", due=time.monotonic() - 1.0))
    assert requester.counters.latencies["segment"].percentile_ms(50) >= 1000
    assert requester.counters.nodes == {url.removeprefix("http://"): 1}


async def test_final_url_has_no_cmcd_and_keeps_its_spelling(url, requester):
    response = await requester.send(Request(Resource(f"{url}/old?token=1"), "playlist"))
    assert response.body.decode() == f"token=1&{CMCD}&kept=%7E"
    assert response.url == f"{url}/new?token=1&kept=%7E"


async def test_cmcd_in_headers_leaves_the_url_alone(url, requester):
    requester.cmcd = "headers"
    assert (await requester.send(Request(Resource(url), "playlist"))).body == b'sf=h,sid="a",st=l'


async def test_a_kept_query_is_added_once(url, requester):
    requester.cmcd, requester.query = "off", "a=1&b=2"
    assert (await requester.send(Request(Resource(f"{url}/?b=3"), "playlist"))).body == b"b=3&a=1"


async def test_failures_have_reasons_and_times(url, requester):
    counters = requester.counters
    for resource, reason in (
        (Resource(f"{url}/missing"), "status 404"),
        (Resource("http://127.0.0.1:9/"), "unreachable"),
        (Resource(f"{url}/x", "0-3"), "range ignored"),
        (Resource(f"{url}/login"), "is a web page"),
    ):
        with pytest.raises(PlaybackError, match=f"segment {reason}"):
            await requester.send(Request(resource, "segment", due=counters.start + 6.5))
        assert counters.failures[Failure(6, 7, f"segment {reason}")] == 1
    assert (
        await requester.send(Request(Resource(f"{url}/missing"), "segment", expected=(404,)))
    ).status == 404
    assert counters.latencies["segment"].count == 1


async def test_requests_above_the_maximum_rate_wait(url, requester):
    requester.limit, begin = RateLimit(3, requester.counters), time.monotonic()
    for _ in range(4):
        await requester.send(Request(Resource(f"{url}/x"), "segment"))
    assert time.monotonic() - begin >= 0.99
    assert (requester.counters.counts["requests"], requester.counters.counts["held_back"]) == (4, 1)
    assert requester.counters.latencies["segment"].percentile_ms(100) < 500


@pytest.mark.parametrize(
    ("name", "value", "result"),
    [
        ("Cache-Status", '"a"; fwd=uri-miss; stored, "b"; hit; ttl=3', "hit"),
        ("Cache-Status", '"a"; hit, "b"; fwd=uri-miss', "miss"),
        ("Cache-Status", '"a"; fwd=uri-miss; collapsed', "miss"),
        ("Cache-Status", '"white-1"; fwd=stale; fwd-status=304', "origin"),
        ("X-Cache", "Hit from cloudfront", "hit"),
        ("X-Cache", "HIT, MISS", "miss"),
        ("X-Cache", "TCP_MISS from a1", "origin"),
        ("CF-Cache-Status", "DYNAMIC", "origin"),
        ("X-Cache-Status", "UPDATING", "hit"),
        ("Age", "3", ""),
    ],
)
def test_headers_of_other_cdns_tell_hits(name, value, result):
    assert cache_result({name: value}) == result
