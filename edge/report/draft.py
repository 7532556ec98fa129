"""A report while the answers of the members arrive. Its methods take long, and run in a thread."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from edge.model import Member
from edge.report.answers import Curves, Overview
from edge.report.figures import SpanFigures
from edge.report.open_record import NAMES_STORED
from edge.report.presence import Presence
from edge.report.records import Event, NameOf, Span
from edge.report.schema import Entry, Reason, Report
from edge.report.timeline import group_caps, merge_events, most_important
from edge.report.wording import listed

LINES_MAX = 500  # of the timeline, and of what is missing
_EVENTS_MAX = 50_000  # of all nodes


class Draft:
    """Takes the overviews of the members, then their curves.

    Args:
        span: of the report.
        now_s: the time before the first question.
        members: all that run now.
        name_of: the stream of a playlist.
    """

    def __init__(self, span: Span, now_s: float, members: Sequence[Member], name_of: NameOf) -> None:
        self._span = span
        self._now_s = now_s
        self._end_s = min(span.end_s, now_s)
        self._members = members
        self._presence = Presence()
        self.figures = SpanFigures(span, name_of, self._presence.has_recorded)
        self.answered: set[str] = set()
        # Why figures of a member would be missing, by how far it has answered.
        self._reasons: dict[str, Reason] = {member.name: "no_answer" for member in members}
        self._events: list[tuple[str, Event]] = []
        self._problems = defaultdict[str, list[str]](list)  # with the nodes that have them
        self._lacks_streams = False
        self._lacks_events = False

    def add_overview(self, member: Member, overview: Overview) -> None:
        """Add the first answer of a member."""
        self.answered.add(member.name)
        self._reasons[member.name] = "no_curves"
        self._presence.add(member.name, overview.recorded, overview.sightings)
        self.figures.add_totals(member.zone, overview.totals)
        events = most_important(overview.events, _EVENTS_MAX // len(self._members))
        self._events += [(member.name, event) for event in events]
        self._lacks_events |= overview.lacks_events or len(events) < len(overview.events)
        self._lacks_streams |= overview.lacks_streams
        if overview.problem:
            self._problems[overview.problem].append(member.name)

    def add_curves(self, member: Member, curves: Curves) -> None:
        """Add the second answer of a member."""
        self._reasons[member.name] = "not_recorded"
        self.figures.add_curves(member.zone, curves)

    def finish(self, cluster: str, event: str) -> Report:
        """The report, from the answers that have arrived."""
        figures = self.figures
        figures.count_stranded()
        timeline = self._timeline()
        missing = list(self._presence.missing(self._span.start_s, self._end_s, self._reasons))
        return Report(
            cluster=cluster,
            event=event,
            start=self._span.start_s,
            end=self._end_s,
            nodes=sorted(self.answered),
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

    def _timeline(self) -> list[Entry]:
        entries = merge_events(self._events, self._presence.has_started)
        for entry in entries:
            entry.seen_by = [] if 1 < len(entry.seen_by) == len(self.answered) else sorted(entry.seen_by)
        entries = group_caps(entries)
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
            yield f"The figures of {listed(sorted(nodes))} will be lost at a restart: {problem}."
        if self._lacks_streams:
            yield (
                f"A node names only its {NAMES_STORED} most watched streams of each ten minutes, "
                "so the figures of smaller streams may be too low. The totals include all."
            )
        if self._lacks_events or self._presence.is_incomplete or lines > LINES_MAX:
            yield "There were more events than the timeline shows. The logs of the nodes have all."
