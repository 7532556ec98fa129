"""A report while the answers of the members arrive. Its methods take long, and run in a thread."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import batched
from typing import NamedTuple

from edge.report.answers import Curves, Overview
from edge.report.copies import AT_ONCE
from edge.report.figures import SpanFigures
from edge.report.open_record import NAMES_STORED
from edge.report.presence import Presence
from edge.report.records import Event, Key, Label, NameOf, Span
from edge.report.schema import Entry, Reason, Report
from edge.report.timeline import merge_events, most_important
from edge.report.wording import listed
from edge.state.view import NodeView

LINES_MAX = 500  # of the timeline, and of what is missing
_EVENTS_MAX = 50_000  # of all nodes
_RECORDS_MAX = 200_000  # of the members that answer later, a report uses no copies


class Source(NamedTuple):
    """Records of one node, and the member that has them."""

    holder: NodeView
    node: str
    zone: str
    copies: tuple[Key, ...] = ()  # none: the holder's own records


class Draft:
    """Takes the overviews of the members, then those of the copies that it needs, and then the curves of both.

    Args:
        span: of the report.
        now_s: the time before the first question.
        members: the names of all that run now.
        name_of: the stream of a playlist.
    """

    def __init__(self, span: Span, now_s: float, members: Sequence[str], name_of: NameOf) -> None:
        self._span = span
        self._now_s = now_s
        self._end_s = min(span.end_s, now_s)
        self._members = members
        self._presence = Presence()
        self.figures = SpanFigures(span, name_of, self._presence.has_recorded)
        self.answered: list[Source] = []
        self._lacking_curves = Counter[str]()  # answers, by node
        self._counted: set[int] = set()  # idents of records
        self._whole: set[str] = set()  # nodes that have counted all their records
        self._copies: dict[int, tuple[Label, NodeView]] = {}  # the newest of each ident, and who has it
        self._damaged: set[str] = set()  # nodes
        self._events: list[tuple[str, Event]] = []
        self._problems = defaultdict[str, set[str]](set)  # with the nodes that have them
        self._lacks_streams = False
        self._lacks_events = False

    def add_overview(self, source: Source, overview: Overview) -> None:
        """Add the first answer about some records."""
        self.answered.append(source)
        self._lacking_curves[source.node] += 1
        self._presence.add(source.node, overview.recorded, overview.sightings)
        self.figures.add_totals(source.zone, overview.totals)
        room = min(_EVENTS_MAX // len(self._members), _EVENTS_MAX - len(self._events))
        self._events += [(source.node, event) for event in most_important(overview.events, room)]
        self._lacks_events |= overview.lacks_events or room < len(overview.events)
        self._lacks_streams |= overview.lacks_streams
        if overview.was_damaged:
            self._damaged.add(source.holder.name)
        if overview.problem:
            self._problems[overview.problem].add(source.holder.name)
        if overview.counted is None:
            self._whole.add(source.node)
        if len(self._counted) + len(self._copies) < _RECORDS_MAX:
            self._counted.update(overview.counted or ())
            for label in overview.copies:
                _, ident = label.key
                if ident not in self._copies or label.serial > self._copies[ident][0].serial:
                    self._copies[ident] = (label, source.holder)
        else:
            self._whole.add(source.node)

    def needed_copies(self) -> list[Source]:
        """After the answers of the members: one copy of each record that no node has counted as its own."""
        holders = {source.holder.name: source.holder for source in self.answered}
        keys = defaultdict[tuple[str, str, str], list[Key]](list)  # by holder, node and zone
        for ident, (label, holder) in self._copies.items():
            if ident not in self._counted and label.node not in self._whole:
                keys[holder.name, label.node, label.zone].append(label.key)
        return [
            Source(holders[holder], node, zone, some)
            for (holder, node, zone), found in keys.items()
            for some in batched(sorted(found), AT_ONCE, strict=False)
        ]

    def add_curves(self, source: Source, curves: Curves) -> None:
        """Add the second answer about some records."""
        self._lacking_curves[source.node] -= 1
        self.figures.add_curves(source.zone, curves)

    def finish(self, cluster: str, event: str) -> Report:
        """The report, from the answers that have arrived."""
        figures = self.figures
        figures.count_stranded(self._now_s)
        timeline = self._timeline()
        missing = list(self._presence.missing(self._span.start_s, self._end_s, self._reasons()))
        return Report(
            cluster=cluster,
            event=event,
            start=self._span.start_s,
            end=self._end_s,
            nodes=sorted(self._lacking_curves),
            total=figures.total(),
            streams=figures.streams(),
            zones=figures.zones(),
            trouble=figures.trouble(),
            origin_bytes=figures.origin_bytes(),
            cdns=figures.cdns(),
            curve=figures.curve(self._now_s),
            timeline=most_important(timeline, LINES_MAX),
            missing=missing[:LINES_MAX],
            notes=list(self._notes(len(timeline), len(missing))),
        )

    def _reasons(self) -> dict[str, Reason]:
        """Why figures of a node would be missing, by how far it has answered."""
        reasons: dict[str, Reason] = dict.fromkeys(self._members, "no_answer")
        reasons |= {source.node: "not_recorded" for source in self.answered if not source.copies}
        return reasons | dict.fromkeys(+self._lacking_curves, "no_curves")

    def _timeline(self) -> list[Entry]:
        entries = merge_events(self._events, self._presence.ran_until)
        for entry in entries:
            if entry.seen_by[1:] and set(self._presence.recording(entry.at_s)) <= set(entry.seen_by):
                entry.seen_by = []
        entries += self._presence.entries(min(self._now_s, self._span.with_margin.end_s))
        return [
            entry
            for entry in entries
            if entry.at_s < self._span.end_s and (entry.end or entry.at_s) >= self._span.start_s
        ]

    def _notes(self, lines: int, missing: int) -> Iterator[str]:
        if missing > LINES_MAX:
            yield f"Figures are missing for {missing - LINES_MAX:,} more times than are listed."
        for problem, nodes in self._problems.items():
            yield f"The figures of {listed(sorted(nodes))} are kept only in memory: {problem}."
        if self._damaged:
            yield (
                f"Records at {listed(sorted(self._damaged))} were damaged. "
                "Those of which no other node has a copy are left out."
            )
        if self._lacks_streams:
            yield (
                f"A node names only its {NAMES_STORED} most watched streams of each ten minutes, "
                "so the figures of smaller streams may be too low. The totals include all."
            )
        if self._lacks_events or self._presence.is_incomplete or lines > LINES_MAX:
            yield "There were more events than the timeline shows. The logs of the nodes have all."
