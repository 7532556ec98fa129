"""What a node reads from its records for a report. Everything here blocks, and runs in the thread of the store."""

import hashlib
import heapq
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec import Struct

from edge.report.records import (
    ALIVE,
    ORDER,
    PURGE,
    SENT,
    STRANDED,
    TOTAL,
    TROUBLE,
    VIEWERS,
    WORST,
    Event,
    Key,
    Label,
    NameOf,
    Scheduled,
    Series,
    Sighting,
    Sightings,
    Span,
    Sums,
    decode,
    encode,
    merge_series,
    pack,
    unpack,
)
from edge.report.store import RecordStore
from edge.report.timeline import SHOWN_KINDS, EventFilter, most_important
from edge.state.bounded import BoundedDict

STREAMS_MAX = 1000
EVENTS_MAX = 1000
CURVES_MAX_BYTES = 6 * 1024 * 1024
_SIGHTINGS_MAX = 10_000
_SCHEDULED_MAX = 1000
_EARLIER_BLOCKS = 144  # a day; more would delay the start

Curves = list[tuple[int, bytes]]  # blocks, each with encoded `Sums`


class Wanted(NamedTuple):
    """What a question is about."""

    span: Span
    stream_ids: Collection[str] = ()  # whose curves are needed
    copies: Collection[Key] = ()  # none: the node's own records


class Overview(Struct):
    """All that a node knows of a span, except for curves."""

    totals: dict[str, dict[str, float]]  # by group and name
    recorded: list[Sighting]  # of itself: the times for which it has figures
    sightings: list[Sighting]
    events: list[Event]
    problem: str  # why its records are only in memory
    lacks_streams: bool = False
    lacks_events: bool = False
    was_damaged: bool = False
    counted: list[int] | None = None  # idents of the records in it; None: all that the node has ever had
    copies: list[Label] = []  # that the node has of this span, and has not counted


def stream_id(name: str) -> str:
    """A short form of a name, so that many fit into the URL of a question."""
    return hashlib.blake2b(name.encode(), digest_size=6).hexdigest()


def most_watched(totals: Mapping[str, Mapping[str, float]], count: int) -> list[str]:
    """The streams with the most viewer time, and then with the most bytes."""
    viewers = totals[VIEWERS]
    sent = totals[SENT]
    return heapq.nsmallest(
        count, {*viewers, *sent}, key=lambda name: (-viewers.get(name, 0), -sent.get(name, 0), name)
    )


def keep_most_watched(totals: dict[str, dict[str, float]], count: int) -> None:
    """Remove all other streams."""
    kept = most_watched(totals, count)
    for group in (VIEWERS, SENT):
        totals[group] = {name: totals[group].get(name, 0.0) for name in kept}


def read_overview(store: RecordStore, wanted: Wanted) -> Overview:
    """Damaged records are left out, so a copy counts in their place, or their time shows as missing."""
    span, _, copies = wanted
    recorded = Sightings(_SIGHTINGS_MAX)
    sightings = Sightings(_SIGHTINGS_MAX)
    event_filter = EventFilter()
    counted: list[int] = []
    found = Overview(defaultdict(dict), recorded.all, sightings.all, [], store.problem, counted=counted)
    for row, notes in store.find(copies) if copies else store.records(span.with_margin.blocks):
        if row.is_copy and not copies:
            found.copies.append(Label(row.key, notes.serial, notes.node, notes.zone))
            continue
        if (sums := decode(row.sums, Sums)) is None:
            store.on_damage()
            continue
        counted.append(row.ident)
        for sighting in notes.sightings:
            is_own = sighting.node == notes.node and sighting.state == ALIVE
            found.lacks_events |= not (recorded if is_own else sightings).add(sighting)
        found.events += [event for event in event_filter.shown(notes.events) if event.at_s < span.end_s]
        if len(found.events) > EVENTS_MAX:
            found.events = most_important(found.events, EVENTS_MAX)
            found.lacks_events = True
        if row.block in span.blocks:
            found.lacks_streams |= notes.lacks_streams
            found.lacks_events |= not SHOWN_KINDS.isdisjoint(notes.dropped_events)
            _add_totals(found.totals, sums, span.part_of(row.block), store.name_of)
    found.lacks_streams |= len(found.totals[VIEWERS]) > STREAMS_MAX
    keep_most_watched(found.totals, STREAMS_MAX)
    found.was_damaged = store.was_damaged
    return found


def read_curves(store: RecordStore, wanted: Wanted) -> Curves | None:
    """The steps of the totals, of trouble, and of the viewers of some streams. None if they are too large."""
    span, stream_ids, copies = wanted
    curves: Curves = []
    size_bytes = 0
    for row, _ in store.find(copies) if copies else store.records(span.blocks):
        if row.is_copy and not copies:
            continue
        sums = decode(row.sums, Sums) or {}
        streams: dict[str, Series] = {}
        for name, packed in sums.get(VIEWERS, {}).items():
            if (ident := stream_id(store.name_of(name))) in stream_ids:
                merge_series(streams, ident, unpack(packed))
        groups = {group: sums.get(group, {}) for group in (TOTAL, TROUBLE, STRANDED)}
        data = encode(groups | {VIEWERS: {ident: pack(series) for ident, series in streams.items()}})
        curves.append((row.block, data))
        size_bytes += len(data)
        if size_bytes > CURVES_MAX_BYTES:
            return None
    return curves


def read_scheduled(store: RecordStore) -> dict[str, Scheduled]:
    """The scheduled events that have run; of each name the latest."""
    found = BoundedDict[str, Scheduled](_SCHEDULED_MAX)
    for _, notes in store.records(store.blocks()):
        for name, event in notes.scheduled.items():
            if name not in found or event.seen_s >= found[name].seen_s:
                found.put(name, event)
    return dict(found)


def read_latest_events(store: RecordStore, count: int) -> list[Event]:
    """The latest events that the node has observed, the oldest first."""
    events: list[Event] = []
    for row, notes in store.records(store.blocks()[-_EARLIER_BLOCKS:]):
        if not row.is_copy:
            events += [event for event in notes.events if event.kind not in (ORDER, PURGE, WORST)]
            del events[:-count]
    return events


def _add_totals(totals: dict[str, dict[str, float]], sums: Sums, steps: slice, name_of: NameOf) -> None:
    for group in sums.keys() - {STRANDED}:
        table = totals[group]
        for stored, packed in sums[group].items():
            name = name_of(stored) if group in (VIEWERS, SENT) else stored
            if amount := sum(unpack(packed)[steps]):
                table[name] = table.get(name, 0.0) + amount
