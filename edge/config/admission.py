"""Section `admission`: when a node accepts new sessions."""

from edge.config.values import setting, settings_class


@settings_class
class AdmissionConfig:
    """Admission control. Running sessions are never rejected for lack of capacity."""

    enabled: bool = setting(
        "Reject or redirect new sessions when this node is full (true or false). Running sessions are never "
        "rejected.",
        default=True,
    )
    safe_load: float = setting(
        "Share of the node's capacity up to which it accepts new live sessions. DVR sessions are accepted up "
        "to 95% of that, VOD up to 90%.",
        default=1.0,
        ge=0.1,
        le=2,
    )
    kbps: int = setting(
        "Network bandwidth of this node, kbit/s. As the cluster fills, bitrates fall until the lowest "
        "rendition uses it up. 0: the node learns it when its link is full for the first time.",
        default=0,
        ge=0,
        le=1_000_000_000,
    )
    lag_s: float = setting(
        "Accept no new viewers while the event-loop lag is at least this, seconds. It is a sign of too little "
        "CPU.",
        default=0.25,
        ge=0.02,
        le=10,
    )
    retry_after_s: int = setting(
        "Seconds after which rejected viewers may try again. Each gets a random value up to twice that, so "
        "that they do not all return at once.",
        default=10,
        ge=1,
        le=600,
    )
