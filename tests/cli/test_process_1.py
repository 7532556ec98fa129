"""`edge run` as process 1 of a PID namespace, as in a container."""

import asyncio
import os
import re
import signal
import sys

import psutil
import pytest

from edge.cli.process_1 import act_as_init
from needs import needs
from programs import FREE_PORTS, Process
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nsenter", "unshare")]

USER_NAMESPACE = os.geteuid() != 0  # only root may create a PID namespace directly
RUN = ("-m", "edge", "run", "--node-name=a", *FREE_PORTS)
# Runs `edge run`, but blocks where it imports the node.
SLOW_START = """
import sys, time
from edge.cli import main
class SlowImport:
    def find_spec(self, name, path, target=None):
        if name == "edge.cli.node":
            print("importing", file=sys.stderr, flush=True)
            time.sleep(600)
sys.meta_path.insert(0, SlowImport())
main(["run"])
"""


@pytest.fixture
async def start(tmp_path):
    """Starts Python as process 1 of a namespace. Returns `unshare`, which exits with its status, and process 1."""
    started = []

    async def start(*arguments, ready):
        user = ["--user", "--map-root-user"] if USER_NAMESPACE else []
        command = ["unshare", *user, "--pid", "--fork", "--kill-child", sys.executable, *arguments]
        started.append(Process("init", tmp_path, *command))
        await started[0].wait_for_output(ready)
        return started[0].popen, started[0].popen.children()[0]

    yield start
    for process in started:
        process.kill()


@pytest.mark.parametrize(
    ("arguments", "ready", "status"),
    [(RUN, "is running", 0), (("-c", SLOW_START), "importing", 128 + signal.SIGTERM)],
    ids=["running", "starting"],
)
async def test_sigterm_ends_process_1(start, arguments, ready, status):
    unshare, process_1 = await start(*arguments, ready=ready)
    process_1.send_signal(signal.SIGTERM)
    assert await asyncio.to_thread(unshare.wait, PATIENCE_S) == status


async def test_process_1_reaps_orphans(start):
    _, process_1 = await start(*RUN, ready="is running")
    user = ["--user", "--preserve-credentials"] if USER_NAMESPACE else []
    orphan = ["sh", "-c", "sleep 1 & sleep 0.2"]  # as `kubectl exec` may leave one
    shell = await asyncio.create_subprocess_exec(
        "nsenter", *user, "--pid", f"--target={process_1.pid}", *orphan
    )
    assert await asyncio.wait_for(shell.wait(), PATIENCE_S) == 0
    (adopted,) = await until(process_1.children)
    assert adopted.name() == "sleep"
    await until(lambda: not process_1.children())
    assert not psutil.pid_exists(adopted.pid)


@pytest.mark.nightly
async def test_process_1_knows_the_exit_status_of_event_handlers_and_reaps_their_orphans(
    start, http, tmp_path
):
    handler = tmp_path / "handler"
    handler.write_text("#!/bin/sh\nsleep 0.5 &\nexit 3\n")
    handler.chmod(0o755)
    arguments = (*RUN, f"--node-event-handlers=cue={handler}")
    _, process_1 = await start(*arguments, ready="is running")
    [log] = tmp_path.glob("*.log")
    admin = re.search(r"admin (http://[^,]+)", log.read_text())[1]
    for _ in range(2):
        async with http.post(f"{admin}/v1/events", json={"key": "cue"}) as response:
            assert response.status == 202
        await until(process_1.children)
        await until(lambda: not process_1.children())
    assert log.read_text().count("failed to handle event cue: exit status 3") == 2


def test_other_processes_keep_their_signal_handlers():
    before = [signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGCHLD)]
    act_as_init()
    assert [signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGCHLD)] == before
