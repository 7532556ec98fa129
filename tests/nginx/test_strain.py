"""How a node finds out that it is full."""

import asyncio
import os
import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from edge.config.sizing import NginxSizing
from edge.decide.overload.judge import Strain
from edge.net.machine import cores_limit
from edge.net.processor import ProcessorMeter, ProcessorUsage, Reading, Times, read_processes
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.strain import StrainMeter
from edge.state.overload.session_queue import Arrivals
from needs import needs
from nginx.site import backend
from public.stream import HLS, MAIN, MULTIVARIANT
from wait import until


def meter_of(folder):
    status = SimpleNamespace(sizing=NginxSizing(2, 1, 9, 9), delay_s=0.0, lacks_connections=False)
    meter = StrainMeter(SharedFolder(folder), status, SimpleNamespace(pids={}, reports={}))
    meter._own.update = lambda _: ProcessorUsage()  # this process is that of the tests
    return meter


@pytest.mark.parametrize(("quota", "share"), [("max 100000", 0.5), ("-1 100000", 0.5), ("50000 100000", 0.8)])
def test_nginx_in_another_container_is_as_busy_as_its_workers_or_its_quota(tmp_path, quota, share):
    meter, now = meter_of(tmp_path), time.clock_gettime(time.CLOCK_BOOTTIME)
    (tmp_path / "nginx.pid").write_text(str(os.getpid()))  # there, this number is nginx's
    for at, running_ns, waiting_ns in ((now + 60, 0, 0), (now + 61, 200_000_000, 300_000_000)):
        lines = [f"{at} {quota}", *(f"{pid} {running_ns} {waiting_ns} 1" for pid in (7, 8))]
        (tmp_path / "processor").write_text("\n".join(lines))
        strain = meter.measure()
    assert strain.processor == pytest.approx(share)


@pytest.mark.parametrize(("running_s", "is_waiting"), [(0.2, True), (0.9, False)])
@pytest.mark.parametrize(("turned_away", "warning"), [(0, "is full with"), (5, "more sessions arrive")])
async def test_warnings_say_if_a_busy_worker_mostly_waits_for_a_core(
    running, tmp_path, caplog, *, running_s, is_waiting, turned_away, warning
):
    worker = ProcessorMeter()
    worker.update(Reading(1.0, {7: Times(0.0, 0.0)}))
    meter = meter_of(tmp_path)
    meter._own.update = lambda _: worker.update(Reading(2.0, {7: Times(running_s, 1 - running_s)}))
    strain = meter.measure()
    assert strain.processor == pytest.approx(1.0)
    (node,) = await running.start_nodes("pune", monsoon__enabled="false")
    overload = node.serving.overload
    for number in range(200):
        node.traffic.add_viewer(str(number), "", time.monotonic())
    overload.session_queue.add_arrivals(Arrivals(0, turned_away))
    for _ in range(10):
        overload.on_strain(strain, 200)
        await asyncio.sleep(0.5)
    [message] = [one.message for one in caplog.records if warning in one.message]
    assert ("mostly wait for a core" in message) is is_waiting


def test_a_process_that_always_has_work_is_busy_however_many_others_run():
    with subprocess.Popen(
        [sys.executable, "-c", "print(flush=True)\nwhile True: pass"], stdout=subprocess.PIPE
    ) as one:
        try:
            one.stdout.readline()
            meter = ProcessorMeter()
            meter.update(first := read_processes([one.pid]))
            while sum((last := read_processes([one.pid])).times[one.pid]) < sum(first.times[one.pid]) + 0.3:
                time.sleep(0.02)
        finally:
            one.kill()
    assert meter.update(last).busy[one.pid] > 0.2  # the host of a virtual machine may take the rest


@pytest.mark.parametrize(
    ("cgroup", "files", "cores"),
    [
        ("0::/pod/node", {"pod/cpu.max": "50000 100000", "pod/node/cpu.max": "max 100000"}, 0.5),
        ("1:cpu,cpuacct:/", {"cpu/cpu.cfs_quota_us": "25000", "cpu/cpu.cfs_period_us": "100000"}, 0.25),
        (
            "1:cpu:/",
            {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"},
            len(os.sched_getaffinity(0)),
        ),
    ],
)
def test_the_lowest_quota_counts(tmp_path, cgroup, files, cores):
    for name, text in {"../../../proc/self/cgroup": cgroup, **files}.items():
        file = (tmp_path / "sys/fs/cgroup" / name).resolve()
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"{text}\n")
    assert cores_limit(tmp_path) == cores


@pytest.mark.integration
@needs("nginx")
async def test_the_script_reports_the_processes_that_this_one_sees(site, running):
    await site.stop_nginx()
    await site.start_nginx(by_script=True, LOOK_EVERY_S="0.1")
    meter = backend(await site.start_node(running))._strain
    seen = meter._read_nginx()[0].times.keys()
    (site.folder / "nginx.pid").write_text("1")
    assert len(seen) >= 2
    await until(lambda: len(meter._read_nginx()[0].times.keys() & seen) >= 2)


async def test_a_strained_node_says_so_and_sends_only_new_viewers_elsewhere(running, origin, http, caplog):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    full, other = await running.start_nodes("pune", "goa", node__capacity="10000", monsoon__enabled="false")
    await until(lambda: full.gossip.view().node("goa").load)
    for number in range(200):
        full.traffic.add_viewer(str(number), "", time.monotonic())
    for _ in range(10):
        full.serving.overload.on_strain(Strain(processor=0.9), 200)
        await asyncio.sleep(0.5)
    assert other.gossip.view().node("pune").load.value.capacity <= 200
    assert full.serving.sessions.status()["binding"] == "processor"
    for session, status in (("7", 200), ("new", 302)):
        headers = {"CMCD-Session": f'sid="{session}"'}
        async with http.get(full.member.public + MAIN, headers=headers, allow_redirects=False) as answer:
            assert answer.status == status
    [warning] = [one.message for one in caplog.records if "is full" in one.message]
    assert warning.startswith("this node is full with 200 viewers, although node.capacity is 10000")
