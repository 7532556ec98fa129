"""CORS for pages that send credentials, which browsers do not allow with `*`."""

import pytest
from aiohttp import web

from conformance.conftest import BACKENDS
from conformance.zone import started_zone

SITE = "https://www.tv.example"
FIELDS = ("Access-Control-Allow-Origin", "Access-Control-Allow-Credentials")
ALLOWED, ANY_SITE = [SITE, "true"], ["*", None]


@pytest.fixture
def settings(origin, tmp_path):
    async def key(request):
        allowed = dict(zip(FIELDS, ALLOWED, strict=True))
        fields = {"Cache-Control": "public, max-age=60", "ETag": '"1"', **allowed}
        return web.Response(body=b"key", headers=fields)

    origin.otherwise = key
    (tmp_path / "services.toml").write_text(
        '[[services]]\nname = "live"\npaths = ["/live/"]\nforward_headers = ["origin", "Cookie"]\n'
    )
    return {"cache__services_file": str(tmp_path / "services.toml")}


async def cors(subject, path, method="GET", **fields):
    answer = await subject.get(path, method, **fields)
    return [answer.headers.get(name) for name in FIELDS]


async def test_only_the_site_that_the_origin_names_may_use_credentials(subject, origin):
    for _ in range(2):
        assert await cors(subject, "/live/1.key", Origin=SITE, Cookie="id=1") == ALLOWED
        assert await cors(subject, "/live/1.key", Origin="https://other.example", Cookie="id=1") == ALLOWED
        assert await cors(subject, "/live/1.key") == ALLOWED
    assert await cors(subject, "/live/1.key", Origin=SITE, If_None_Match='"1"') == ALLOWED
    assert origin.counts["/live/1.key"] == 3
    assert await cors(subject, "/other/1.key", Origin=SITE) == ALLOWED


@pytest.mark.parametrize("backend", BACKENDS)
async def test_preflights_allow_credentials_if_the_origin_learns_the_site(
    backend, origin, running, http, tmp_path, settings, monkeypatch
):
    monkeypatch.setenv("LOOK_EVERY_S", "0.1")  # of nginx.sh
    async with started_zone(
        backend, running, http, tmp_path, ["localhost"], cache__origin=origin.url, **settings
    ) as [subject]:
        assert await cors(subject, "/live/1.key", "OPTIONS", Origin=SITE) == ALLOWED
        assert await cors(subject, "/live/1.key", "OPTIONS") == ANY_SITE
        assert await cors(subject, "/other/1.key", "OPTIONS", Origin=SITE) == ANY_SITE


@pytest.mark.parametrize("allowed", ["*", SITE, None])
async def test_a_304_without_cors_headers_keeps_the_policy(subject, origin, allowed):
    async def key(request):
        fields = {"Cache-Control": "no-cache", "ETag": '"1"', "Vary": "Origin"}
        if "If-None-Match" in request.headers:
            return web.Response(status=304, headers=fields)
        return web.Response(body=b"key", headers=fields | ({FIELDS[0]: allowed} if allowed else {}))

    origin.otherwise = key
    for _ in range(3):
        assert await cors(subject, "/live/1.key", Origin=SITE) == [allowed, None]
