"""Section `prewarm`: fetching objects before viewers of this node request them."""

from dataclasses import dataclass
from typing import Annotated

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class PrewarmConfig:
    """What to prefetch, and how much."""

    enabled: Annotated[
        bool,
        setting(
            "Fetch the starts of streams and popular rewinds before viewers here request them (true or "
            "false). Announced paths are fetched in any case."
        ),
    ] = True
    rate_min: (
        Annotated[
            float,
            setting(
                "Requests per second in this zone from which on a segment is fetched. Requests in the same "
                "region or language count half, all others a quarter. A stream needs a fiftieth as many new sessions. "
                "Not set: one for each 500 viewers of the cluster, from 0.2 to 5.",
                ge=0.1,
                le=1e6,
                examples=[5],
            ),
        ]
        | None
    ) = None
    kbps: Annotated[
        int,
        setting(
            "Maximum rate of these fetches, kbit/s, and as much again for announced paths. "
            "Keep it well below the bandwidth to the origin.",
            ge=8,
            le=100_000_000,
        ),
    ] = 20_000
    store_share: Annotated[
        float,
        setting(
            "Share of cache.memory_bytes for prefetched segments that no viewer here has requested yet. "
            "They count for a minute; announced ones do not.",
            gt=0,
            le=0.5,
        ),
    ] = 0.1
    concurrency: Annotated[
        int,
        setting(
            "Maximum number of simultaneous fetches of segments, and as many of announced paths.", ge=1, le=64
        ),
    ] = 4
    prefer: Annotated[
        tuple[str, ...],
        setting(
            "Glob patterns of paths whose requests count twice, comma-separated, e.g. */audio-hi/* for an "
            "audio language.",
            max_length=16,
            examples=["*/audio-hi/*"],
        ),
    ] = ()
    events: Annotated[
        tuple[str, ...],
        setting(
            "Paths to fetch at a given time, comma-separated: /live/main.m3u8;at=2026-11-21T14:00:00Z.",
            max_length=64,
            examples=["/live/main.m3u8;at=2026-11-21T14:00:00Z"],
        ),
    ] = ()
