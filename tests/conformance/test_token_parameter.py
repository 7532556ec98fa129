"""A token may be a parameter of the path (RFC 9246 §2)."""

from dataclasses import replace
from urllib.parse import urljoin

import pytest

from cluster import reserve_address
from conformance.conftest import BACKENDS
from conformance.paid import MAIN, get, paid_settings
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from public.signing.signer import Signer


@pytest.mark.parametrize("backend", BACKENDS)
async def test_token_in_the_path_is_redirected_to_the_query(backend, origin, running, http, tmp_path):
    signer = Signer(tmp_path)
    settings = paid_settings(tmp_path, origin, signer)
    field, proxy = f"{TOKEN_FIELD}={signer.token()}", f"http://{reserve_address()}/cdn"
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"], [proxy], **settings) as (node,):
        direct = replace(node, url=f"http://{node.node.config.public.bind}")  # as the proxy asks it

        async def redirected(path):
            answer = await get(direct, path)
            assert (answer.status, answer.headers["Access-Control-Allow-Origin"]) == (307, "*"), path
            return urljoin(proxy + path, answer.headers["Location"]).removeprefix(proxy)

        for path, expected in {
            f"{MAIN};{field}": f"{MAIN}?{field}",
            f"/live;{field}/main.m3u8?a=%20&b": f"{MAIN}?a=%20&b&{field}",
            f"/live/;{field}/main.m3u8": f"{MAIN}?{field}",
            f"/;{field}{MAIN}": f"{MAIN}?{field}",
            f"/live/a%3Fb;v=1;{field};w=2/7.m4s": f"/live/a%3Fb;v=1;w=2/7.m4s?{field}",
            f"/v1/route/live;{field}/main.m3u8": f"/v1/route{MAIN}?{field}",
        }.items():
            assert await redirected(path) == expected
        for path in (f"/;{field}//other.test/", f"/\\other.test;{field}", f"/;{field}", f"{MAIN};{field}!"):
            assert (await get(direct, path)).status == 400, path
        assert not origin.seen

        segment = "/live;{}/v240/7.m4s"
        for valid in (segment.format(field), f"{segment.format(field)}?{field}"):
            assert (await get(direct, await redirected(valid))).body == b"media"
        expired = segment.format(f"{TOKEN_FIELD}={signer.token(exp=1)}")
        assert (await get(direct, await redirected(expired))).status == 403
        assert [one.raw_path for one in origin.seen] == ["/live/v240/7.m4s"]
