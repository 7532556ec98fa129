"""A shell in a network namespace of its own, where the ports of the manual are free and no packet leaves."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

from manual.pages import one_line

_DONE = "-- done --"


@contextmanager
def open_shell(folder):
    """Yields a function that gives a command to the shell, and returns its output in one line."""
    shell = subprocess.Popen(
        ["unshare", "--net", "bash"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        cwd=folder,
        env=os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "no_proxy": "*"},
        text=True,
        start_new_session=True,
    )

    def run(command):
        shell.stdin.write(f"{command}\necho '{_DONE}'\n")
        shell.stdin.flush()
        output = ""
        while not (line := shell.stdout.readline()).endswith(f"{_DONE}\n"):
            assert line, output
            output += line
        return one_line(output + line.removesuffix(f"{_DONE}\n"))

    with shell:
        try:
            run("ip link set lo up")
            yield run
        finally:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
