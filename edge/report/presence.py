"""When each node ran, from what all nodes saw: losses, restarts, partitions, and whose figures are missing.

One node cannot tell a lost member from one behind a partition. Afterwards it is known whether the process went on.
"""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby, zip_longest
from operator import itemgetter

from edge.report.pacing import paced
from edge.report.records import ALIVE, BLOCK_S, LEFT, PARTITIONED, SAMPLE_GAP_S, Sighting
from edge.report.schema import Entry, Missing, Reason
from edge.report.wording import counted, duration, listed

MISSING_MIN_S = 15.0  # an idle node writes every 10 s, and the others take a moment to notice its loss
_NOTICED_S = 3.0  # nodes notice a loss within this time of each other
_START_S = 30.0  # from the start of a process until it is seen
_SILENCES_MAX = 50_000
_SHORT_RUN_S = 120.0  # several of these in a row, each with a crash at its end, are a crash loop
_LOOP_MIN = 3
_PLURALS = {"was": "were", "is": "are", "its": "their", "has not": "have not"}
_SINGULAR = re.compile(rf"\b({'|'.join(_PLURALS)})\b")
_NAMES_MAX = 50  # of nodes that were lost or cut off together

Times = list[tuple[float, float]]  # starts and ends, in order and apart


@dataclass(slots=True)
class _Process:
    """One run of a node."""

    generation: int
    alive: Times = field(default_factory=list)
    has_left: bool = False
    partitioned_s: float = 0.0  # when it was last seen behind a partition

    @property
    def first_s(self) -> float:
        return self.alive[0][0]

    @property
    def last_s(self) -> float:
        return self.alive[-1][1]


class Presence:
    """The sightings of all nodes. Add them all before asking anything."""

    def __init__(self) -> None:
        self._processes = defaultdict[str, dict[int, _Process]](dict)  # by node and generation
        self._recorded = defaultdict[str, Times](list)  # by node
        self._silences: list[tuple[str, Sighting]] = []  # each with the node that has observed it
        self.is_incomplete = False

    def add(self, observer: str, recorded: Iterable[Sighting], sightings: Iterable[Sighting]) -> None:
        """Add what a node has seen of itself and of others."""
        for seen in paced(recorded):
            _join(self._recorded[seen.node], seen.first_s, seen.last_s)
            self._add(observer, seen)
        for seen in paced(sightings):
            self._add(observer, seen)

    def has_recorded(self, node: str, start_s: float, end_s: float) -> bool:
        """Whether a node's own figures cover all of some time."""
        found = _during(self._recorded.get(node, []), start_s, end_s)
        return any(first_s <= start_s and end_s <= last_s for first_s, last_s in found)

    def recording(self, at_s: float) -> list[str]:
        """The nodes whose own figures cover a moment."""
        return [node for node in self._recorded if self.has_recorded(node, at_s, at_s)]

    def ran_until(self, node: str, at_s: float) -> float:
        """When the process of a node that ran at some time was last seen."""
        runs = self._runs.get(node, [])
        index = bisect_left(runs, at_s - 1, key=lambda process: process.last_s)
        return max([at_s, *(process.last_s for process in runs[index : index + 1])])

    def entries(self, known_until_s: float) -> Iterator[Entry]:
        """The lines of the timeline, in no order. The sightings reach until `known_until_s`."""
        lines = [(node, line) for node in paced(self._runs) for line in self._history(node, known_until_s)]
        yield from _together(lines)
        yield from self._partitions()

    def missing(self, start_s: float, end_s: float, reasons: Mapping[str, Reason]) -> Iterator[Missing]:
        """The times without figures. `reasons` has all current members; other nodes are gone."""
        recorded = _joined(time for times in self._recorded.values() for time in times)
        for first_s, last_s in _without((start_s, end_s), recorded):
            if last_s - first_s >= min(MISSING_MIN_S, end_s - start_s):
                yield Missing("", first_s, last_s, "not_recorded")
        for node in paced(sorted(self._processes)):
            reason = reasons.get(node, "gone")
            known = [] if reason == "no_curves" else self._recorded.get(node, [])
            unseen = self._may_have_run(node) if reason == "gone" else []
            alive = [time for process in self._runs[node] for time in process.alive]
            for time in _joined(alive + unseen):
                for first_s, last_s in _without(time, known):
                    is_last = any(last_s == until_s for _, until_s in unseen)
                    is_long = last_s - first_s >= MISSING_MIN_S or is_last or not known
                    if is_long and first_s < end_s and last_s > start_s:
                        yield Missing(node, max(first_s, start_s), min(last_s, end_s), reason)

    def _add(self, observer: str, seen: Sighting) -> None:
        process = self._processes[seen.node].setdefault(seen.generation, _Process(seen.generation))
        if seen.state == ALIVE:
            _join(process.alive, seen.first_s, seen.last_s)
        elif seen.state == LEFT:
            process.has_left = True
        elif len(self._silences) < _SILENCES_MAX:
            self._silences.append((observer, seen))
        else:
            self.is_incomplete = True
        if seen.state == PARTITIONED:
            process.partitioned_s = max(process.partitioned_s, seen.last_s)

    @cached_property
    def _runs(self) -> dict[str, list[_Process]]:
        """The processes of each node in order. One that was seen only once has merely corrected its generation."""
        runs = {}
        for node, processes in self._processes.items():
            seen = [process for _, process in sorted(processes.items()) if process.alive]
            runs[node] = [
                process for process in seen if process.last_s > process.first_s or process is seen[-1]
            ]
        return runs

    def _history(self, node: str, known_until_s: float) -> Iterator[Entry]:
        """The lines about one node. Their texts lack its name."""
        runs = self._runs[node]
        if runs and abs(runs[0].first_s - runs[0].generation) < _START_S:
            yield Entry(runs[0].first_s, "started", "started")
        ends = (pair for pair in zip_longest(runs, runs[1:]) if not self._is_end_unknown(node, pair[0]))
        for is_loop, group in groupby(paced(ends), lambda pair: _is_early_crash(*pair)):
            pairs = list(group)
            if is_loop and len(pairs) >= _LOOP_MIN:
                start_s = pairs[0][0].last_s
                back_s = pairs[-1][1].first_s
                text = f"crashed {counted(len(pairs), 'time')} within {duration(back_s - start_s)}"
                yield Entry(start_s, "lost", text, True, back_s)
                continue
            for process, following in pairs:
                if process.has_left and following and self._has_started_unseen(following):
                    yield Entry(process.last_s, "restarted", "was restarted; no node has recorded its return")
                elif following or process.has_left or process.last_s < known_until_s - SAMPLE_GAP_S:
                    yield from _ending(process, following)

    def _is_end_unknown(self, node: str, process: _Process) -> bool:
        """Whether its records are lost, and those of all others end with its last sighting."""
        last_s = process.last_s
        recorded = _during(self._recorded.get(node, []), process.first_s, last_s)
        if process.has_left or any(
            end_s > process.first_s and start_s < last_s for start_s, end_s in recorded
        ):
            return False
        return not any(self.has_recorded(other, last_s, last_s + _NOTICED_S) for other in self._recorded)

    def _has_started_unseen(self, process: _Process) -> bool:
        """Whether it had run for some time before any node kept records again."""
        return process.first_s - process.generation >= _START_S and not any(
            self.has_recorded(node, process.first_s - _START_S, process.first_s) for node in self._recorded
        )

    def _may_have_run(self, node: str) -> Times:
        """When a lost node may have run after it was last seen. Behind a partition that lasts, it may still do so."""
        lost = [process for process in self._runs[node][-1:] if not process.has_left]
        return [(process.last_s, max(process.last_s + 1, process.partitioned_s)) for process in lost]

    def _partitions(self) -> Iterator[Entry]:
        """One line for each time in which nodes were silent although they ran."""
        together: list[tuple[str, Sighting]] = []
        end_s = 0.0
        for observer, seen in paced(sorted(self._silences, key=lambda item: item[1].first_s)):
            process = self._processes[seen.node][seen.generation]
            if not process.alive or process.last_s <= seen.first_s + _NOTICED_S:
                continue
            if together and seen.first_s > end_s:
                yield _partition(together, end_s)
                together = []
            together.append((observer, seen))
            end_s = max(end_s, min(seen.last_s, process.last_s))
        if together:
            yield _partition(together, end_s)


def _is_early_crash(process: _Process, following: _Process | None) -> bool:
    if process.has_left or following is None:
        return False
    return process.last_s - process.first_s < _SHORT_RUN_S and following.first_s - process.last_s <= BLOCK_S


def _ending(process: _Process, following: _Process | None) -> Iterator[Entry]:
    """The lines about the end of a process, and about the start of the next."""
    back_s = following.first_s if following else None
    at_s = min(process.last_s, back_s or process.last_s)
    away = duration(max(1, (back_s or at_s) - at_s))
    if process.has_left and back_s and back_s - at_s <= BLOCK_S:
        yield Entry(at_s, "restarted", f"was restarted, and was away for {away}", end=back_s)
        return
    if process.has_left:
        yield Entry(at_s, "stopped", "was shut down")
    elif following:
        yield Entry(at_s, "lost", "was lost: a power loss or a crash", True, back_s)
    elif process.partitioned_s > at_s:
        yield Entry(at_s, "lost", "stopped answering, perhaps behind a network partition", True)
    else:
        yield Entry(at_s, "lost", "was lost, and has not answered since", True)
    if back_s:
        yield Entry(back_s, "returned", f"is back after {away}")


def _together(lines: Iterable[tuple[str, Entry]]) -> Iterator[Entry]:
    """One line, with their names, for the nodes to which the same thing has happened at the same time."""
    groups = defaultdict[str, list[tuple[Entry, list[str]]]](list)  # by text
    for node, line in sorted(lines, key=lambda item: item[1].at_s):
        same = groups[line.text]
        if not same or line.at_s > same[-1][0].at_s + _NOTICED_S or node in same[-1][1]:
            same.append((line, []))
        same[-1][1].append(node)
    for text, same in groups.items():
        plural = _SINGULAR.sub(lambda word: _PLURALS[word[0]], text)
        for line, nodes in same:
            line.text = f"{listed(sorted(nodes), _NAMES_MAX)} {plural if nodes[1:] else text}"
            yield line


def _partition(silences: Sequence[tuple[str, Sighting]], end_s: float) -> Entry:
    """Divide the nodes into sides within which none was silent to another, and name all outside the largest."""
    apart = defaultdict[str, set[str]](set)
    for observer, seen in silences:
        apart[observer].add(seen.node)
        apart[seen.node].add(observer)
    sides: list[set[str]] = []
    for node in sorted(apart, key=lambda node: (-len(apart[node]), node)):
        if (side := next((side for side in sides if side.isdisjoint(apart[node])), None)) is None:
            sides.append(side := set())
        side.add(node)
    observers = {observer for observer, _ in silences}
    largest = max(sides, key=lambda side: (len(side), len(side & observers)))
    start_s = silences[0][1].first_s
    cut_off = listed(sorted(apart.keys() - largest), _NAMES_MAX)
    text = f"{listed(sorted(largest))} could not reach {cut_off} for {duration(end_s - start_s)}"
    if any(seen.state == PARTITIONED for _, seen in silences):
        return Entry(start_s, "partition", f"network partition: {text}", True, end_s)
    return Entry(start_s, "unreachable", text, True, end_s)


def _during(times: Times, start_s: float, end_s: float) -> Times:
    """Those that touch a time."""
    return times[
        bisect_left(times, start_s, key=itemgetter(1)) : bisect_right(times, end_s, key=itemgetter(0))
    ]


def _join(times: Times, first_s: float, last_s: float) -> None:
    """Add a time, as one with those that it continues."""
    low = bisect_left(times, first_s - SAMPLE_GAP_S, key=itemgetter(1))
    near = _during(times, first_s - SAMPLE_GAP_S, last_s + SAMPLE_GAP_S)
    starts, ends = zip((first_s, last_s), *near, strict=True)
    times[low : low + len(near)] = [(min(starts), max(ends))]


def _joined(times: Iterable[tuple[float, float]]) -> Times:
    joined: Times = []
    for time in sorted(times):
        _join(joined, *time)
    return joined


def _without(time: tuple[float, float], known: Times) -> Iterator[tuple[float, float]]:
    """The parts of a time that are not among the known ones."""
    start_s, end_s = time
    for first_s, last_s in _during(known, *time):
        if start_s < min(first_s, end_s):
            yield start_s, min(first_s, end_s)
        start_s = max(start_s, last_s)
    if start_s < end_s:
        yield start_s, end_s
