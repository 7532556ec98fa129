"""Metrics of the gossip node: members, partitions, datagrams, keys, signatures and trust."""

import time
from collections import Counter
from collections.abc import Iterator

from prometheus_client.core import Metric

from edge.decide.orders.schedule import cluster_clock_offset_s
from edge.gossip import GossipNode
from edge.metrics.families import counter, gauge, histogram, totals_of
from edge.model import Status
from edge.node.orders.keyring import KeyringManager
from edge.state.view import Partition
from edge.wire.keys import key_id

_DOUBTED_BELOW = 50  # of a reputation between 0 and 100


def cluster_metrics(node: GossipNode, cluster: str) -> Iterator[Metric]:
    """This node's identity, its view of the members, and the partition."""
    view = node.view()
    own = view.me
    place = (own.member.region, own.member.zone, own.member.isp) if own else ("", "", "")
    yield gauge(
        "edge_node_info",
        "Always 1. The labels identify this node; join other metrics with it to group them by zone.",
        {(cluster, view.self_name, *place): 1} if own else {},
        *("cluster", "name", "region", "zone", "isp"),
    )
    count = Counter(peer.member.status for peer in view.nodes)
    members = {status.name.lower(): count[status] for status in Status}
    yield gauge("edge_members", "Known members, by status.", members, "status")
    yield gauge(
        "edge_streams", "Viewers of this node, as last sent to the cluster.", own.viewers if own else 0
    )
    yield gauge(
        "edge_local_health_multiplier",
        "Lifeguard health score: 0 is healthy, higher means longer timeouts.",
        node.awareness,
    )
    yield gauge(
        "edge_clock_ahead_seconds",
        "Difference between this node's clock and the cluster's median clock. Negative: this node is behind.",
        -cluster_clock_offset_s(view),
    )
    yield from partition_metrics(view.partition)


def partition_metrics(partition: Partition | None) -> Iterator[Metric]:
    """The current network partition; all 0 without one."""
    yield gauge(
        "edge_partition_lost",
        "Members on the other side of the current partition. 0: no partition.",
        len(partition.lost) if partition else 0,
    )
    yield gauge(
        "edge_partition_number",
        "Number in the id of the current partition, which is NODE-NUMBER. 0: no partition.",
        int(partition.ident.rpartition("-")[2]) if partition else 0,
    )
    yield gauge(
        "edge_partition_since_timestamp_seconds",
        "Unix time at which the current partition was detected. 0: no partition.",
        round(partition.since + time.time() - time.monotonic(), 3) if partition else 0,
    )
    yield gauge(
        "edge_partition_minority",
        "1 while this node is on the minority side of a partition.",
        int(partition is not None and partition.settled and not partition.majority),
    )
    yield gauge(
        "edge_partition_zone_lost",
        "Members on the other side of the current partition, by zone.",
        dict(partition.lost_zones) if partition else {},
        "zone",
    )


def datagram_metrics(node: GossipNode) -> Iterator[Metric]:
    """Datagrams sent, received and dropped."""
    counters = node.counters
    total = totals_of(counters, "edge_gossip_")
    yield total("datagrams_sent", "Datagrams sent.")
    yield counter("edge_gossip_sent_bytes", "Bytes sent in datagrams, encrypted.", counters.bytes_sent)
    yield counter(
        "edge_gossip_payload_sent_bytes",
        "Payload bytes sent, before compression.",
        counters.payload_bytes_sent,
    )
    yield total("datagrams_received", "Datagrams received, including invalid ones.")
    yield counter("edge_gossip_received_bytes", "Bytes received in datagrams.", counters.bytes_received)
    yield total("dropped", "Received datagrams that were dropped.")
    yield total("oversize", "Records too large for a datagram; they were not forwarded.")
    yield total("misdirected", "Probes for another node at this address.")
    yield gauge("edge_gossip_sessions", "Sender sessions remembered against replays.", node.sessions)


def probe_metrics(node: GossipNode) -> Iterator[Metric]:
    """Health probes, suspicions, refused members and delays."""
    total = totals_of(node.counters, "edge_gossip_")
    yield total("seeds_failed", "Join attempts that no seed answered.")
    yield total("probes", "Health probes started.")
    yield total("probes_failed", "Health probes without an answer.")
    yield total("refusals", "Datagrams refused by the receiver (ICMP port unreachable).")
    yield total("refutations", "Suspicions that this node refuted.")
    yield total("disowned", "Records in this node's name that it did not create.")
    yield total("names_taken", "Joining processes refused because another one answers under their name.")
    yield total("names_refused", "Records of new members refused because their address has too many names.")
    yield total("late_timers", "Pauses of this process of 0.25 s or more.")
    yield total("events_lost", "Events discarded because they were not read in time.")
    total = totals_of(node, "edge_gossip_")
    yield total("members_refused", "Members refused because the table was full.")
    yield total("bad_addresses", "Member records with an invalid address or URL, which is not used.")
    yield histogram(
        "edge_gossip_propagation_seconds",
        "Age of other nodes' data when it first arrives: load reports (regular) or durable events (urgent).",
        {"regular": node.counters.regular_age, "urgent": node.counters.urgent_age},
        "class",
    )
    yield histogram(
        "edge_gossip_probe_rtt_seconds",
        "Round-trip time of probes answered at the first attempt.",
        node.counters.probe_rtt,
    )


def gossip_state_metrics(node: GossipNode) -> Iterator[Metric]:
    """Values that the gossip core computes on request."""
    state = node.state_figures()
    yield gauge("edge_gossip_durable_events", "Durable events in the event log.", state["durable_events"])
    yield counter(
        "edge_gossip_durable_dropped",
        "Durable events refused or removed early because the event log was full.",
        state["durable_dropped"],
    )
    yield counter(
        "edge_gossip_limited",
        "Datagrams over the rate limit; only part of each was processed.",
        state["limited"],
    )
    yield gauge("edge_gossip_quality_ratio", "Mean link quality to members, 0 to 1.", state["quality_ratio"])
    yield gauge("edge_gossip_tick_seconds", "Current interval between gossip rounds.", state["tick_seconds"])


def sync_metrics(node: GossipNode) -> Iterator[Metric]:
    """Anti-entropy syncs, bulk syncs over HTTP, and the backup path."""
    total = totals_of(node.counters, "edge_gossip_")
    yield total("syncs", "Anti-entropy syncs started.")
    yield total("bulk_asked", "Bulk syncs requested from other nodes.")
    yield total("bulk_done", "Bulk syncs completed.")
    yield total("bulk_failed", "Bulk syncs that failed: no answer, an invalid one, or too slow.")
    yield total("bulk_turned_away", "Bulk syncs postponed because the other node was busy.")
    yield counter(
        "edge_gossip_bulk_received_bytes", "Bytes received by bulk sync.", node.counters.bulk_bytes_received
    )
    yield total("bulk_served", "Bulk syncs served to other nodes.")
    yield total("bulk_busy", "Bulk syncs postponed because this node was busy.")
    yield total(
        "bulk_refused", "Bulk syncs refused: not from a member, replayed, or meant for another process."
    )
    yield counter("edge_gossip_bulk_sent_bytes", "Bytes sent by bulk sync.", node.counters.bulk_bytes_sent)
    yield total(
        "backup_sent", "Datagrams sent on the backup path; also counted in edge_gossip_datagrams_sent_total."
    )
    yield counter(
        "edge_gossip_backup_sent_bytes",
        "Bytes sent on the backup path, encrypted.",
        node.counters.backup_bytes_sent,
    )
    yield total("backup_received", "Datagrams received on the backup path, including invalid ones.")
    yield total("backup_over_budget", "Datagrams not sent because the backup path's budget was used up.")
    yield total("backup_foreign", "Messages received on the backup path that are not allowed there.")


def key_metrics(keyring: KeyringManager) -> Iterator[Metric]:
    """The gossip keys, named by their ids."""
    keys = keyring.node.keys
    lacking = keys.members_without(key_id(keys.target.keys[0])) if keys.ring.secret else []
    yield gauge("edge_keys_held", "Gossip keys that this node can decrypt with.", len(keys.ring.keys))
    yield gauge(
        "edge_key_primary",
        "Always 1. The label is the id of the key that this node encrypts with.",
        {f"{keys.ring.ids[0]:02x}": 1},
        "key",
    )
    yield gauge(
        "edge_keys_lacking", "Live members that have not yet confirmed the new primary key.", len(lacking)
    )
    yield gauge(
        "edge_keys_waiting",
        "1 while a key change waits for members to confirm it.",
        0 if keys.is_rotated else 1,
    )
    total = totals_of(keyring, "edge_keys_")
    yield total("reloads", "Times a changed keys file was loaded.")
    yield total("failures", "Changed keys files and key commands that were rejected.")
    yield total("command_failures", "Key commands that were rejected.")


def trust_metrics(node: GossipNode) -> Iterator[Metric]:
    """Reputation of members, and signatures of their records."""
    nodes = node.view().nodes
    trust = node.trust
    signatures = node.signatures
    yield counter("edge_trust_faults", "Misbehaviour detected in members.", trust.faults, "reason")
    yield gauge(
        "edge_trust_quarantined",
        "Members that get no viewers because of their reputation.",
        sum(peer.quarantined for peer in nodes),
    )
    yield gauge(
        "edge_trust_doubted",
        "Members with a reputation below 50 of 100.",
        sum(peer.reputation < _DOUBTED_BELOW for peer in nodes),
    )
    yield gauge("edge_trust_doubters", "Members that distrust this node.", len(trust.doubters))
    yield counter("edge_trust_ignored", "Messages ignored because of the sender's reputation.", trust.ignored)
    yield counter(
        "edge_trust_crowded",
        "Times a member was not quarantined because a third of all members already were.",
        trust.quarantines_skipped,
    )
    yield gauge(
        "edge_signatures_members",
        "Members with a signed record.",
        sum(bool(peer.member.proof) for peer in nodes),
    )
    yield counter("edge_signatures_made", "Times this node signed its own record.", signatures.signed)
    total = totals_of(signatures, "edge_signatures_")
    yield total("verified", "Records with a valid signature.")
    yield total("refused", "Records refused because their owner did not sign them.")
    yield counter(
        "edge_signatures_ahead",
        "Suspicions of a newer record than the signed one known here; the newer record was requested.",
        signatures.claims_ahead,
    )
