"""Keeps long work in a thread from starving the event loop, which needs the same interpreter lock."""

import time
from collections.abc import Iterable, Iterator

_SLICE_S = 0.003


def paced[Item](items: Iterable[Item]) -> Iterator[Item]:
    """The items, with pauses as long as the work on them. Not for the event loop's thread."""
    began = time.thread_time()
    for item in items:
        yield item
        if (worked_s := time.thread_time() - began) >= _SLICE_S:
            time.sleep(worked_s)
            began = time.thread_time()
