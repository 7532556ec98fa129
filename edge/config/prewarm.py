"""Section `prewarm`: fetching objects before viewers of this node request them."""

from edge.config.values import setting, settings_class


@settings_class
class PrewarmConfig:
    """What to prefetch, and how much."""

    enabled: bool = setting(
        "Fetch the starts of streams and popular rewinds before viewers here request them (true or false). "
        "Announced paths are fetched in any case.",
        default=True,
    )
    rate_min: float | None = setting(
        "Requests per second in this zone from which on a segment is fetched. Requests in the same region or "
        "language count half, all others a quarter. A stream needs a fiftieth as many new sessions. Not set: "
        "one for each 500 viewers of the cluster, from 0.2 to 5.",
        default=None,
        ge=0.1,
        le=1e6,
        examples=[5],
    )
    kbps: int = setting(
        "Maximum rate of these fetches, kbit/s, and as much again for announced paths. Keep it well below the "
        "bandwidth to the origin.",
        default=20_000,
        ge=8,
        le=100_000_000,
    )
    store_share: float = setting(
        "Share of cache.memory_bytes for prefetched segments that no viewer here has requested yet. They "
        "count for a minute; announced ones do not.",
        default=0.1,
        gt=0,
        le=0.5,
    )
    concurrency: int = setting(
        "Maximum number of simultaneous fetches of segments, and as many of announced paths.",
        default=4,
        ge=1,
        le=64,
    )
    prefer: tuple[str, ...] = setting(
        "Glob patterns of paths whose requests count twice, comma-separated, e.g. */audio-hi/* for an audio "
        "language.",
        default=(),
        max_length=16,
        examples=["*/audio-hi/*"],
    )
    events: tuple[str, ...] = setting(
        "Paths to fetch at a given time, comma-separated: /live/main.m3u8;at=2026-11-21T14:00:00Z.",
        default=(),
        max_length=64,
        examples=["/live/main.m3u8;at=2026-11-21T14:00:00Z"],
    )
