"""The figures of a peak and of the recovery, from the viewers' series."""

from collections.abc import Collection, Mapping

from loadtest.checks.comparison.figures import LEARNED, Limits, Peak, Report
from loadtest.checks.comparison.scenarios import Parameters, Trouble
from loadtest.checks.comparison.topology import TROUBLED, Zone, other_zones, read_ladder, zone_kbps
from loadtest.checks.comparison.viewers import CROWD_S, LEAVE_S

_USUAL = 0.75  # of the highest bitrate; new sessions always begin at the lowest
_WINDOW_S = 4
_LONG_SESSION_S = 1200


def peak_seconds(parameters: Parameters) -> range:
    """From when the whole crowd has come until it begins to leave."""
    return range(min(parameters.trouble_at_s + CROWD_S, parameters.seconds - 1), parameters.seconds)


def measure_peak(
    reports: Mapping[Zone, Report],
    sent_bytes: int,
    trouble: Trouble,
    parameters: Parameters,
    limits: Limits | None = None,
) -> Peak:
    """`sent_bytes` have passed the links to the viewers during the peak. Only nodes have `limits`."""
    ladder = read_ladder()
    everyone = reports.values()
    peak = peak_seconds(parameters)
    played_s = _total(everyone, "viewers", peak) - _total(everyone, "stalled", peak)
    link_kbps = zone_kbps(ladder, trouble.zone_capacity)
    possible_kbit = len(reports) * link_kbps * len(peak)
    learned_kbps = sum((limits or {}).get(node.name, {}).get(LEARNED, 0) for node in TROUBLED.caches)
    left_at_s = parameters.seconds + LEAVE_S
    usual_after_s = (
        end_s - left_at_s
        for end_s in range(left_at_s + _WINDOW_S, trouble.seconds(parameters) + 1)
        if _kbps(everyone, range(end_s - _WINDOW_S, end_s)) >= _USUAL * ladder.variants_kbps[-1]
    )
    return Peak(
        refused=sum(report["counts"].get("refused_sessions", 0) for report in everyone),
        crowd_kbps=_kbps([reports[TROUBLED]], peak),
        elsewhere_kbps=_kbps([reports[zone] for zone in other_zones(TROUBLED)], peak),
        played_share=played_s * _kbps(everyone, peak) / possible_kbit,
        sent_share=sent_bytes / 125 / possible_kbit,
        back_s=next(usual_after_s, None),
        learned_shares=(learned_kbps / link_kbps or None,) if limits else (),
        is_second=parameters.peaks > 1,
        has_long_sessions=parameters.session_s >= _LONG_SESSION_S,
    )


def _total(reports: Collection[Report], name: str, seconds: range) -> float:
    """The sum of a series. In a long run, each point is the mean of several seconds."""
    total = 0.0
    for report in reports:
        series = report["series"]
        values = [
            value for at_s, value in zip(series["t_s"], series[name], strict=True) if int(at_s) in seconds
        ]
        total += len(seconds) * sum(values) / max(1, len(values))
    return total


def _kbps(reports: Collection[Report], seconds: range) -> float:
    media_s = _total(reports, "media_s", seconds)
    return _total(reports, "media_bytes", seconds) / 125 / media_s if media_s else 0.0
