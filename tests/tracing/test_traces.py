import asyncio
import io
import json
import logging

import pytest

from cache.fake_origin import SEGMENT
from cache.tap import Tap
from edge.decide.origins.placement import ORIGIN, fill_sources
from edge.net.logs import JsonFormatter
from wait import until

SERVER, CLIENT = 2, 3
MEDIA = "GET /{path}"
TRACE, PARENT = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
TRACEPARENT = {"traceparent": f"00-{TRACE}-{PARENT}-01"}


def owned_by(node, folder):
    """A path for which this node is the owner: it fills from the origin, and other nodes fill from it."""
    paths = (f"{folder}/{number}.m4s" for number in range(1000))
    return next(path for path in paths if next(fill_sources(node.gossip.view(), path, ())) == ORIGIN)


async def get(http, node, path, **headers):
    async with http.get(node.member.public + path, headers=headers, allow_redirects=False) as answer:
        await answer.read()
        return answer.status


def chain(spans, last):
    """A span after all its ancestors."""
    ancestors = [last]
    while parent := [span for span in spans if span.span_id == ancestors[0].parent_id]:
        ancestors.insert(0, parent[0])
    return ancestors


async def test_request_through_two_nodes_is_one_trace(start, collector, origin, http):
    near, owner = await start("near"), await start("owner")
    path = owned_by(owner, "/live")
    origin.serve(path, b"media", {"Cache-Control": "max-age=60"})
    marked = f"/edge-token={'0' * 16}..{'0' * 16}.1.{'A' * 22}.a.hunter2.c{path}"
    assert await get(http, near, f"{marked}?token=hunter2", CMCD_Session="x", Cookie="who=me") == 200
    await until(lambda: len(collector.spans) == 8)

    assert len({span.trace_id for span in collector.spans}) == 1
    last = next(
        span
        for span in collector.spans
        if span.kind == CLIENT and span.attributes["edge.fill.source"] == "origin"
    )
    assert [(span.node, span.name) for span in chain(collector.spans, last)] == [
        ("near", MEDIA),
        ("near", "cache lookup"),
        ("near", "fill"),
        ("near", "GET"),
        ("owner", MEDIA),
        ("owner", "cache lookup"),
        ("owner", "fill"),
        ("owner", "GET"),
    ]
    root, lookup, _, peer_fill, peer_request, *_ = chain(collector.spans, last)
    assert root.parent_id == ""
    assert all(
        span.start_ns <= last.start_ns < last.end_ns <= span.end_ns
        for span in (root, lookup, peer_fill, peer_request)
    )
    # Sampled, with random ids.
    assert origin.seen[-1].headers["traceparent"] == f"00-{last.trace_id}-{last.span_id}-03"

    assert root.attributes == {
        "http.request.method": "GET",
        "http.route": "/{path}",
        "url.path": path,
        "url.scheme": "http",
        "network.protocol.version": "1.1",
        "http.response.status_code": 200,
        "edge.by_peer": False,
    }
    assert peer_request.attributes["edge.by_peer"] is True
    assert lookup.attributes["edge.cache.status"] == "miss"
    assert [
        (span.attributes["edge.fill.source"], span.attributes["edge.fill.hop"]) for span in (peer_fill, last)
    ] == [
        ("peer", 1),
        ("origin", 2),
    ]
    assert last.attributes["url.full"] == origin.url + path
    assert collector.resource["service.name"] == "edge"
    for secret in (b"hunter2", b"who=me", b"aiohttp/", b"CMCD"):
        assert not any(secret in raw for raw in collector.raw)
    assert not any("client.address" in span.attributes for span in collector.spans)


async def test_trace_of_a_viewer_is_continued_only_if_trusted(start, collector, origin, http):
    strict, trusting = await start("strict"), await start("trusting", tracing__trust_viewers="true")
    assert await get(http, strict, SEGMENT, **TRACEPARENT, **{"Edge-Peer": "trusting; 1; 00"}) == 200
    assert await get(http, trusting, SEGMENT, **TRACEPARENT) == 200
    await until(
        lambda: {span.node for span in collector.spans if span.name == MEDIA} == {"strict", "trusting"}, 8
    )
    by_viewers = [
        span for span in collector.spans if span.name == MEDIA and not span.attributes["edge.by_peer"]
    ]
    assert sorted((span.node, span.trace_id == TRACE, span.parent_id) for span in by_viewers) == [
        ("strict", False, ""),
        ("trusting", True, PARENT),
    ]


async def test_spans_of_hits_and_failures(start, collector, origin, http):
    pune = await start("pune")
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    origin.serve("/live/broken.m4s", b"", status=500)
    statuses = [await get(http, pune, path) for path in (SEGMENT, SEGMENT, "/live/broken.m4s")]
    assert statuses == [200, 200, 502]
    await until(lambda: len([span for span in collector.spans if span.name == MEDIA]) == 3)
    lookups = await collector.wait_for("cache lookup")
    assert [span.attributes["edge.cache.status"] for span in lookups] == ["miss", "hit", "miss"]
    *_, failure = await collector.wait_for(MEDIA)
    assert (failure.is_error, failure.attributes["error.type"]) == (True, "502")
    fills = await collector.wait_for("fill")
    assert [span.attributes.get("error.type") for span in fills] == [None, "status_500"]


async def test_fill_span_includes_the_body(start, collector, origin, http):
    pune, tap = await start("pune"), Tap(None, {"Cache-Control": "max-age=60"})
    origin.on("/live/long.m4s", tap)
    async with http.get(f"{pune.member.public}/live/long.m4s") as answer:
        [request] = await collector.wait_for("GET")
        await asyncio.sleep(0.3)
        tap.let(b"late")
        assert await answer.content.read(4) == b"late"
        tap.end()
        await answer.read()
    [fill] = await collector.wait_for("fill")
    assert fill.end_ns - request.end_ns > 3e8


async def test_route_span_has_the_decision(start, collector, http):
    pune = await start("pune")
    assert await get(http, pune, "/v1/route?path=/live/main.m3u8&zone=west") == 302
    request, route = await collector.wait_for("GET /v1/route", "route")
    assert (route.parent_id, request.kind) == (request.span_id, SERVER)
    assert route.attributes["edge.route.node"] == "pune"
    assert route.attributes["edge.route.zone"] == "west"
    assert route.attributes["edge.route.reason"]


async def test_purge_is_one_trace_over_all_nodes(start, collector, http):
    pune, delhi = await start("pune"), await start("delhi")
    for node in (pune, delhi):
        assert await get(http, node, SEGMENT) == 200
    async with http.post(pune.member.admin + "/v1/purge", json={"url": SEGMENT}) as answer:
        assert answer.status == 202
    await until(lambda: len([span for span in collector.spans if span.name == "purge"]) == 2)
    [root] = [span for span in collector.spans if span.name == "purge" and not span.parent_id]
    [child] = [span for span in collector.spans if span.name == "purge" and span.parent_id]
    assert (root.node, child.node) == ("pune", "delhi")
    assert (root.trace_id, root.span_id) == (child.trace_id, child.parent_id)
    assert root.start_ns <= child.end_ns
    for span in (root, child):
        assert span.attributes["edge.purge.value"] == SEGMENT
        assert span.attributes["edge.purge.asked_at"] == "pune"
        assert span.attributes["edge.purge.objects"] == 1


@pytest.fixture
def json_log():
    output = io.StringIO()
    handler = logging.StreamHandler(output)
    handler.setFormatter(JsonFormatter())
    root = logging.getLogger()
    level = root.level
    root.addHandler(handler)
    root.setLevel("DEBUG")
    yield output
    root.setLevel(level)
    root.removeHandler(handler)


async def test_log_records_of_a_request_have_its_trace_id(json_log, start, collector, http):
    pune = await start("pune", log__format="json")
    assert await get(http, pune, SEGMENT) == 200
    [request] = await collector.wait_for(MEDIA)
    records = [json.loads(line) for line in json_log.getvalue().splitlines()]
    [line] = [span for span in records if span["message"] == f"GET {SEGMENT}: 200"]
    assert (line["trace_id"], line["span_id"]) == (request.trace_id, request.span_id)
    assert not any("trace_id" in span for span in records if "serves:" in span["message"])
