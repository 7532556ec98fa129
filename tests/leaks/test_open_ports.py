"""No path of a stream, and no token, at a port that needs no token; and no token in a log."""

import logging
from urllib.parse import quote

import pytest
from aiohttp import web

from edge.admin.routes import RULES
from edge.admin.tokens import metrics_token
from edge.state.overload.traffic import CLIENTS_MIN
from http_client import fetch
from programs import run_edge
from wait import until

ADMIN_TOKEN = "token-of-the-operators"
STREAM = "/paid/unlisted-7f3a"
MEDIA = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:1\n#EXTINF:2,\n1.ts\n"


async def serve(request):
    texts = {
        "main.m3u8": "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n",
        "v.m3u8": MEDIA,
        "1.ts": "media",
    }
    text = texts.get(request.path.rpartition("/")[2])
    return web.Response(text=text, status=200 if text else 500, headers={"Cache-Control": "max-age=2"})


@pytest.mark.nightly(but="hosted-service-cloudfront")
async def test_no_stream_or_token_without_an_admin_token_and_no_token_in_a_log(
    deploy, origin, http, tmp_path, caplog, capfd
):
    caplog.set_level(logging.DEBUG, "edge")
    origin.otherwise = serve
    (token_file := tmp_path / "admin.token").write_text(ADMIN_TOKEN)
    site = await deploy(admin__token_file=str(token_file), log__access_path=str(tmp_path / "viewers.log"))
    token, subject = site.token("/paid/"), site.nodes[0]
    admin = subject.node.member.admin
    url = site.signed(f"{STREAM}/2.ts", token)
    in_uri = f'"2.ts?URISigningPackage={site.in_uris(token)}"'

    async def metrics(bearer):
        answer = await fetch(http, f"{admin}/metrics", headers={"Authorization": f"Bearer {bearer}"})
        assert answer.status == 200
        return answer.body.decode()

    async def is_counted():
        for number in range(2 * CLIENTS_MIN):
            cmcd = f'bl=(4000),nor=({in_uri}),sid="{number}",v=2'
            await site.get(site.entry(f"{STREAM}/main.m3u8"), token, CMCD_Session=f'sid="{number}"')
            await site.get(f"{STREAM}/v.m3u8?CMCD={quote(cmcd, safe='')}", token)
            await site.get(f"{STREAM}/1.ts", token, CMCD_Request=cmcd, CMCD_Session=f'sid="{number}"')
        return STREAM in await metrics(metrics_token(ADMIN_TOKEN))

    await until(is_counted, every_s=0.5)
    assert (await site.get(url)).status >= 500
    options = (f"--admin={admin}", f"--token-file={token_file}")
    for command in (["purge", f"--url={url}"], ["prewarm", "--wait=1", url], ["revoke", "token", url]):
        await run_edge(*command, *options)

    await until(is_counted, every_s=0.5)  # on a busy machine, the commands take longer than viewers count
    assert STREAM in await metrics(ADMIN_TOKEN)
    open_texts = [await metrics("of-another-cluster")]
    for (method, route), rule in RULES.items():
        for headers in ({}, {"Authorization": f"Bearer {metrics_token(ADMIN_TOKEN)}"} if rule.role else {}):
            async with http.request(method, admin + route, headers=headers) as answer:
                assert rule.role is None or answer.status == 401, route
                open_texts.append(await answer.text())
    if subject.backend == "nginx":
        open_texts.append(
            (await fetch(http, f"http://{subject.node.config.nginx.status_bind}/status")).body.decode()
        )
    assert 'edge_cluster_stream_viewers{stream="other"} 0.0' not in open_texts[0]
    assert not [text for text in open_texts if "unlisted" in text or site.has_token(text, token)]

    logs = {str(file): file.read_text() for file in tmp_path.rglob("*.log")}
    logs |= {"nodes": caplog.text, "workers and nginx": capfd.readouterr().err}
    assert STREAM in logs[str(tmp_path / "viewers.log")]
    assert not [name for name, text in logs.items() if site.has_token(text, token)]
