"""A supervised child process: its output is logged, it is restarted when it dies, and it never outlives the demo."""

import asyncio
import contextlib
import logging
import os
import signal
import sys
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from logging.handlers import RotatingFileHandler
from pathlib import Path

from edge.model import ConfigError

_TAIL_LINES = 20
_LINE_MAX_BYTES = 64 * 1024
_LOG_LINE_MAX = 2000  # characters; the rest of a longer line is cut from the log
_REAP_S = 5.0  # wait after SIGKILL


def edge_command(*arguments: str) -> list[str]:
    """An `edge` command that exits when its standard input closes, so that it never outlives this process."""
    return [sys.executable, "-m", "edge", *arguments, "--exit-with-parent"]


@dataclass(frozen=True, slots=True)
class ProcessSettings:
    """How child processes are supervised."""

    directory: Path  # for their logs
    out: Callable[[str], None]  # prints when a process dies or restarts
    restart_after_s: float = 8.0  # about what Kubernetes needs to restart a pod
    stop_grace_s: float = 6.0  # from SIGTERM to SIGKILL
    log_max_bytes: int = 4 * 1024 * 1024  # then the log is rotated; one old file is kept


class SupervisedProcess:
    """A command as a child process.

    Args:
        name: for messages and the log's file name.
        command: program and arguments, without secrets.
        settings: how it is supervised.
        on_line: called with each line of output; lines for which it returns False go to the log.
    """

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        settings: ProcessSettings,
        on_line: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self.name = name
        self.last_lines: deque[str] = deque(maxlen=_TAIL_LINES)
        self.restarts = 0
        self.lines_dropped = 0  # too long
        self._command = command
        self._settings = settings
        self._on_line = on_line
        self._stopping = asyncio.Event()
        self._may_run = asyncio.Event()  # cleared while it is suspended
        self._may_run.set()
        self._frozen: asyncio.subprocess.Process | None = None
        self._process: asyncio.subprocess.Process | None = None
        self._supervisor: asyncio.Task[None] | None = None

    @property
    def pid(self) -> int:
        """Process id of the current or last process; 0 before the first start."""
        return self._process.pid if self._process else 0

    @property
    def status(self) -> int | None:
        """Exit status of the last process, negative for a signal; None while it runs or before the first start."""
        return self._process.returncode if self._process else None

    @property
    def running(self) -> bool:
        """Whether the process is running."""
        return self._process is not None and self._process.returncode is None

    async def start(self) -> None:
        """Start the process and keep it running until `stop`.

        Raises:
            ConfigError: the system cannot start a process.
        """
        try:
            process = await self._spawn()
        except OSError as error:
            problem = f"cannot be started: {error.strerror or error}"
            raise ConfigError(self.name, problem, "free memory or end some processes") from None
        self._supervisor = asyncio.create_task(self._supervise(process))

    async def stop(self) -> None:
        """Send SIGTERM, and SIGKILL after the grace period. Its last output is still logged."""
        self._stopping.set()
        self._may_run.set()
        if self._supervisor is None:
            return
        self._signal(signal.SIGKILL if self._is_frozen else signal.SIGTERM)
        done, _ = await asyncio.wait([self._supervisor], timeout=self._settings.stop_grace_s)
        if not done:
            self.kill()
            await asyncio.wait([self._supervisor], timeout=_REAP_S)
        self._supervisor.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await self._supervisor

    def suspend(self) -> None:
        """Stop the process and do not restart it until `resume`."""
        self._may_run.clear()
        self._signal(signal.SIGTERM)

    def cut_power(self) -> None:
        """Freeze the process until `resume`: its connections stay open, and nothing answers on them."""
        self._may_run.clear()
        self._frozen = self._process
        self._signal(signal.SIGSTOP)

    def resume(self) -> None:
        """Start a new process after `suspend` or `cut_power`."""
        if self._is_frozen:
            self._signal(signal.SIGKILL)
        self._may_run.set()

    def kill(self) -> None:
        """Kill the process and do not restart it."""
        self._stopping.set()
        self._may_run.set()
        self._signal(signal.SIGKILL)

    @property
    def _is_frozen(self) -> bool:
        return self._frozen is self._process is not None

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                self._process.send_signal(number)

    async def _spawn(self) -> asyncio.subprocess.Process:
        pipe = asyncio.subprocess.PIPE
        self._process = await asyncio.create_subprocess_exec(
            *self._command,
            stdin=pipe,  # never written to: it closes when this process dies
            stdout=pipe,
            stderr=asyncio.subprocess.STDOUT,
            limit=_LINE_MAX_BYTES,
            # Ctrl-C must reach only this process, which stops the children in order. They stay in its session, so
            # that the kernel wakes a frozen one when this process dies.
            preexec_fn=os.setpgrp,
        )
        if self._stopping.is_set():  # stopped while it was being started
            self._signal(signal.SIGTERM)
        return self._process

    async def _supervise(self, process: asyncio.subprocess.Process) -> None:
        log = RotatingFileHandler(
            self._settings.directory / f"{self.name}.log",
            maxBytes=self._settings.log_max_bytes,
            backupCount=1,
            encoding="utf-8",
        )
        with contextlib.closing(log):
            while True:
                await self._read_output(process, log)
                status = await process.wait()
                if self._stopping.is_set():
                    return
                again = await self._restart(self._report_exit(status))
                if again is None:
                    return
                process = again
                self.restarts += 1
                self._settings.out(f"{self.name} is running again (pid {self.pid})")

    def _report_exit(self, status: int) -> float:
        """Print that the process ended; returns the delay before the restart, seconds."""
        if self._may_run.is_set() and not self._is_frozen:
            back = f"restarting it in {self._settings.restart_after_s:.0f} s, as Kubernetes would"
            self._settings.out(f"{self.name} died ({describe_exit(status)}); {back}")
            return self._settings.restart_after_s
        self._settings.out(f"{self.name} is stopped")
        return 0.0

    async def _restart(self, after_s: float) -> asyncio.subprocess.Process | None:
        """Start the next process after a delay; None if stopped before that."""
        while True:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._stopping.wait(), after_s)
            await self._may_run.wait()
            if self._stopping.is_set():
                return None
            try:
                return await self._spawn()
            except OSError as error:
                self._settings.out(f"{self.name} cannot be started: {error.strerror or error}; trying again")

    async def _read_output(self, process: asyncio.subprocess.Process, log: logging.Handler) -> None:
        assert process.stdout is not None
        while True:
            try:
                line = await process.stdout.readline()
            except ValueError:  # the line is too long
                self.lines_dropped += 1
                continue
            if not line:
                return
            text = line.decode(errors="replace").rstrip()
            if not self._on_line(text):
                self.last_lines.append(text[:_LOG_LINE_MAX])
                log.handle(logging.makeLogRecord({"msg": text[:_LOG_LINE_MAX]}))


def describe_exit(status: int) -> str:
    """An exit status as text: 'status 2' or 'SIGKILL'."""
    if status >= 0:
        return f"status {status}"
    with contextlib.suppress(ValueError):
        return signal.Signals(-status).name
    return f"signal {-status}"
