"""Section `monsoon`: when a node degrades its service, how far, and for how long."""

from edge.config.values import setting, settings_class


@settings_class
class MonsoonConfig:
    """Automatic degradation. An operator's override takes precedence over all of it."""

    enabled: bool = setting(
        "Apply remedies when something is short (true or false). false: only operators' overrides do.",
        default=True,
    )
    level_max: int = setting(
        "Highest level whose remedies are applied automatically, 0 to 4. Overrides may go further.",
        default=4,
        ge=0,
        le=4,
    )
    dwell_s: float = setting(
        "Seconds for which a shortage must have been over before its remedy ends and the level falls; twice "
        "that for origins. Higher is calmer, lower restores quality sooner.",
        default=10,
        ge=1,
        le=3600,
    )
    smoothing_s: float = setting(
        "Time constant that smooths all measurements, seconds. A network partition takes effect after about "
        "twice this time.",
        default=3,
        ge=0.5,
        le=60,
    )
    quality_low: float = setting(
        "Level 1 if a smaller share of health probes than this is answered.", default=0.6, ge=0.1, le=0.99
    )
    origin_failures: float = setting(
        "A stream has an outage if at least this share of its fills fails; level 2 if all streams have one.",
        default=0.5,
        ge=0.05,
        le=1,
    )
    load_high: float = setting(
        "Level 1 from this load of the zone on: viewers over capacity.", default=0.9, ge=0.1, le=10
    )
    load_full: float = setting(
        "Bitrates are capped from this load of the node on, and it is at level 3: viewers over capacity.",
        default=1.1,
        ge=0.1,
        le=10,
    )
    lag_high_s: float = setting(
        "Level 3 from this event-loop lag on, level 4 from twice that, seconds.", default=0.5, ge=0.02, le=10
    )
    ladder_kbps: int | None = setting(
        "Bitrates are lowered only this far to admit more viewers, and to half of it for those who watch, "
        "kbit/s. It is also the cap of an override to level 1 or 2; that of level 3 or 4 is half. Not set: "
        "down to the lowest rendition, and 800 for an override.",
        default=None,
        ge=50,
        le=1_000_000,
        examples=[800],
    )
    stale_s: float = setting(
        "During an outage of the origin, expired objects may be served for this long, seconds. This does not "
        "apply to live playlists.",
        default=900,
        ge=0,
        le=86_400,
    )

    @property
    def playable_kbps(self) -> int:
        """`ladder_kbps`, or else a bitrate that nearly every viewer can play."""
        return self.ladder_kbps or 800
