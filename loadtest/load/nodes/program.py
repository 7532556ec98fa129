"""Child processes that never outlive the process that started them."""

import contextlib
import multiprocessing
import os
import re
import signal
import subprocess
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Self

_STOP_S = 30.0  # for a node that drains


class Program:
    """A child process in a process group of its own; leaving its context kills the whole group.

    With `log`, its output and its errors are appended to that file.
    """

    def __init__(self, *command: str, stdout: int = subprocess.DEVNULL, log: Path | None = None) -> None:
        self._command, self._stdout, self._log = command, stdout, log
        self._process = self._start()
        self._stopped = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    @property
    def pid(self) -> int:
        """Process id; it changes with `restart`."""
        return self._process.pid

    @property
    def running(self) -> bool:
        """Whether the process has not ended."""
        return self._process.poll() is None

    def read_line(self) -> str:
        """The next line of its output; needs `stdout=subprocess.PIPE`."""
        assert self._process.stdout
        return self._process.stdout.readline().decode().strip()

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the process and its children."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, number)

    def stop(self) -> None:
        """Send SIGTERM, wait until the process has ended, and kill what is left of its group after 30 s."""
        if self._stopped:
            return  # its process id may belong to another process by now
        self._stopped = True
        self.signal(signal.SIGCONT)
        if self.running:
            self._process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(_STOP_S)
        self.signal(signal.SIGKILL)
        self._process.wait(_STOP_S)
        for pipe in (self._process.stdin, self._process.stdout):
            if pipe:
                pipe.close()

    def kill(self) -> None:
        """End the process group at once."""
        if not self._stopped:
            self.signal(signal.SIGKILL)
            self.stop()

    def restart(self) -> None:
        """Start the command again, after the old process has ended."""
        self.stop()
        self._process, self._stopped = self._start(), False

    def _start(self) -> subprocess.Popen[bytes]:
        with self._log.open("ab") if self._log else contextlib.nullcontext() as log:
            return subprocess.Popen(
                self._command,
                stdin=subprocess.PIPE,  # never written; `edge … --exit-with-parent` ends when it is closed
                stdout=log or self._stdout,
                stderr=log or subprocess.DEVNULL,
                start_new_session=True,  # Ctrl-C reaches only this process, and signals reach grandchildren
            )


def flags_of(settings: Mapping[str, object]) -> list[str]:
    """Settings as flags of `edge`. A name may be written as `node.drain_s`, `node__drain_s` or `node_drain_s`."""
    return [f"--{re.sub('[._]+', '-', name)}={value}" for name, value in settings.items()]


def exit_with_parent() -> None:
    """Initializer of worker processes: end this process when its parent has ended, even by a signal."""

    def wait() -> None:
        if parent := multiprocessing.parent_process():
            parent.join()
        os._exit(1)

    threading.Thread(target=wait, daemon=True).start()
