"""A new broadcast under old names shows nothing old, also at nodes that have never seen its playlist."""

import asyncio
import time
from urllib.parse import urljoin

import pytest

from cluster import reserve_address
from edge.cache.broadcast_file import SAVE_EVERY_S
from encoders.conftest import origins_of
from http_client import fetch
from nginx.site import nodes_for_viewers
from wait import until

AN_HOUR = {"Cache-Control": "max-age=3600"}
KEY, INIT = "/keys/secret", "/common/header.mp4"
LAYOUTS = {  # the playlist, its segments, and an object of another stream
    "one folder": ("/live/a.m3u8", "a-{}.ts", "/live/b-3.ts"),
    "root": ("/index.m3u8", "index{}.ts", "/other3.ts"),
    "numbers at the root": ("/index.m3u8", "{}.ts", "/live/3.ts"),
    "other folder": ("/live/a.m3u8", "../media/cam1_{:05}_720p.ts?v=1", "/media/cam2_00003_720p.ts"),
    "numbered folders": ("/live/a.m3u8", "a/{}/video.ts", "/live/b/3/video.ts"),
    "with a host": ("/live/a.m3u8", "https://video.example.com/media/{}.ts", "/live/3.ts"),
}


class Channel:
    """A stream at an origin, and three nodes."""

    def __init__(self, origin, nodes, http, layout):
        self._origin, self.nodes, self._http = origin, nodes, http
        self._playlist, self._name, self.neighbour = LAYOUTS[layout]
        uris = (urljoin(self._playlist, self._name.format(number)) for number in range(7))
        self.segments = [one.removeprefix("https://video.example.com") for one in uris]

    def write(self, content):
        for target in (*self.segments, KEY, INIT, self.neighbour):
            self._origin.serve(target.partition("?")[0], content, AN_HOUR)

    async def publish(self, last, *, sequence=0, end="", fields=AN_HOUR):
        """A viewer of the first node loads the new version."""
        first = max(0, last - 4)
        lines = ["#EXTM3U", "#EXT-X-TARGETDURATION:2", f"#EXT-X-MEDIA-SEQUENCE:{first + sequence}"]
        lines += [f'#EXT-X-KEY:METHOD=AES-128,URI="{KEY}"', f'#EXT-X-MAP:URI="{INIT}"']
        lines += [f"#EXTINF:2,\n{self._name.format(number)}" for number in range(first, last + 1)]
        self._origin.serve(self._playlist, body := "\n".join([*lines, end, ""]).encode(), fields)
        assert (await fetch(self._http, self.nodes[0].member.public + self._playlist)).body == body
        await asyncio.sleep(0.05)

    async def content(self, *targets):
        urls = (node.member.public + target for node in self.nodes for target in targets)
        return {(await fetch(self._http, url)).body for url in urls}

    async def rehearse(self, **options):
        """Afterwards all nodes have old copies."""
        self.write(b"old")
        await self.publish(6, **options)
        assert await self.content(*self.segments, KEY, INIT, self.neighbour) == {b"old"}
        self.write(b"new")


@pytest.fixture
def layout():
    return "one folder"


@pytest.fixture
async def channel(start_zones, packagers, http, layout):
    return Channel(packagers[0], await start_zones(["west"] * 3, origins_of(packagers[0])), http, layout)


@pytest.mark.parametrize(("layout", "workers"), [*((one, 0) for one in LAYOUTS), ("other folder", 2)])
async def test_a_restart_revalidates_what_the_playlist_has_listed_and_nothing_else(channel):
    await channel.rehearse()
    await asyncio.sleep(4)
    await channel.publish(0)
    assert await channel.content(*channel.segments, KEY, INIT) == {b"new"}
    assert await channel.content(channel.neighbour) == {b"old"}


@pytest.mark.parametrize("fields", [AN_HOUR, {"Cache-Control": "no-store"}], ids=["stored", "not stored"])
@pytest.mark.parametrize(
    ("end", "pause_s", "sequence"),
    [("#EXT-X-ENDLIST", 7, 0), ("", 40, 0), ("", 1.5, 9000)],
    ids=["after its end", "while nobody watched", "jump"],
)
async def test_a_new_broadcast_with_higher_numbers(channel, end, pause_s, sequence, fields):
    await channel.rehearse(fields=fields)
    await asyncio.sleep(1.5)
    await channel.publish(6, end=end, fields=fields)
    await asyncio.sleep(pause_s)
    await channel.publish(8, sequence=sequence, fields=fields)
    assert await channel.content(*channel.segments, KEY, INIT) == {b"new"}


class TestRestartOfAllNodes:
    @pytest.fixture
    async def restart(self, running, processes, packagers, http, tmp_path):
        """Stops both nodes if they run, and starts them with their disks."""
        addresses = {name: str(reserve_address()) for name in ("a", "b")}
        common = {"node__zone": "west", "gossip__seeds": ",".join(addresses.values())}
        common["cache__origins"] = packagers[0].url
        settings = {
            name: common | processes() | {"gossip__bind": own, "cache__disk_path": str(tmp_path / name)}
            for name, own in addresses.items()
        }

        async def restart(end=running.stop, while_down=lambda: None):
            await asyncio.gather(*map(end, running.nodes))
            while_down()
            nodes = await asyncio.gather(*(running.start(name, **own) for name, own in settings.items()))
            await until(lambda: all(nodes_for_viewers(one) == 2 for one in nodes))
            return Channel(packagers[0], nodes, http, "one folder")

        return restart

    @pytest.mark.parametrize("workers", [0, 2])
    @pytest.mark.parametrize("end", ["stop", "crash"])
    async def test_a_new_broadcast_is_noticed(self, restart, running, end):
        await (await restart()).rehearse()
        await asyncio.sleep(SAVE_EVERY_S + 1 if end == "crash" else 4)
        channel = await restart(getattr(running, end))
        assert await channel.content(channel.segments[0]) == {b"old"}
        await channel.publish(0)
        assert await channel.content(*channel.segments, KEY, INIT) == {b"new"}
        assert await channel.content(channel.neighbour) == {b"old"}

    async def test_a_stream_that_goes_on_keeps_its_objects(self, restart):
        started_at = time.monotonic()
        await (await restart()).rehearse()
        await asyncio.sleep(20)
        channel = await restart()
        await channel.publish(6 + int((time.monotonic() - started_at) / 2))
        assert await channel.content(*channel.segments) == {b"old"}

    async def test_a_damaged_file_is_ignored(self, restart, tmp_path, caplog):
        await (await restart()).rehearse()
        file = tmp_path / "a" / "broadcasts-0"
        channel = await restart(while_down=lambda: file.write_bytes(file.read_bytes()[:-9]))
        await channel.publish(7)
        assert f"{file} is ignored" in caplog.text


async def test_after_a_pause_only_key_and_initialization_segment_are_revalidated(channel):
    await channel.rehearse()
    for last in (*[6] * 10, 7):
        await asyncio.sleep(1.5)
        await channel.publish(last)
    assert await channel.content(KEY, INIT) == {b"new"}
    assert await channel.content(*channel.segments[2:]) == {b"old"}


async def test_a_stream_that_goes_on_while_nobody_watches_is_not_revalidated(channel):
    await channel.rehearse()
    for last, pause_s in ((9, 7.5), (30, 41)):
        await asyncio.sleep(pause_s)
        await channel.publish(last)
    assert [one.cache.counters.purges for one in channel.nodes] == [0] * 3


async def test_a_move_revalidates_a_rendition_whose_players_never_repeat_a_query(
    start_zones, packagers, watch, http
):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at += 40
    [node] = await start_zones(["west"], origins_of(primary, backup))
    watch(node, "hls", "low")
    await asyncio.sleep(3)
    for source in "ab":
        await fetch(http, f"{node.member.public}/hls/high/index.m3u8?_={source}")
        assert (await fetch(http, f"{node.member.public}/hls/high/7.m4s")).body == source.encode()
        primary.encoders["hls"].freeze()
        await asyncio.sleep(10)
