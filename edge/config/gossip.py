"""Section `gossip`: how nodes find each other, detect failures and exchange state.

The defaults suit clusters of up to some thousand nodes. Where a paper defines a parameter, its name is given.
"""

from typing import Literal

from edge.config.values import setting, settings_class


@settings_class
class GossipConfig:
    """Membership, failure detection and the exchange of state."""

    bind: str = setting(
        "UDP address to receive gossip on, host:port. Port 0 takes a free port.",
        default="127.0.0.1:7700",
        title="host:port",
    )
    advertise: str = setting(
        "Address that other nodes send gossip to, host:port. Required if bind is a wildcard. Default: bind.",
        default="",
        examples=["10.0.0.7:7700"],
        title="host:port",
    )
    backup_bind: str = setting(
        "UDP address on a second network, host:port or interface:port. Purges and overrides cross a partition "
        "there. Default: none.",
        default="",
        examples=["10.9.0.7:7709"],
        title="host:port",
    )
    backup_advertise: str = setting(
        "Address on the second network that other nodes send to, host:port. Default: backup_bind.",
        default="",
        examples=["10.9.0.7:7709"],
        title="host:port",
    )
    backup_kbps: float = setting(
        "Maximum rate this node sends on the second network, kbit/s.", default=64, ge=1, le=100_000
    )
    seeds: tuple[str, ...] = setting(
        "Nodes to join the cluster through, comma-separated: host:port, or DNS name:port for all its "
        "addresses.",
        default=(),
        max_length=64,
        examples=["10.0.0.1:7700,10.0.0.2:7700"],
    )
    keys_file: str = setting(
        "File with base64 keys, one per line; the first one encrypts. `edge keygen` creates one. Required "
        "unless bound to loopback.",
        default="",
        examples=["/etc/edge/cluster.key"],
    )
    datagram_bytes: int = setting(
        "Size of the UDP datagrams this node sends, without IP and UDP headers, bytes. 1372 fits WireGuard, "
        "1232 every IPv6 link. Nodes may differ.",
        default=1400,
        ge=1200,
        le=1400,
    )
    tick_min_s: float = setting(
        "Gossip interval while load is changing and the network is healthy, seconds. Lower spreads loads "
        "faster and costs CPU.",
        default=0.06,
        ge=0.01,
        le=5,
    )
    tick_max_s: float = setting("Gossip interval while nothing changes, seconds.", default=1, ge=0.01, le=10)
    fanout: int = setting("Peers to gossip with in each interval.", default=3, ge=1, le=16)
    exchange: Literal["push", "pull", "push-pull"] = setting(
        "Gossip mode: push sends changes, pull requests them, push-pull does both. push is enough unless many "
        "datagrams are lost.",
        default="push",
    )
    far_share: float = setting(
        "Share of gossip that goes to other zones, if this zone has several nodes. Lower saves traffic "
        "between zones. 1: ignore zones.",
        default=0.3,
        ge=0.05,
        le=1,
    )
    partner_regions: tuple[str, ...] = setting(
        "Regions that get twice as much gossip as other ones, comma-separated: those that take this region's "
        "viewers if it fails.",
        default=(),
        max_length=16,
        examples=["west,south"],
    )
    quarantine: bool = setting(
        "Send no viewers to nodes that report false data (true or false). false: only show their reputation.",
        default=True,
    )
    eager_fanout: int = setting(
        "Peers that an urgent change, e.g. a purge, is forwarded to immediately when it first arrives.",
        default=5,
        ge=0,
        le=16,
    )
    retransmit: int = setting(
        "Each node sends an urgent change this many times ⌈log10(N+1)⌉ times, N nodes (SWIM, λ). Raise it for "
        "lossy networks.",
        default=4,
        ge=1,
        le=16,
    )
    probe_period_s: float = setting(
        "Interval of health probes, one member each, while load is changing, seconds. Lower detects failures "
        "sooner.",
        default=0.2,
        ge=0.02,
        le=60,
    )
    probe_period_quiet_s: float = setting(
        "Interval of health probes while nothing changes, seconds. At least probe_period_s.",
        default=0.5,
        ge=0.02,
        le=60,
    )
    probe_timeout_min_s: float = setting(
        "Minimum timeout of a probe, seconds. The timeout follows the round-trip time (RFC 6298).",
        default=0.05,
        ge=0.005,
        le=10,
    )
    indirect_probes: int = setting(
        "Other members asked to probe a member that does not answer (SWIM, k).", default=3, ge=0, le=8
    )
    suspicion_mult: float = setting(
        "A suspect has this · max(1, log10 N) · probe_period_s to answer before it is unreachable (Lifeguard, "
        "α). Raise it to avoid false alarms.",
        default=3.5,
        ge=1,
        le=20,
    )
    suspicion_min_s: float = setting(
        "Minimum suspicion timeout, seconds. It should exceed pauses of a process.", default=1, ge=0, le=60
    )
    suspicion_max_factor: float = setting(
        "The suspicion timeout is this many times longer while no other node confirms it (Lifeguard, β).",
        default=3,
        ge=1,
        le=20,
    )
    suspicion_confirmations: int = setting(
        "Confirmations by other nodes that reduce the suspicion timeout to its minimum (Lifeguard, K).",
        default=3,
        ge=0,
        le=10,
    )
    awareness_max: int = setting(
        "A node that is slow itself waits up to this + 1 times longer for answers (Lifeguard, S).",
        default=8,
        ge=0,
        le=32,
    )
    partition_share: float = setting(
        "Share of the members whose loss within seconds counts as a network partition. Losing 80% of a zone, "
        "or all members, always does.",
        default=0.4,
        gt=0,
        le=1,
    )
    partition_hold_s: float = setting(
        "Seconds that members lost in a partition stay suspect before they are unreachable.",
        default=30,
        ge=0,
        le=600,
    )
    reconnect_min_s: float = setting(
        "First pause before contacting an unreachable member again, seconds.", default=0.5, ge=0.05, le=60
    )
    reconnect_max_s: float = setting(
        "Maximum pause between attempts to contact an unreachable member, seconds. They go on for keep_s.",
        default=5,
        ge=0.1,
        le=600,
    )
    reseed_s: float = setting(
        "Interval at which seeds are contacted again, ± 10%, seconds. This reunites separate clusters.",
        default=60,
        ge=0.5,
        le=3600,
    )
    sync_s: float = setting(
        "Minimum interval between two comparisons of the full state with the same peer, seconds.",
        default=1,
        ge=0.2,
        le=3600,
    )
    bulk_from: int = setting(
        "If this many records are missing, fetch the state from a peer's admin port over TCP. 0: never.",
        default=128,
        ge=0,
        le=100_000,
    )
    keep_s: float = setting(
        "Seconds to remember members that left or are unreachable.", default=86_400, ge=10, le=7 * 86_400
    )
    load_every_s: float = setting(
        "Maximum interval between load reports, seconds. Changes are sent within a second.",
        default=2,
        ge=0.1,
        le=60,
    )
    popularity_every_s: float = setting(
        "Interval of reports on the most requested segments while they change, seconds.",
        default=0.5,
        ge=0.1,
        le=60,
    )
    events_max: int = setting(
        "Maximum number of durable events (overrides, schedules, custom events). Further ones are rejected "
        "until some expire.",
        default=1024,
        ge=16,
        le=8192,
    )
    members_max: int = setting(
        "Maximum number of members. Further nodes cannot join; edge_gossip_members_refused_total counts them.",
        default=10_000,
        ge=2,
        le=100_000,
    )
