"""The records of one node: in its file, or in memory as long as it has none that works.

Everything here blocks, and runs in one thread.
"""

import logging
import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import NamedTuple

from edge.model import ConfigError
from edge.node.sqlite_file import DamagedStateError, UnusableStateError
from edge.report.file import BLOCKS_MAX, ReportFile
from edge.report.open_record import OpenRecord
from edge.report.pacing import paced
from edge.report.records import BLOCK_S, BLOCK_STEPS, STEP_S, Event, NameOf, Row, Scheduled, Sighting

log = logging.getLogger(__name__)

NO_FOLDER = "there is no folder for them; set node.state_path"
MEMORY_MAX_BYTES = 8 * 1024 * 1024  # of records that are not in the file
_OPEN_MAX = 2  # corrections may reach into the block before


class NodeSample(NamedTuple):
    """What a node has counted and seen in some seconds."""

    start_s: float
    end_s: float
    amounts: Mapping[str, Mapping[str, float]]  # by group and name
    sightings: Sequence[Sighting] = ()
    scheduled: Mapping[str, Scheduled] = {}


@dataclass(eq=False, repr=False)
class RecordStore:
    """Adds samples and events to records, and keeps these."""

    node: str  # the name of this node
    file: ReportFile | None  # None if the node has no folder
    name_of: NameOf  # the stream of a playlist

    def __post_init__(self) -> None:
        self._open: dict[int, OpenRecord] = {}  # by block, the last one used at the end
        self._changed: set[int] = set()
        self._unwritten: dict[tuple[int, int], Row] = {}  # by block and id
        self.problem = "" if self.file else NO_FOLDER  # why records are only in memory
        self.errors = 0
        self.dropped = Counter(dict.fromkeys(("sample", "event", "sighting", "record"), 0))

    def add(self, item: NodeSample | Event) -> None:
        """Add to the records of its time. The amounts of a sample are spread evenly over its steps."""
        if isinstance(item, Event):
            self._record(int(item.at_s // BLOCK_S)).add_event(item)
            return
        for step, share in _shares(item.start_s, item.end_s):
            record = self._record(step // BLOCK_STEPS)
            for group, amounts in item.amounts.items():
                record.add(group, step % BLOCK_STEPS, amounts, share)
            record.notes.scheduled.update(item.scheduled)
        for sighting in item.sightings:
            self._record(int(item.end_s // BLOCK_S)).add_sighting(sighting)

    def write(self) -> None:
        """Write what has changed. If the file fails, that stays in memory until the next call."""
        for block in sorted(self._changed):
            self._encode(block)
        rows = self._unwritten
        if self.file and rows:
            with self._surviving(self.file):
                self.file.write(rows.values())
                rows.clear()
                if self.problem:
                    log.info("figures for reports are stored in %s again", self.file.path)
                    self.problem = ""
        size_bytes = sum(len(row.notes) + len(row.sums) for row in rows.values())
        while size_bytes > MEMORY_MAX_BYTES or len(rows) > BLOCKS_MAX:
            oldest = rows.pop(next(iter(rows)))
            size_bytes -= len(oldest.notes) + len(oldest.sums)
            self.dropped["record"] += 1

    def blocks(self) -> list[int]:
        """The blocks that have records, in order."""
        blocks = {block for block, _ in self._unwritten}
        if self.file:
            with self._surviving(self.file):
                blocks.update(self.file.blocks())
        return sorted(blocks)

    def rows(self, wanted: Sequence[int]) -> Iterator[Row]:
        """The records of some blocks as of the last `write`."""
        present = set(self.blocks())
        for block in paced(block for block in wanted if block in present):
            rows: dict[int, Row] = {}
            if self.file:
                with self._surviving(self.file):
                    rows = {row.ident: row for row in self.file.read(block)}
            rows |= {row.ident: row for row in self._unwritten.values() if row.block == block}
            yield from rows.values()

    def close(self) -> None:
        """Close the file."""
        if self.file:
            self.file.close()

    def _record(self, block: int) -> OpenRecord:
        record = self._open.pop(block, None) or OpenRecord(block, self.node, self.dropped)
        self._open[block] = record
        self._changed.add(block)
        if len(self._open) > _OPEN_MAX:
            oldest = next(iter(self._open))
            if oldest in self._changed:
                self._encode(oldest)
            del self._open[oldest]
        return record

    def _encode(self, block: int) -> None:
        self._changed.remove(block)
        row = self._open[block].to_row(self.name_of)
        self._unwritten[block, row.ident] = row

    @contextmanager
    def _surviving(self, file: ReportFile) -> Iterator[None]:
        """Report a failure of the file, and go on. A damaged file makes room for a new one."""
        try:
            yield
        except DamagedStateError as error:
            self._on_failure(f"{file.path} is damaged ({error})")
            self._changed.update(self._open)
            with suppress(UnusableStateError):
                file.set_aside().unlink()
        except (UnusableStateError, ConfigError) as error:
            self._on_failure(f"{file.path} cannot be used ({error})")

    def _on_failure(self, problem: str) -> None:
        if not self.problem:
            log.warning("%s; figures for reports stay in memory until they can be written", problem)
        self.problem = problem
        self.errors += 1


def _shares(start_s: float, end_s: float) -> Iterator[tuple[int, float]]:
    """The steps of some seconds, each with its share of them."""
    if end_s <= start_s:
        yield int(end_s // STEP_S), 1.0
        return
    for step in range(int(start_s // STEP_S), math.ceil(end_s / STEP_S)):
        yield step, (min(end_s, (step + 1) * STEP_S) - max(start_s, step * STEP_S)) / (end_s - start_s)
