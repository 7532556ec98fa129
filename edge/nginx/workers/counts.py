"""The counters of a worker. It reports them, and the main process adds them up."""

from collections import defaultdict
from copy import copy
from functools import partial
from typing import Any, Self

from msgspec import Struct, field


def _by_label() -> Any:
    return field(default_factory=partial(defaultdict, int))


class Counts(Struct):
    """Numbers of events."""

    # Requests to the worker
    leaders: int = 0
    followers: int = 0
    media_followers: int = 0
    followers_by_lease: defaultdict[int, int] = _by_label()  # see `Lease.number`
    at_bounded_cdns: defaultdict[tuple[str, str], int] = _by_label()  # redirects, by CDN and viewer
    relayed: int = 0  # to the folder's worker
    dropped: int = 0  # the main process had too many questions
    authorized: int = 0  # nginx's questions about a token or an address
    refused_places: defaultdict[str, int] = _by_label()  # by reason
    refused_tokens: defaultdict[str, int] = _by_label()  # by reason
    verified_tokens: int = 0
    edits: defaultdict[str, int] = _by_label()  # see `Editor.counts`
    playlist_errors: int = 0  # another worker has not got one
    spans: defaultdict[str, int] = _by_label()  # by outcome

    # nginx's cache
    stored: int = 0
    not_stored: defaultdict[str, int] = _by_label()  # by reason
    prefetched: int = 0
    prefetch_errors: int = 0

    # nginx's log
    log_lines: int = 0
    malformed_lines: int = 0
    skipped_log_bytes: int = 0
    by_cache_status: defaultdict[str, int] = _by_label()
    limited: int = 0  # requests of addresses with too many
    overflowed_tokens: int = 0  # see `TokenUse`
    operators_log: defaultdict[str, int] = _by_label()  # lines, by result

    def take(self) -> Self:
        """Return a copy, and begin again at 0."""
        taken = copy(self)
        empty = Counts()
        for name in self.__struct_fields__:
            setattr(self, name, getattr(empty, name))
        return taken

    def add(self, other: Self) -> None:
        """Add the counts of a report."""
        for name in self.__struct_fields__:
            if isinstance(value := getattr(other, name), int):
                setattr(self, name, getattr(self, name) + value)
            else:
                add_by_label(getattr(self, name), value)


def add_by_label(totals: dict[Any, int], counts: dict[Any, int]) -> None:
    """Add some counts to others."""
    for label, count in counts.items():
        totals[label] += count


def move_by_label(totals: dict[str, int], counts: dict[str, int]) -> None:
    """As `add_by_label`, and let `counts` begin again at 0."""
    for label, count in counts.items():
        if count:
            totals[label] += count
            counts[label] = 0
