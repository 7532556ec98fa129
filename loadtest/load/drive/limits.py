"""Whether the last seconds of a run show that a limit is met, and which."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple

from edge.player.client import EXHAUSTED
from edge.player.requester import REFUSALS
from edge.player.viewer import START_MAX_S
from loadtest.load.drive.series import Second
from loadtest.load.drive.verdicts import LATENESS_MAX_MS

WINDOW_S = 5
_SECONDS_MIN = 3  # of the window, in which a sign must show
_STALLED_MAX, _LOWERED_MAX, _NOT_STARTED_MAX = 0.01, 0.05, 0.01  # shares of the viewers
_PROCESSOR_MAX = 0.9  # share of a core
_LOW_LATENCY_MS = 100.0


class Limit(NamedTuple):
    """A limit by its name, and a sentence about it."""

    name: str
    reason: str
    is_generator: bool = False  # whether it is one of this machine, so that the servers may carry more


def find_limit(seconds: Sequence[Second]) -> Limit | None:
    """The limit that the last seconds show. Those of this machine go first, because they cause all other signs."""
    window = seconds[-WINDOW_S:]
    return _generator_limit(window) or _server_limit(window)


def _generator_limit(window: Sequence[Second]) -> Limit | None:
    if any(reason.endswith(EXHAUSTED) for one in window for reason in one.errors):
        return Limit("generator-sockets", "the load generator has no more open files or ports", True)
    if _lasts(window, lambda one: one.sums["held_back"] > 0):
        return Limit("generator-rate", "the load generator has reached --max-rate", True)
    if _lasts(window, lambda one: one.processor > _PROCESSOR_MAX or one.lateness_ms > LATENESS_MAX_MS):
        used, late_ms = max(one.processor for one in window), max(one.lateness_ms for one in window)
        reason = f"a process used {used:.0%} of a core, and was up to {late_ms:,.0f} ms late"
        return Limit("generator-processor", f"the load generator lacks processor time: {reason}", True)
    return None


def _server_limit(window: Sequence[Second]) -> Limit | None:
    def affects(state: str, share: float) -> bool:
        return _lasts(window, lambda one: one.sums[state] > share * one.sums["viewers"])

    if _lasts(window, lambda one: bool(one.errors)):
        reason = sum((one.errors for one in window), Counter[str]()).most_common(1)[0][0]
        if reason.endswith(REFUSALS):
            return Limit("refused", f"the server refuses viewers ({reason})")
        return Limit("errors", f"requests fail ({reason})")
    if affects("stalled", _STALLED_MAX):
        return Limit("stalls", f"more than {_STALLED_MAX:.0%} of the viewers stall{_traffic(window)}")
    if affects("not_started", _NOT_STARTED_MAX):
        return Limit("starts", f"viewers wait more than {START_MAX_S:.0f} s for a picture{_traffic(window)}")
    if affects("lowered", _LOWERED_MAX):
        if any(one.sums["capped"] for one in window):
            return Limit("capped", "the server withholds its higher bitrates")
        return Limit("bandwidth", f"viewers change to lower bitrates{_traffic(window)}")
    return None


def _traffic(window: Sequence[Second]) -> str:
    mbps = sum(8 * one.sums["bytes"] / 1e6 for one in window) / len(window)
    p99_ms = max(one.p99_ms for one in window)
    cause = "the server or the network to it is too slow" if p99_ms > _LOW_LATENCY_MS else "media come late"
    return f" at {mbps:,.0f} Mb/s; responses take up to {p99_ms:,.0f} ms, so {cause}"


def _lasts(window: Sequence[Second], shows: Callable[[Second], bool]) -> bool:
    return sum(map(shows, window)) >= _SECONDS_MIN
