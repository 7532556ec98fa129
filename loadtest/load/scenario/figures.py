"""The figures of a run for which a scenario can have an expectation."""

FIGURES = {
    "peak": "most viewers at a time, as a share of the scenario's peak",
    "hit-ratio": "share of requests that the requested node answered from its cache, 0–1",
    "origin-per-segment": "origin requests for one segment of one bitrate and language, per zone with viewers",
    "origin-offload": "share of requests that reached no origin, 0–1",
    "balance": "load of the fullest node of a zone over the mean of the zone; worst second, except 1 in 100",
    "load-max": "viewers over capacity, of any node in any second",
    "refused": "new viewers who were refused by a node or found none",
    "refused-share": "refused viewers as a share of all who arrived, 0–1",
    "cut-off": "viewers who lost their node and found no other, although one that they could reach had capacity",
    "moved": "viewers who had to change nodes",
    "unserved-s": "viewer seconds after the loss of a node in which no other was found",
    "stale-s": "viewer seconds without new segments, because no origin could be reached",
    "to-dead": "new viewers who were sent to a node that could not answer",
    "cdn-gbps": "most traffic of the overflow CDN, Gbit/s",
    "level-max": "highest degradation level of any node",
    "level-end": "highest degradation level at the end",
    "zones-degraded": "zones that reached degradation level 1 or more",
    "heal-s": "longest time from the end of a partition until its zones are at their levels of before, seconds",
    "login-burst": "log-in calls of the busiest second over the mean of the minute before",
    "growth": "most additional viewers within a minute, as a share of the scenario's peak",
    "peak-kbps": "with --bandwidth: what the nodes send for each viewer at the peak, kb/s",
    "congested-share": "with --bandwidth: share of the viewing time at nodes whose link was full, 0–1",
}

# Figures that only the load test has.
VIEWER_FIGURES = {
    "stall-share": "share of the viewing time in which playback was interrupted, 0–1",
    "failed-starts": "sessions without a picture after 10 s, or that ended without one after an error",
    "startup-p90-s": "time to the first picture, 90th percentile, seconds",
    "bitrate-kbps": "mean bitrate of the received media, kb/s",
    "failed-outside": "requests that failed, except during faults and in the seconds after them",
}
