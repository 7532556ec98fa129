"""Section `gossip`: how nodes find each other, detect failures and exchange state.

The defaults suit clusters of up to some thousand nodes. Where a paper defines a parameter, its name is given.
"""

from dataclasses import dataclass
from typing import Annotated, Literal

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class GossipConfig:
    """Membership, failure detection and the exchange of state."""

    bind: Annotated[
        str,
        setting("UDP address to receive gossip on, host:port. Port 0 takes a free port.", title="host:port"),
    ] = "127.0.0.1:7700"
    advertise: Annotated[
        str,
        setting(
            "Address that other nodes send gossip to, host:port. Required if bind is a wildcard. Default: "
            "bind.",
            examples=["10.0.0.7:7700"],
            title="host:port",
        ),
    ] = ""
    backup_bind: Annotated[
        str,
        setting(
            "UDP address on a second network, host:port or interface:port. Purges and overrides cross a "
            "partition there. Default: none.",
            examples=["10.9.0.7:7709"],
            title="host:port",
        ),
    ] = ""
    backup_advertise: Annotated[
        str,
        setting(
            "Address on the second network that other nodes send to, host:port. Default: backup_bind.",
            examples=["10.9.0.7:7709"],
            title="host:port",
        ),
    ] = ""
    backup_kbps: Annotated[
        float, setting("Maximum rate this node sends on the second network, kbit/s.", ge=1, le=100_000)
    ] = 64
    seeds: Annotated[
        tuple[str, ...],
        setting(
            "Nodes to join the cluster through, comma-separated: host:port, or DNS name:port for all its "
            "addresses.",
            max_length=64,
            examples=["10.0.0.1:7700,10.0.0.2:7700"],
        ),
    ] = ()
    keys_file: Annotated[
        str,
        setting(
            "File with base64 keys, one per line; the first one encrypts. `edge keygen` creates one. "
            "Required unless bound to loopback.",
            examples=["/etc/edge/cluster.key"],
        ),
    ] = ""
    datagram_bytes: Annotated[
        int,
        setting(
            "Size of the UDP datagrams this node sends, without IP and UDP headers, bytes. 1372 fits WireGuard, "
            "1232 every IPv6 link. Nodes may differ.",
            ge=1200,
            le=1400,
        ),
    ] = 1400
    tick_min_s: Annotated[
        float,
        setting(
            "Gossip interval while load is changing and the network is healthy, seconds. Lower spreads "
            "loads faster and costs CPU.",
            ge=0.01,
            le=5,
        ),
    ] = 0.06
    tick_max_s: Annotated[
        float, setting("Gossip interval while nothing changes, seconds.", ge=0.01, le=10)
    ] = 1
    fanout: Annotated[int, setting("Peers to gossip with in each interval.", ge=1, le=16)] = 3
    exchange: Annotated[
        Literal["push", "pull", "push-pull"],
        setting(
            "Gossip mode: push sends changes, pull requests them, push-pull does both. push is enough "
            "unless many datagrams are lost."
        ),
    ] = "push"
    far_share: Annotated[
        float,
        setting(
            "Share of gossip that goes to other zones, if this zone has several nodes. Lower saves traffic "
            "between zones. 1: ignore zones.",
            ge=0.05,
            le=1,
        ),
    ] = 0.3
    partner_regions: Annotated[
        tuple[str, ...],
        setting(
            "Regions that get twice as much gossip as other ones, comma-separated: those that take this region's "
            "viewers if it fails.",
            max_length=16,
            examples=["west,south"],
        ),
    ] = ()
    quarantine: Annotated[
        bool,
        setting(
            "Send no viewers to nodes that report false data (true or false). false: only show their "
            "reputation."
        ),
    ] = True
    eager_fanout: Annotated[
        int,
        setting(
            "Peers that an urgent change, e.g. a purge, is forwarded to immediately when it first arrives.",
            ge=0,
            le=16,
        ),
    ] = 5
    retransmit: Annotated[
        int,
        setting(
            "Each node sends an urgent change this many times ⌈log10(N+1)⌉ times, N nodes (SWIM, λ). Raise "
            "it for lossy networks.",
            ge=1,
            le=16,
        ),
    ] = 4
    probe_period_s: Annotated[
        float,
        setting(
            "Interval of health probes, one member each, while load is changing, seconds. Lower detects "
            "failures sooner.",
            ge=0.02,
            le=60,
        ),
    ] = 0.2
    probe_period_quiet_s: Annotated[
        float,
        setting(
            "Interval of health probes while nothing changes, seconds. At least probe_period_s.",
            ge=0.02,
            le=60,
        ),
    ] = 0.5
    probe_timeout_min_s: Annotated[
        float,
        setting(
            "Minimum timeout of a probe, seconds. The timeout follows the round-trip time (RFC 6298).",
            ge=0.005,
            le=10,
        ),
    ] = 0.05
    indirect_probes: Annotated[
        int, setting("Other members asked to probe a member that does not answer (SWIM, k).", ge=0, le=8)
    ] = 3
    suspicion_mult: Annotated[
        float,
        setting(
            "A suspect has this · max(1, log10 N) · probe_period_s to answer before it is unreachable "
            "(Lifeguard, α). Raise it to avoid false alarms.",
            ge=1,
            le=20,
        ),
    ] = 3.5
    suspicion_min_s: Annotated[
        float,
        setting("Minimum suspicion timeout, seconds. It should exceed pauses of a process.", ge=0, le=60),
    ] = 1
    suspicion_max_factor: Annotated[
        float,
        setting(
            "The suspicion timeout is this many times longer while no other node confirms it (Lifeguard, β).",
            ge=1,
            le=20,
        ),
    ] = 3
    suspicion_confirmations: Annotated[
        int,
        setting(
            "Confirmations by other nodes that reduce the suspicion timeout to its minimum (Lifeguard, K).",
            ge=0,
            le=10,
        ),
    ] = 3
    awareness_max: Annotated[
        int,
        setting(
            "A node that is slow itself waits up to this + 1 times longer for answers (Lifeguard, S).",
            ge=0,
            le=32,
        ),
    ] = 8
    partition_share: Annotated[
        float,
        setting(
            "Share of the members whose loss within seconds counts as a network partition. Losing 80% of a "
            "zone, or all members, always does.",
            gt=0,
            le=1,
        ),
    ] = 0.4
    partition_hold_s: Annotated[
        float,
        setting(
            "Seconds that members lost in a partition stay suspect before they are unreachable.", ge=0, le=600
        ),
    ] = 30
    reconnect_min_s: Annotated[
        float, setting("First pause before contacting an unreachable member again, seconds.", ge=0.05, le=60)
    ] = 0.5
    reconnect_max_s: Annotated[
        float,
        setting(
            "Maximum pause between attempts to contact an unreachable member, seconds. They go on for "
            "keep_s.",
            ge=0.1,
            le=600,
        ),
    ] = 5
    reseed_s: Annotated[
        float,
        setting(
            "Interval at which seeds are contacted again, ± 10%, seconds. This reunites separate clusters.",
            ge=0.5,
            le=3600,
        ),
    ] = 60
    sync_s: Annotated[
        float,
        setting(
            "Minimum interval between two comparisons of the full state with the same peer, seconds.",
            ge=0.2,
            le=3600,
        ),
    ] = 1
    bulk_from: Annotated[
        int,
        setting(
            "If this many records are missing, fetch the state from a peer's admin port over TCP. 0: never.",
            ge=0,
            le=100_000,
        ),
    ] = 128
    keep_s: Annotated[
        float, setting("Seconds to remember members that left or are unreachable.", ge=10, le=7 * 86_400)
    ] = 86_400
    load_every_s: Annotated[
        float,
        setting(
            "Maximum interval between load reports, seconds. Changes are sent within a second.", ge=0.1, le=60
        ),
    ] = 2
    popularity_every_s: Annotated[
        float,
        setting(
            "Interval of reports on the most requested segments while they change, seconds.", ge=0.1, le=60
        ),
    ] = 0.5
    events_max: Annotated[
        int,
        setting(
            "Maximum number of durable events (overrides, schedules, custom events). Further ones are rejected "
            "until some expire.",
            ge=16,
            le=8192,
        ),
    ] = 1024
    members_max: Annotated[
        int,
        setting(
            "Maximum number of members. Further nodes cannot join; edge_gossip_members_refused_total counts "
            "them.",
            ge=2,
            le=100_000,
        ),
    ] = 10_000
