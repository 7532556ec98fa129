"""Small runs of the benchmark on real sockets."""

import asyncio
import signal
import sys

import pytest

from loadtest.checks.bench.sockets import SocketRun, run
from needs import needs
from programs import Process, has_ended
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.nightly, needs("setpriv", "unshare")]


@pytest.mark.speed
def test_figures_are_plausible(speed_limit):
    figures = run(SocketRun(nodes=6, processes=2, seconds=2.0))
    assert 0.3 < figures.age_p95_s <= figures.age_p99_s  # a load changes once a second
    speed_limit(figures.age_p99_s, 3)
    assert 300 < figures.sent_bytes < 200_000


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
async def test_all_processes_end_with_the_first(number, tmp_path):
    benchmark = (
        "from loadtest.checks.bench.sockets import *; run(SocketRun(nodes=4, processes=2, seconds=600))"
    )
    process = Process("benchmark", tmp_path, sys.executable, "-c", benchmark)
    try:  # unshare, the process that measures, and two with nodes
        await until(lambda: len(process.popen.children(recursive=True)) >= 4)
        children = process.popen.children(recursive=True)
        process.popen.send_signal(number)
        await asyncio.to_thread(process.popen.wait, PATIENCE_S)
        await until(lambda: all(map(has_ended, children)))
    finally:
        process.kill()
