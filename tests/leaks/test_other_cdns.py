"""No address of a protected stream at a CDN that would serve it to anyone."""

import pytest
from aiohttp import web

from leaks.deployment import LAYOUTS
from programs import run_edge
from wait import until

CDN = "https://cdn.test"
HLS = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n"
MPD = """<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" minimumUpdatePeriod="PT2S"><Period><AdaptationSet>
<Representation id="v"><SegmentTemplate media="$Number$.m4s"/></Representation></AdaptationSet></Period></MPD>"""


async def serve(request):
    return web.Response(text=MPD if ".mpd" in request.path else HLS, headers={"Cache-Control": "max-age=60"})


@pytest.mark.nightly(but=["hosted-service-cat-token", "nginx-0-service-place"])
@pytest.mark.parametrize("guard", ["signing = true\n", 'deny = ["2.0.0.0/8"]\n'], ids=["token", "place"])
@pytest.mark.parametrize("layout", [name for name in LAYOUTS if name.startswith(("service", "hosted"))])
async def test_a_cdn_gets_protected_streams_only_if_it_checks_access(deploy, origin, rng, guard):
    origin.otherwise = serve
    site = await deploy(paid=guard, steering__enabled="true")
    token = site.token("/")

    async def change(*options):
        result = await run_edge(
            "cdns", "add", "spare", *options, f"--admin={site.nodes[0].node.member.admin}"
        )
        assert result.exit_code == 0, result.output
        return result.output

    async def leads_to_cdn(path, host="tv.example.com"):
        viewer = {"User_Agent": f"{rng.random()}", "X_Forwarded_For": "1.0.0.1"}
        answer = await site.get(site.entry(path), token, host, as_cookie=rng.random() < 0.5, **viewer)
        return CDN in answer.headers.get("Location", "") + answer.body.decode()

    for role in (["--role=overflow"], ["--role=failover"], ["--role=share", "--percent=100"]):
        assert "gets no viewers of streams that need a token" in await change(f"--url={CDN}", *role)
        await until(lambda: leads_to_cdn("/free/main.m3u8"), every_s=0.1)
        # A free playlist may list paid renditions below its folder.
        for path in ("/paid/a/main.m3u8", "/paid/a/main.mpd", "/main.m3u8"):
            for _ in range(4):
                assert not await leads_to_cdn(path), (role, path)
    assert "warning" not in await change("--checks-access")
    await until(lambda: leads_to_cdn("/paid/a/main.m3u8"), every_s=0.1)
