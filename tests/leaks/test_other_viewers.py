"""No byte, cookie or token of one viewer at another."""

import asyncio
import re

import pytest
from aiohttp import web

from http_client import fetch
from leaks.deployment import FILM_BYTES, file_at, respond_with_range
from wait import until

FIELDS = ("Cookie", "Authorization", "X-Viewer")
KINDS = ("private", "sets-cookie", "varies", "refuses", "redirects")
NAMES = ("1.ts", "main.m3u8", "film.mp4")
GUEST = "viewer-0"  # sends none of the fields
VIEWERS = (GUEST, "viewer-1", "viewer-2", "viewer-3")


def viewers_in(text):
    return set(re.findall(r"viewer-\d", text))


async def serve_viewer(request):
    """Each response names the viewers whose fields the request has."""
    *_, kind, field, name = file_at(request.rel_url.raw_path).split("/")
    who = " ".join(sorted(viewers_in(str(request.headers)))) or GUEST
    await asyncio.sleep(0.01)  # so that other viewers join the fill
    if kind == "refuses" and who in VIEWERS[:2]:
        return web.Response(status=403, text=who)
    if kind == "redirects" and who == GUEST:
        return web.Response(status=302, headers={"Location": f"/login?{who}"})
    headers = {
        "sets-cookie": {"Cache-Control": "max-age=60", "Set-Cookie": f"session={who}; Path=/"},
        "varies": {"Cache-Control": "public, max-age=60", "Vary": f"Accept-Language, {field.lower()}"},
    }.get(kind, {"Cache-Control": "private"})
    if name.endswith(".m3u8"):
        return web.Response(text=f"#EXTM3U\n#{who}\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n", headers=headers)
    return respond_with_range(request, who, FILM_BYTES if name.endswith(".mp4") else 100_000, headers)


@pytest.mark.nightly(but="hosted-service-cloudfront")
async def test_no_byte_cookie_or_token_of_one_viewer_at_another(deploy, origin, rng, http):
    origin.otherwise = serve_viewer
    site = await deploy(f"forward_headers = {list(FIELDS)}")
    tokens = {viewer: site.token("/paid/", sub=viewer) for viewer in VIEWERS}

    def ask(viewer, path, field):
        ranges = ["bytes=0-99", "bytes=131020-131120"] if path.endswith(".mp4") else ["", "", "bytes=0-"]
        fields = {
            field: "" if viewer == GUEST else f"id={viewer}",
            "Range": rng.choice(ranges),
            "Origin": rng.choice(["", "https://www.example.com"]),
            "Accept-Language": rng.choice(["", "", "hi"]),
        }
        return site.get(site.entry(rng.choice([path, path.replace("e", "%65")])), tokens[viewer], **fields)

    async def watch(path, field, *, is_shared=False):
        for _ in range(2):  # the second time from the caches
            viewers = rng.sample(VIEWERS, len(VIEWERS))
            answers = await asyncio.gather(*(ask(viewer, path, field) for viewer in viewers))
            for viewer, answer in zip(viewers, answers, strict=True):
                received = f"{answer.headers} {answer.body.decode()}"
                assert viewers_in(received) == (set() if is_shared else {viewer}), (path, answer.status)
                assert {other for other in VIEWERS if site.has_token(received, tokens[other])} <= {viewer}, (
                    path
                )
                assert not is_shared or "1.ts" in received

    objects = [(kind, name) for kind in KINDS for name in NAMES]
    for kind, name in rng.sample(objects, len(objects)):
        field = rng.choice(FIELDS)
        await watch(f"/{rng.choice(['paid', 'free'])}/{kind}/{field}/{name}", field)

    public = {"Cache-Control": "public, max-age=60"}
    origin.serve("/paid/v.m3u8", b"#EXTM3U\n#EXTINF:2,\n1.ts\n#EXT-X-ENDLIST\n", public)
    await watch("/paid/v.m3u8", "X-Viewer", is_shared=True)

    origin.serve("/free/1.ts", b"media", public)

    async def published():
        for number in range(12):
            await site.get(f"/free/1.ts?token={GUEST}", CMCD_Session=f'sid="{number}"')
            await site.get("/free/1.ts?n=41", User_Agent=f"player {number}")
        view = (await fetch(http, f"{site.nodes[-1].node.member.admin}/v1/view")).body.decode()
        return view if "1.ts?n=41" in view else ""

    assert viewers_in(await until(published, every_s=0.3)) == set()
