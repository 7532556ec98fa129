"""10,000 streams and a week of sums stay within the bounds of docs/report.md."""

import asyncio
import random
import shutil
import threading
import time
import tracemalloc
from contextlib import closing

import msgspec
import pytest

from edge.model import Member, Status
from edge.report.answers import Wanted, read_overview
from edge.report.draft import Draft, Source
from edge.report.file import BLOCKS_MAX, ReportFile
from edge.report.open_record import NAMES_STORED
from edge.report.recorder import SAMPLES_WAITING_MAX
from edge.report.records import (
    ALIVE,
    BLOCK_S,
    BLOCK_STEPS,
    FROM_ORIGINS,
    REFUSED,
    SENT,
    TOTAL,
    VIEWERS,
    Notes,
    Row,
    Sighting,
    Span,
    encode,
    pack,
)
from edge.report.store import RecordStore, Sample
from edge.state.view import NodeView
from edge.state.viewers.usage import Usage
from running_node import joined
from speed import least_cpu_s
from wait import PATIENCE_S

MIB = 2**20
STREAMS = [f"/live/{random.Random(number).getrandbits(128):x}/main.m3u8" for number in range(10_000)]


async def test_10000_streams_take_bounded_memory_and_all_count(running):
    since = int(time.time() // BLOCK_S - 1) * BLOCK_S
    # No block may end meanwhile: the node would close that of `since`, and begin a second record for it.
    running.ahead_s["pune"] = since + 1.5 * BLOCK_S - time.time()
    pune = await running.start("pune")
    tracemalloc.start()
    try:
        for step in range(10):
            viewers = dict.fromkeys(STREAMS[step::10], 3) | ({"/late.m3u8": 600} if step == 9 else {})
            pune.recorder.add_usage(Usage(since + 10 * step, since + 10 * step + 10, viewers, viewers))
            await asyncio.sleep(2)
        assert tracemalloc.get_traced_memory()[1] < 5 * MIB
    finally:
        tracemalloc.stop()
    found = await pune.reports.report("", since, None)
    assert (found.total.peak_viewers, found.total.viewer_minutes, found.total.sent_bytes) == (
        3600,
        5100,
        30_600,
    )
    assert (found.streams[0].name, found.streams[0].peak_viewers) == ("/late.m3u8", 600)
    assert (len(found.streams), sum(stream.sent_bytes for stream in found.streams)) == (
        NAMES_STORED + 1,
        30_600,
    )
    assert "names only its 64 most watched streams" in found.notes[-1]


async def test_usage_that_the_disk_does_not_take_is_dropped_and_counted(running):
    recorder = (await running.start("pune")).recorder
    is_held, may_go_on = threading.Event(), threading.Event()
    holding = asyncio.create_task(recorder.read(lambda _: (is_held.set(), may_go_on.wait(PATIENCE_S))))
    await asyncio.sleep(0)
    assert is_held.wait(PATIENCE_S)  # the thread that writes can now take no samples
    for _ in range(SAMPLES_WAITING_MAX + 10):
        recorder.add_usage(Usage(1, 2, {}, {}))
    may_go_on.set()
    await holding
    assert recorder.store.dropped["sample"] >= 10


def test_work_for_a_report_grows_no_faster_than_the_restarts_in_it():
    def report_on(restarts):
        store = RecordStore("a", None, str)
        for start_s in range(0, 85_000, 85_000 // restarts):
            process = RecordStore("a", None, str)
            process.add(
                Sample(start_s, start_s + 8, {}, [Sighting("a", start_s, ALIVE, start_s + 1, start_s + 8)])
            )
            process.write()
            for row, _ in process.records(process.blocks()):
                store.put("a", row)

        def work():
            draft = Draft(day := Span(0, 86_400), 86_400, ["a"], str)
            draft.add_overview(
                Source(NodeView(Member("a", 1, Status.ALIVE, "127.0.0.1", 1)), "a", ""),
                read_overview(store, Wanted(day)),
            )
            assert "crashed" in draft.finish("edge", "").timeline[1].text

        return work

    assert least_cpu_s(report_on(4000)) < 8 * least_cpu_s(report_on(1000))


def full_records(last_block):
    """Random values, which hardly compress. Ten streams are always named, and the others take turns."""
    rng = random.Random(1)
    series = [pack([rng.uniform(1, 1e4) for _ in range(BLOCK_STEPS)]) for _ in range(1000)]
    for block in range(last_block - BLOCKS_MAX - 10, last_block):
        names = STREAMS[:10] + rng.sample(STREAMS[10:], NAMES_STORED - 10)
        groups = {TOTAL: (VIEWERS, SENT, REFUSED, FROM_ORIGINS), VIEWERS: names, SENT: names}
        values = iter(rng.sample(series, 200))
        sums = {group: {name: next(values) for name in groups[group]} for group in groups}
        yield Row(block, 1, encode(Notes("pune")), encode(sums))


@pytest.mark.speed
@pytest.mark.integration
@pytest.mark.nightly
async def test_week_of_10000_streams(running, tmp_path, speed_limit):
    with closing(ReportFile(tmp_path / "pune", "edge")) as file:
        file.write(full_records(int(time.time() // BLOCK_S)))
        assert len(file.blocks()) == BLOCKS_MAX
        disk_bytes = sum(path.stat().st_size for path in file.path.parent.iterdir())
    shutil.copytree(tmp_path / "pune", tmp_path / "agra")
    pune, agra = [
        await running.start(name, node__state_path=str(tmp_path / name)) for name in ("pune", "agra")
    ]
    await joined(pune, agra)
    sizes = []
    for question in ("report-overview", "report-curves"):

        async def measured(argument, answer=agra.serving.queries.handlers[question]):
            data = msgspec.json.encode(await answer(argument))
            sizes.append(len(data))
            return msgspec.Raw(data)

        agra.serving.queries.handlers[question] = measured

    began = time.monotonic()
    task = asyncio.create_task(pune.reports.report("", time.time() - 7 * 86_400, None))
    lag_s = 0.0
    while not task.done():
        due = time.monotonic() + 0.005
        await asyncio.sleep(0.005)
        lag_s = max(lag_s, time.monotonic() - due)
    took_s = time.monotonic() - began
    found = task.result()
    tracemalloc.start()
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("edge.report.collector.ANSWER_TIMEOUT_S", 120)  # tracing is slow
            assert (await pune.reports.report("", found.start, found.end)).total == found.total
        memory_bytes = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()

    assert [bool(zone.peak_viewers) for zone in found.zones] == [True, True]
    assert {stream.name for stream in found.streams[:10]} == set(STREAMS[:10])
    assert sum(stream.peak_viewers is not None for stream in found.streams) == 5
    assert disk_bytes < 64 * MIB
    assert memory_bytes < 32 * MIB
    assert max(sizes) < 4 * MIB
    assert len(msgspec.json.encode(found)) < 100_000
    speed_limit(took_s, 10)
    speed_limit(lag_s, 0.1)
