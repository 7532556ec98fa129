"""Which series the page of a simulated match shows."""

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
