"""Asks all members for their records of a span, and answers their questions."""

import asyncio
import math
import re
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from edge.cache.disk.workers import BusyError
from edge.gossip import GossipNode
from edge.model import ConfigError
from edge.node.member_queries import MemberQueries
from edge.node.orders.schedule import Schedule
from edge.report.answers import Curves, Overview, Wanted, read_curves, read_overview, read_scheduled
from edge.report.copies import from_argument, to_argument
from edge.report.draft import Draft, Source
from edge.report.file import KEPT_DAYS
from edge.report.recorder import Recorder
from edge.report.records import STEP_S, Key, Scheduled, Span
from edge.report.schema import SPAN_MAX_DAYS, Report
from edge.report.store import RecordStore
from edge.report.wording import listed
from edge.state.view import NodeView

DEFAULT_S = 3600
ANSWER_TIMEOUT_S = 15.0
_ROUND_S = 30.0  # after this time, no more members get a question
_TURN_TIMEOUT_S = 10.0
_AT_ONCE = 8  # members, whose answers are in memory together
_SPAN_MAX_S = SPAN_MAX_DAYS * 86_400 + 60  # the clock of a client may differ
# Start, end and ids of streams; and the keys of copies, if the question is about these.
_ARGUMENT = re.compile(r"([0-9]{1,12})-([0-9]{1,12})((?:-[0-9a-f]+)*)(?:~(.+))?")


class _Question(NamedTuple):
    name: str
    answer: Any  # its type; None stands for a node that cannot answer now


_SCHEDULED = _Question("report-scheduled", dict[str, Scheduled] | None)
_OVERVIEW = _Question("report-overview", Overview | None)
_CURVES = _Question("report-curves", Curves | None)


class ReportCollector:
    """Makes reports, one at a time."""

    def __init__(
        self, cluster: str, gossip: GossipNode, queries: MemberQueries, recorder: Recorder, schedule: Schedule
    ) -> None:
        self._cluster = cluster
        self._gossip = gossip
        self._queries = queries
        self._recorder = recorder
        self._schedule = schedule
        self._turn = asyncio.Lock()
        queries.handlers[_SCHEDULED.name] = lambda _: recorder.read(read_scheduled)
        queries.handlers[_OVERVIEW.name] = partial(self._answer, read_overview)
        queries.handlers[_CURVES.name] = partial(self._answer, read_curves)

    async def report(self, event: str, since: float | None, until: float | None) -> Report:
        """The report of a scheduled event, or else of the last hour. `since` and `until` replace its start and end.

        Raises:
            ConfigError: there is no such event, or the span is not valid.
            BusyError: other reports take too long.
        """
        try:
            async with asyncio.timeout(_TURN_TIMEOUT_S):
                await self._turn.acquire()
        except TimeoutError:
            raise BusyError from None
        try:
            if event:
                found = await self._find(event)
                since = found.start_s if since is None else since
                until = found.end_s if until is None else until
            return await self._collect(event, since, until)
        finally:
            self._turn.release()

    async def _collect(self, event: str, since: float | None, until: float | None) -> Report:
        now_s = self._gossip.wall_s(time.monotonic())
        span = _span_of(since, until, now_s)
        members = self._members()
        draft = Draft(span, now_s, [source.node for source in members], self._recorder.store.name_of)
        argument = f"{span.start_s}-{span.end_s}"
        await self._ask(members, _OVERVIEW, argument, draft.add_overview)
        await self._ask(await asyncio.to_thread(draft.needed_copies), _OVERVIEW, argument, draft.add_overview)
        argument = "-".join([argument, *await asyncio.to_thread(draft.figures.choose_streams)])
        await self._ask(draft.answered, _CURVES, argument, draft.add_curves)
        return await asyncio.to_thread(draft.finish, self._cluster, event)

    async def _find(self, name: str) -> Scheduled:
        """The latest event of a name that has begun, as this node and the oldest members have recorded it."""
        answers: list[dict[str, Scheduled]] = []
        await self._ask(self._members()[:_AT_ONCE], _SCHEDULED, "", lambda _, answer: answers.append(answer))
        if found := [answer[name] for answer in answers if name in answer]:
            return max(found, key=lambda event: event.seen_s)
        if any(event.name == name for event in self._schedule.events):
            raise ConfigError("event", f"{name} has not begun", "`edge schedule list` shows when it does")
        names = sorted({known for answer in answers for known in answer})
        hint = f"the nodes know of {listed(names)}" if names else "give a span of time instead"
        raise ConfigError(
            "event", f"no event called {name[:63]!r} was recorded in the last {KEPT_DAYS} days", hint
        )

    def _members(self) -> list[Source]:
        nodes = [NodeView(self._gossip.member), *self._queries.others()]
        return [Source(node, node.name, node.member.zone) for node in nodes]

    async def _ask(
        self,
        sources: Sequence[Source],
        question: _Question,
        argument: str,
        add: Callable[[Source, Any], None],
    ) -> None:
        """Call `add` in a thread with each answer, one after the other."""
        ends_at = time.monotonic() + _ROUND_S
        waiting = iter(sources)
        adding = asyncio.Lock()

        async def keep_asking() -> None:
            while time.monotonic() < ends_at and (source := next(waiting, None)):
                asked = f"{argument}~{to_argument(source.copies)}" if source.copies else argument
                if (answer := await self._answer_of(source.holder, question, asked)) is not None:
                    async with adding:
                        await asyncio.to_thread(add, source, answer)

        await asyncio.gather(*(keep_asking() for _ in range(_AT_ONCE)))

    async def _answer_of(self, node: NodeView, question: _Question, argument: str) -> object:
        if node.name != self._gossip.member.name:
            answers = await self._queries.ask(
                [node], question.name, argument, question.answer, ANSWER_TIMEOUT_S
            )
            return answers.get(node.name)
        with suppress(TimeoutError):
            async with asyncio.timeout(ANSWER_TIMEOUT_S):
                return await self._queries.handlers[question.name](argument)
        return None

    async def _answer(self, read: Callable[[RecordStore, Wanted], object], argument: str) -> object:
        match = _ARGUMENT.fullmatch(argument)
        if match is None or int(match[2]) - int(match[1]) > _SPAN_MAX_S + 2 * STEP_S:
            return None
        copies = from_argument(match[4], set[Key]) if match[4] else set()
        if copies is None:
            return None
        wanted = Wanted(Span(int(match[1]), int(match[2])), set(match[3].split("-")), copies)
        return await self._recorder.read(lambda store: read(store, wanted))


def _span_of(since: float | None, until: float | None, now_s: float) -> Span:
    end_s = now_s if until is None else min(until, now_s)
    start_s = max(0, end_s - DEFAULT_S) if since is None else since
    if start_s >= end_s:
        problem = "is in the future" if start_s >= now_s else "is not before the end of the report"
        raise ConfigError("since", problem, "use an earlier time")
    if end_s - start_s > _SPAN_MAX_S:
        raise ConfigError("since", f"a report covers at most {SPAN_MAX_DAYS} days", "use a later time")
    first = math.floor(start_s / STEP_S)
    return Span(STEP_S * first, STEP_S * max(first + 1, math.ceil(end_s / STEP_S)))
