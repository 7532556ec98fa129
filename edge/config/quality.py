"""Section `quality`: reroutes and bitrate caps, based on playback quality."""

from typing import Annotated

from msgspec import Meta

from edge.config.values import setting, settings_class


@settings_class
class QualityConfig:
    """Evaluation of CMCD (CTA-5004) by zone and provider, and the caps that follow from it."""

    enabled: bool = setting(
        "Evaluate the playback quality that players report (CMCD), and cap the bitrate where they stall (true "
        "or false).",
        default=True,
    )
    reroute: bool = setting(
        "Move the viewers of a city and provider to another zone or CDN while their path to this node's zone "
        "is bad (true or false). Set it alike on all nodes.",
        default=True,
    )
    ladder_kbps: tuple[Annotated[int, Meta(ge=1, le=1_000_000)], ...] | None = setting(
        "Bitrates to choose caps from, kbit/s, comma-separated, lowest first. Not set: the bitrates of the "
        "streams that the node serves.",
        default=None,
        min_length=2,
        max_length=16,
        examples=["300,700,1500,3000"],
    )
    stalls_high: float = setting(
        "Lower the cap of a place if at least this share of its requests comes from players with an empty "
        "buffer.",
        default=0.03,
        ge=0.001,
        le=1,
    )
    stalls_low: float = setting(
        "Raise the cap again once the share has been below this for hold_s. It must be lower than "
        "stalls_high.",
        default=0.01,
        ge=0,
        le=1,
    )
    hold_s: float = setting(
        "Seconds of good quality before a cap is raised by one bitrate.", default=30, ge=1, le=3600
    )
    sessions_min: int = setting(
        "Minimum number of players at a place for its quality and health to be reported to other nodes.",
        default=5,
        ge=1,
        le=256,
    )
