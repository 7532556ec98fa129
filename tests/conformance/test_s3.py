"""A private bucket of a real SeaweedFS as the origin."""

import random
from urllib.parse import quote

import pytest

from conformance.conftest import BACKENDS, started
from http_client import Viewer, fetch
from needs import needs
from nginx.site import Site, reported
from seaweedfs import KEY_ID, SECRET, run_s3
from wait import until

pytestmark = [pytest.mark.integration, needs("weed"), pytest.mark.xdist_group("seaweedfs")]

ODD_NAMES = ("a b", "a+b", "a%20b", "a%2Fb", "%2e%2e", "मैच", "a=b&c;d,e:f@g$h", "(a)*'!~[b]", "a?b#c")
FILM = random.Random(1).randbytes(9 << 20)
OBJECTS = {
    "media/out/7.m4s": b"media",
    "media/out/film.mp4": FILM,
    "media/secret.txt": b"outside the folder",
    "other/secret.txt": b"outside the bucket",
    **{f"media/out/{name}.ts": name.encode() for name in ODD_NAMES},
}
SERVICES = '[[services]]\nname = "live"\norigins = ["{}"]\norigin_path = "/out"\ns3_keys_file = "{}"\n'


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """The URL of a server with `OBJECTS`."""
    with run_s3(tmp_path_factory.mktemp("s3"), OBJECTS) as url:
        yield url


@pytest.mark.parametrize("backend", BACKENDS)
async def test_viewers_get_the_objects_of_the_folder_and_nothing_else(s3, backend, running, http, tmp_path):
    assert (await fetch(http, f"{s3}/media/out/7.m4s")).status == 403
    (tmp_path / "keys").write_text(f"AWS_ACCESS_KEY_ID={KEY_ID}\nAWS_SECRET_ACCESS_KEY={SECRET}\n")
    (tmp_path / "services.toml").write_text(SERVICES.format(f"{s3};bucket=media", tmp_path / "keys"))
    settings = {"cache__services_file": str(tmp_path / "services.toml")}
    site = Site(tmp_path / "shared", "http://127.0.0.1:1", http, **settings)
    async with started(backend, site, running, http, by_script=True, **settings) as subject:
        await until(subject.has_services)
        for query in ("", "?acl", "?tagging", "?versionId=1", "?response-content-type=text/html"):
            answer = await subject.get(f"/7.m4s{query}")
            assert (answer.status, answer.body, answer.headers["Content-Type"]) == (
                200,
                b"media",
                "video/mp4",
            )
            assert not [name for name in answer.headers if "amz" in name.lower() or "seaweed" in name.lower()]
        for name in ODD_NAMES:
            assert (await subject.get(f"/{quote(name, safe='+=&;,:@$()*!')}.ts")).body == name.encode()
        for path in ("/8.m4s", "/", "/?list-type=2"):
            answer = await subject.get(path)
            assert (answer.status, answer.body) == (404, b"Not Found\n"), path
        for path in ("/%252e%252e/secret.txt", "/%252e%252e%252fsecret.txt"):
            answer = await subject.get(path)
            assert (answer.status, answer.body) == (400, b"the path must not have dot segments\n"), path
        part = await subject.get("/film.mp4", Range="bytes=5000000-5000099")
        assert (part.status, part.body) == (206, FILM[5_000_000:5_000_100])
        assert (await reported(subject.node)).cache.counters.filled_bytes < len(FILM) / 2
        assert (await subject.get("/film.mp4")).body == FILM


async def test_keys_from_the_environment_revalidate_and_pass_checks(s3, running, http, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    monkeypatch.delenv("AWS_SESSION_TOKEN", raising=False)
    node = await running.start("pune", cache__origins=f"{s3};bucket=media", origin__check_path="/healthz")
    viewer, [state] = Viewer(http, node.member.public), node.cache.origins.pools[""].states
    assert (await viewer.get("/out/7.m4s")).body == b"media"
    await node.events.create_purge({"url": "/out/7.m4s", "soft": True})
    await until(lambda: node.cache.counters.purges)
    assert "fwd-status=304" in (await viewer.get("/out/7.m4s")).cache
    assert (await viewer.get("/out")).body == b""  # SeaweedFS takes a folder for an empty object
    for path in ("/out/", "/other/secret.txt"):
        assert (await viewer.get(path)).status == 404, path
    await until(lambda: state.checks)
    assert not state.checks_failed


@pytest.mark.parametrize(
    ("key_id", "secret", "bucket", "code"),
    [
        (KEY_ID, "wrong", "media", "SignatureDoesNotMatch"),
        ("AKIDUNKNOWN", SECRET, "media", "InvalidAccessKeyId"),
        (KEY_ID, SECRET, "unknown", "NoSuchBucket"),
    ],
)
async def test_only_the_log_says_why_the_bucket_refuses(
    s3, running, http, tmp_path, caplog, *, key_id, secret, bucket, code
):
    (tmp_path / "keys").write_text(f"AWS_ACCESS_KEY_ID={key_id}\nAWS_SECRET_ACCESS_KEY={secret}\n")
    node = await running.start(
        "pune", cache__origins=f"{s3};bucket={bucket}", cache__s3_keys_file=str(tmp_path / "keys")
    )
    answer = await fetch(http, f"{node.member.public}/out/7.m4s")
    assert (answer.status, answer.body) == (502, b"the origin did not answer (bucket_refused)\n")
    assert f"bucket {bucket} at {s3} refuses requests ({code})" in caplog.text
