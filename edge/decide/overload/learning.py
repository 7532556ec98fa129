"""How a node learns its bandwidth from the traffic that it has anyway.

A link is full if more viewers bring no more bytes, while viewers of many networks slow down together:

    seconds    viewers    Mbit/s    slowed
    0 to 4       150        235        3%
    4 to 8       190        232       12%
    8 to 12      230        236       35%      →  the link carries about 234 / 0.93 = 250 Mbit/s

Neither sign is enough. Slow phones bring few bytes too, but slow nobody else down. Packet loss and a slow origin slow
everybody down, but each further viewer still brings bytes.

A limit rises when the node sends more, and is forgotten when it sends much more. A node that keeps to its limit would
never see that. So while the limit holds viewers back, the node makes a trial now and then: it lifts its bitrate cap,
and takes a few more viewers, until more viewers slow down. A limit is also on trial when it has just been found, and
when the node is full for the first time in a while. So a wrong or outdated one caps nobody.
"""

import math
from collections.abc import Mapping, Sequence
from itertools import accumulate, batched
from statistics import fmean, linear_regression
from typing import NamedTuple

from edge.decide.overload.thresholds import LINK_PAYLOAD
from edge.state.reports import round_to_two_digits
from edge.state.viewers.slowdown import NETWORKS_MIN, Slowdown

# The node compares three periods of equal length. Short ones suit a rush, and long ones a crowd that grows slowly.
_PERIODS_S = (4, 6, 8, 12, 18, 30, 48, 72, 120, 180, 300)
# The rates of the periods count as equal if they differ by less than `_EQUAL` and chance. Chance is `_CHANCE` over the
# root of viewers times seconds: 25% for 25 viewers in 4 s, and 1% for 1,000 viewers in a minute.
_EQUAL = 0.03
_CHANCE = 2.5
_GROWTH = 3  # the viewers must have grown by so many times that difference
# Packet loss makes viewers step down too, and may begin with a rush. So steps count only from such periods on.
_STEPS_PERIOD_S = 12
_SLOWED = 0.25  # by which the share of the viewers who slow down must have risen
_MOST_WAIT = 0.5  # this share needs no rise: the link may have been full before the first period
_EXPLAINED_MAX = 0.25  # share of the seconds in which something else may have held viewers back
_START_S = 3  # until a new viewer has reached their bitrate
READINGS_KEPT = 3 * _PERIODS_S[-1] + _START_S
_BUFFERED_S = 0.5  # how much media of each viewer waits in the queue of a full link: half of a short segment
_CARRIED_S = 12  # a multiple of the usual durations of segments
# Factors of a limit. Smaller changes are chance, and the figure should not jump.
_RISE = 1.05
_FALL = 0.85
_GONE = 1.4
TRIAL_EVERY_S = 240.0
_TRIAL_MAX_S = 60.0  # by then, real players have noticed that a cap has ended


class Reading(NamedTuple):
    """What a node has measured in one second."""

    kbps: float  # of the bodies that it has sent
    viewers: int
    waiting: float = 0.0  # see `slowed_shares`
    slowed: float = 0.0
    is_explained: bool = False  # a bitrate cap, the origin or the processor holds viewers back
    is_full: bool = False  # the limit holds them back
    spare_kbps: float = 0.0  # that other nodes leave unused of a link which this one may share


class Bandwidth(NamedTuple):
    """What a node knows of its bandwidth. 0 stands for unknown."""

    interface_kbps: int = 0  # the speed of its network interfaces
    learned_kbps: int = 0
    found_kbps: int = 0  # `learned_kbps` before it has risen
    found_at: float = -math.inf  # by this process
    tried_at: float = -math.inf  # when the last trial began
    is_trying: bool = False

    @property
    def kbps(self) -> int:
        """The limit."""
        return min(filter(None, (self.learned_kbps, self.interface_kbps)), default=0)

    @property
    def source(self) -> str:
        """One of `BANDWIDTH_SOURCES`."""
        return "interface" if self.kbps == self.interface_kbps else "learned"

    def with_learned(self, kbps: int) -> Bandwidth:
        """With another learned limit, such as one from before a restart."""
        return self._replace(learned_kbps=kbps, found_kbps=kbps)


def learn(known: Bandwidth, readings: Sequence[Reading], now: float) -> Bandwidth:
    """What a node knows after a further second. `readings` has one for each second, the latest last."""
    carried_kbps = _carried_kbps(readings)
    if known.kbps and carried_kbps > _RISE * known.kbps:
        return _exceeded(known, carried_kbps)._replace(tried_at=now, is_trying=True)
    # Each reading is evidence for one limit only. After that, viewers move, and the rate falls for this reason.
    since_found = readings[-1 - int(min(now - known.found_at, len(readings))) :]
    full_kbps = round_to_two_digits(_rate_of_full_link(since_found) / LINK_PAYLOAD)
    if 0 < full_kbps < _FALL * (known.kbps or math.inf):
        return known.with_learned(full_kbps)._replace(found_at=now, tried_at=now, is_trying=True)
    tried_s = now - known.tried_at
    if known.is_trying:
        slowed = [reading.slowed for reading in readings[-1 - int(tried_s) :]]
        return known._replace(is_trying=tried_s < _TRIAL_MAX_S and not _has_risen(slowed))
    if readings[-1].is_full and tried_s >= TRIAL_EVERY_S:
        return known._replace(tried_at=now, is_trying=True)
    return known


def _carried_kbps(readings: Sequence[Reading]) -> float:
    """What the link has carried for certain.

    Proxies and the kernel take a segment for each viewer before the link does. That may double the rate of one period,
    but not of two in a row.
    """
    before, latest = (
        sum(reading.kbps - reading.spare_kbps for reading in period) / _CARRIED_S
        for period in (readings[-2 * _CARRIED_S : -_CARRIED_S], readings[-_CARRIED_S:])
    )
    return max(min(before, latest), latest / 2) / LINK_PAYLOAD


def _exceeded(known: Bandwidth, carried_kbps: float) -> Bandwidth:
    """Raise or forget a limit, because the node has sent more. Virtual interfaces may state a speed that is too low."""
    if known.source == "interface":
        return known._replace(interface_kbps=0)
    if carried_kbps > _GONE * known.found_kbps:
        return known.with_learned(0)
    return known._replace(learned_kbps=round(carried_kbps))


def _rate_of_full_link(readings: Sequence[Reading]) -> float:
    """What the node sends, kbit/s, if its link is full; else 0."""
    if readings[-1].slowed < _SLOWED:
        return 0.0
    for period_s in _PERIODS_S:
        if len(readings) < 3 * period_s + _START_S:
            break
        span = readings[-3 * period_s :]
        rates = _means([reading.kbps for reading in span])
        # The viewers who have had time to reach their bitrates, unless they have left again.
        earlier = readings[-3 * period_s - _START_S : -_START_S]
        first, middle, last = _means([max(1, min(reading.viewers, span[-1].viewers)) for reading in earlier])
        tolerance = _EQUAL + _CHANCE / math.sqrt(last * period_s)

        # Buffers take more than the link while it becomes full, so the rate may fall more than it may rise.
        is_steady = max(rates) < (1 + tolerance) * min(rates)
        has_same_rate = is_steady and rates[2] < (1 + tolerance / 2) * rates[0]
        has_more_viewers = last >= (1 + _GROWTH * tolerance) * first
        have_slowed = span[-1].waiting >= _MOST_WAIT or _has_risen([reading.waiting for reading in span])
        if period_s >= _STEPS_PERIOD_S and last >= (1 + tolerance) * middle:  # the crowd still grows
            have_slowed |= _has_risen([reading.slowed for reading in span])
        is_explained = fmean(reading.is_explained for reading in span) > _EXPLAINED_MAX
        if has_same_rate and has_more_viewers and have_slowed and not is_explained:
            return _without_buffers(span)
    return 0.0


def _without_buffers(span: Sequence[Reading]) -> float:
    """What a full link has carried, kbit/s.

    The node counts a segment when a proxy takes it, so its rate has bursts. A line through the running total evens them
    out. And while the crowd grows, a part of the bytes only fills the buffers of new viewers' connections.
    """
    seconds = range(len(span))
    viewers = [max(1, reading.viewers) for reading in span]
    sent_kbps = linear_regression(seconds, list(accumulate(reading.kbps for reading in span))).slope
    growth_per_s = linear_regression(seconds, viewers).slope / fmean(viewers)
    return sent_kbps * (1 - _BUFFERED_S * growth_per_s)


def _means(values: Sequence[float]) -> list[float]:
    """The means of three periods."""
    return [fmean(period) for period in batched(values, len(values) // 3, strict=True)]


def _has_risen(shares: Sequence[float]) -> bool:
    """Some viewers slow down at any time, for reasons of their own. So only a rise of their share counts."""
    return shares[-1] - min(shares) >= _SLOWED


def slowed_shares(by_provider: Mapping[str, Slowdown], own_provider: str) -> tuple[float, float]:
    """The shares of the viewers who wait, and who have slowed down in any way; 0 if they are in too few networks.

    The provider with most of them is left out, since the fault may be on its path. It certainly is, if that provider's
    share is far above that of the others. A node inside a provider's network has no such path to it.
    """
    named = [name for name in by_provider if name not in ("", own_provider)]
    worst = max(named, key=lambda name: by_provider[name].slowed_kbps, default=None)
    others = Slowdown.total(slowdown for name, slowdown in by_provider.items() if name != worst)
    is_one_path = worst is not None and by_provider[worst].shares[1] > others.shares[1] + _SLOWED
    return (0.0, 0.0) if is_one_path or len(others.networks) < NETWORKS_MIN else others.shares
