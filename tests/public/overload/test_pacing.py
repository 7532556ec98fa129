"""Which segments are paced during a bitrate cap, and how. Time is virtual."""

import asyncio
import time

import pytest
from aiohttp import web

from edge.decide.overload.caps import CapReason
from edge.public.overload.caps import CMSD
from edge.public.overload.pacing import paced_kbps
from nginx.site import nodes_for_viewers
from public.stream import HIGH, LOW, MAIN, MULTIVARIANT
from wait import until

HEAD = "#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MEDIA-SEQUENCE:10\n"  # 9.m4s is a sixth segment
SEGMENTS = "#EXTINF:2,\n7.m4s\n#EXTINF:1,\n8.m4s\n#EXTINF:2,\n9.m4s\n"
SIZE_BYTES = 750_000  # two seconds of the high rendition


def modified(second):
    return {"Last-Modified": f"Sun, 03 Jan 2027 14:00:{second} GMT"}


@pytest.fixture
async def pune(origin, running):
    """A node with a cap of 800 kbit/s."""
    origin.serve(MAIN, MULTIVARIANT)
    for playlist, size_bytes in ((LOW, SIZE_BYTES // 10), (HIGH, SIZE_BYTES)):
        origin.serve(playlist, (HEAD + SEGMENTS).encode())
        for number in (7, 8, 9):
            path = playlist.replace("playlist.m3u8", f"{number}.m4s")
            origin.serve(path, bytes(size_bytes), {"Cache-Control": "max-age=60"})
    node = await running.start("pune", node__zone="west")
    node.monsoon.order_override({"level": 1})
    await until(lambda: node.monsoon.level == 1)
    return node


@pytest.fixture
def seconds(http):
    """Requests paths one after another; returns how long the last one takes."""

    async def seconds(node, *paths):
        for path in paths:
            began = time.monotonic()
            async with http.get(node.member.public + path) as answer:
                assert answer.status == 200
                await answer.read()
        return pytest.approx(time.monotonic() - began, abs=0.03)

    return seconds


@pytest.mark.parametrize(
    ("cap_kbps", "choices_kbps", "expected"),
    [
        (800, (300, 700, 900), 920),
        (800, (300, 700, 1500, 3000), 1200),
        (100, (1000, 1200), 1150),
        (800, (300, 700), None),
        (800, (3000,), None),
    ],
)
def test_rate_lets_players_keep_what_is_allowed_and_no_more(cap_kbps, choices_kbps, expected):
    assert paced_kbps(cap_kbps, choices_kbps) == pytest.approx(expected)


async def test_segment_takes_less_time_than_it_plays(pune, seconds):
    assert await seconds(pune, MAIN, HIGH, "/live/v720/7.m4s") == 1.8
    assert await seconds(pune, "/live/v720/8.m4s") == 0.9
    assert await seconds(pune, LOW, "/live/v240/7.m4s") == 0.2  # at the bitrate of the next rendition


async def test_every_sixth_segment_above_the_cap_pauses_after_its_head(pune, seconds, http):
    await seconds(pune, MAIN, HIGH, LOW)
    half_after_s = []
    for name in ("v720/7", "v720/9", "v240/9"):
        began = time.monotonic()
        async with http.get(f"{pune.member.public}/live/{name}.m4s") as answer:
            await answer.content.readexactly(answer.content_length // 2)
            half_after_s.append(time.monotonic() - began)
            await answer.read()
    assert half_after_s == pytest.approx([0.1, 1.3, 0.1], abs=0.03)


async def test_chunked_segment_is_paced_by_its_bitrate_and_its_fill_counts(pune, origin, seconds):
    async def chunked(request):
        response = web.StreamResponse(headers={"Cache-Control": "max-age=60"})
        await response.prepare(request)
        for _ in range(3):
            await response.write(bytes(SIZE_BYTES // 3))
            await asyncio.sleep(0.4)
        return response

    origin.on("/live/v720/7.m4s", chunked)
    assert await seconds(pune, MAIN, HIGH, "/live/v720/7.m4s") == 1.8


@pytest.mark.parametrize(
    "rest",
    [
        SEGMENTS + "#EXT-X-ENDLIST\n",
        SEGMENTS + '#EXT-X-PART:DURATION=0.5,URI="10.0.m4s"\n',
        f"#EXTINF:2,\n#EXT-X-BYTERANGE:{SIZE_BYTES}@0\n7.m4s\n",
    ],
    ids=["recorded", "low latency", "byte ranges"],
)
async def test_other_kinds_of_stream_are_not_paced(pune, origin, seconds, rest):
    origin.serve(HIGH, (HEAD + rest).encode())
    assert await seconds(pune, MAIN, HIGH, "/live/v720/7.m4s") == 0


@pytest.mark.parametrize(("made_at", "expected_s"), [("10", 1.8), ("09", 0), ("08", 0)])
async def test_segment_that_is_listed_late_is_not_paced(pune, origin, seconds, made_at, expected_s):
    origin.serve(HIGH, (HEAD + SEGMENTS).encode(), modified("10"))
    origin.serve("/live/v720/9.m4s", bytes(SIZE_BYTES), modified(made_at))
    assert await seconds(pune, MAIN, HIGH, "/live/v720/9.m4s") == expected_s
    origin.serve(HIGH, (HEAD + SEGMENTS + "#EXTINF:2,\n10.m4s\n").encode(), modified("12"))
    await asyncio.sleep(6)
    assert await seconds(pune, HIGH, "/live/v720/9.m4s") == expected_s


@pytest.mark.parametrize(("repeats", "expected_s"), [(9, 1.9), (8, 0)])
async def test_representation_whose_timeline_is_a_segment_behind_is_not_paced(
    pune, origin, seconds, repeats, expected_s
):
    representations = "".join(
        f"""<Representation id="{name}" bandwidth="{kbps}000"><SegmentTemplate media="{name}/$Number$.m4s">
<SegmentTimeline><S t="0" d="2" r="{count}"/></SegmentTimeline></SegmentTemplate></Representation>"""
        for name, kbps, count in (("v240", 300, 9), ("v720", 3000, repeats))
    )
    period = f'<Period><AdaptationSet contentType="video">{representations}</AdaptationSet></Period>'
    origin.serve("/live/main.mpd", f'<MPD type="dynamic">{period}</MPD>'.encode())
    assert await seconds(pune, "/live/main.mpd", "/live/v720/9.m4s") == expected_s


async def test_stream_without_known_ladder_is_not_paced(pune, seconds):
    assert await seconds(pune, HIGH, "/live/v720/7.m4s") == 0


async def test_other_nodes_are_not_paced(pune, running, seconds):
    agra = await running.start("agra", node__zone="west", monsoon__enabled="false")
    agra.monsoon.order_override({"scope": "node", "name": "agra", "level": 0})
    await until(lambda: agra.monsoon.level == 0 and nodes_for_viewers(agra) == nodes_for_viewers(pune) == 2)
    await seconds(pune, MAIN, HIGH)
    for number in (7, 8, 9):  # pune owns some of them
        assert await seconds(agra, f"/live/v720/{number}.m4s") == 0


async def test_cap_that_hides_nothing_leaves_the_playlist_whole(pune, http, monkeypatch):
    monkeypatch.setattr(pune.monsoon, "update", lambda: None)
    pune.serving.overload.caps.set_for_node(CapReason.OVERRIDE, None)
    pune.serving.overload.caps.set_for_node(CapReason.BANDWIDTH, 800)
    async with http.get(pune.member.public + MAIN) as answer:
        assert (await answer.read(), answer.headers[CMSD]) == (MULTIVARIANT, '"pune";mb=800')


async def test_cap_of_a_provider_reaches_its_viewers(pune, running, seconds):
    agra = await running.start("agra", node__zone="east", node__isp="jio", quality__enabled="false")
    agra.serving.overload.caps.set_for_places({("east", "jio"): 700})
    assert await seconds(agra, MAIN, HIGH, "/live/v720/7.m4s") == 1.8


async def test_end_of_a_cap_is_announced_for_a_limited_time(pune, http, monkeypatch):
    async def hint():
        async with http.get(f"{pune.member.public}/live/v240/7.m4s") as answer:
            return answer.headers.get(CMSD)

    monkeypatch.setattr("edge.public.overload.caps.RELEASE_S", 10)
    assert await hint() == '"pune";mb=800'
    pune.monsoon.order_override({"level": 0})
    await until(lambda: pune.monsoon.level == 0)
    assert await hint() == '"pune";mb=1000000'
    await asyncio.sleep(10)
    assert await hint() is None
