"""Runs commands and waits for conditions, each with a timeout."""

import asyncio
import os
import subprocess
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

_COMMAND_S = 240.0
_WAIT_S = 240.0
_NICENESS = (
    10  # real hosts have cores of their own, so a command on one takes no time from the viewers of others
)


class StepError(Exception):
    """A command has failed, or a wait has timed out."""


async def run(*command: str | Path, name: str = "") -> str:
    """The standard output of a command. Raises StepError, which calls it `name`."""
    name = name or " ".join(map(str, command))
    process = await asyncio.create_subprocess_exec(
        *command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    )
    with suppress(OSError):  # it has ended, or the kernel does not schedule each session as a whole
        os.setpriority(os.PRIO_PROCESS, process.pid, _NICENESS)
        Path(f"/proc/{process.pid}/autogroup").write_text(str(_NICENESS))  # noqa: ASYNC240
    try:
        output, errors = await asyncio.wait_for(process.communicate(), _COMMAND_S)
    except TimeoutError:
        raise StepError(f"{name}: took more than {_COMMAND_S:.0f} s") from None
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
    if process.returncode:
        raise StepError(f"{name}: {(output + errors).decode(errors='replace').strip() or 'failed'}")
    return output.decode(errors="replace")


def expect(holds: bool, problem: str) -> None:
    """Raise StepError unless something holds."""
    if not holds:
        raise StepError(problem)


async def retry(step: Callable[[], Awaitable[object]], every_s: float = 1.0) -> None:
    """Repeat a step until it raises no StepError, for up to four minutes."""
    deadline = time.monotonic() + _WAIT_S
    while time.monotonic() < deadline:
        with suppress(StepError):
            await step()
            return
        await asyncio.sleep(every_s)
    await step()
