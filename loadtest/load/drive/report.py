"""The report of a drive as data: requests, latencies, failures and playback, with verdicts."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from edge.player.counts import KINDS
from loadtest.load.drive.counters import Failure, WorkerResult
from loadtest.load.drive.faults import GRACE_S, CausedFault
from loadtest.load.drive.histograms import merge_histograms
from loadtest.load.drive.verdicts import verdicts

_COUNTS = "requests", "bytes", "held_back", "sessions", "watched_s"  # that a report has even if they are 0


def add_results(results: Sequence[WorkerResult], faults: Sequence[CausedFault]) -> dict[str, Any]:
    """The sums of all workers' totals."""
    failures, nodes, rungs, counts = Counter[Failure](), Counter[str](), Counter[str](), Counter[str]()
    counts.update(dict.fromkeys(_COUNTS, 0))
    for one in results:
        failures.update(one.failures)
        nodes.update(one.nodes)
        rungs.update(one.rungs)
        for name, value in one.counts.items():
            counts[name] += value  # type: ignore[assignment]  # some are seconds
    errors, during_faults, outside = Counter[str](), 0, Counter[str]()
    for failure, count in failures.items():
        errors[failure.reason] += count
        if any(fault.affects(failure.due_s, failure.ended_s + 1) for fault in faults):
            during_faults += count
        else:
            outside[failure.reason] += count
    names = results[0].histograms
    stalls = {"count": counts.pop("stalls", 0), "seconds": counts.pop("stalled_s", 0.0)}
    return {
        "histograms": {
            name: merge_histograms(one.histograms[name] for one in results).encode() for name in names
        },
        "errors": dict(sorted(errors.items())),
        "errors_outside": dict(sorted(outside.items())),
        "failed_in_faults": during_faults,
        "failed_outside": outside.total(),
        "grace_s": GRACE_S,
        "stalls": stalls,
        "nodes": dict(sorted(nodes.items())),
        "rungs": dict(sorted(rungs.items(), key=lambda item: float(item[0]))),
        "counts": dict(sorted(counts.items())),
    }


def complete(sums: Mapping[str, Any]) -> dict[str, Any]:
    """A report with percentiles, shares and verdicts, which follow from its sums."""
    report = dict(sums)
    figures = {
        name: {key: round(value, 3) for key, value in merge_histograms([encoded]).figures().items()}
        for name, encoded in sums["histograms"].items()
    }
    report["latency_ms"] = {kind: figures[kind] for kind in KINDS}
    report["startup_ms"], report["lateness_ms"] = figures["startup"], figures["lateness"]
    counts, stalls = Counter(sums["counts"]), sums["stalls"]
    report["stalls"] = {**stalls, "share": _ratio(stalls["seconds"], counts["watched_s"]) or 0.0}
    failed = counts["failed_starts"]
    report["failed_starts"] = {"count": failed, "share": _ratio(failed, counts["sessions"]) or 0.0}
    report["waited_s"] = counts["waited_s"]
    report["bitrate_kbps"] = _ratio(8 * counts["media_bytes"] / 1000, counts["media_s"]) or 0.0
    known = counts["cache_hit"] + counts["cache_miss"] + counts["cache_origin"]
    report["hit_ratio"] = _ratio(counts["cache_hit"], known)
    report["origin"] = _origin_load(sums, known)
    report["verdicts"] = verdicts(report)
    return report


def _origin_load(sums: Mapping[str, Any], known: float) -> dict[str, Any] | None:
    """Requests to the origin as the nodes have counted them, or else as headers of `known` responses say."""
    if (requests := sums.get("origin_requests")) is not None:
        source, of = "nodes", sums["counts"]["requests"]
    elif known:
        source, requests, of = "headers", sums["counts"].get("cache_origin", 0), known
    else:
        return None
    per_s, share = requests / sums["seconds"], min(1.0, requests / max(1, of))
    return {"requests": requests, "per_s": per_s, "share": share, "source": source}


def _ratio(part: float, whole: float) -> float | None:
    return part / whole if whole else None
