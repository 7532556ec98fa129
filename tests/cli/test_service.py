"""A command with --exit-with-parent does not outlive its parent."""

import socket
import subprocess
import sys

from edge.cli.service import KILLED
from wait import PATIENCE_S

VIEWERS = ("demo-viewers", "--node=pune=http://127.0.0.1:1", "--viewers=1", "--exit-with-parent")
NEVER_STOP = """
import asyncio
from edge.cli import demo, main
demo.run_viewers = lambda *_: asyncio.Event().wait()
demo._VIEWERS_STOP_S = 0.1
main.main()
"""


def exit_status(*arguments, stdin):
    command = [sys.executable, *arguments, *VIEWERS]
    return subprocess.run(command, stdin=stdin, timeout=PATIENCE_S, check=False).returncode


def test_process_ends_although_its_viewers_do_not_stop():
    assert exit_status("-c", NEVER_STOP, stdin=subprocess.DEVNULL) == KILLED


def test_reset_of_the_input_counts_as_its_end():
    parent, child = socket.socketpair()
    with parent, child:
        child.send(b"unread")
        parent.close()
        assert exit_status("-m", "edge", stdin=child) == 0
