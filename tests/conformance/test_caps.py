"""How bitrate caps reach running sessions, and how they end."""

import time

import pytest
from aiohttp import web

from conformance.zone import force_level
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from public.signing.signer import HOST, Signer
from wait import until

CMSD, RELEASED = "CMSD-Dynamic", '"pune";mb=1000000'
SEGMENT_S = 0.5
SLOW_S = 0.7 * SEGMENT_S  # a paced segment of the highest bitrate takes longer
BODY = bytes(range(250)) * 750  # 3000 kbit/s
VARIANTS = {"sound": 70, "hevc": 500, "low": 900, "middle": 1500, "high": 3000}
CODECS = {"sound": "mp4a.40.2", "hevc": "hvc1.2.4.L93.B0,mp4a.40.2"}
MAIN = '#EXTM3U\n#EXT-X-MEDIA:TYPE=SUBTITLES,GROUP-ID="s",NAME="en",URI="text.m3u8"\n' + "".join(
    f'#EXT-X-STREAM-INF:BANDWIDTH={kbps}000,CODECS="{CODECS.get(name, "avc1.4d401e,mp4a.40.2")}"\n{name}.m3u8\n'
    for name, kbps in VARIANTS.items()
)
MPD = """<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period><AdaptationSet contentType="video">
<SegmentTemplate media="$RepresentationID$-$Number$.m4s" timescale="10" duration="5"/>
<Representation id="low" bandwidth="500000"/><Representation id="high" bandwidth="3000000"/>
</AdaptationSet></Period></MPD>"""


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def settings(origin, signer):
    async def respond(request):
        name, _, suffix = request.path.rpartition("/")[2].partition(".")
        if suffix == "m4s":
            return web.Response(body=BODY, headers={"Cache-Control": "max-age=600"})
        media = f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:{SEGMENT_S},\n{name}-7.m4s\n"
        if request.path.startswith("/film/"):
            media += "#EXT-X-ENDLIST\n"
        return web.Response(text=MPD if suffix == "mpd" else MAIN if name == "main" else media)

    origin.otherwise = respond
    return {
        "node__zone": "west",
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/paid/",
        "signing__authority": HOST,
    }


async def listed(subject, path):
    lines = (await subject.get(path)).body.decode().splitlines()
    return [line.removesuffix(".m3u8") for line in lines if not line.startswith("#")]


async def until_hint(subject, path, hint):
    """nginx stores a playlist for about a second."""

    async def has_hint():
        answer = await subject.get(path)
        assert answer.status == 200
        return answer.headers.get(CMSD) == hint

    await until(has_hint, every_s=0.1)


async def until_segment(subject, path, *, is_slow, **fields):
    """nginx sees its flag files up to a second late."""

    async def is_so():
        began = time.monotonic()
        answer = await subject.get(path, **fields)
        assert (answer.status, answer.body == BODY, "Edge-Pace" in answer.headers) == (200, True, False)
        return (time.monotonic() - began >= SLOW_S) is is_slow

    await until(is_so, every_s=0.1)


async def test_running_sessions_are_paced_and_told_until_the_cap_ends(subject, signer, speed_limit):
    token = {"Cookie": f"{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{HOST}/paid/'))}"}
    for path in ("/live/main.m3u8", "/film/main.m3u8", "/paid/main.m3u8"):
        assert CMSD not in (await subject.get(path, **token)).headers
    await force_level([subject], 1)
    assert await listed(subject, "/live/main.m3u8") == ["sound", "hevc", "low"]
    for path in ("/live/high.m3u8", "/live/hevc.m3u8", "/dash/main.mpd", "/paid/high.m3u8"):
        answer = await subject.get(path, **token)
        assert (answer.status, answer.headers[CMSD]) == (200, '"pune";mb=800')
    await subject.get("/film/high.m3u8")
    paced = ("/live/high-7.m4s", "/dash/high-7.m4s", "/paid/high-7.m4s")
    for path in paced:
        await until_segment(subject, path, is_slow=True, **token)
    began = time.monotonic()
    await subject.get(paced[0])
    speed_limit(time.monotonic() - began, SEGMENT_S)
    assert (await subject.get(paced[0], Range="bytes=5-99")).body == BODY[5:100]
    assert (await subject.get(paced[2])).status == 403
    for path in ("/film/high-7.m4s", "/live/hevc-7.m4s", "/live/unlisted.m4s"):
        await until_segment(subject, path, is_slow=False)

    await force_level([subject], 0)
    for path in paced:
        await until_segment(subject, path, is_slow=False, **token)
    for path in ("/live/high.m3u8", "/dash/main.mpd"):
        await until_hint(subject, path, RELEASED)
    for path in ("/film/high.m3u8", paced[0]):
        assert (await subject.get(path)).headers.get(CMSD) in (None, RELEASED)
    assert await listed(subject, "/live/main.m3u8") == list(VARIANTS)
    assert subject.node.serving.enforcer.refused == 0


async def test_a_rendition_that_the_origin_lists_late_is_not_paced(subject, origin):
    made, listed_late = (f"Sun, 03 Jan 2027 14:00:0{second} GMT" for second in (0, 1))
    for name, listed_at in (("middle", made), ("high", listed_late)):
        media = f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:{SEGMENT_S},\n{name}/7.m4s\n"
        origin.serve(f"/live/{name}.m3u8", media.encode(), {"Last-Modified": listed_at})
        origin.serve(f"/live/{name}/7.m4s", BODY, {"Last-Modified": made, "Cache-Control": "max-age=600"})
    await subject.get("/live/main.m3u8")
    await force_level([subject], 1)
    for name, is_slow in (("middle", True), ("high", False)):
        await until_hint(subject, f"/live/{name}.m3u8", '"pune";mb=800')
        await until_segment(subject, f"/live/{name}/7.m4s", is_slow=is_slow)


async def test_withdrawn_renditions_and_higher_ones_are_refused_in_their_stream_only(subject, monkeypatch):
    monkeypatch.setattr(subject.node.monsoon, "update", lambda: None)
    caps = subject.node.serving.overload.caps
    caps.withdrawn = frozenset({"/live/low.m3u8"})
    assert await listed(subject, "/live/main.m3u8") == ["sound", "hevc", "low"]
    assert await listed(subject, "/other/main.m3u8") == list(VARIANTS)
    statuses = [(await subject.get(f"/live/{name}.m3u8")).status for name in VARIANTS]
    assert statuses == [200, 200, 200, 404, 404]
    assert subject.node.serving.sessions.refusals()["capped"] == 2
    for path in ("/live/low.m3u8", "/live/text.m3u8"):
        await until_hint(subject, path, '"pune";mb=899')
    other = await subject.get("/other/high.m3u8")
    assert (other.status, other.headers.get(CMSD)) == (200, RELEASED)

    async def shows_one_capped_viewer():
        await subject.get("/live/low.m3u8", User_Agent="of the capped stream")
        await subject.get("/other/high.m3u8")
        return [(one.reason, one.kbps, one.viewers) for one in health.own.capped] == [("link", 899, 1)]

    health = subject.node.serving.health
    await until(shows_one_capped_viewer, every_s=0.5)
    caps.withdrawn = frozenset()
    await until(lambda: _is_served(subject, "/live/high.m3u8"), every_s=0.1)
    await until_hint(subject, "/live/high.m3u8", RELEASED)


async def _is_served(subject, path):
    return (await subject.get(path)).status == 200
