"""No page reads an object unless the origin allows it, as far as the origin says so."""

import pytest
from aiohttp import web

from leaks.deployment import FILM_BYTES, respond_with_range

OWN, OTHER = "https://intranet.example", "https://other.example"
ALLOW, CREDENTIALS = "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials"
PLAYLISTS = {
    "main.m3u8": "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n",
    "v.m3u8": "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n1.ts\n#EXT-X-ENDLIST\n",
}


async def serve(request):
    *_, policy, name = request.path.split("/")
    site = request.headers.get("Origin")
    headers = {"Cache-Control": "max-age=60", "ETag": '"1"'} | {
        "silent": {},
        "all": {ALLOW: "*", CREDENTIALS: "true"},
        "one": {ALLOW: OWN},
        "cookies": {ALLOW: OWN, CREDENTIALS: "true"},
        "list": {"Vary": "Origin"} | ({ALLOW: OWN} if site == OWN else {}),
    }[policy]
    if name in PLAYLISTS:
        return web.Response(text=PLAYLISTS[name], headers=headers)
    return respond_with_range(request, name, FILM_BYTES if name.endswith(".mp4") else 1024, headers)


@pytest.mark.nightly(but=["prefix-plain", "other-sites-forwards"])
@pytest.mark.parametrize("forwards", [False, True], ids=["plain", "forwards"])
@pytest.mark.parametrize("layout", ["prefix", "other-sites"])
async def test_pages_read_what_the_origin_lets_them(deploy, origin, rng, forwards):
    origin.otherwise = serve
    site = await deploy('forward_headers = ["Origin"]' * forwards)
    token = site.token("/")
    cases = [
        (f"/{rng.choice(['free', 'paid'])}/{policy}/{name}", policy, page, is_redirected)
        for policy in ("silent", "all", "one", "cookies", *["list"] * forwards)
        for name in (*PLAYLISTS, "1.ts", "film.mp4")
        for page in (OWN, OTHER)
        for is_redirected in {False, policy != "list"}
    ]
    for path, policy, page, is_redirected in rng.sample(cases * 2, 2 * len(cases)):
        sent = "null" if is_redirected else page
        answer = await site.get(
            path,
            token,
            Origin=sent,
            Referer=f"{page}/watch",
            Range="bytes=200000-200099" * path.endswith(".mp4"),
            If_None_Match=rng.choice(["", "", '"1"']),
        )
        case = (path, page, sent, answer.status)
        assert answer.status in (200, 206, 304), case
        allowed = answer.headers.getall(ALLOW, [])
        assert (allowed in (["*"], [sent])) == (page == OWN or policy in ("silent", "all")), (case, allowed)
        assert answer.headers.getall(CREDENTIALS, []) == ["true"] * (policy == "cookies"), case
        assert allowed == ["*"] or "Origin" in ",".join(answer.headers.getall("Vary")), case
