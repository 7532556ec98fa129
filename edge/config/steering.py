"""Section `steering`: HLS and DASH content steering, which tells players which nodes to use."""

from dataclasses import dataclass
from typing import Annotated

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class SteeringConfig:
    """Content steering. While it is off, players that still ask get 410, which ends steering for them."""

    enabled: (
        Annotated[
            bool,
            setting(
                "Tell players that support content steering which nodes to use (true or false). Set it alike on "
                "all nodes. Default: only if there is a choice, and the viewer has come by a URL of the nodes.",
                examples=["true"],
            ),
        ]
        | None
    ) = None
    shards: Annotated[
        int,
        setting(
            "Number of viewer groups per zone that can be moved independently. It must exceed the number of "
            "nodes in a zone, and be equal on all nodes.",
            ge=1,
            le=256,
        ),
    ] = 16
    pathways: Annotated[
        int, setting("Number of nodes that a player is offered; one of them is in another zone.", ge=2, le=8)
    ] = 4
    ttl_s: Annotated[
        int,
        setting(
            "Interval at which players ask for the order of nodes, ± 25%, seconds. Lower moves viewers "
            "sooner and costs requests.",
            ge=1,
            le=3600,
        ),
    ] = 10
    server: Annotated[
        str,
        setting(
            "URL without a path that players ask, e.g. of a Service. It keeps them steered when a node "
            "fails. Default: one of the nodes.",
            max_length=256,
            pattern=r"^(https?://[^/\s\"]+)?$",
            title="a URL without a path",
            examples=["https://video.example.com"],
        ),
    ] = ""
