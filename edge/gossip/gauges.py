"""Present values of the gossip engine for metrics."""

from edge.gossip.core import Core
from edge.gossip.events import Events


def read_gauges(core: Core, events: Events, now: float) -> dict[str, float]:
    """Return values by the names that `edge.metrics.cluster` uses."""
    return {
        "durable_events": len(events.events()),
        "durable_dropped": events.dropped,
        "limited": core.rate_limiter.limited,
        "quality_ratio": core.interval.quality,
        "tick_seconds": core.intervals(now).tick_s,
    }
