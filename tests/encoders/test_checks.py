"""An operator learns before the match whether a stream is protected."""

import asyncio

import orjson
import pytest
from aiohttp import web

from doctor.streams import findings, has
from encoders.conftest import origins_of
from encoders.moves import FAULTS, STREAMS
from http_client import fetch
from programs import run_edge

BACKUPS = {  # what happens to its encoder, its state, and whether it is aligned
    "aligned": (lambda _: None, "live", True),
    "earlier": (lambda encoder: setattr(encoder, "started_at", encoder.started_at - 6), "live", False),
    "frozen": (lambda encoder: setattr(encoder, "frozen_at", encoder.started_at + 190), "frozen", None),
    "gone": (FAULTS["gone"], "missing", None),
    "failing": (FAULTS["failing"], "failing", None),
    "ended": (FAULTS["ended"], "ended", None),
}


@pytest.fixture
async def node(start_zones, packagers):
    return (await start_zones(["west"], origins_of(*packagers[:2])))[0]


async def check(http, node, stream):
    path = f"/{stream}/main.{'mpd' if 'dash' in stream else 'm3u8'}"
    [found] = orjson.loads((await fetch(http, f"{node.member.admin}/v1/origins/check?stream={path}")).body)[
        "streams"
    ]
    return found["noticed"], *((one["state"], one["aligned"]) for one in found["origins"])


@pytest.mark.nightly(but="dash-template")
@pytest.mark.parametrize(("stream", "workers"), [*((one, 0) for one in STREAMS), ("hls", 2)])
async def test_a_stream_that_nobody_watches_is_checked_at_each_origin(node, packagers, http, stream):
    for name, (change, *expected) in BACKUPS.items():
        change(packagers[1].encoders[f"{stream}-{name}"])
        assert await check(http, node, f"{stream}-{name}") == (True, ("live", None), tuple(expected)), name
    assert node.streams.status() == []


async def test_a_backup_with_other_names_or_fewer_renditions(node, packagers, http):
    packagers[1].encoders["names"].prefix = "other-"
    packagers[1].encoders["fewer"].missing_renditions = ("high",)
    assert (await check(http, node, "names"))[2] == ("live", False)
    assert (await check(http, node, "fewer"))[2] == ("incomplete", None)


async def test_what_the_node_cannot_see_is_not_called_protected(node, packagers, http):
    primary, respond = packagers[0], packagers[0].otherwise

    async def refuse_segments(request):
        return web.Response(status=403) if request.path.endswith(".m4s") else await respond(request)

    primary.otherwise = refuse_segments
    assert (await check(http, node, "dash-template"))[:2] == (False, ("unproven", None))
    primary.needs_token = True
    assert (await check(http, node, "hls"))[:2] == (None, ("unreadable", None))


async def test_edge_origins_checks_the_streams_that_are_watched(node, packagers, watch):
    packagers[1].encoders["hls"].status = 404
    watch(node, "hls")
    await asyncio.sleep(1)
    lines = (await run_edge("origins", f"--admin={node.member.admin}")).output.splitlines()
    assert [" ".join(one.split()) for one in lines[-2:]] == [
        f"/hls/main.m3u8 noticed {packagers[0].url} in use live -",
        f"{packagers[1].url} backup missing -",
    ]
    refused = await run_edge("origins", "check", "main.m3u8", f"--admin={node.member.admin}")
    assert (refused.exit_code, "a path starts with a slash" in refused.output) == (2, True)


@pytest.mark.parametrize(
    ("backup", "level", "text"),
    [
        ("aligned", "ok", "and is aligned"),
        ("earlier", "warning", "not aligned"),
        ("gone", "warning", "lacks the stream"),
    ],
)
async def test_the_doctor_says_the_same(node, packagers, backup, level, text):
    BACKUPS[backup][0](packagers[1].encoders["hls"])
    lines = await findings(f"{node.member.public}/v1/route/hls/main.m3u8", node.member.admin)
    assert any(has(one, "ok", "A dead encoder would be noticed") for one in lines), lines
    assert any(has(one, level, packagers[1].url, text) for one in lines), lines
