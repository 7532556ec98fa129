"""Running nodes move the viewers of a bad path by steering and routing, and say so."""

import asyncio
import math
import re
import time
from collections import Counter

import orjson
import pytest
from aiohttp import web
from click.testing import CliRunner

from edge.cli.main import main
from edge.decide.orders.table import REROUTES
from edge.decide.routing.reroutes import REROUTE_TTL_S, Phase, Reroute, Target
from wait import until

MAIN, PLAYLIST = "/live/main.m3u8", "/live/media.m3u8"
SEGMENT_S, KBPS = 3, 400
PLACES = "10.1.0.0/16 mumbai jio\n10.2.0.0/16 mumbai airtel\n"
CDNS = '[[cdns]]\nname = "other"\nurl = "https://cdn.example.com/"\n'
JIO = ("mumbai", "jio")
MOVED = Reroute(
    JIO, "mumbai", 16, 0, 2**40, 80, Phase.MOVED, (Target("pune", (*range(1, 16),), True, 900, 200),)
)


def newest():
    return int(time.time() / SEGMENT_S)


@pytest.fixture
def origin(origin):
    async def playlist(_):
        numbers = range(newest() - 5, newest() + 1)
        head = f"#EXTM3U\n#EXT-X-TARGETDURATION:{SEGMENT_S}\n#EXT-X-MEDIA-SEQUENCE:{numbers[0]}\n"
        return web.Response(text=head + "".join(f"#EXTINF:{SEGMENT_S},\n{number}.ts\n" for number in numbers))

    async def segment(_):
        return web.Response(body=bytes(KBPS * SEGMENT_S * 125))

    origin.serve(MAIN, b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=400000\nmedia.m3u8\n")
    origin.on(PLAYLIST, playlist)
    origin.otherwise = segment
    return origin


class Scene:
    """Nodes, and simple steered players without CMCD. A mock of their links says how long a segment takes."""

    def __init__(self, running, http, folder):
        self._running, self._http, self._folder = running, http, folder
        self.nodes, self.tasks, self.sources, self.moves = running.nodes, [], {}, Counter()
        self.is_thin = lambda _address, _source: False

    async def start(self, *zones, cdns="", **settings):
        (places := self._folder / "places").write_text(PLACES)
        if cdns:
            (services := self._folder / "services.toml").write_text(cdns)
            settings["cache__services_file"] = str(services)
        settings |= {"routing__places_file": str(places), "routing__trusted_proxies": "127.0.0.1"}
        await self._running.start_nodes(*zones, steering__enabled="true", steering__ttl_s="10", **settings)
        await asyncio.sleep(1)

    async def get(self, zone, target, address, agent="player"):
        headers = {"X-Forwarded-For": address, "User-Agent": agent}
        url = self.nodes[zone].member.public + target
        async with self._http.get(url, headers=headers, allow_redirects=False) as response:
            return response.headers, await response.read()

    async def watch(self, addresses=tuple(f"10.1.0.{number}" for number in range(16))):
        for number, address in enumerate((*addresses, *(f"10.2.0.{number}" for number in range(6)))):
            self.tasks.append(asyncio.create_task(self._play(address, number)))
            await asyncio.sleep(0.13)
        await asyncio.sleep(5 * SEGMENT_S)

    def at(self, source):
        return Counter(self.sources.values())[source]

    def phases(self):
        return [reroute.phase for reroute in self.nodes["mumbai"].rerouter.running()]

    async def announce(self, reroute):
        self.nodes["mumbai"].events.create(REROUTES, reroute)
        await until(lambda: all(node.serving.reroutes == {JIO: reroute} for node in self.nodes.values()))

    async def _play(self, address, number):
        source, segment, poll_at = "mumbai", newest() - 1, -math.inf
        while True:
            kbps = KBPS / 3 if self.is_thin(address, source) else 10 * KBPS
            if time.monotonic() >= poll_at:
                query = f"_HLS_pathway={source}&_HLS_throughput={1000 * kbps:.0f}"
                target = f"/v1/steering/hls/mumbai/{number % 16}?{query}"
                manifest = orjson.loads((await self.get("mumbai", target, address))[1])
                poll_at = time.monotonic() + manifest["TTL"]
                if manifest["PATHWAY-PRIORITY"][0] != source:
                    source, segment = manifest["PATHWAY-PRIORITY"][0], newest() - 1
                    self.moves[address] += 1
                    continue
            self.sources[number] = source
            for path in (PLAYLIST, f"/live/{segment}.ts") if source in self.nodes else ():
                await self.get(source, path, address, f"player {number}")
            segment += 1
            await asyncio.sleep(SEGMENT_S * max(1, KBPS / kbps) + 0.01)


@pytest.fixture
async def scene(running, http, tmp_path):
    scene = Scene(running, http, tmp_path)
    yield scene
    assert not [task.exception() for task in scene.tasks if task.done()]
    for task in scene.tasks:
        task.cancel()
    await asyncio.gather(*scene.tasks, return_exceptions=True)


def bad_peering(address, source):
    return address.startswith("10.1.") and source == "mumbai"


@pytest.mark.parametrize(
    ("zones", "cdns", "target"),
    [(["mumbai", "pune"], "", "pune"), (["mumbai"], CDNS, "cdn-other")],
    ids=["zone", "cdn"],
)
async def test_viewers_leave_a_bad_path_and_return(scene, zones, cdns, target):
    await scene.start(*zones, cdns=cdns)
    await scene.watch()
    scene.is_thin = bad_peering
    await until(lambda: scene.at(target) == 15, within_s=70)
    scene.is_thin = lambda *_: False
    await until(lambda: scene.at(target) == 0, within_s=300)
    assert scene.moves == {f"10.1.0.{number}": 2 for number in range(1, 16)}
    assert not scene.nodes["mumbai"].serving.quality.changes


@pytest.mark.sim
@pytest.mark.nightly(but="false")
@pytest.mark.parametrize("reroute", ["true", "false"])
async def test_fault_of_a_provider_is_one_line_of_the_report_from_its_start(scene, reroute):
    await scene.start("mumbai", "pune", quality__reroute=reroute)
    await scene.watch()
    began = time.time()
    scene.is_thin = bad_peering
    await asyncio.sleep(50)
    scene.is_thin = lambda *_: False
    await until(lambda: not scene.phases(), within_s=300)
    await asyncio.sleep(30)
    timeline = (await scene.nodes["pune"].reports.report("", None, None)).timeline
    [line] = [line for line in timeline if line.kind in ("path", "reroute")]
    remedy = r"94% moved to pune, which helped \(.*\); " if reroute == "true" else ""
    assert re.fullmatch(rf"\d+% of the viewers of jio in mumbai stalled .*; {remedy}over after .*", line.text)
    assert line.is_fault
    assert began < line.at_s < began + 30


async def test_a_cdn_for_failover_gets_nobody_while_the_nodes_run(scene):
    await scene.start("mumbai", cdns=CDNS + 'role = "failover"\n')
    await scene.watch()
    scene.is_thin = bad_peering
    await asyncio.sleep(90)
    assert not scene.moves


async def test_viewers_with_a_bad_last_mile_return_after_the_trial(scene):
    await scene.start("mumbai", "pune")
    await scene.watch()
    scene.is_thin = lambda address, _: address.startswith("10.1.")
    await until(lambda: scene.phases() == [Phase.STAYING], within_s=160)
    await until(lambda: scene.at("pune") == 0, within_s=20)
    assert len(scene.moves) == 8


@pytest.mark.parametrize("case", ["a few", "one address", "all places", "they leave", "turned off"])
async def test_nobody_is_moved(scene, case):
    await scene.start("mumbai", "pune", quality__reroute=str(case != "turned off").lower())
    await (scene.watch(["10.1.0.1"] * 16) if case == "one address" else scene.watch())
    scene.is_thin = {
        "a few": lambda address, _: address in {f"10.1.0.{number}" for number in range(4)},
        "all places": lambda *_: True,
        "they leave": lambda *_: False,
    }.get(case, bad_peering)
    for _ in range(12 * (case == "they leave")):
        scene.tasks.pop(0).cancel()
    await asyncio.sleep(45)
    assert not scene.nodes["mumbai"].serving.reroutes
    assert not scene.moves


async def test_new_viewers_are_routed_to_the_target_and_belong_to_the_reroute_there(scene):
    await scene.start("mumbai", "pune")
    await scene.announce(MOVED)
    zones = Counter()
    for address in (f"10.{network}.0.{number}" for network in (1, 2) for number in range(64)):
        zone = (await scene.get("mumbai", f"/v1/route?path={MAIN}", address))[0]["Edge-Route"].split(";")[0]
        zones[address[:4], zone] += 1
        playlist = (await scene.get(zone, MAIN, address))[1].decode()
        assert re.search(rf'/v1/steering/hls/mumbai/\d+",PATHWAY-ID="{zone}"', playlist)
    assert 56 <= zones["10.1", "pune"] < zones["10.2", "mumbai"] == 64


async def test_a_program_that_asks_for_all_viewers_gets_both_zones(scene):
    await scene.start("mumbai", "pune")
    await scene.announce(MOVED)
    target = f"/v1/route?path={MAIN}&zone=mumbai&isp=jio&format=json"
    nodes = Counter(
        [orjson.loads((await scene.get("mumbai", target, "10.9.0.1"))[1])["node"] for _ in range(250)]
    )
    assert 0 < nodes["mumbai"] < 50


async def test_a_live_mpd_keeps_its_shard_at_the_target(scene, origin):
    origin.serve("/live/a.mpd", b'<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period id="1"/></MPD>')
    await scene.start("mumbai", "pune")
    await scene.announce(MOVED)
    for shard, zone in enumerate(("mumbai", "pune")):
        mpd = (await scene.get("pune", f"/live/a.mpd?edge-shard={shard}", "10.1.0.1"))[1].decode()
        assert f"{scene.nodes[zone].member.public}/v1/steering/dash/mumbai/{shard}<" in mpd


async def test_a_reroute_is_renewed_and_ends_without_its_zone(scene, running):
    await scene.start("mumbai", "pune")
    await scene.announce(MOVED)
    await asyncio.sleep(REROUTE_TTL_S + 5)
    assert scene.nodes["pune"].rerouter.running() == [MOVED]
    await running.crash("mumbai")
    await until(lambda: not scene.nodes["pune"].serving.reroutes, within_s=REROUTE_TTL_S + 5)


@pytest.mark.integration
@pytest.mark.parametrize(
    "command", ["quality", f"route {MAIN} --address 10.1.0.1 --explain", "events", "events --durable"]
)
async def test_commands_say_who_was_moved_where_and_why(scene, command):
    await scene.start("mumbai", "pune")
    await scene.announce(MOVED)
    arguments = [*command.split(), "--admin", scene.nodes["pune"].member.admin]
    result = await asyncio.to_thread(CliRunner().invoke, main, arguments, env={"COLUMNS": "300"})
    assert (
        "80% of the viewers of jio in mumbai stalled or slowed down at mumbai; "
        "94% moved to pune, which helped (900 against 200 kbit/s)"
    ) in result.output
