"""Section `kubernetes`: for nodes that run in a pod."""

from edge.config.values import setting, settings_class


@settings_class
class KubernetesConfig:
    """What the node uses the Kubernetes API for."""

    discovery: bool = setting(
        "Find seeds, deleted pods and the default of node.zone through the Kubernetes API (true or false). "
        "Seeds by DNS work without it.",
        default=False,
    )
    namespace: str = setting(
        "Namespace of the pod and the service. Default: that of the service account.",
        default="",
        max_length=63,
        examples=["video"],
    )
    service: str = setting(
        "Headless Service that selects all pods. Its port for gossip must be named udp-gossip.",
        default="",
        max_length=63,
        examples=["edge"],
    )
    pod: str = setting(
        "Name of this pod. Default: node.name.", default="", max_length=253, examples=["edge-0"]
    )
    node_name: str = setting(
        "Name of the machine that runs this pod. With it the zone is known before the pod is listed.",
        default="",
        max_length=253,
        examples=["worker-1"],
    )
    events: bool = setting(
        "With discovery, write important changes as Events of the pod (true or false).", default=True
    )
    orders_config_map: str = setting(
        "With discovery, an existing ConfigMap in which the pods keep scheduled events, origins, CDNs and overrides, "
        "so that these survive the loss of all pods. Needs `get` and `update` on it. Default: none.",
        default="",
        max_length=253,
        examples=["edge-orders"],
    )
