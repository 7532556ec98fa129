"""What a node sends to a bucket, and what viewers get. The bucket is a mock; conformance/test_s3.py has a real one."""

import asyncio

import pytest

from cache.fake_origin import PretendOrigin
from edge.cache.upstream.bucket import Bucket, BucketKeys
from edge.config.origins import OriginServer
from edge.config.s3_keys import S3Keys
from edge.model import ConfigError
from http_client import Viewer, fetch
from wait import until

KEYS = "AWS_ACCESS_KEY_ID={}\nAWS_SECRET_ACCESS_KEY=hunter2\nAWS_SESSION_TOKEN=for-an-hour\n"
SERVICES = """
[[services]]
name = "live"
hosts = ["live.example.com"]
origin_path = "/out"
redirects = "follow"
forward_headers = ["Authorization", "X-Amz-Request-Payer", "X-Http-Method-Override", "Origin"]
"""
OBJECT = "/media/7.m4s"


def error(code):
    return f"<Error><Code>{code}</Code><AWSAccessKeyId>AKIDFIRST</AWSAccessKeyId></Error>".encode()


@pytest.fixture
async def other():
    """A server that is no bucket."""
    made = PretendOrigin()
    await made.start()
    made.serve("/7.m4s", b"of the other")
    yield made
    await made.stop()


@pytest.fixture
def start(running, origin, http, tmp_path):
    """Starts a node whose first origin is the bucket `media`; returns it and a viewer."""
    (tmp_path / "keys").write_text(KEYS.format("AKIDFIRST"))
    (tmp_path / "services.toml").write_text(SERVICES)
    origin.serve(OBJECT, b"media", {"Cache-Control": "max-age=1", "X-Amz-Version-Id": "3", "ETag": '"1"'})

    async def start(*more, **settings):
        node = await running.start(
            "pune",
            cache__origins=",".join((f"{origin.url};bucket=media", *more)),
            cache__s3_keys_file=str(tmp_path / "keys"),
            cache__services_file=str(tmp_path / "services.toml"),
            **settings,
        )
        return node, Viewer(http, node.member.public)

    return start


@pytest.mark.parametrize(
    ("url", "path", "region"),
    [
        ("https://media.s3.ap-south-1.amazonaws.com", "/a%20b", "ap-south-1"),
        ("https://media.s3-us-gov-west-1.amazonaws.com", "/a%20b", "us-gov-west-1"),
        ("https://s3.dualstack.eu-west-2.amazonaws.com", "/media/a%20b", "eu-west-2"),
        ("https://s3.us-west-004.backblazeb2.com:443", "/media/a%20b", "us-west-004"),
        ("http://media.example.com:9000", "/media/a%20b", "of-the-keys"),
    ],
)
def test_host_name_tells_the_region_and_whether_the_path_names_the_bucket(url, path, region):
    keys = BucketKeys(S3Keys("id", "secret", region="of-the-keys"))
    sent, fields = Bucket(OriginServer(url, bucket="media"), "", keys).request("a b", {})
    assert (sent.raw_path, fields["Host"]) == (path, url.partition("//")[2].removesuffix(":443"))
    assert f"/{region}/s3/aws4_request" in fields["Authorization"]


async def test_bucket_gets_no_query_and_no_credentials_of_the_viewer(start, origin):
    _, viewer = await start()
    fields = {
        "Authorization": "Bearer v",
        "X_Amz_Request_Payer": "requester",
        "X_Http_Method_Override": "PUT",
    }
    await viewer.get(
        "/@live/a+b.m4s?acl&versionId=1&response-content-type=a", Origin="https://a.example", **fields
    )
    [seen] = origin.seen
    assert seen.raw_path == "/media/out/a%2Bb.m4s"
    assert seen.headers["Authorization"].startswith("AWS4-HMAC-SHA256 Credential=AKIDFIRST/")
    assert (seen.headers["X-Amz-Security-Token"], seen.headers["Origin"]) == (
        "for-an-hour",
        "https://a.example",
    )
    assert not {"X-Amz-Request-Payer", "X-Http-Method-Override"} & set(seen.headers)


async def test_path_that_names_no_object_is_not_signed(start, origin):
    _, viewer = await start()
    for path in (
        "/",
        "/?list-type=2",
        "/live/",
        "//a",
        "/a//b",
        "/a%2fb",
        "/%FF",
        "/" + 1025 * "a",
        "/@live/",
    ):
        assert (await viewer.get(path)).status == 404, path
    for path in ("/@live", "/@live/../7.m4s", "/@live/%2e%2e%2f7.m4s"):
        assert (await viewer.get(path)).status in (400, 404), path
    assert not origin.seen


@pytest.mark.parametrize(("status", "code"), [(403, "AccessDenied"), (404, "NoSuchKey")])
async def test_missing_object_is_asked_for_again_soon(start, origin, status, code):
    _, viewer = await start()
    origin.serve(OBJECT, error(code), {"X-Amz-Request-Id": "1", "Content-Type": "application/xml"}, status)
    missing = await viewer.get("/7.m4s")
    assert (missing.status, missing.body) in ((403, b"Forbidden\n"), (404, b"Not Found\n"))
    assert "X-Amz-Request-Id" not in missing.headers
    origin.serve(OBJECT, b"media")
    await asyncio.sleep(0.5)
    assert (await viewer.get("/7.m4s")).body == b"media"


async def test_stale_objects_are_served_while_the_keys_are_refused(start, origin, caplog):
    _, viewer = await start()
    assert "X-Amz-Version-Id" not in (await viewer.get("/7.m4s")).headers
    for path in (OBJECT, "/media/8.m4s"):
        origin.serve(path, error("ExpiredToken"), status=400)
    await asyncio.sleep(2)
    assert (await viewer.get("/7.m4s")).body == b"media"
    new = await viewer.get("/8.m4s")
    assert (new.status, new.body) == (502, b"the origin did not answer (bucket_refused)\n")
    assert caplog.text.count("refuses requests (ExpiredToken): renew the keys") == 1


async def test_next_origin_is_asked_without_the_signature(start, origin, other):
    _, viewer = await start(f"{other.url};priority=2")
    origin.serve(OBJECT, error("InvalidAccessKeyId"), status=403)
    assert (await viewer.get("/7.m4s")).body == b"of the other"
    assert not [name for name in other.seen[0].headers if name.startswith(("Authorization", "X-Amz"))]


async def test_redirect_is_neither_followed_nor_passed_on(start, origin, other):
    _, viewer = await start()
    origin.serve("/media/out/7.m4s", error("TemporaryRedirect"), {"Location": f"{other.url}/7.m4s"}, 307)
    assert (await viewer.get("/@live/7.m4s")).status == 502
    assert not other.seen


@pytest.mark.parametrize(("service", "scope"), [("", ""), ("live", "/@live")])
async def test_orders_neither_give_nor_take_the_keys(start, origin, other, http, service, scope):
    node, viewer = await start()

    async def order(**fields):
        answer = await fetch(
            http, f"{node.member.admin}/v1/origins", "POST", json=fields | {"service": service}
        )
        await asyncio.sleep(0.1)
        return answer.status

    assert await order(add=f"{other.url};bucket=media") >= 400
    assert await order(add=origin.url, priority=2) < 300
    await viewer.get(f"{scope}/1.m4s")
    assert "Authorization" in origin.seen[0].headers
    assert await order(add=other.url) < 300
    await viewer.get(f"{scope}/2.m4s")
    assert not [name for name in other.seen[0].headers if name.startswith(("Authorization", "X-Amz"))]


async def test_new_keys_are_used_and_wrong_ones_are_not(start, origin, http, tmp_path, caplog):
    caplog.set_level("DEBUG", "edge")
    node, viewer = await start()
    (tmp_path / "keys").write_text(KEYS.format("AKIDSECOND"))
    await until(lambda: node.services.key_files.reloads)
    (tmp_path / "keys").write_text("AWS_ACCESS_KEY_ID=AKIDTHIRD\nhunter2\n")
    await until(lambda: node.services.key_files.failures)
    for path in ("/7.m4s", "/@live/7.m4s"):
        await viewer.get(path)
        assert "Credential=AKIDSECOND/" in origin.seen[-1].headers["Authorization"]
    assert f"{tmp_path}/keys:2: is not a key" in caplog.text
    pages = [
        await fetch(http, node.member.admin + path) for path in ("/v1/services", "/v1/origins", "/metrics")
    ]
    shown = caplog.text + "".join(page.body.decode() for page in pages)
    assert not [secret for secret in ("AKID", "hunter2", "for-an-hour") if secret in shown]


async def test_node_does_not_start_without_keys(running, origin, monkeypatch):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID", raising=False)
    with pytest.raises(ConfigError, match="AWS_ACCESS_KEY_ID is missing"):
        await running.start("pune", cache__origins=f"{origin.url};bucket=media")


async def test_health_check_passes_while_the_keys_are_accepted(start, origin):
    node, _ = await start(origin__check_path="/", origin__check_s="1")
    pool = node.cache.origins.pools[""]
    await until(lambda: pool.states[0].checks > 3)
    assert pool.is_up(pool.states[0])
    assert {(one.raw_path, "Authorization" in one.headers) for one in origin.seen} == {
        ("/media/healthz", True)
    }
    origin.serve("/media/healthz", error("SignatureDoesNotMatch"), status=403)
    await until(lambda: not pool.is_up(pool.states[0]), 10)
