"""Series of each second of a run, and the figures that follow from them."""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from edge.config import MonsoonConfig
from edge.decide.overload.policy import policy_for_level
from loadtest.load.report.files import mean, thin_series
from loadtest.load.scenario.curve import kbps_per_viewer
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.bandwidth import FOLLOW_S, Bandwidth, mean_kbps
from loadtest.simulations.match.fills import Fills
from loadtest.simulations.match.fleet import Bools, Fleet, Floats, Ints
from loadtest.simulations.match.viewers import Flow

_IDLE_LOAD = 0.2  # balance does not matter in zones below it
_BALANCE_SHARE = 0.99  # of the seconds: the worst of 1 in 100 do not count
_MINUTE_S = 60
_PUSH_NOTICE_S = 10  # until phones have received it
_HOME_CALLS = 10.0  # of a viewer who leaves the player; assumption
_MEANS = {"viewers", "wanted", "load_mean", "requests_rps", "origin_rps", "egress_gbps"}


@dataclass(frozen=True, slots=True)
class SecondFigures:
    """One second, after all viewers were assigned."""

    at_s: int
    wanted: float
    streams: Floats  # by node
    levels: Ints  # of degradation, by node
    forced_levels: Ints  # of these, those that an override has set
    available: Bools  # nodes that take viewers
    waiting: float
    stale: float  # viewers of nodes that reach no origin
    delivered: float  # share of the media
    growth: float  # of wanted viewers within a minute
    login_calls: float
    at_cdn: float  # viewers of the overflow CDN


class Recorder:
    """Series and sums of one run; the names of series and figures are those in reports."""

    def __init__(self, fleet: Fleet, audience: Audience, bandwidth: Bandwidth | None = None) -> None:
        self.series: dict[str, list[float]] = {}
        self.clipped = self.deferred = 0.0  # sums of those of `Flow`
        self._fleet = fleet
        self._peak = audience.peak
        self._bandwidth = bandwidth
        self._sizes = fleet.capacity.copy()  # `bandwidth` changes the capacities
        self._kbps = kbps_per_viewer(audience)
        caps = [policy_for_level(level, MonsoonConfig()).cap_kbps for level in range(5)]
        self._capped_kbps = np.array([mean_kbps(audience, cap) for cap in caps])  # by level
        self._load_max = np.zeros(fleet.size)
        self._load_sum = np.zeros(fleet.size)
        self._capped_share = np.zeros(fleet.size)  # of the viewers of each node
        self._degraded = np.zeros(len(self._fleet.zones), dtype=np.bool_)
        self._fills = Fills(0.0, 0.0, 0.0, 0.0)
        self._totals = Fills(0.0, 0.0, 0.0, 0.0)
        self._segment_s = audience.segment_s

    def add_fills(self, fills: Fills) -> None:
        """Add the fills in the time of one segment."""
        self._fills, totals = fills, self._totals
        totals.requests += fills.requests
        totals.misses += fills.misses
        totals.origin += fills.origin
        totals.objects += fills.objects

    def add_second(self, second: SecondFigures, flow: Flow) -> None:
        """Add one second."""
        fleet, fills = self._fleet, self._fills
        self.clipped += flow.clipped
        self.deferred += flow.deferred
        load = second.streams / fleet.capacity
        np.maximum(self._load_max, load, out=self._load_max)
        self._load_sum += load
        degraded = np.bincount(fleet.zone, weights=second.levels > 0, minlength=len(self._fleet.zones)) > 0
        self._degraded |= degraded
        points = {
            "t_s": second.at_s,
            "viewers": float(second.streams.sum()) + second.at_cdn,
            "wanted": second.wanted,
            "waiting": second.waiting,
            "arrived": flow.arrived,
            "moved": flow.moved,
            "refused": flow.refused,
            "cut_off": flow.cut_off,
            "to_dead": flow.to_dead,
            "unserved": flow.unserved,
            "stale": second.stale,
            "load_mean": float(second.streams.sum() / fleet.capacity.sum()),
            "load_max": float(load.max()),
            "balance": self._balance(second.streams / self._sizes, second.available),
            "hit_ratio": 1 - fills.misses / fills.requests if fills.requests else 1.0,
            "requests_rps": fills.requests / self._segment_s,
            "origin_rps": fills.origin / self._segment_s,
            "egress_gbps": second.delivered * self._egress_gbps(second.streams, second.forced_levels),
            "growth": second.growth,
            "cdn_gbps": second.at_cdn * self._kbps / 1e6,
            "login_rps": second.login_calls,
            "home_rps": _HOME_CALLS * flow.left,
            "level_max": int(second.levels.max()),
        }
        streams = np.bincount(fleet.zone, weights=second.streams, minlength=len(self._fleet.zones))
        capacity = np.bincount(fleet.zone, weights=fleet.capacity, minlength=len(self._fleet.zones))
        zone_levels, node_counts = (
            np.zeros(len(self._fleet.zones), dtype=np.int64),
            np.bincount(second.levels, minlength=5),
        )
        np.maximum.at(zone_levels, fleet.zone, second.levels)
        points |= {
            f"load_{name}": float(one)
            for name, one in zip(self._fleet.zones, streams / np.maximum(capacity, 1), strict=True)
        }
        points |= {
            f"level_{name}": int(one) for name, one in zip(self._fleet.zones, zone_levels, strict=True)
        }
        points |= {f"nodes_level_{level}": int(node_counts[level]) for level in range(5)}
        if self._bandwidth:
            points["congested"] = self._bandwidth.congested
        for name, value in points.items():
            self.series.setdefault(name, []).append(value)

    def figures(self, heal_s: float) -> dict[str, float]:
        """All figures for which a scenario can have an expectation."""
        series, totals = self.series, self._totals
        arrived, refused = sum(series["arrived"]), sum(series["refused"])
        balance = sorted(series["balance"])
        requests = max(totals.requests, 1.0)
        return {
            "peak": max(series["viewers"]) / self._peak,
            "hit-ratio": 1 - totals.misses / requests,
            "origin-per-segment": totals.origin / max(totals.objects, 1e-9),
            "origin-offload": 1 - totals.origin / requests,
            "balance": balance[min(len(balance) - 1, int(len(balance) * _BALANCE_SHARE))],
            "load-max": max(series["load_max"]),
            "refused": refused,
            "refused-share": refused / max(arrived, 1.0),
            "cut-off": sum(series["cut_off"]),
            "moved": sum(series["moved"]),
            "unserved-s": sum(series["unserved"]),
            "stale-s": sum(series["stale"]),
            "to-dead": sum(series["to_dead"]),
            "cdn-gbps": max(series["cdn_gbps"]),
            "level-max": max(series["level_max"]),
            "level-end": series["level_max"][-1],
            "zones-degraded": float(self._degraded.sum()),
            "heal-s": heal_s,
            "login-burst": self._login_burst(),
            "growth": max(series["growth"]) / self._peak,
        } | self._bandwidth_figures()

    def nodes(self) -> list[dict[str, float | str]]:
        """Capacity and load of each node."""
        seconds = max(1, len(self.series["t_s"]))
        return [
            {
                "name": member.name,
                "zone": member.zone,
                "capacity": int(self._fleet.capacity[number]),
                "load_mean": float(self._load_sum[number] / seconds),
                "load_peak": float(self._load_max[number]),
            }
            for number, member in enumerate(self._fleet.members)
        ]

    def mean_before(self, name: str, at_s: float) -> float:
        """Mean of a series in the minute before a time."""
        times, values = self.series.get("t_s", []), self.series.get(name, [])
        minute = values[bisect_left(times, at_s - _MINUTE_S) : bisect_left(times, at_s)]
        return mean(minute) if minute else 0.0

    def _bandwidth_figures(self) -> dict[str, float]:
        if self._bandwidth is None:
            return {}
        series = self.series
        viewers, gbps = max(zip(series["viewers"], series["egress_gbps"], strict=True))
        return {
            "peak-kbps": 1e6 * gbps / max(viewers, 1.0),
            "congested-share": sum(series["congested"]) / max(sum(series["viewers"]), 1.0),
        }

    def _balance(self, load: Floats, available: Bools) -> float:
        """The fullest node of a zone over the zone's mean, in the worst zone that is not idle."""
        zone, size = self._fleet.zone[available], len(self._fleet.zones)
        counts = np.maximum(np.bincount(zone, minlength=size), 1)
        means = np.bincount(zone, weights=load[available], minlength=size) / counts
        most = np.zeros(size)
        np.maximum.at(most, zone, load[available])
        busy = means >= _IDLE_LOAD
        return float((most[busy] / means[busy]).max()) if busy.any() else 1.0

    def _egress_gbps(self, streams: Floats, levels: Ints) -> float:
        capped = levels > 0
        self._capped_share += (capped.astype(np.float64) - self._capped_share) / FOLLOW_S
        low = np.where(capped, self._capped_kbps[levels], self._capped_kbps[1])
        kbps = self._kbps + (np.minimum(low, self._kbps) - self._kbps) * self._capped_share
        return (
            min(float((streams * kbps).sum()), self._bandwidth.sent_kbps if self._bandwidth else np.inf) / 1e6
        )

    def _login_burst(self) -> float:
        """Log-in calls of the busiest second over the mean of the minute that ended 10 s before."""
        pairs = zip(self.series["t_s"], self.series["login_rps"], strict=True)
        usual = [(calls, self.mean_before("login_rps", at_s - _PUSH_NOTICE_S)) for at_s, calls in pairs]
        return max((calls / calls_before for calls, calls_before in usual if calls_before >= 1), default=1.0)


def thin(series: Mapping[str, Sequence[float]]) -> dict[str, list[float]]:
    """Series for a report: means of viewers, loads and traffic, and the worst value of all others."""

    def combine_of(name: str) -> object:
        if name == "hit_ratio":
            return min
        return mean if name in _MEANS or (name.startswith("load_") and name != "load_max") else max

    return thin_series(series, combine_of)  # type: ignore[arg-type]
