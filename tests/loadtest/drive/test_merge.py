"""Reports of several machines become one."""

import pytest

from edge.model import ConfigError
from loadtest.load.drive.counters import Counters, Failure
from loadtest.load.drive.faults import CausedFault
from loadtest.load.drive.merge import merge, read
from loadtest.load.drive.report import add_results, complete
from loadtest.load.drive.report_line import MARK, encode_line
from loadtest.load.drive.series import SecondsLog, add_series
from loadtest.load.report.files import holds, write_report


def report(index, failures=0, **changes):
    """The report of one of two machines, with ten viewers, two seconds and two requests."""
    counters, seconds = Counters(0.0), SecondsLog(1)
    for second in range(2):
        counters.counts["requests"] = second + 1
        counters.on_response("segment", 0.010 * (index + 1))
        counters.on_served(f"10.0.0.{index}:80")
        seconds.add(counters.take_second(second, {"viewers": 10, "stalled": 1}, 0.5))
    if failures:
        counters.failures[Failure(100, 100, "segment status 500")] = failures
    run = {"kind": "drive", "scenario": "s", "seed": 1, "viewers": 20, "speed": 1.0, "of": 2}
    run |= {"indices": [index], "asked": 10, "workers": 1, "max_rate": 100, "faults": [], "left_out": []}
    run |= {"seconds": 2.0, "began_s": 1000.0 + index, "series": seconds.series([10.0, 10.0])}
    return complete(run | add_results([counters.result()], [])) | changes


def test_merged_report_has_sums_percentiles_and_series_of_all():
    merged = merge([report(0), report(1)])
    assert holds(merged)
    assert (merged["asked"], merged["indices"], merged["counts"]["requests"]) == (20, [0, 1], 4)
    assert merged["nodes"] == {"10.0.0.0:80": 2, "10.0.0.1:80": 2}
    latency = merged["latency_ms"]["segment"]
    assert (latency["count"], latency["p50"], latency["p99"]) == pytest.approx((4, 10, 20), rel=0.01)
    assert merged["seconds"] == 3.0  # machine 1 began a second later
    assert merged["series"]["t_s"] == [0.0, 1.0, 2.0]
    assert merged["series"]["viewers"] == [10, 20, 10]
    assert merged["series"]["requests"] == [1, 2, 1]
    assert merged["series"]["p99_ms"][1] == pytest.approx(20, rel=0.02)  # the worse of both machines


def test_failures_of_one_machine_count_for_all():
    failed = merge([report(0), report(1, failures=3)])
    assert not holds(failed)
    assert failed["errors_outside"] == {"segment status 500": 3}


def test_merging_one_report_changes_nothing():
    one = report(1, failures=1)
    assert merge([one]) == one


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"seed": 2}, "seed is 2"),
        ({"scenario": "t"}, "scenario is t"),
        ({"of": 3}, "of is 3"),
        ({"indices": [0]}, "two reports of one machine"),
    ],
)
def test_reports_of_different_runs_are_refused(changes, message):
    with pytest.raises(ConfigError, match=message):
        merge([report(0), report(1, **changes)])


def test_failures_during_and_after_a_fault_are_counted_separately():
    counters = Counters(0.0)
    for due_s, ended_s in ((9, 9), (8, 14), (29, 29), (36, 36)):
        counters.failures[Failure(due_s, ended_s, "route unreachable")] += 1
    sums = add_results([counters.result()], [CausedFault("node-kill", "delhi", 12.5, 24.0)])
    assert (sums["failed_in_faults"], sums["failed_outside"]) == (2, 2)


def test_thinned_series_can_be_added():
    length = 5000
    names = ("wanted", "viewers", "requests", "failed", "held_back", "stalled", "mbps", "p50_ms", "p99_ms")
    series = {"t_s": [float(one) for one in range(length)]} | {name: [7.0] * length for name in names}
    thinned = add_series([series], [0.0])
    assert len(thinned["t_s"]) <= 2000
    total = add_series([thinned, series], [0.0, 0.0])
    assert set(total["viewers"][:-1]) == {14.0}
    assert set(total["p99_ms"]) == {7.0}


def test_percentiles_of_a_second_are_those_of_all_workers():
    seconds = SecondsLog(2)
    for latency_s in (0.1, 0.001):
        counters = Counters(0.0)
        for _ in range(50):
            counters.on_response("playlist", latency_s)
        seconds.add(counters.take_second(0, {}, 0.0))
    (both,) = seconds.complete
    assert both.p99_ms == pytest.approx(100, rel=0.02)


@pytest.mark.nightly
def test_report_is_read_from_a_folder_or_a_log(tmp_path):
    write_report(report(0), tmp_path)
    assert read(tmp_path) == report(0)
    log = tmp_path / "drive.log"
    log.write_text(f"start\n{encode_line(report(1))}\n2026-01-01T00:00:00Z {encode_line(report(0))}\nend\n")
    assert read(log) == report(0)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (None, "cannot be read"),
        ('{"kind": "sim"}', "not the report of a drive"),
        ("nothing\n", "no line contains"),
        (f"{MARK} %%%\n", "damaged"),
        (f"{MARK} aGVsbG8=\n", "damaged"),
        (encode_line(report(0))[:-40], "damaged"),
    ],
)
def test_file_without_a_report_is_an_error(tmp_path, text, message):
    file = tmp_path / "report.json"
    if text is not None:
        file.write_text(text)
    with pytest.raises(ConfigError, match=message):
        read(file)
