"""Runs `edge` commands and other programs."""

import asyncio
import os
import re
import subprocess
from pathlib import Path

import psutil
from click.testing import CliRunner

from edge.cli import main
from edge.demo.processes import edge_command
from edge.model import Address
from virtual_time import CLOCK
from wait import PATIENCE_S, until

TESTS = Path(__file__).resolve().parent
# For programs that import the tests' modules.
ENVIRONMENT = os.environ | {"PYTHONPATH": f"{TESTS}:{TESTS.parent}"}
FREE_PORTS = tuple(f"--{section}-bind=127.0.0.1:0" for section in ("gossip", "public", "admin"))


async def run_edge(*arguments, text=None):
    """Run an `edge` command in this process, with `text` as its input; the result has `exit_code` and `output`.

    Not for commands that handle signals, such as `edge run`.
    """
    with CLOCK.real_speed():
        return await asyncio.to_thread(CliRunner().invoke, main, arguments, text)


async def output_of(*command, within_s=PATIENCE_S):
    """The output of a program; fails if the program fails or takes longer than `within_s`."""
    process = await asyncio.create_subprocess_exec(
        *command, env=ENVIRONMENT, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE
    )
    try:
        async with asyncio.timeout(within_s):
            output, errors = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode == 0, errors.decode()
    return output.decode()


def has_ended(process):
    """Whether a `psutil.Process` has ended; a zombie has, although its parent has not noticed it yet."""
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


class Process:
    """A program in the background. Its output is appended to `folder`/`name`.log.

    Its input is a pipe that closes with this process, which ends `edge` commands with --exit-with-parent.
    """

    def __init__(self, name, folder, *command, **options):
        self.name = name
        self._log = folder / f"{name}.log"
        self._log_start = self._log.stat().st_size if self._log.exists() else 0
        with self._log.open("ab") as log:
            self.popen = psutil.Popen(
                command, stdin=subprocess.PIPE, stdout=log, stderr=subprocess.STDOUT, **options
            )

    @property
    def running(self):
        return self.popen.poll() is None

    @property
    def output(self):
        return self._log.read_bytes()[self._log_start :].decode()

    async def wait_for_output(self, pattern, within_s=PATIENCE_S):
        """The first match of a regular expression in the output; fails if the program ends before."""

        def search():
            ended = not self.running
            match = re.search(pattern, self.output)
            assert match or not ended, f"{self.name} ended: {self.output}"
            return match

        return await until(search, within_s, every_s=0.05)

    def stop(self):
        """Send SIGTERM; returns the exit status."""
        if self.running:
            self.popen.terminate()
        return self._wait()

    def kill(self):
        """Send SIGKILL and wait for the end."""
        if self.running:
            self.popen.kill()
        self._wait()

    def _wait(self):
        status = self.popen.wait(PATIENCE_S)
        self.popen.stdin.close()
        return status


class Node(Process):
    """`edge run`."""

    public = admin = ""  # URLs, known once it is running
    gossip = Address("", 0)

    def __init__(self, name, folder, *flags, prefix=(), **options):
        command = [*prefix, *edge_command("run", *flags)]
        super().__init__(name, folder, *command, **options)

    async def wait_until_running(self):
        """Wait until it serves, and read its addresses from the log."""
        match = await self.wait_for_output(r'is running: public (\S+), admin (\S+), gossip ([^\s"]+)')
        self.public, self.admin = match[1], match[2]
        self.gossip = Address.parse(match[3], self.name)
