"""Which figures of a simulated match are formulas, or were held at a limit, and so say less than they seem to."""

from loadtest.simulations.match.run import Run

_FORMULAS = {
    "hit-ratio": "a node misses each segment once and each playlist twice; no cache is simulated",
    "origin-per-segment": "production code picks the nodes that fill a sample of paths; no fill fails or is late",
    "origin-offload": "follows from the misses of hit-ratio and from origin-per-segment",
    "stale-s": "all viewers of the zones that reach no origin, regardless of their buffers",
    "cdn-gbps": "viewers of the CDN times the mean bitrate",
    "login-burst": "one call for each viewer who arrives, and the scenario's burst after a push notice",
    "growth": "the scenario's curve, whatever the nodes do",
}
_AT_LIMIT = "nodes reached their limit and took no new viewer beyond it; real nodes notice that later"
_DEFERRED = "viewers had to wait, because the simulation routes only so many in a second"
_CDN_BOUND = "viewers were refused to keep the CDN exactly within its bound"


def methods(run: Run) -> dict[str, tuple[str, str]]:
    """By name of the figure: "formula" or "clipped", and an explanation. All other figures are simulated."""
    found = {name: ("formula", how) for name, how in _FORMULAS.items()}
    if run.recorder.deferred:
        found |= dict.fromkeys(("peak", "load-max", "balance", "unserved-s"), ("clipped", _DEFERRED))
    if run.recorder.clipped:
        found |= dict.fromkeys(("load-max", "balance"), ("clipped", _AT_LIMIT))
    if run.setting.cdn_gbps and any(run.recorder.series["refused"]):
        found["cdn-gbps"] = ("clipped", _CDN_BOUND)
    return found
