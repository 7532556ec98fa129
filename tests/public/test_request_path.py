"""The way of a miss stays short enough to be read."""

import asyncio
import inspect
import re
from pathlib import Path

import edge
from cache.fake_origin import SEGMENT
from edge.cache.fill import State
from http_client import Viewer

ROOT = Path(edge.__file__).parent


def waiting_coroutines(task):
    """The product's coroutines that a task is in, the outermost first, as file and name."""
    coroutine = task.get_coro()
    while inspect.iscoroutine(coroutine):
        if (file := Path(coroutine.cr_code.co_filename)).is_relative_to(ROOT):
            yield file.relative_to(ROOT).as_posix(), coroutine.cr_code.co_name
        coroutine = coroutine.cr_await


async def test_a_miss_passes_few_files_and_coroutines(running, origin, http):
    node = await running.start("pune")
    release = origin.hold(SEGMENT)
    before = asyncio.all_tasks()
    viewer = asyncio.create_task(Viewer(http, node.member.public).get(SEGMENT))
    await origin.arrivals(SEGMENT)
    way = [one for task in asyncio.all_tasks() - before for one in waiting_coroutines(task)]
    release.set()
    await viewer
    assert {("public/server.py", "handle"), ("cache/upstream/client.py", "get")} <= set(way)
    between = [one for one in way if one[1] not in ("handle", "get")]
    assert len(between) <= 11, way
    assert len({file for file, _ in between}) <= 7, way


def test_the_architecture_page_has_the_phases_and_states_of_the_code():
    page = (ROOT.parent / "docs/ARCHITECTURE.md").read_text("utf-8")
    source = (ROOT / "public/server.py").read_text("utf-8")
    source = source.replace("self._objects.answer(", (ROOT / "public/objects.py").read_text("utf-8"))
    phases = [
        line.split("`")[1] for line in page.partition("| phase |")[2].partition("\n\n")[0].splitlines()[2:]
    ]
    assert phases == re.findall(r"`(\w+)`", " ".join(re.findall(r"# Phases? (.*)", source)))
    assert all(f"| `{state.name}` |" in page for state in State)
