"""The viewers of one zone: a process on their host, which `python -m loadtest.checks.comparison.viewers FILE` starts.

The comparison talks to it through files beside FILE, which has the `Audience`.
"""

import asyncio
import signal
import sys
import time
from pathlib import Path
from typing import NamedTuple

import msgspec

from edge.player.access import Access
from loadtest.load.drive.coordination import Start
from loadtest.load.drive.run import Setting, drive
from loadtest.load.scenario.load import parse

CROWD_S = 10
LEAVE_S = 2
_WAIT_S = 600.0  # for the start
_SCENARIO = """
for_s = {seconds}
audience = {{ peak = {peak}, start = {start}, session_s = {session_s} }}
"""
_CROWD = """
[[event]]
kind = "crowd"
at_s = {at_s}
share = {share}
over_s = {over_s}
"""


class Audience(msgspec.Struct, frozen=True, kw_only=True):
    """Who watches where; their number changes from `before` to `after` within 10 s from `change_at_s`."""

    url: str
    backups: tuple[str, ...]
    path: str
    access: Access
    network: str  # of the viewers' addresses
    before: int
    after: int
    change_at_s: float
    seconds: float
    session_s: int
    seed: int
    media3: float = 0.0
    leave_at_s: float | None = None  # then it returns to `before`


class Files(NamedTuple):
    """The files of a process, in the order in which they are written."""

    audience: Path
    ready: Path  # by the process
    start: Path  # by the comparison: Unix seconds
    report: Path  # by the process


def files_of(audience: Path) -> Files:
    """The files that belong to the one with the audience."""
    return Files(audience, *(audience.with_suffix(one) for one in (".ready", ".start", ".report.json")))


def write_whole(file: Path, content: bytes) -> None:
    """Write a file so that another process never reads a part of it."""
    draft = file.with_name(f"{file.name}.part")
    draft.write_bytes(content)
    draft.replace(file)


async def wait_for_start(files: Files) -> bytes:
    """Tell the comparison that the process is ready; returns the content of `files.start`."""
    files.ready.touch()
    deadline = time.monotonic() + _WAIT_S
    while not files.start.exists() and time.monotonic() < deadline:  # noqa: ASYNC110  (a file)
        await asyncio.sleep(0.1)
    return files.start.read_bytes()


class _CommonStart(NamedTuple):
    files: Files

    async def begin(self) -> Start:
        """Called when the worker process is ready, so that its start delays no viewer."""
        began_s = float(await wait_for_start(self.files))
        return Start(began_s - time.time(), began_s)


def _setting(audience: Audience) -> Setting:
    peak = max(audience.before, audience.after)
    text = _SCENARIO.format(
        seconds=audience.seconds,
        peak=peak,
        start=audience.before / peak,
        session_s=audience.session_s,
    )
    text += _CROWD.format(at_s=audience.change_at_s, share=audience.after / peak, over_s=CROWD_S)
    if audience.leave_at_s is not None:
        text += _CROWD.format(at_s=audience.leave_at_s, share=audience.before / peak, over_s=LEAVE_S)
    return Setting(
        scenario=parse(text, "comparison.toml"),
        urls=(audience.url,),
        backups=audience.backups,
        path=audience.path,
        access=audience.access,
        source_network=audience.network,
        route=False,
        viewers=peak,
        workers=1,
        seed=audience.seed,
        media3=audience.media3,
    )


def _main(files: Files) -> None:
    setting = _setting(msgspec.json.decode(files.audience.read_bytes(), type=Audience))
    report = asyncio.run(drive(setting, lambda *_: None, _CommonStart(files)))
    write_whole(files.report, msgspec.json.encode(report))
    signal.pause()  # the comparison takes a program that ends for a failure


if __name__ == "__main__":
    _main(files_of(Path(sys.argv[1])))
