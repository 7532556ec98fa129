"""Which series the page of a load test shows."""

from loadtest.load.report.series_plots import Line, Panel, Plot
from loadtest.load.report.svg import GREEN, PURPLE, RED

DRIVE = (
    Plot(
        "viewers",
        "Viewers",
        "Watching viewers should follow the scenario; a gap shows viewers who wait for a picture.",
        (Panel("viewers", (Line("wanted", "scenario", RED, dashed=True), Line("viewers", "watching"))),),
    ),
    Plot(
        "stalls",
        "Stalled viewers",
        "Viewers whose playback is interrupted, and viewers who have had a higher bitrate before.",
        (
            Panel("stalled", (Line("stalled", "stalled", RED),)),
            Panel("at a lowered bitrate", (Line("lowered", "lowered", PURPLE),)),
        ),
        "Playback was never interrupted.",
    ),
    Plot(
        "egress",
        "Bitrate and egress",
        "What the viewers received. They begin with the lowest bitrate.",
        (
            Panel("mean bitrate", (Line("bitrate_kbps", "bitrate", GREEN),), unit="b/s", factor=1e3),
            Panel("received by all", (Line("mbps", "received"),), unit="b/s", factor=1e6),
        ),
    ),
    Plot(
        "hits",
        "Hit ratio",
        "By the headers of the responses. It rises with the number of viewers.",
        (Panel("answered by the nearest cache", (Line("hit_ratio", "hit ratio"),), "percent"),),
    ),
    Plot(
        "requests",
        "Requests",
        "Requests should fail only during faults. Those above --max-rate are held back.",
        (
            Panel("requests a second", (Line("requests", "requests"),), unit="/s"),
            Panel("failed, a second", (Line("failed", "failed", RED),), unit="/s"),
            Panel("held back, a second", (Line("held_back", "held back", PURPLE),), unit="/s"),
        ),
        "There were no requests.",
    ),
    Plot(
        "latency",
        "Response time",
        "Time from when a request was due until its response was complete.",
        (Panel("ms", (Line("p99_ms", "99%", RED), Line("p50_ms", "median")), "plain"),),
    ),
    Plot(
        "generator",
        "Load generator",
        "Near a whole core, or with late timers, the figures above show this machine and not the servers.",
        (
            Panel("busiest process, share of a core", (Line("processor", "used"),), "percent"),
            Panel("delay of its timers, ms", (Line("lateness_ms", "lateness", RED),), "plain"),
        ),
    ),
)
