"""A record to which a node still adds, with the bounds of what it keeps."""

import secrets
from collections import Counter
from collections.abc import Mapping

from edge.model import PATH_MAX_BYTES
from edge.net.text import printable
from edge.report.records import (
    SENT,
    VIEWERS,
    Event,
    NameOf,
    Notes,
    Row,
    Series,
    Sighting,
    Sightings,
    empty_series,
    encode,
    merge_series,
    pack,
)

NAMES_STORED = 64  # of each group
NAMES_COUNTED = 1024  # the largest of a group, which stay once there are twice as many
EVENTS_OF_KIND_MAX = 200
_SIGHTINGS_MAX = 4096


class OpenRecord:
    """The record of this process for one block. `dropped` counts what does not fit, by kind."""

    def __init__(self, block: int, node: str, dropped: Counter[str]) -> None:
        self._block = block
        self._ident = secrets.randbelow(2**63)
        self._dropped = dropped
        self._groups: dict[str, dict[str, Series]] = {VIEWERS: {}, SENT: {}}
        self._sightings = Sightings(_SIGHTINGS_MAX)
        self._kinds = Counter[str]()
        self.notes = Notes(node, self._sightings.all)

    def add(self, group: str, step: int, amounts: Mapping[str, float], share: float) -> None:
        """Add a share of some amounts to a step of the block."""
        table = self._groups.setdefault(group, {})
        for name, amount in amounts.items():
            if amount and name:
                if name not in table:
                    table[name] = empty_series()
                table[name][step] += share * amount
        if len(table) > 2 * NAMES_COUNTED:
            self._groups[group] = {name: table[name] for name in _largest_first(table)[:NAMES_COUNTED]}

    def add_sighting(self, sighting: Sighting) -> None:
        """Note the state of a member."""
        self._dropped["sighting"] += not self._sightings.add(sighting)

    def add_event(self, event: Event) -> None:
        """Note an event, unless there are too many of its kind."""
        self._kinds[event.kind] += 1
        if (excess := self._kinds[event.kind] - EVENTS_OF_KIND_MAX) > 0:
            self.notes.dropped_events[event.kind] = excess
            self._dropped["event"] += 1
        else:
            self.notes.events.append(event)

    def to_row(self, name_of: NameOf) -> Row:
        """Encode it, with the streams that were watched most."""
        for group in (VIEWERS, SENT):
            _rename(self._groups[group], name_of)
        ranked = {group: _largest_first(table) for group, table in self._groups.items()}
        streams = [
            name for name in dict.fromkeys(ranked[VIEWERS] + ranked[SENT]) if len(name) <= PATH_MAX_BYTES
        ]
        ranked |= {VIEWERS: streams, SENT: streams}
        self.notes.lacks_streams = len(streams) > NAMES_STORED
        self.notes.serial += 1
        sums = {
            group: {name: pack(table[name]) for name in ranked[group][:NAMES_STORED] if name in table}
            for group, table in self._groups.items()
        }
        return Row(self._block, self._ident, encode(self.notes), encode(sums))


def _rename(table: dict[str, Series], name_of: NameOf) -> None:
    """Give streams the names that the node knows by now, because it will have forgotten them after a restart."""
    for name in list(table):
        if (known := printable(name_of(name))) != name:
            merge_series(table, known, table.pop(name))


def _largest_first(table: Mapping[str, Series]) -> list[str]:
    return sorted(table, key=lambda name: (-abs(sum(table[name])), name))
