"""When each node ran, from what all nodes saw: losses, restarts, partitions, and whose figures are missing.

One node cannot tell a lost member from one behind a partition. Afterwards it is known whether the process went on.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from edge.report.pacing import paced
from edge.report.records import ALIVE, BLOCK_S, LEFT, PARTITIONED, SAMPLE_GAP_S, Sighting
from edge.report.schema import Entry, Missing, Reason
from edge.report.wording import duration, listed

MISSING_MIN_S = 15.0  # an idle node writes every 10 s, and the others take a moment to notice its loss
_NOTICED_S = 3.0  # nodes notice a loss within this time of each other
_START_S = 30.0  # from the start of a process until it is seen
_SILENCES_MAX = 50_000

Times = list[tuple[float, float]]  # starts and ends, in order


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
    """The sightings of all nodes."""

    def __init__(self) -> None:
        self._processes = defaultdict[str, dict[int, _Process]](dict)  # by node and generation
        self._recorded = defaultdict[str, Times](list)  # by node
        self._silences: list[tuple[str, Sighting]] = []  # each with the node that has observed it
        self.is_incomplete = False

    def add(self, observer: str, recorded: Iterable[Sighting], sightings: Iterable[Sighting]) -> None:
        """Add what a node has seen of itself and of others."""
        for seen in paced(recorded):
            self._recorded[seen.node] = _joined([*self._recorded[seen.node], (seen.first_s, seen.last_s)])
            self._add(observer, seen)
        for seen in paced(sightings):
            self._add(observer, seen)

    def has_recorded(self, node: str, start_s: float, end_s: float) -> bool:
        """Whether a node's own figures cover all of some time."""
        return any(first_s <= start_s and end_s <= last_s for first_s, last_s in self._recorded.get(node, ()))

    def has_started(self, node: str, start_s: float, end_s: float) -> bool:
        """Whether a process of a node began in some time."""
        return any(start_s < process.first_s <= end_s + _NOTICED_S for process in self._runs(node))

    def entries(self, known_until_s: float) -> Iterator[Entry]:
        """The lines of the timeline, in no order. The sightings reach until `known_until_s`."""
        for node in paced(self._processes):
            runs = self._runs(node)
            if runs and abs(runs[0].first_s - runs[0].generation) < _START_S:
                yield Entry(runs[0].first_s, "started", f"{node} started")
            for process, following in zip(runs, [*runs[1:], None], strict=False):
                if self._is_end_unknown(node, process):
                    continue
                if process.has_left and following and self._has_started_unseen(following):
                    text = f"{node} was restarted; no node has recorded its return"
                    yield Entry(process.last_s, "restarted", text)
                elif following or process.has_left or process.last_s < known_until_s - SAMPLE_GAP_S:
                    yield from _ending(node, process, following)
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
            for time in _joined(self._may_have_run(node)):
                for first_s, last_s in _without(time, known):
                    is_long = last_s - first_s >= MISSING_MIN_S or not known
                    if is_long and first_s < end_s and last_s > start_s:
                        yield Missing(node, max(first_s, start_s), min(last_s, end_s), reason)

    def _add(self, observer: str, seen: Sighting) -> None:
        process = self._processes[seen.node].setdefault(seen.generation, _Process(seen.generation))
        if seen.state == ALIVE:
            process.alive = _joined([*process.alive, (seen.first_s, seen.last_s)])
        elif seen.state == LEFT:
            process.has_left = True
        elif len(self._silences) < _SILENCES_MAX:
            self._silences.append((observer, seen))
        else:
            self.is_incomplete = True
        if seen.state == PARTITIONED:
            process.partitioned_s = max(process.partitioned_s, seen.last_s)

    def _runs(self, node: str) -> list[_Process]:
        """The processes of a node in order. One that was seen only once has merely corrected its generation."""
        seen = [process for _, process in sorted(self._processes.get(node, {}).items()) if process.alive]
        return [process for process in seen if process.last_s > process.first_s or process is seen[-1]]

    def _is_end_unknown(self, node: str, process: _Process) -> bool:
        """Whether its records are lost, and those of all others end with its last sighting."""
        last_s = process.last_s
        if process.has_left or any(
            end_s > process.first_s and start_s < last_s for start_s, end_s in self._recorded.get(node, ())
        ):
            return False
        return not any(self.has_recorded(other, last_s, last_s + _NOTICED_S) for other in self._recorded)

    def _has_started_unseen(self, process: _Process) -> bool:
        """Whether it had run for some time before any node kept records again."""
        return process.first_s - process.generation >= _START_S and not any(
            self.has_recorded(node, process.first_s - _START_S, process.first_s) for node in self._recorded
        )

    def _may_have_run(self, node: str) -> Times:
        """When a node ran. Behind a partition that lasts, it may still do so."""
        runs = self._runs(node)
        times = [time for process in runs for time in process.alive]
        if runs and not runs[-1].has_left and runs[-1].partitioned_s > runs[-1].last_s:
            times.append((runs[-1].last_s, runs[-1].partitioned_s))
        return times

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


def _ending(node: str, process: _Process, following: _Process | None) -> Iterator[Entry]:
    """The lines about the end of a process, and about the start of the next."""
    back_s = following.first_s if following else None
    at_s = min(process.last_s, back_s or process.last_s)
    away = duration(max(1, (back_s or at_s) - at_s))
    if process.has_left and back_s and back_s - at_s <= BLOCK_S:
        yield Entry(at_s, "restarted", f"{node} was restarted, and was away for {away}", end=back_s)
        return
    if process.has_left:
        yield Entry(at_s, "stopped", f"{node} was shut down")
    elif following:
        yield Entry(at_s, "lost", f"{node} was lost: a power loss or a crash", True, back_s)
    elif process.partitioned_s > at_s:
        yield Entry(at_s, "lost", f"{node} stopped answering; it may be behind a network partition", True)
    else:
        yield Entry(at_s, "lost", f"{node} was lost: it stopped answering", True)
    if back_s:
        yield Entry(back_s, "returned", f"{node} is back after {away}")


def _partition(silences: list[tuple[str, Sighting]], end_s: float) -> Entry:
    """Name the side that most nodes could not reach."""
    silent = defaultdict[str, set[str]](set)  # by observer
    for observer, seen in silences:
        silent[observer].add(seen.node)
    observers = defaultdict[tuple[str, ...], list[str]](list)
    for observer, nodes in sorted(silent.items()):
        observers[tuple(sorted(nodes))].append(observer)
    side = max(observers, key=lambda nodes: len(observers[nodes]))
    start_s = silences[0][1].first_s
    text = f"{listed(observers[side])} could not reach {listed(side)} for {duration(end_s - start_s)}"
    if any(seen.state == PARTITIONED for _, seen in silences):
        return Entry(start_s, "partition", f"network partition: {text}", True, end_s)
    return Entry(start_s, "unreachable", text, True, end_s)


def _joined(times: Iterable[tuple[float, float]]) -> Times:
    joined: Times = []
    for first_s, last_s in sorted(times):
        if joined and first_s <= joined[-1][1] + SAMPLE_GAP_S:
            joined[-1] = (joined[-1][0], max(joined[-1][1], last_s))
        else:
            joined.append((first_s, last_s))
    return joined


def _without(time: tuple[float, float], known: Times) -> Iterator[tuple[float, float]]:
    """The parts of a time that are not among the known ones."""
    start_s, end_s = time
    for first_s, last_s in known:
        if start_s < min(first_s, end_s):
            yield start_s, min(first_s, end_s)
        start_s = max(start_s, last_s)
    if start_s < end_s:
        yield start_s, end_s
