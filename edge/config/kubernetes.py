"""Section `kubernetes`: for nodes that run in a pod."""

from dataclasses import dataclass
from typing import Annotated

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class KubernetesConfig:
    """What the node uses the Kubernetes API for."""

    discovery: Annotated[
        bool,
        setting(
            "Find seeds, this node's zone and deleted pods through the Kubernetes API (true or false). "
            "Seeds by DNS work without it."
        ),
    ] = False
    namespace: Annotated[
        str,
        setting(
            "Namespace of the pod and the service. Default: that of the service account.",
            max_length=63,
            examples=["video"],
        ),
    ] = ""
    service: Annotated[
        str,
        setting(
            "Headless Service that selects all pods. Its port for gossip must be named udp-gossip.",
            max_length=63,
            examples=["edge"],
        ),
    ] = ""
    pod: Annotated[
        str, setting("Name of this pod. Default: node.name.", max_length=253, examples=["edge-0"])
    ] = ""
    node_name: Annotated[
        str,
        setting(
            "Name of the machine that runs this pod. With it the zone is known before the pod is listed.",
            max_length=253,
            examples=["worker-1"],
        ),
    ] = ""
    events: Annotated[
        bool, setting("With discovery, write important changes as Events of the pod (true or false).")
    ] = True
    orders_config_map: Annotated[
        str,
        setting(
            "With discovery, an existing ConfigMap in which the pods keep scheduled events, origins, CDNs and "
            "overrides, so that these survive the loss of all pods. Needs `get` and `update` on it. Default: none.",
            max_length=253,
            examples=["edge-orders"],
        ),
    ] = ""
