"""A segment has one URI in all reloads of its playlist. RFC 8216 §6.3.4 tells players to stop otherwise."""

import re
from collections import defaultdict
from itertools import product
from urllib.parse import urljoin

import pytest
from aiohttp import web

from edge.config import TOKEN_FIELD
from leaks.deployment import HOST


@pytest.mark.nightly(but="prefix-0")
async def test_uri_of_a_segment_never_changes(deploy, origin, rng):
    async def serve(request):
        if request.path.endswith("main.m3u8"):
            return web.Response(text="#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n")
        first, base = origin.counts[request.path], "/paid/absolute/" * ("absolute" in request.path)
        segments = "".join(f"#EXTINF:2,\n{base}{number}.ts\n" for number in range(first, first + 6))
        text = f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{first}\n{segments}"
        return web.Response(text=text, headers={"Cache-Control": rng.choice(["no-cache", "max-age=1"])})

    origin.otherwise = serve
    site = await deploy()
    tokens = [site.token("/paid/")]
    if not site.login:
        tokens.append(site.token("/paid/", 200, cdnistt=1, cdniets=600))  # its renewal is due
    for token, folder, name in product(tokens, ("relative", "absolute"), ("main", "v")):
        target = site.signed(f"/paid/{folder}/{name}.m3u8", token)
        if name == "main":
            lines = (await site.get(target)).body.decode().split()
            target = urljoin(target, next(one for one in lines if "v.m3u8" in one))
        host, target = None if "://" in target else HOST, re.sub("^http://[^/]+", "", target)
        uris, cookie = defaultdict(set), ""
        for _ in range(8):  # at any node, as behind a load balancer
            fields = {
                "Cookie": rng.choice([cookie, cookie, ""]),
                "Origin": rng.choice(["", "", "https://a.test"]),
            }
            answer = await site.get(target, "", host, **fields)
            cookie = answer.headers.get("Set-Cookie", cookie).partition(";")[0]
            assert answer.status == 200
            for found in re.finditer(r"(?m)^(?:\S*/)?(\d+)\.ts.*", answer.body.decode()):
                uris[found[1]].add(found[0])
                # A token that is renewed a second later would be another one.
                assert found[0].partition(f"{TOKEN_FIELD}=")[2] in target + site.in_uris(token)
        assert {len(one) for one in uris.values()} == {1}, (folder, name)
