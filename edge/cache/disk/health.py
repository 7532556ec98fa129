"""Pauses after disk errors."""

import logging
from collections.abc import Callable
from dataclasses import dataclass

from edge.cache.counters import CacheCounters
from edge.cache.disk.writer import failure_reason

log = logging.getLogger(__name__)


@dataclass(eq=False, repr=False)
class DiskHealth:
    """Whether the disk may be written and read. After an error it is paused; each pause is logged once."""

    counters: CacheCounters
    clock: Callable[[], float]  # the cache's clock, seconds
    pause_s: float  # length of a pause

    def __post_init__(self) -> None:
        self._write_from = float("-inf")
        self._read_from = float("-inf")
        self._was_full = False

    @property
    def writable(self) -> bool:
        """Whether responses may be written now."""
        return self.clock() >= self._write_from

    @property
    def full(self) -> bool:
        """Whether writing is paused because the disk was full."""
        return self._was_full and not self.writable

    @property
    def readable(self) -> bool:
        """Whether responses may be read now."""
        return self.clock() >= self._read_from

    def write_failed(self, error: OSError) -> bool:
        """Count a failed write and pause writing; False if it was paused already."""
        self.failed(error)
        starts_pause = self.writable
        if starts_pause:
            self._write_from = self.clock() + self.pause_s
            self._was_full = failure_reason(error) == "full"
            log.warning(
                "the cache cannot write to disk (%s); it stores new objects in memory only and tries again in %g s",
                error.strerror,
                self.pause_s,
            )
        return starts_pause

    def read_late(self) -> None:
        """Count a read that took too long, and pause reading."""
        self.counters.disk_errors["timeout"] += 1
        if self.readable:
            log.warning(
                "the cache's disk is too slow; objects come from the origin, and it tries again in %g s",
                self.pause_s,
            )
        self._read_from = self.clock() + self.pause_s

    def failed(self, error: OSError) -> None:
        """Count another error, without a pause."""
        self.counters.disk_errors[failure_reason(error)] += 1
