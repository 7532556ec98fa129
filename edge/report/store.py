"""The records of one node, and its copies of others: in its file, or in memory as long as it has none that works.

Everything here blocks, and runs in one thread.
"""

import logging
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from edge.model import ConfigError
from edge.node.sqlite_file import DamagedStateError, UnusableStateError
from edge.report.file import BLOCKS_MAX, ReportFile
from edge.report.open_record import OpenRecord
from edge.report.pacing import paced
from edge.report.records import (
    BLOCK_S,
    BLOCK_STEPS,
    STEP_S,
    Event,
    Key,
    NameOf,
    Notes,
    Row,
    Scheduled,
    Sighting,
    decode,
)

log = logging.getLogger(__name__)

NO_FOLDER = "there is no folder for them; set node.state_path"
MEMORY_MAX_BYTES = 8 * 1024 * 1024  # of records that are not in the file
_ROWS_MAX = 8 * BLOCKS_MAX  # in memory
_OPEN_MAX = 2  # corrections may reach into the block before


class Sample(NamedTuple):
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
        self._unwritten: dict[Key, Row] = {}
        self.changes = 0  # records that were added or replaced
        self._changed_at = defaultdict[int, dict[str, int]](dict)
        self._is_indexed = False  # whether that has the records of earlier processes
        self.was_damaged = False
        self.problem = "" if self.file else NO_FOLDER  # why records are only in memory
        self.errors = 0
        self.dropped = Counter(dict.fromkeys(("sample", "event", "sighting", "record"), 0))

    def add(self, item: Sample | Event) -> None:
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
        if rows:
            self._use(self._write_to)
        size_bytes = sum(row.size_bytes for row in rows.values())
        if size_bytes > MEMORY_MAX_BYTES or len(rows) > _ROWS_MAX:
            for row in sorted(rows.values(), key=lambda row: (not row.is_copy, row.block)):
                if size_bytes > MEMORY_MAX_BYTES or len(rows) > _ROWS_MAX:
                    size_bytes -= rows.pop(row.key).size_bytes
                    self.dropped["record"] += 1

    def put(self, node: str, row: Row) -> None:
        """Add or replace a record of a node with the next `write`."""
        self._unwritten[row.key] = row
        self.changes += 1
        self._changed_at[row.block][node] = self.changes
        if len(self._changed_at) > 2 * BLOCKS_MAX:
            del self._changed_at[min(self._changed_at)]

    def changed_at(self) -> Mapping[int, Mapping[str, int]]:
        """By block and node: `changes` after the last change of such a record; 0 if this process has made none."""
        if not self._is_indexed:
            for row, notes in self.records(self.blocks()):
                self._changed_at[row.block].setdefault(notes.node, 0)
            self._is_indexed = not self.problem or self.file is None
        return self._changed_at

    def blocks(self) -> list[int]:
        """The blocks that have records, in order."""
        in_file = self._use(ReportFile.blocks) or ()
        return sorted({*in_file, *(block for block, _ in self._unwritten)})

    def records(self, blocks: Iterable[int]) -> Iterator[tuple[Row, Notes]]:
        """The records and copies of some blocks as of the last `write`, except those with damaged notes."""
        present = set(self.blocks())
        unwritten = defaultdict[int, list[Row]](list)
        for row in self._unwritten.values():
            unwritten[row.block].append(row)
        for block in paced(block for block in blocks if block in present):
            in_file = self._use(partial(ReportFile.read, block=block)) or ()
            for row in {row.ident: row for row in (*in_file, *unwritten[block])}.values():
                if notes := decode(row.notes, Notes):
                    yield row, notes
                else:
                    self.on_damage()

    def find(self, keys: Collection[Key]) -> Iterator[tuple[Row, Notes]]:
        """As `records`, for those with some keys."""
        blocks = sorted({block for block, _ in keys})
        return ((row, notes) for row, notes in self.records(blocks) if row.key in keys)

    def on_damage(self) -> None:
        """Count a record that cannot be decoded."""
        self.errors += 1
        self.was_damaged = True

    def close(self) -> None:
        """Close the file."""
        if self.file:
            self.file.close()

    def _write_to(self, file: ReportFile) -> None:
        file.write(self._unwritten.values())
        self._unwritten.clear()
        if self.problem:
            log.info("figures for reports are stored in %s again", file.path)
            self.problem = ""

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
        self.put(self.node, self._open[block].to_row(self.name_of))

    def _use[Result](self, work: Callable[[ReportFile], Result]) -> Result | None:
        """Work with the file; None if that fails. A damaged file is replaced by one with its whole records."""
        if self.file is None:
            return None
        try:
            try:
                return work(self.file)
            except DamagedStateError as error:
                self._replace(self.file, error)
                return work(self.file)
        except (DamagedStateError, UnusableStateError, ConfigError) as error:
            if not self.problem:
                text = "%s cannot be used (%s); figures for reports stay in memory until they can be written"
                log.warning(text, self.file.path, error)
            self.problem = f"{self.file.path} cannot be used ({error})"
            self.errors += 1
            return None

    def _replace(self, file: ReportFile, error: DamagedStateError) -> None:
        rows = file.salvage()
        log.warning("%s is damaged (%s); a new file gets its %d whole records", file.path, error, len(rows))
        self.on_damage()
        self._changed.update(self._open)
        file.write(rows)


def _shares(start_s: float, end_s: float) -> Iterator[tuple[int, float]]:
    """The steps of some seconds, each with its share of them."""
    if end_s <= start_s:
        yield int(end_s // STEP_S), 1.0
        return
    for step in range(int(start_s // STEP_S), math.ceil(end_s / STEP_S)):
        yield step, (min(end_s, (step + 1) * STEP_S) - max(start_s, step * STEP_S)) / (end_s - start_s)
