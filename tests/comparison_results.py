"""Made-up results of the comparison."""

from msgspec.structs import replace

from loadtest.checks.comparison.figures import Playback, Result
from loadtest.load.drive.histograms import Histogram


def result(system, stalled_s, *, waited_s=0.0, scenario="thin-link", starts_s=(0.8, 1.5), **fields):
    """A run in which viewers spent 1,000 s. Nine in ten start in the first of `starts_s`, the others in the second."""
    startup = Histogram()
    for seconds in (*[starts_s[0]] * 9, starts_s[1]):
        startup.record(seconds)
    seen = Playback(
        sessions=90,
        failed_starts=2,
        watched_s=1000 - waited_s,
        stalled_s=stalled_s,
        waited_s=waited_s,
        overdue_s=waited_s,
        bitrate_kbps=1234.4,
        media_s=1000 - waited_s - stalled_s,
        start_p50_ms=startup.percentile_ms(50),
        start_p95_ms=startup.percentile_ms(95),
        start_p99_ms=startup.percentile_ms(99),
        starts=startup.encode(),
    )
    usual = Result(
        scenario=scenario,
        system=system,
        seeds=(1,),
        everyone=seen,
        troubled=seen,
        elsewhere=replace(seen, bitrate_kbps=1500),
        origin_requests=1100,
        origin_bytes=60_000_000,
        lateness_p99_ms=5,
        busy_share=0.5,
    )
    return replace(usual, **fields)
