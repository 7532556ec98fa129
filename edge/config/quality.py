"""Section `quality`: reroutes and bitrate caps, based on playback quality."""

from dataclasses import dataclass
from typing import Annotated

from msgspec import Meta

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class QualityConfig:
    """Evaluation of CMCD (CTA-5004) by zone and provider, and the caps that follow from it."""

    enabled: Annotated[
        bool,
        setting(
            "Evaluate the playback quality that players report (CMCD), and cap the bitrate where they stall "
            "(true or false)."
        ),
    ] = True
    reroute: Annotated[
        bool,
        setting(
            "Move the viewers of a city and provider to another zone or CDN while their path to this node's "
            "zone is bad (true or false). Set it alike on all nodes."
        ),
    ] = True
    ladder_kbps: (
        Annotated[
            tuple[Annotated[int, Meta(ge=1, le=1_000_000)], ...],
            setting(
                "Bitrates to choose caps from, kbit/s, comma-separated, lowest first. Not set: the bitrates of "
                "the streams that the node serves.",
                min_length=2,
                max_length=16,
                examples=["300,700,1500,3000"],
            ),
        ]
        | None
    ) = None
    stalls_high: Annotated[
        float,
        setting(
            "Lower the cap of a place if at least this share of its requests comes from players with an "
            "empty buffer.",
            ge=0.001,
            le=1,
        ),
    ] = 0.03
    stalls_low: Annotated[
        float,
        setting(
            "Raise the cap again once the share has been below this for hold_s. It must be lower than "
            "stalls_high.",
            ge=0,
            le=1,
        ),
    ] = 0.01
    hold_s: Annotated[
        float,
        setting(
            "Seconds of good quality before a cap is raised by one bitrate.",
            ge=1,
            le=3600,
        ),
    ] = 30
    sessions_min: Annotated[
        int,
        setting(
            "Minimum number of players at a place for its quality and health to be reported to other nodes.",
            ge=1,
            le=256,
        ),
    ] = 5
