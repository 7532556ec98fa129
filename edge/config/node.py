"""Section `node`: what this node is, where it is, and what it runs on events."""

from edge.config.values import setting, settings_class
from edge.model import NAME_MAX_BYTES

_LABEL = r"^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$"
_CLUSTER = r"^[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?$"
_CLUSTER_MAX = 127  # enough for a namespace (63), a slash and the name of a Helm release (53)


@settings_class
class NodeConfig:
    """Name, place and capacity of the node, which other nodes see, and its event handlers."""

    name: str = setting(
        "Name of this node, unique in the cluster. Default: the host name, which is the pod's name.",
        min_length=1,
        max_length=NAME_MAX_BYTES,
        pattern=_LABEL,
        title="a name of up to 63 letters, digits, '.', '_' and '-'",
        examples=["edge-0"],
    )
    cluster: str = setting(
        "Name of the cluster, e.g. namespace/release. Nodes ignore messages of other clusters.",
        default="edge",
        min_length=1,
        max_length=_CLUSTER_MAX,
        pattern=_CLUSTER,
        title="a name of letters, digits, '.', '_', '-' and '/'",
    )
    region: str = setting(
        "Region, e.g. west. If a zone is full, its viewers go to other zones of the region first.",
        default="",
        max_length=63,
        examples=["west"],
    )
    zone: str = setting(
        "Zone, e.g. mumbai. Viewers of the zone go to its nodes first, and its nodes share cached objects.",
        default="",
        max_length=63,
        examples=["mumbai"],
    )
    isp: str = setting(
        "Internet provider whose network this node is in. Within a zone its viewers go here first.",
        default="",
        max_length=63,
        examples=["jio"],
    )
    capacity: int | None = setting(
        "Most viewers that this node admits, at any bitrate. Not set: it admits viewers until something that "
        "it measures is short. 0: send no viewers here.",
        default=None,
        ge=0,
        le=10_000_000,
        examples=[5000],
    )
    ready_delay_s: float = setting(
        "Seconds after the start in which viewers go to other nodes, if there are any, so that a load "
        "balancer in front of this node can find it first.",
        default=0.0,
        ge=0,
        le=600,
    )
    drain_s: float = setting(
        "Seconds to go on serving after shutdown began; new viewers are sent elsewhere meanwhile.",
        default=0.5,
        ge=0,
        le=600,
    )
    state_path: str = setting(
        "Folder where purges, the schedule and other orders are stored. Default: cache.disk_path, else "
        "nginx.folder if nginx is used; else they are lost when all nodes restart.",
        default="",
        examples=["/var/lib/edge"],
    )
    workers: int = setting(
        "With nginx: the node's worker processes, which fill misses. 0: one for every two CPUs, but at most "
        "one for each 512 MiB of nginx's memory, or for each 2,000 viewers of node.capacity if that is set.",
        default=0,
        ge=0,
        le=16,
    )
    tags: dict[str, str] = setting(
        "Labels, e.g. lat=19.1,lon=72.9,lang=hi+mr. The map uses lat, lon and origin, prewarming uses lang.",
        default_factory=dict,
        max_length=15,
        examples=["lat=19.1,lon=72.9"],
    )
    event_handlers: tuple[str, ...] = setting(
        "What to run on custom events (`edge event KEY BODY`), comma-separated: KEY=COMMAND or KEY=URL.",
        default=(),
        max_length=64,
        examples=["cue=/usr/local/bin/on-cue"],
    )
