import orjson
import pytest

from admin.site import PAGE, Site
from edge.admin import app as admin

TOKEN = "a long random word"


@pytest.fixture
async def site(request):
    site = Site(getattr(request, "param", ""))
    async with site.server, site.client:
        yield site


with_token = pytest.mark.parametrize("site", [TOKEN], indirect=True)


async def test_health_and_readiness(site):
    assert (await site.get("/readyz"))[:2] == (200, "ready\n")
    site.not_ready = "draining"
    assert (await site.get("/readyz"))[:2] == (503, "draining\n")
    assert (await site.get("/healthz"))[:2] == (200, "ok\n")


async def test_members_view_and_metrics(site):
    members = orjson.loads((await site.get("/v1/members"))[1])
    assert members == {"self": "pune", "cluster": "demo", "members": [{"name": "pune"}]}
    assert orjson.loads((await site.get("/v1/view"))[1]) == site.view
    status, text, headers = await site.get("/metrics")
    assert (status, text) == (200, "edge_members 1\n")
    assert headers["Content-Type"].startswith("text/plain; version=0.0.4")


@with_token
async def test_v1_requires_the_token(site):
    for header in ("", "Bearer ", "Bearer wrong", TOKEN[:-1]):
        status, text, headers = await site.get("/v1/view", Authorization=header)
        assert (status, headers["WWW-Authenticate"]) == (401, "Bearer")
        assert TOKEN not in text
    assert (await site.get("/v1/view", Authorization=f"Bearer {TOKEN}", Host="edge.example"))[0] == 200


async def test_without_a_token_only_ip_addresses_and_localhost_are_allowed(site):
    """Prevents DNS rebinding: a page at evil.example whose name now resolves to 127.0.0.1."""
    for path in ("/v1/view", "/v1/purge"):
        status, text, _ = await site.get(path, Host="evil.example")
        assert (status, text[:22]) == (403, "host evil.example is n")
    for host in ("localhost:7701", "127.0.0.1", "[::1]:7701"):
        assert (await site.get("/v1/view", Host=host))[0] == 200


async def test_page_and_files_have_security_headers(site):
    status, text, headers = await site.get("/")
    assert status == 200
    assert "<title>edge" in text
    assert "default-src 'self'" in headers["Content-Security-Policy"]
    assert headers["X-Content-Type-Options"] == "nosniff"
    assert headers["Server"] == "edge"
    assert (await site.get("/page/page.js"))[0] == 200
    assert (await site.get("/page/%2e%2e/admin.py"))[0] == 404


async def test_stream_sends_each_new_view_and_ends_with_the_node(site, monkeypatch):
    monkeypatch.setattr(admin, "STREAM_EVERY_S", 0.01)
    async with site.client.get(site.server.make_url("/v1/stream")) as response:
        assert response.headers["Content-Type"] == "text/event-stream"
        lines = [await response.content.readline() for _ in range(3)]
        assert lines[0] == b"event: view\n"
        assert orjson.loads(lines[1].removeprefix(b"data: "))["version"] == 1
        site.view = site.view | {"version": 2}
        while b'"version":2' not in await response.content.readline():
            pass
        site.api.close()
        await response.content.read()


async def test_number_of_streams_is_limited(site, monkeypatch):
    monkeypatch.setattr(admin, "STREAMS_MAX", 1)
    async with site.client.get(site.server.make_url("/v1/stream")) as first:
        await first.content.readline()
        status, _, headers = await site.get("/v1/stream")
        assert (status, headers["Retry-After"]) == (503, "5")
        site.api.close()


@pytest.mark.parametrize(("accepted", "sent"), [("gzip", "gzip"), ("identity", None)])
async def test_stream_is_compressed_if_the_client_accepts_it(site, accepted, sent):
    headers = {"Accept-Encoding": accepted}
    async with site.client.get(site.server.make_url("/v1/stream"), headers=headers) as response:
        assert response.headers.get("Content-Encoding") == sent
        assert await response.content.readline() == b"event: view\n"


async def test_created_events_are_described_and_listed(site):
    status, event = await site.post("/v1/purge", {"prefix": "/live/v240/", "soft": True, "ttl_s": 60})
    assert status == 202
    assert (event["kind"], event["key"], event["body"]) == ("purge", "prefix:/live/v240/", "soft")
    assert (event["reached"], event["members"], event["ttl_s"]) == (["1"], 1, 60)
    assert (await site.post("/v1/events", {"key": "toss", "body": "heads"}))[0] == 202
    events = orjson.loads((await site.get("/v1/events"))[1])
    assert [one["key"] for one in events["events"]] == ["prefix:/live/v240/", "toss"]
    assert [one["text"] for one in events["seen"]] == ["delhi joined"]


async def test_minority_refuses_requests_for_the_majority(site, monkeypatch):
    assert (await site.post("/v1/purge", {"url": "/a", "majority": True}))[0] == 202
    monkeypatch.setattr(site.events, "minority_reason", lambda: "this is the minority")
    assert await site.post("/v1/purge", {"url": "/a", "majority": True}) == (409, "this is the minority\n")
    assert (await site.post("/v1/purge", {"url": "/a", "majority": False}))[0] == 202


FIELDS = "the fields are"
SCHEDULED = {"name": "final", "at": 1, "expected_peak": 1}


@pytest.mark.parametrize(
    ("path", "body", "text"),
    [
        ("/v1/purge", b"{", "the body is not valid JSON: "),
        (
            "/v1/purge",
            [],
            f"Expected `object`, got `array`; {FIELDS} url, prefix, tag, urls, prefixes, tags, soft, ttl_s, majority",
        ),
        ("/v1/purge", {}, f"Exactly one of url, prefix, tag, urls, prefixes, tags is required; {FIELDS}"),
        (
            "/v1/purge",
            {"url": "/a", "tag": "b"},
            "Exactly one of url, prefix, tag, urls, prefixes, tags is required",
        ),
        ("/v1/purge", {"url": "/a", "sotf": True}, f"Object contains unknown field `sotf`; {FIELDS} url"),
        ("/v1/purge", {"url": "/a", "soft": "yes"}, "soft must be true or false (got 'yes')"),
        (
            "/v1/purge",
            {"url": "live"},
            "url must be an absolute path such as /live/v240/7.m4s, or a URL (got 'live')",
        ),
        ("/v1/purge", {"url": "/" + 9000 * "x"}, "url must be an absolute path"),
        ("/v1/purge", {"urls": []}, "urls must be a list of 1 to 1000 absolute paths (got [])"),
        (
            "/v1/purge",
            {"urls": ["/a", "b"]},
            "urls must be a list of 1 to 1000 absolute paths (got 'b' at index 1)",
        ),
        ("/v1/purge", {"tag": "a b"}, "tag must be 1 to 128 printable ASCII characters without spaces"),
        ("/v1/purge", {"url": "/a", "ttl_s": 0}, "ttl_s must be whole seconds from 1 to 604800 (got 0)"),
        ("/v1/events", {"body": "x"}, f"Object missing required field `key`; {FIELDS} key"),
        ("/v1/events", {"key": "x", "majority": "yes"}, "majority must be true"),
        ("/v1/monsoon", {"scope": 1, "level": 1}, "scope must be node, zone or cluster (got 1)"),
        ("/v1/monsoon", {"level": 5}, "level must be 0 to 4, or null to end the override (got 5)"),
        ("/v1/prewarm", {"path": 1}, "path must be an absolute path"),
        ("/v1/schedule", SCHEDULED | {"name": 1}, "name must be 1 to 63 letters"),
        (
            "/v1/schedule",
            SCHEDULED | {"paths": [1]},
            'paths must be a list of paths such as ["/live/main.m3u8"]',
        ),
        ("/v1/schedule", SCHEDULED | {"zones": {"a": 2}}, "zones must be each zone's share of the viewers"),
        ("/v1/schedule", SCHEDULED | {"at": 1e300}, "at: is too far ahead"),
        ("/v1/keys", {"use": "hunter2"}, "use must be a key id that `edge keys list` shows\n"),
        ("/v1/log", {"level": "loud"}, "level must be debug, info, warning, error, or null"),
        (
            "/v1/log",
            {"level": "debug", "for_s": True},
            "for_s must be whole seconds from 1 to 86400 (got True)",
        ),
        (
            "/v1/log",
            {"level": "debug", "logger": "edge.cach"},
            "logger: edge.cach does not exist; did you mean",
        ),
    ],
)
async def test_error_names_the_field_its_value_and_a_valid_one(site, path, body, text):
    status, error = await site.post(path, body)
    assert (status, error[: len(text)]) == (400, text)


async def test_other_content_types_are_refused(site):
    """A foreign page can send them without a preflight request."""
    assert (await site.post("/v1/purge", {"url": "/a"}, Content_Type="text/plain"))[0] == 415


async def test_full_event_log_is_a_temporary_error_and_does_not_stop_purges(site):
    for number in range(1024):
        site.events.create_user_event({"key": f"{number}"})
    assert (await site.post("/v1/events", {"key": "more"}))[0] == 503
    assert (await site.post("/v1/purge", {"url": "/more"}))[0] == 202


@with_token
async def test_only_pages_of_the_cluster_may_use_the_port(site):
    headers = {"Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "authorization"}
    for origin, status, allowed in ((PAGE, 204, PAGE), ("http://evil.example", 401, None)):
        url = site.server.make_url("/v1/purge")
        async with site.client.options(url, headers=headers | {"Origin": origin}) as response:
            assert response.status == status
            assert response.headers.get("Access-Control-Allow-Origin") == allowed
            assert ("Authorization" in response.headers.get("Access-Control-Allow-Headers", "")) == bool(
                allowed
            )
        _, _, response_headers = await site.get("/v1/view", Origin=origin, Authorization=f"Bearer {TOKEN}")
        assert response_headers.get("Access-Control-Allow-Origin") == allowed
