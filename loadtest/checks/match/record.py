"""What happens in a match, and what goes wrong."""

import time
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from loadtest.checks.comparison.processors import Ticks, busiest_share
from loadtest.checks.match.viewers import News

_JUMP_MAX_S = 2.0
_REPORT_ERROR_MAX = 0.03


@dataclass(slots=True)
class Period:
    """The time from the start of one incident to that of the next."""

    name: str
    at_s: float
    repaired_s: float | None = None  # after its start
    normal_s: float | None = None  # after the repair
    watched_s: float = 0.0  # by all simulated viewers together
    received_bytes: int = 0  # by them
    stalled_s: float = 0.0  # of all viewers together
    busy_share: float = 0.0  # of the processors, at most; near 1, viewers may stall without a fault
    stolen_share: float = 0.0  # of the processors by a hypervisor, at most
    failed_requests: Counter[str] = field(default_factory=Counter)  # that players may get over
    alerts: set[str] = field(default_factory=set)
    due_pages: set[str] = field(default_factory=set)  # critical alerts that this incident justifies
    notes: Counter[str] = field(default_factory=Counter)  # figures, and what was excused
    problems: Counter[str] = field(default_factory=Counter)  # each fails the match


class Record:
    """The periods of a match. `say` gets a line for each period and each new problem."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self.periods = [Period("the first viewers come", 0.0)]
        self.peak_viewers = 0  # simulated ones
        self._viewers: dict[str, int] = {}  # by city
        self.say = say
        self._began = time.monotonic()
        self._wall_offset_s = time.time() - self._began

    @property
    def now_s(self) -> float:
        """The time since the match began."""
        return time.monotonic() - self._began

    @property
    def period(self) -> Period:
        """The present one."""
        return self.periods[-1]

    def begin(self, name: str) -> Period:
        """Begin the next period."""
        self.periods.append(Period(name, self.now_s))
        self.say(name)
        return self.period

    def note_players(self, city: str, news: News) -> None:
        """Add what the simulated viewers of a city have counted."""
        period = self.period
        period.watched_s += news.watched_s
        period.received_bytes += news.received_bytes
        period.stalled_s += news.stalled_s
        period.failed_requests.update(news.failed_requests)
        self._viewers[city] = news.watching
        self.peak_viewers = max(self.peak_viewers, sum(self._viewers.values()))

    def note_machine(self, before: Ticks, after: Ticks) -> None:
        """Note what may have harmed viewers in an interval, although the cluster is not to blame."""
        period = self.period
        period.busy_share = max(period.busy_share, busiest_share([before, after]))
        stolen_share = (after.stolen - before.stolen) / max(1, after.total - before.total)
        period.stolen_share = max(period.stolen_share, stolen_share)
        jump_s = time.time() - time.monotonic() - self._wall_offset_s
        self._wall_offset_s += jump_s
        if abs(jump_s) > _JUMP_MAX_S:
            self.add_problem(f"this machine was paused, or its clock was set by {jump_s:+.0f} s")

    def compare_with_report(self, total: Mapping[str, float], browser_s: float, *, is_judged: bool) -> None:
        """Note how far the `total` of `edge report` is from the players' counts. The browser's bytes are unknown."""
        for name, counted in (
            ("peak_viewers", self.peak_viewers + 1),
            ("viewer_minutes", (sum(period.watched_s for period in self.periods) + browser_s) / 60),
            ("sent_bytes", sum(period.received_bytes for period in self.periods)),
        ):
            error = total[name] / max(1, counted) - 1
            add = self.add_problem if is_judged and abs(error) > _REPORT_ERROR_MAX else self.add_note
            add(f"the report's {name} is {total[name]:,.0f}, {error:+.1%} from the players' count")

    def add_note(self, text: str) -> None:
        """Note something that does not fail the match."""
        self.period.notes[text] += 1

    def add_problem(self, text: str) -> None:
        """Note something that must not happen."""
        if text not in self.period.problems:
            self.say(f"  PROBLEM: {text}")
        self.period.problems[text] += 1
