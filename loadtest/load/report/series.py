"""Which series a page shows."""

from loadtest.load.report.series_plots import Line, Panel, Plot
from loadtest.load.report.svg import GREEN, PURPLE, RED

SIM = (
    Plot(
        "viewers",
        "Viewers",
        "The number of watching viewers should follow that of the scenario.",
        (
            Panel("viewers", (Line("wanted", "scenario", RED, dashed=True), Line("viewers", "watching"))),
            Panel("viewers who wait for a node", (Line("waiting", "waiting", PURPLE),)),
        ),
    ),
    Plot(
        "load",
        "Load",
        "The fullest node should stay below 100%, and close to the mean.",
        (
            Panel(
                "viewers, share of capacity",
                (
                    Line("load_max", "fullest node", RED),
                    Line("round_robin_load_max", "fullest with round robin", PURPLE, dashed=True),
                    Line("load_mean", "mean of all"),
                ),
                "percent",
                limit=(1.0, "capacity"),
            ),
        ),
    ),
    Plot(
        "balance",
        "Balance",
        "At 1 all nodes of a zone are equally full; a rise shows that routing sent many viewers to the same node.",
        (
            Panel(
                "fullest node of a zone over the zone's mean, worst zone",
                (Line("balance", "edge"), Line("round_robin_balance", "round robin", PURPLE, dashed=True)),
                "plain",
                from_zero=False,
            ),
        ),
    ),
    Plot(
        "hits",
        "Hit ratio and origin offload (formula)",
        "A dip shows an empty cache, a purge or an origin outage; the scales do not begin at zero.",
        (
            Panel(
                "requests answered from the node's cache",
                (Line("hit_ratio", "hit ratio"),),
                "percent",
                from_zero=False,
            ),
            Panel(
                "requests that reached no origin",
                (Line("origin_offload", "origin offload", GREEN),),
                "percent",
                from_zero=False,
            ),
        ),
    ),
    Plot(
        "requests",
        "Requests (formula)",
        "Origin requests should stay constant while viewers arrive: they depend on zones and bitrates only.",
        (
            Panel("requests to nodes, a second", (Line("requests_rps", "requests"),), unit="/s"),
            Panel("requests to origins, a second", (Line("origin_rps", "to origins", RED),), unit="/s"),
        ),
    ),
    Plot(
        "egress",
        "Egress (formula)",
        "It is lower than the number of viewers suggests if bitrates are capped or datagrams are lost.",
        (Panel("sent to viewers", (Line("egress_gbps", "egress"),), unit="b/s", factor=1e9),),
    ),
    Plot(
        "trouble",
        "Refused, moved and cut off viewers",
        "Each peak should coincide with a fault. Series that are always zero are not shown.",
        (
            Panel("new viewers refused, a second", (Line("refused", "refused", RED),)),
            Panel("viewers who had to change nodes, a second", (Line("moved", "moved"),)),
            Panel("viewers cut off, a second", (Line("cut_off", "cut off", PURPLE),)),
            Panel("viewers who found no other node", (Line("unserved", "unserved", PURPLE),)),
            Panel("viewers without new segments", (Line("stale", "stale", RED),)),
            Panel(
                "viewers sent to a node that could not answer, a second", (Line("to_dead", "to dead", RED),)
            ),
        ),
        "No viewer was refused, moved, cut off, or sent to a node that could not answer.",
    ),
    Plot(
        "calls",
        "Calls to log in and to the home page (formula)",
        "A push notice causes a burst of log-ins; viewers who leave the player call the home page.",
        (
            Panel("log-in calls a second", (Line("login_rps", "log-in"),), unit="/s"),
            Panel("home page calls a second", (Line("home_rps", "home page", GREEN),), unit="/s"),
        ),
    ),
)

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
