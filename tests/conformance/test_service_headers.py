"""What a service sets for itself: sites for CORS, header fields, and cookies to ignore."""

from functools import partial

import pytest
from aiohttp import web

from conformance.conftest import BACKENDS
from conformance.paid import stored, write_services
from conformance.zone import started_zone
from edge.config.services import parse_services
from edge.model import ConfigError
from needs import needs
from nginx.site import Site
from wait import until

SITE = "https://www.example.com"
LIVE = f"""
[[services]]
name = "live"
paths = ["/live/"]
cors_sites = ["{SITE}", "https://*.tv.example.com:8443"]
response_headers = ["Timing-Allow-Origin: *", "x-powered-by:", "X-Channel: $one; \\"two\\""]
ignore_cookies = ["AWSALB*", "route"]
"""
SEGMENT, PLAYLIST, MAIN = "/live/7.m4s", "/live/index.m3u8", "/live/main.m3u8"
BODIES = {
    PLAYLIST: "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n#EXT-X-ENDLIST\n",
    MAIN: "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nindex.m3u8\n",
}


async def respond(request):
    headers = [
        ("Cache-Control", "max-age=600"),
        ("X-Powered-By", "packager"),
        ("X-CHANNEL", "origin"),
        ("ETag", '"1"'),
    ]
    headers += [("Set-Cookie", f"{name}=1; Path=/") for name in request.query.getall("cookie", ())]
    headers += [("Cache-Control", 'no-cache="set-cookie"')] * ("cookie" in request.query)
    return web.Response(text=BODIES.get(request.path, "media"), headers=headers)


@pytest.fixture(params=BACKENDS)
async def subject(request, origin, running, http, tmp_path, monkeypatch):
    origin.otherwise = respond
    monkeypatch.setattr("edge.node.services.CHECK_EVERY_S", 0.05)
    settings = {"cache__origin": origin.url, "cache__services_file": write_services(tmp_path, LIVE)}
    async with started_zone(request.param, running, http, tmp_path, ["127.0.0.1"], **settings) as [subject]:
        yield subject


def allowed(answer):
    return [answer.headers.getall(f"Access-Control-Allow-{name}", []) for name in ("Origin", "Credentials")]


async def test_only_listed_sites_may_read_objects(subject):
    await until(partial(stored, subject, SEGMENT, Origin=SITE))
    may_read = {
        (SITE, ""): True,
        ("https://a.b.tv.example.com:8443", ""): True,
        ("null", f"{SITE}/watch?v=1"): True,
        ("null", f"{SITE}.evil.test/"): False,
        ("null", ""): False,
        ("https://evil.test", f"{SITE}/"): False,
        (f"{SITE}.evil.test", ""): False,
        ("https://wwwxexample.com", ""): False,
        ("http://www.example.com", ""): False,
        ("https://tv.example.com:8443", ""): False,
        ("", ""): False,
    }
    requests = [(path, {}) for path in (SEGMENT, PLAYLIST, MAIN, f"/v1/route{MAIN}")]
    requests += [
        (SEGMENT, fields) for fields in ({"Range": "bytes=0-1"}, {"If_None_Match": '"1"'}, {"Edge_Peer": "x"})
    ]
    for path, fields in requests:
        for (site, referer), is_listed in may_read.items():
            answer = await subject.get(path, Origin=site, Referer=referer, **fields)
            assert answer.status in (200, 206, 304)
            assert allowed(answer) == ([[site], ["true"]] if is_listed else [[], []]), (path, fields, site)
            assert "Origin" in ", ".join(answer.headers.getall("Vary"))
    assert allowed(await subject.get(SEGMENT, "OPTIONS", Origin=SITE)) == [[SITE], ["true"]]
    for _ in range(2):
        assert allowed(await subject.get("/other/7.m4s", Origin="https://evil.test")) == [["*"], []]


async def test_headers_replace_those_of_the_origin_and_change_for_stored_objects(subject, tmp_path, origin):
    async def own(path):
        headers = (await subject.get(path)).headers
        return [headers.getall(name, []) for name in ("Timing-Allow-Origin", "X-Powered-By", "X-Channel")]

    await until(partial(stored, subject, SEGMENT))
    for path in (SEGMENT, PLAYLIST, MAIN):
        assert await own(path) == [["*"], [], ['$one; "two"']]
    assert await own("/other/7.m4s") == [[], ["packager"], ["origin"]]
    write_services(tmp_path, LIVE.replace("response_headers", "# response_headers"))

    async def is_as_at_the_origin():
        return await own(SEGMENT) == [[], ["packager"], ["origin"]]

    await until(is_as_at_the_origin)


async def test_cookies_of_a_load_balancer_are_dropped_and_others_keep_a_response_personal(subject):
    path = f"{SEGMENT}?cookie=AWSALB&cookie=AWSALBCORS&cookie=route"
    assert "Set-Cookie" not in (await subject.get(path)).headers
    await until(partial(stored, subject, path))
    for path, cookie in (
        (f"{SEGMENT}?cookie=AWSALB&cookie=router", "router"),
        ("/other/7.m4s?cookie=route", "route"),
    ):
        for _ in range(2):
            answer = await subject.get(path)
            assert answer.headers.getall("Set-Cookie") == [f"{cookie}=1; Path=/"]
            assert "fwd=" in answer.cache


@pytest.mark.integration
@needs("nginx")
async def test_nginx_forgets_headers_that_changed_while_the_node_was_down(origin, running, http, tmp_path):
    origin.otherwise = respond
    site = Site(tmp_path / "shared", origin.url, http, cache__services_file=write_services(tmp_path, LIVE))

    async def is_hit_with(value):
        answer = await site.get(SEGMENT)
        return (answer.cache, answer.headers.get("Timing-Allow-Origin")) == ("hit", value)

    await site.start_nginx(by_script=True, LOOK_EVERY_S="0.1")
    try:
        for value in ("*", SITE):
            write_services(tmp_path, LIVE.replace("Origin: *", f"Origin: {value}"))
            await site.start_node(running)
            await until(partial(is_hit_with, value))
            await running.stop("pune")
    finally:
        await site.stop_nginx()


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('cors_sites = ["https://a.example.com/"]', "is not a site"),
        ('cors_sites = ["*"]', "is not a site"),
        ('cors_sites = ["https://a.example.com:443"]', "use https://a.example.com, as browsers do"),
        ('response_headers = ["X-A: 1\\r\\nX-B: 2"]', "is not a header field"),
        ('response_headers = ["Cache-Control: public"]', "Cache-Control is set by the cache itself"),
        ('response_headers = ["X-Accel-Redirect: /a"]', "is set by the cache itself"),
        ('response_headers = ["Access-Control-Allow-Origin: *"]', "use cors_sites"),
        ('response_headers = ["X-A: 1", "x-a: 2"]', "x-a is given twice"),
        ('ignore_cookies = ["a=b"]', "is not a name of a cookie"),
    ],
)
def test_mistake_is_reported_with_its_line(line, message):
    with pytest.raises(ConfigError, match=rf"^file:3: services\[0\]\.{line.split()[0]}: ") as error:
        parse_services(f'[[services]]\nname = "live"\n{line}\n', "file")
    assert message in str(error.value)
