"""Section `steering`: HLS and DASH content steering, which tells players which nodes to use."""

from edge.config.values import setting, settings_class


@settings_class
class SteeringConfig:
    """Content steering. While it is off, players that still ask get 410, which ends steering for them."""

    enabled: bool | None = setting(
        "Tell players that support content steering which nodes to use (true or false). Set it alike on all "
        "nodes. Default: only if there is a choice, and the viewer has come by a URL of the nodes.",
        default=None,
        examples=["true"],
    )
    shards: int = setting(
        "Number of viewer groups per zone that can be moved independently. It must exceed the number of nodes "
        "in a zone, and be equal on all nodes.",
        default=16,
        ge=1,
        le=256,
    )
    pathways: int = setting(
        "Number of nodes that a player is offered; one of them is in another zone.", default=4, ge=2, le=8
    )
    ttl_s: int = setting(
        "Interval at which players ask for the order of nodes, ± 25%, seconds. Lower moves viewers sooner and "
        "costs requests.",
        default=10,
        ge=1,
        le=3600,
    )
    server: str = setting(
        "URL without a path that players ask, e.g. of a Service. It keeps them steered when a node fails. "
        "Default: one of the nodes.",
        default="",
        max_length=256,
        pattern=r"^(https?://[^/\s\"]+)?$",
        title="a URL without a path",
        examples=["https://video.example.com"],
    )
