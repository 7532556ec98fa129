"""A whole node with a disk: settings, metrics, and purges over HTTP."""

import asyncio
import re
import sys

import pytest

from cache.disk_world import Gate, tier
from cache.fake_origin import SEGMENT
from edge.cache.disk.journal import read_journal
from http_client import fetch, metric_lines
from wait import PATIENCE_S, until

OTHER = "/live/v240/8.m4s"


@pytest.fixture
def origin(origin):
    for path in (SEGMENT, OTHER):
        origin.serve(path, b"media", {"Content-Type": "video/mp4", "Cache-Control": "max-age=3600"})
    return origin


def disk(folder):
    return {"cache__disk_path": str(folder), "cache__disk_max_bytes": "2000000", "node__drain_s": "0"}


async def test_a_restarted_node_serves_from_disk_and_counts_it(running, http, origin, tmp_path):
    node = await running.start("pune", **disk(tmp_path))
    for path in (SEGMENT, OTHER):
        assert (await fetch(http, node.member.public + path)).body == b"media"
    async with http.post(node.member.admin + "/v1/purge", json={"url": OTHER}) as answer:
        assert answer.status == 202
    assert node.cache.recorded
    await running.stop("pune")
    node = await running.start("pune", **disk(tmp_path))
    assert (await fetch(http, node.member.public + SEGMENT)).cache.startswith("hit")
    assert (await fetch(http, node.member.public + OTHER)).cache.startswith("fwd=uri-miss")
    assert origin.counts == {SEGMENT: 1, OTHER: 2}
    assert {
        'edge_cache_tier_objects{tier="memory"} 2.0',
        'edge_cache_tier_objects{tier="disk"} 2.0',
        'edge_cache_tier_max_bytes{tier="disk"} 2e+06',
        'edge_cache_tier_evictions_total{tier="disk"} 0.0',
        "edge_cache_disk_hits_total 1.0",
        "edge_cache_disk_restored_total 1.0",
    } <= await metric_lines(http, node)


async def test_a_purge_is_confirmed_once_it_is_recorded(running, http, tmp_path, monkeypatch):
    node = await running.start("pune", **disk(tmp_path))
    gate = Gate(monkeypatch, tier(node.cache)._opened.journal, "append")
    assert (await fetch(http, node.member.public + SEGMENT)).body == b"media"
    told = await node.events.create_purge({"url": SEGMENT})
    await gate.reached()
    assert (told["reached"], len(node.cache.store.memory)) == ([], 0)  # it is applied already
    gate.open()
    await until(lambda: node.events.to_json()[0]["reached"] == ["pune"])
    contents = read_journal(tmp_path / "journal")
    assert contents
    assert [(one.what, one.value) for one in contents.records] == [("url", SEGMENT)]


async def test_a_node_does_not_start_with_an_unusable_folder(tmp_path):
    (tmp_path / "file").write_text("no folder")
    binds = [f"--{which}-bind=127.0.0.1:0" for which in ("gossip", "public", "admin")]
    command = ["-m", "edge", "run", *binds, f"--cache-disk-path={tmp_path / 'file'}"]
    started = await asyncio.create_subprocess_exec(sys.executable, *command, stderr=asyncio.subprocess.PIPE)
    async with asyncio.timeout(PATIENCE_S):
        _, errors = await started.communicate()
    assert started.returncode == 2
    (line,) = errors.decode().splitlines()
    assert re.search(r"cache\.disk_path: .*/file cannot be used: .*; name a folder", line)
