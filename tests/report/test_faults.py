"""Real nodes meet a fault, and the report has a line for it."""

import asyncio
import re
import time
from dataclasses import replace

import pytest
from aiohttp import web

from edge.decide.overload.shortages import Signals
from edge.demo.reserved_ports import reserve_port
from edge.report import sections
from encoders.conftest import packagers, processes, watch  # noqa: F401
from needs import needs
from nginx.site import Site
from programs import run_edge
from report.recording import MAIN, missing, next_step
from report.recording import watch as tell
from running_node import joined
from wait import until


@pytest.fixture
def lines(report):
    async def lines(node, *kinds):
        found = await report(node)
        return [sections.describe(entry) for entry in found.timeline if entry.kind in kinds]

    return lines


async def test_overload_has_its_worst_figure_and_its_node(running, lines, monkeypatch):
    loads = {}
    with_cluster = Signals.with_cluster

    def with_load(signals, view, *rest):
        return replace(with_cluster(signals, view, *rest), node_load=loads.get(view.self_name, 0))

    monkeypatch.setattr(Signals, "with_cluster", with_load)
    agra, _ = await running.start_nodes("agra", "pune")
    for loads["agra"], loads["pune"] in ((0.96, 0), (0.96, 1.3), (0.96, 1.61), (0.96, 1.3)):
        await asyncio.sleep(30)
    [line] = await lines(agra, "monsoon")
    assert re.match(r"monsoon mode is at level \d: pune is at 161% of its capacity", line)


@pytest.mark.sim
@pytest.mark.parametrize("workers", [0, pytest.param(2, marks=pytest.mark.nightly)])
async def test_zone_without_origins(running, lines, packagers, watch, processes):  # noqa: F811
    packager = packagers[0]
    connections = []
    is_cut = False

    async def copy(reader, writer):
        while data := await reader.read(65536):
            if not is_cut:
                writer.write(data)

    async def link(reader, writer):
        upstream = await asyncio.open_connection("127.0.0.1", int(packager.url.rpartition(":")[2]))
        connections.extend((writer, upstream[1]))
        await asyncio.gather(copy(reader, upstream[1]), copy(upstream[0], writer), return_exceptions=True)

    async with await asyncio.start_server(link, "127.0.0.1") as server:
        via_link = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        nodes = [
            await running.start(name, node__zone=name[:4], cache__origin=origin, **processes())
            for name, origin in {"pune-1": via_link, "pune-2": via_link, "agra-1": packager.url}.items()
        ]
        await joined(*nodes)
        viewers = [watch(node, "one") for node in nodes]
        await asyncio.sleep(10)
        is_cut = True
        await asyncio.sleep(20)
        is_cut = False
        await asyncio.sleep(50)
        for viewer in viewers:
            viewer.leave()
        for connection in connections:
            connection.close()
        found = await lines(nodes[2], "origin", "cut-off")
    [line] = found
    assert line.startswith(
        "nodes in zone pune get nothing from the origins; they fetch through other zones; over"
    )


async def test_new_cluster_key(running, lines, tmp_path):
    old, new = [(await run_edge("keygen")).stdout for _ in range(2)]
    (file := tmp_path / "keys").write_text(old)
    file.chmod(0o600)
    pune, _ = await running.start_nodes("pune", "agra", gossip__keys_file=str(file))
    file.write_text(new + old)
    await asyncio.sleep(30)
    [line] = await lines(pune, "cluster-key")
    assert re.fullmatch("the cluster's key is now [0-9a-f]{2}", line)


async def test_balancer_that_stops_asking(running, lines):
    port = reserve_port()
    pune = await running.start("pune", public__agent_bind=f"127.0.0.1:{port}")

    async def ask(times):
        for _ in range(times):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            assert await reader.readline()
            writer.close()
            await asyncio.sleep(0.5)

    await ask(1)  # a person
    await asyncio.sleep(10)
    await ask(10)
    await asyncio.sleep(20)
    await ask(2)
    [line] = await lines(pune, "balancer")
    assert re.fullmatch(r"balancer 127.0.0.1 is lost; over after 2[01] s \(at pune\)", line)


@pytest.mark.integration
@needs("nginx")
async def test_crashed_nginx_and_the_copies_that_a_node_behind_it_hands_over(
    running, lines, report, origin, http, tmp_path
):
    site = Site(tmp_path / "nginx", origin.url, http)
    await site.start_nginx()
    try:
        pune = await site.start_node(running)
        await joined(pune, agra := await running.start("agra"))
        await tell([pune], 2, {MAIN: 30})
        await site.kill_nginx()
        await site.start_nginx()
        await until(lambda: any(event.text == "nginx of pune is back" for event in pune._history))
        await running.stop("pune")
    finally:
        await site.stop_nginx()
    [line] = await lines(agra, "nginx-status")
    assert line.startswith(
        "nginx of pune has stopped answering; the node takes no viewers meanwhile; over after"
    )
    assert (await report(agra)).total.viewer_minutes >= 1


@pytest.mark.sim
async def test_bitrate_of_each_zone_is_right_after_an_update_without_volumes(running, report, origin, http):
    async def playlist(_):
        numbers = range(int(time.time() / 2) - 3, int(time.time() / 2) + 1)
        head = f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{numbers[0]}\n"
        return web.Response(text=head + "".join(f"#EXTINF:2,\n{number}.ts\n" for number in numbers))

    async def segment(_):
        return web.Response(body=bytes(100_000))  # 400 kbit/s

    async def play(number):
        await asyncio.sleep(number / 5)
        while True:
            node = running.nodes[serving[number % len(serving)]]
            for path in (MAIN, f"/live/{int(time.time() / 2)}.ts"):
                async with http.get(
                    node.member.public + path, headers={"User-Agent": f"player {number}"}
                ) as answer:
                    await answer.read()
            await asyncio.sleep(2)

    origin.on(MAIN, playlist)
    origin.otherwise = segment
    names = serving = ["pune-1", "agra-1", "agra-2"]
    await joined(*[await running.start(name, node__zone=name[:4]) for name in names])
    async with asyncio.TaskGroup() as tasks:
        players = [tasks.create_task(play(number)) for number in range(6)]
        await asyncio.sleep(10)
        since = await next_step()
        await asyncio.sleep(30)
        for name in names:
            serving = [other if other != name else names[names.index(name) - 1] for other in names]
            await running.stop(name)
            await running.start(name, node__zone=name[:4])
            await asyncio.sleep(3)
            serving = names
            await asyncio.sleep(3)
        found = await report(running.nodes["pune-1"], since=since)
        for player in players:
            player.cancel()
    assert {zone.name: zone.kbps for zone in found.zones} == pytest.approx(
        {"pune": 400, "agra": 400}, rel=0.1
    )


async def test_average_is_over_the_time_that_has_figures(running, report):
    pune = await running.start("pune")
    await tell([pune], 100, {MAIN: 60})
    found = await report(pune)
    assert missing(found) == [("", "not_recorded")]
    assert sections.findings(found)[1].detail in ("59 viewers on average", "60 viewers on average")
