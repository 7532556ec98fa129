"""Section `schedule`: preparations for scheduled events, and the check whether there is enough capacity."""

from edge.config.values import setting, settings_class


@settings_class
class ScheduleConfig:
    """When preparations begin, and how needed capacity is calculated."""

    prewarm_lead_s: int = setting(
        "Seconds before a scheduled event at which nodes begin to fetch its paths.",
        default=300,
        ge=0,
        le=86_400,
    )
    tempo_lead_s: int = setting(
        "Seconds before a scheduled event from which until its end gossip runs at its shortest interval.",
        default=300,
        ge=0,
        le=86_400,
    )
    capacity_lead_s: int = setting(
        "Seconds before a scheduled event from which until its end it counts in edge_schedule_needed_streams. "
        "It must be longer than new nodes take to start.",
        default=3600,
        ge=0,
        le=7 * 86_400,
    )
    scale_up_minutes: float = setting(
        "Minutes from the request for more nodes until they serve viewers. The growth of the audience in that "
        "time is added to the expected peak.",
        default=5,
        ge=0,
        le=240,
    )
    safe_load: float = setting(
        "Share of a node's capacity that the capacity check counts on.", default=0.9, ge=0.1, le=1
    )
