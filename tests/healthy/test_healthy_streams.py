"""While the origins are healthy, a good viewer gets what the origin gives, and no remedy fires."""

import asyncio
import random
import time
from dataclasses import dataclass, replace

import aiohttp
import pytest

from encoders.conftest import origins_of
from healthy.origin import ERRORS, ModelOrigin
from healthy.seeds import NEW_SEEDS
from healthy.streams import MORE_FEATURES, Dash, Hls, random_stream
from healthy.viewers import BadViewer, GoodViewer
from healthy.web_server import serving
from http_client import Viewer, fetch

DURATION_S = 22
FOUND = (333, 348, 444, 500, 569, 988, 2130, 5719, 5804, 7887, 7971, 8674)  # seeds that have shown a fault
SEEDS = sorted({*FOUND, *NEW_SEEDS})


@dataclass(frozen=True)
class Scene:
    streams: tuple  # one called `lost` goes off air at the primary, and may move
    habits: tuple = ()
    error: object = 404
    backups: tuple = (30,)  # by how many segments the numbers of each differ
    zones: tuple = ("west",)
    shield: str = ""
    workers: int = 0
    is_balanced: bool = False  # each request goes to any node of the viewer's zone
    refuses_recordings: bool = False  # by an operator's order
    round_trip_s: float = 0.0
    seed: int = 0


def random_scene(seed):
    rng = random.Random(seed)
    names = rng.choice([["match"], ["match"], ["match", "news"], ["match", "lost"]])
    zones = rng.choice([("west",), ("west",), ("west", "west"), ("west", "south")])
    more = set(random.Random(f"more {seed}").sample(MORE_FEATURES, 2))
    streams = (random_stream(rng, name, 0) for name in names)
    return Scene(
        streams=tuple(replace(one, features=one.features | more) for one in streams),
        habits=tuple(rng.sample(BadViewer.HABITS, rng.randrange(4))),
        error=rng.choice(ERRORS),
        backups=rng.choice([(), (0,), (30,), (-30,), (2,), (30, 0)]),
        zones=zones,
        shield=rng.choice(["", "west"]),
        workers=rng.choice([0, 0, 0, 3]),
        is_balanced=rng.random() < 0.5,
        refuses_recordings=rng.random() < 0.25,
        round_trip_s=rng.choice([0, 0.05]),
        seed=seed,
    )


def hls(*features, media="segments"):
    return (Hls("match", media, frozenset(features), 0),)


def dash(*features, media="numbers", name="match"):
    return (Dash(name, media, frozenset(features), 0),)


EXAMPLES = {
    "ad break ends early": Scene(dash("ads", "announced")),
    "clock is corrected": Scene(dash("clock", "ads", media="template")),
    "subtitles pause": Scene(hls("subtitles")),
    "neighbour moves": Scene(dash(media="template") + dash(media="template", name="lost"), seed=1),
    "parts are ranges": Scene(hls(media="part ranges")),
    "periods have no start": Scene(dash("ads", "no starts", "patterns")),
    "segments are requested early": Scene(dash("ads", media="template"), ("future_names", "invented_names")),
    "long window has gaps": Scene(hls("long window", "gaps", "keys", "on demand"), ("unknown_session",), 401),
    "channel is off air": Scene(hls(), ("off_air",), 502),
    "session has expired": Scene(hls("sessions"), ("expired_session",)),
    "replay is opened": Scene(hls(), ("replay",) * 3, refuses_recordings=True),
}


@pytest.fixture
async def origins(scene):
    """The primary and the backups. Their streams begin later."""
    rng = random.Random(scene.seed)
    made = [ModelOrigin((), scene.error, round_trip_s=scene.round_trip_s)]
    made += [ModelOrigin((), ahead_s=rng.uniform(-0.3, 0.3)) for _ in scene.backups]
    async with serving(made):
        yield made


@pytest.fixture
async def nodes(scene, origins, start_zones, http):
    nodes = await start_zones(scene.zones, origins_of(*origins), cache__shield_zone=scene.shield)
    if scene.refuses_recordings:
        order = await fetch(http, f"{nodes[0].member.admin}/v1/monsoon", "POST", json={"level": 3})
        assert order.status < 300, order
    began_at = int(time.time())
    for number, (origin, offset) in enumerate(zip(origins, (0, *scene.backups), strict=True)):
        encoder = "backup" if number else "primary"
        origin.streams = [
            replace(one, began_at=began_at, encoder=encoder, offset=offset) for one in scene.streams
        ]
    return nodes


def remedies_of(node):
    """Those that are in force, other than for the stream that is lost."""
    pool = node.cache.origins.pools[""]
    yield from (str(one) for one in node.streams.status() if "lost" not in one["stream"])
    yield from (f"{one.server.name} is paused" for one in pool.states if not pool.is_up(one))
    yield from (f"outage of {one}" for one in node.cache.remedies.outages.streams if "lost" not in str(one))
    yield from (f"{path} is revalidated" for _, path in node.cache.purges._issued_at if "lost" not in path)
    yield from ["it sends viewers away"] * node.cache.remedies.outages.is_failing(time.monotonic())
    yield from ["it has a limit of bandwidth"] * bool(node.serving.overload.judge.load.bandwidth_kbps)


async def play(scene, primary, nodes):
    """Returns what has gone wrong."""
    rng, wrong, viewers, jobs = random.Random(scene.seed), [], [], []
    http = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))

    def client_of(node):
        zone = [one for one in nodes if one.member.zone == node.member.zone] if scene.is_balanced else [node]
        return lambda target, **fields: Viewer(http, rng.choice(zone).member.public).get(target, **fields)

    for stream in primary.streams:
        for number, node in enumerate(nodes):
            found = [] if stream.name == "lost" else wrong
            viewers.append(GoodViewer(client_of(node), primary, stream, f"good{number}", found))
            jobs.append(viewers[-1].play())
    for habit in scene.habits:
        jobs.append(BadViewer(client_of(rng.choice(nodes)), primary, primary.streams[0], rng).repeat(habit))
    async with http, asyncio.TaskGroup() as group:
        tasks = []
        for job in rng.sample(jobs, len(jobs)):
            tasks.append(group.create_task(job))
            await asyncio.sleep(rng.uniform(0, 0.4))
        while primary.now < DURATION_S and not wrong:
            wrong += (f"at {primary.now:.2f} s, {one}" for node in nodes for one in remedies_of(node))
            await asyncio.sleep(0.25)
        for task in tasks:
            task.cancel()
    assert wrong or len(viewers[0].loaded) >= 2 * DURATION_S / scene.streams[0].target_s  # video and audio
    return wrong


@pytest.mark.parametrize("scene", EXAMPLES.values(), ids=EXAMPLES)
async def test_a_healthy_stream_plays_although(scene, origins, nodes):
    wrong = await play(scene, origins[0], nodes)
    assert not wrong, wrong[0]


@pytest.mark.nightly
@pytest.mark.parametrize("scene", [pytest.param(random_scene(seed), id=str(seed)) for seed in SEEDS])
async def test_random_healthy_streams_play(scene, origins, nodes):
    wrong = await play(scene, origins[0], nodes)
    assert not wrong, f"{wrong[0]} in {scene}"
