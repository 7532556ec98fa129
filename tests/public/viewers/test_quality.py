"""Playback quality on running nodes."""

import asyncio
import time

import orjson
import pytest
from yarl import URL

from cache.fake_origin import SEGMENT
from edge.app import Node
from edge.config import Source, load
from edge.model import ConfigError
from edge.wire.frame import Decryptor
from edge.wire.messages import Loads, decode, encode
from http_client import fetch, metric_lines
from programs import run_edge
from public.stream import HIGH, HLS, LOW, MAIN, MEDIA, MULTIVARIANT
from wait import until

PLACE = {
    "node__zone": "mumbai",
    "node__isp": "jio",
    "quality__hold_s": "1",
    "routing__trusted_proxies": "127.0.0.1",
}
SET_LADDER = PLACE | {"quality__ladder_kbps": "300,700,1500,3000"}
MPD = b"""<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period start="PT0S"><AdaptationSet contentType="video">
<Representation bandwidth="200000"/><Representation bandwidth="2400000"/></AdaptationSet></Period></MPD>"""


@pytest.fixture
def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    for path in (LOW, HIGH):
        origin.serve(path, MEDIA, HLS)
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    return origin


async def watch(http, node, count=6, said="", address="192.0.2.{}"):
    """Players request a segment, with `said` added to their CMCD data."""
    for number in range(count):
        query = f"?CMCD=br%3D2400%2Cmtp%3D2100%2Cot%3Dv%2Csid%3D%22secret-{number}%22{said}"
        url = URL(f"{node.member.public}{SEGMENT}{query}", encoded=True)
        assert (await fetch(http, url, headers={"X-Forwarded-For": address.format(number)})).status == 200


async def test_rebuffering_at_one_node_caps_the_bitrate_in_the_zone(running, http, monkeypatch):
    received = list[bytes]()
    original = Decryptor.decrypt

    def record(self, data):
        received.append(payload := original(self, data))
        return payload

    monkeypatch.setattr(Decryptor, "decrypt", record)
    mumbai, second = (
        await running.start("mumbai-1", **SET_LADDER),
        await running.start("mumbai-2", **SET_LADDER),
    )
    pune = await running.start("pune", node__zone="pune")
    await until(lambda: len(pune.gossip.view().alive) == 3)
    assert (await fetch(http, second.member.public + MAIN)).body == MULTIVARIANT
    await watch(http, mumbai, said="%2Cbs")
    begun = time.monotonic()
    await until(lambda: second.serving.overload.caps.kbps_at(("mumbai", "jio")) == 1500)
    await until(lambda: pune.serving.overload.caps.kbps_at(("mumbai", "")) == 1500)
    assert time.monotonic() - begun < 5
    for node in (mumbai, second):
        answer = await fetch(http, node.member.public + MAIN)
        assert (answer.status, b"v240/" in answer.body, b"v720/" in answer.body) == (200, True, False)
        assert answer.headers["CMSD-Dynamic"] == f'"{node.member.name}";mb=1500'
        assert (await fetch(http, node.member.public + HIGH)).status == 200
        assert (await fetch(http, node.member.public + LOW)).status == 200
    assert (await fetch(http, pune.member.public + MAIN)).body == MULTIVARIANT  # another zone
    loads = [one for payload in received for one in decode(payload) if isinstance(one, Loads)]
    told = [one.quality for one in loads if one.quality]
    assert told
    assert b"secret" not in b"".join(received)
    assert b"secret" not in encode(told)


@pytest.mark.parametrize(("path", "cap_kbps"), [(MAIN, 1100), ("/live/main.mpd", 1200), (LOW, None)])
async def test_by_default_a_cap_is_a_bitrate_of_the_streams(running, origin, http, path, cap_kbps):
    origin.serve(
        MAIN, MULTIVARIANT + b"#EXT-X-STREAM-INF:BANDWIDTH=1100000,RESOLUTION=854x480\nv480.m3u8\n", HLS
    )
    origin.serve("/live/main.mpd", MPD, {"Cache-Control": "no-cache"})
    mumbai = await running.start("mumbai", **PLACE)
    await fetch(http, mumbai.member.public + path)
    await watch(http, mumbai, said="%2Cbs")
    await asyncio.sleep(5)
    assert mumbai.serving.overload.caps.kbps_at(("mumbai", "jio")) == cap_kbps


@pytest.mark.parametrize("address", ["192.0.2.1", "2001:db8::{}", "no:address"])
async def test_one_client_caps_nobody_even_if_no_other_player_reports(running, http, address):
    mumbai = await running.start("mumbai", **SET_LADDER)
    await watch(http, mumbai, said="%2Cbs", address=address)
    await asyncio.sleep(10)
    assert mumbai.serving.quality.agreement.stats["mumbai", ""].sessions == 6
    answer = await fetch(http, mumbai.member.public + MAIN)
    assert (answer.body, answer.headers.get("CMSD-Dynamic")) == (MULTIVARIANT, None)


@pytest.mark.parametrize(("stalling", "reporting"), [(3, 6), (3, 60), (12, 12)])
async def test_few_stalling_players_cap_nobody(running, http, stalling, reporting):
    mumbai = await running.start("mumbai", **SET_LADDER)
    for _ in range(10):
        for number in range(60):
            said = f'br=2400,{"bs," * (number < stalling)}mtp=2100,ot=v,sid="{number}"'
            query = {"CMCD": said} if number < reporting else {}
            await fetch(
                http,
                URL(mumbai.member.public + SEGMENT) % query,
                headers={"X-Forwarded-For": f"192.0.2.{number}"},
            )
        await asyncio.sleep(2)
    assert mumbai.serving.quality.agreement.stats["mumbai", ""].stalls >= 0.04
    answer = await fetch(http, mumbai.member.public + MAIN)
    assert (answer.body, answer.headers.get("CMSD-Dynamic")) == (MULTIVARIANT, None)


async def test_quality_command_and_metrics(running, http):
    mumbai = await running.start("mumbai", **SET_LADDER)
    await watch(http, mumbai, said="%2Cbs")
    await until(lambda: mumbai.serving.overload.caps.kbps_at(("mumbai", "jio")) == 1500)
    command = ["quality", "--admin", mumbai.member.admin]
    shown = await run_edge(*command)
    assert shown.exit_code == 0, shown.output
    assert shown.output.splitlines()[0].split() == [
        *("ZONE", "ISP", "SESSIONS", "WATCHED", "REACH", "STALLS", "CAP", "WHY")
    ]
    assert "mumbai serves 6 of 1000 viewers (limited by machine)" in shown.output
    found = await run_edge(*command, "--output", "json")
    places = {(one["zone"], one["isp"]): one for one in orjson.loads(found.output)["places"]}
    assert places["mumbai", "jio"]["sessions"] == 6
    assert places["mumbai", ""]["cap_kbps"] == 1500
    lines = await metric_lines(http, mumbai)
    assert {
        'edge_quality_cap_kbps{isp="jio",zone="mumbai"} 1500.0',
        'edge_quality_sessions{isp="",zone="mumbai"} 6.0',
        'edge_safe_load_viewers{binding="machine"} 1000.0',
        'edge_admission_refused_total{reason="full"} 0.0',
        "edge_quality_samples_total 6.0",
    } <= lines
    assert "secret" not in "".join(lines)


async def test_quality_of_few_players_is_not_shared(running, http):
    mumbai = await running.start("mumbai", **PLACE)
    await watch(http, mumbai, count=4, said="%2Cbs")
    await until(lambda: mumbai.serving.health.survey.reports_read == 4)
    mumbai.serving.quality.update(time.monotonic())
    assert mumbai.serving.quality.agreement.stats == {}
    own = mumbai.gossip.view().node("mumbai")
    assert own is not None
    assert own.quality.value == ()
    assert [place.isp for place in own.quality.health.places] == [""]


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        (
            {"quality.ladder_kbps": "700,300"},
            "quality.ladder_kbps: is not in order; list each bitrate once",
        ),
        ({"quality.stalls_low": "0.5"}, "quality.stalls_low: is not below quality.stalls_high"),
    ],
)
async def test_contradictory_settings_are_reported(settings, words):
    binds = {f"{section}.bind": "127.0.0.1:0" for section in ("gossip", "public", "admin")}
    with pytest.raises(ConfigError, match=words):
        Node(load(Source.flags({"node.name": "pune", **binds, **settings})))
