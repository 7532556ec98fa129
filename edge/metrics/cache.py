"""Metrics of the cache, of nginx, of the origins, of stuck or moved streams, and of pre-warming.

Paths are no labels here, since these metrics can be read without a token.
"""

import time
from collections import Counter
from collections.abc import Iterator, Mapping

from prometheus_client.core import Metric

from edge.cache.backend import Backend
from edge.cache.base import NodeCache
from edge.decide.orders.table import ANNOUNCEMENTS
from edge.decide.origins.choice import OriginPool
from edge.decide.origins.moves import StreamFault
from edge.http.services import ServiceIndex
from edge.metrics.families import counter, gauge, histogram, totals_of
from edge.net.file_watcher import FileWatcher
from edge.node.origins.prewarm import Prewarmer
from edge.node.origins.streams import StreamMonitor

_BACKEND_HELP = {
    "cache_disk_full": "1 while cache.disk_path is full and nothing more is stored.",
    "nginx_answers_passed": "Responses that nginx was told not to store.",
    "nginx_answers_stored": "Responses that nginx may cache.",
    "nginx_connections": "Open connections of nginx, from stub_status.",
    "nginx_disk_full": "1 while the volume of nginx's cache is nearly full and nothing more is stored.",
    "nginx_dropped_connections": "Connections that nginx closed because it had too many, since it started.",
    "nginx_errors": "Critical errors that nginx has reported. Without services and signed URLs, it logs them itself.",
    "nginx_halves_removed": "Incomplete cache files removed after nginx was killed.",
    "nginx_landings_lost": "Stored responses forgotten before their cache file was found.",
    "nginx_limited": "Requests that nginx dropped because their address had too many in progress.",
    "nginx_log_earlier_bytes": "Bytes of the access log from before the start of the node, which are not read.",
    "nginx_log_junk": "Lines of the access log that could not be parsed.",
    "nginx_log_lines": "Lines read from the access log.",
    "nginx_log_lost_lines": "Requests without a line in the access log while that had no space.",
    "nginx_log_skipped_bytes": "Bytes of the access log skipped to catch up.",
    "nginx_purge_errors": "Cache files that could not be purged at the first attempt.",
    "nginx_purged_files": "Cache files that purges removed or marked stale.",
    "nginx_served": "Requests answered by nginx, by its cache status.",
    "nginx_steering_purges": "Times that steering manifests and redirects were removed from nginx's cache.",
    "nginx_steering_stored": "Steering manifests and redirects that nginx may cache.",
    "nginx_rules_outdated": "1 while nginx has the rules of another version, or of other settings, than the node.",
    "nginx_up": "1 while nginx responds.",
    "nginx_revocation_errors": "Failures to tell nginx of a revocation; it may serve revoked tokens meanwhile.",
    "nginx_warm_errors": "New live segments that nginx could not be made to fetch.",
    "nginx_warmed": "New live segments that nginx was made to fetch.",
    "worker_playlist_errors": "Playlists that the worker process with their segments did not take in time.",
    "worker_relayed": "Requests that a worker process passed to the one that has the object.",
    "worker_processes": "Worker processes that are running.",
    "worker_requests": "Requests of nginx to worker processes: forwarded to a cache or the main process, shared "
    "with such a request, authorized (a question about a token), or dropped after waiting too long.",
    "worker_restarts": "Worker processes that were started again.",
}


def request_metrics(cache: NodeCache) -> Iterator[Metric]:
    """Requests to the cache, purges, and what is in memory."""
    total = totals_of(cache.counters, "edge_cache_")
    yield total("requests", "Requests, including those from other nodes.")
    yield total("hits", "Requests answered with a fresh stored object.")
    yield total("misses", "Requests that needed a fill.")
    yield total("collapsed", "Requests that waited for another request's fill.")
    yield total("stale_served", "Requests answered with a stale object.")
    yield total("refused", "Invalid requests.")
    yield total("peer_requests", "Requests from other nodes.")
    yield total("served_bytes", "Body bytes sent.")
    yield total("not_stored", "Responses passed on without storing them.")
    yield total("purges", "Purges carried out.")
    yield total("purged_objects", "Objects that purges removed or marked stale.")
    yield total("tags_ignored", "Object tags ignored because they were invalid, too long or too many.")
    memory = cache.figures().tiers[0]
    yield gauge("edge_cache_stored_bytes", "Body bytes stored in memory.", memory.size_bytes)
    yield gauge("edge_cache_stored_objects", "Objects stored in memory.", memory.objects)


def fill_metrics(cache: NodeCache) -> Iterator[Metric]:
    """Fills: requests of this cache to the origin or to another node."""
    total = totals_of(cache.counters, "edge_cache_")
    yield total("fills", "Fills from the origin or another node.")
    yield total("filled_bytes", "Body bytes received by fills.")
    yield total("origin_bytes", "Body bytes that fills received from origins, and not from other nodes.")
    yield histogram(
        "edge_cache_fill_seconds",
        "Duration of fills to the last byte: from the origin, from a peer, after waiting for an upcoming segment, or "
        "failed.",
        cache.counters.fill_s,
        "outcome",
    )
    yield total("fill_errors", "Failed fills.")
    yield total("revalidated", "Fills that the origin answered with 304.")
    yield total("streamed", "Fills sent to viewers while still arriving.")
    yield total("fills_delayed", "Fills that waited because bodies in flight took too much memory.")
    yield total("fills_split", "Large objects that viewers read part by part for the same reason.")
    yield gauge(
        "edge_cache_in_flight_bytes",
        "Bodies being received, or sent without being stored.",
        cache.figures().in_flight_bytes,
    )
    yield gauge(
        "edge_cache_in_flight_max_bytes", "Limit of these bodies.", cache.figures().in_flight_max_bytes
    )
    yield total("resumed", "Streamed fills that broke off and were resumed.")
    yield total("held", "Fills that waited for a segment the origin did not have yet.")
    yield total("held_in_vain", "Fills that waited for a segment that did not appear.")
    yield total(
        "fills_overtaken", "Fills purged before they ended; their responses were sent but not stored."
    )
    yield total("peer_fills", "Fills from other nodes.")
    yield total("shield_fills", "Fills from the shield zone, at nodes of other zones.")
    yield total("shield_bypasses", "Fills from the origin although another zone is the shield.")
    yield total("peer_errors", "Failed fills from other nodes; the next source was tried.")


def disk_metrics(cache: NodeCache) -> Iterator[Metric]:
    """The cache's own disk tier."""
    total = totals_of(cache.counters, "edge_cache_")
    yield total("disk_hits", "Hits answered from the disk.")
    yield total("disk_restored", "Objects found on the disk at start.")
    yield total("disk_junk", "Unknown files found on the disk at start; they are kept.")
    yield total("disk_written", "Objects written to the disk.")
    yield total("disk_written_bytes", "Body bytes written to the disk.")
    yield total("disk_skipped", "Objects stored in memory only.")
    yield total("disk_errors", "Disk errors.")


def backend_metrics(backend: Backend) -> Iterator[Metric]:
    """Storage tiers, and the names that only some backends report."""
    figures = backend.figures()
    tiers = figures.tiers
    size = {tier.name: tier.size_bytes for tier in tiers}
    maximum = {tier.name: tier.bytes_max for tier in tiers}
    objects = {tier.name: tier.objects for tier in tiers}
    evictions = {tier.name: tier.evictions for tier in tiers}
    yield gauge("edge_cache_tier_bytes", "Bytes stored in a cache tier.", size, "tier")
    yield gauge("edge_cache_tier_max_bytes", "Maximum size of a cache tier.", maximum, "tier")
    yield gauge("edge_cache_tier_objects", "Objects stored in a cache tier.", objects, "tier")
    yield counter("edge_cache_tier_evictions", "Objects evicted from a cache tier.", evictions, "tier")
    for name, total in figures.totals.items():
        yield counter(f"edge_{name}", _BACKEND_HELP[name], total)
    for name, value in figures.gauges.items():
        yield gauge(f"edge_{name}", _BACKEND_HELP[name], value)
    for name, counts in figures.reasons.items():
        yield counter(f"edge_{name}", _BACKEND_HELP[name], counts, "reason")


def origin_metrics(pools: Mapping[str, OriginPool]) -> Iterator[Metric]:
    """Requests to the origins and their health checks. Services with one origin are counted together."""
    up: dict[str, int] = {}
    requests = Counter[str]()
    failures = Counter[tuple[str, str]]()
    checks = Counter[tuple[str, str]]()
    pool_of = {state: pool for pool in pools.values() for state in pool.states}  # services can share one
    for state, pool in pool_of.items():
        name = state.server.name
        up[name] = min(up.get(name, 1), int(pool.is_up(state)))
        requests[name] += state.requests
        failures.update({(name, reason): count for reason, count in state.failures_by_reason.items()})
        checks.update(
            {(name, "passed"): state.checks - state.checks_failed, (name, "failed"): state.checks_failed}
        )
    yield gauge("edge_origin_up", "1 while an origin is in use.", up, "origin")
    yield counter("edge_origin_requests", "Requests to an origin.", requests, "origin")
    yield counter(
        "edge_origin_failures",
        "Requests that failed through the origin's fault.",
        failures,
        "origin",
        "reason",
    )
    yield counter("edge_origin_checks", "Health checks of an origin.", checks, "origin", "outcome")


def service_metrics(services: ServiceIndex, files: Mapping[str, FileWatcher]) -> Iterator[Metric]:
    """Requests and fills of each service; the label of what belongs to no service is `-`. `files` are by content."""
    counters = services.counters | ({"-": services.others} if services.counters else {})
    for attribute, text in (
        ("requests", "Requests of viewers."),
        ("hits", "Requests of viewers that were answered without a fill."),
        ("served_bytes", "Body bytes sent to viewers."),
        ("fills", "Fills from the origin or another node."),
        ("fill_errors", "Failed fills."),
        ("redirects", "Redirects of the origin that were followed."),
    ):
        values = {name: getattr(counts, attribute) for name, counts in counters.items()}
        yield counter(f"edge_service_{attribute}", text, values, "service_name")
    reloads = {content: file.reloads for content, file in files.items()}
    failures = {content: file.failures for content, file in files.items()}
    yield counter(
        "edge_services_reloads", "Times a changed file was loaded, by its content.", reloads, "content"
    )
    yield counter(
        "edge_services_reload_failures",
        "Changed files that were rejected, by their content.",
        failures,
        "content",
    )


def prewarm_metrics(prewarm: Prewarmer) -> Iterator[Metric]:
    """Objects fetched before a viewer requests them."""
    total = totals_of(prewarm.counters, "edge_prewarm_")
    yield total("fetched", "Objects fetched.")
    yield total("fetched_bytes", "Bytes fetched.")
    yield total("failed", "Objects that could not be fetched or stored.")
    yield total("held", "Announced objects that were already stored.")
    yield total("used", "Fetched segments that a viewer later requested.")
    yield total("used_bytes", "Bytes of the fetched segments that a viewer later requested.")
    yield total("unused", "Fetched segments that no viewer requested within a minute.")
    yield counter(
        "edge_prewarm_refused",
        "Objects not fetched, or only later, because of a limit.",
        prewarm.counters.refused | {"announced": prewarm.schedule.dropped[ANNOUNCEMENTS]},
        "reason",
    )
    yield gauge(
        "edge_prewarm_unused_bytes", "Bytes fetched, stored and not yet requested.", prewarm.unused_bytes
    )


_MOVES = (*(reason.value for reason in StreamFault), "returned")


def stream_metrics(streams: StreamMonitor) -> Iterator[Metric]:
    """The streams that `edge origins` lists, and the moves that this node has decided."""
    now_s = time.time()
    stuck_s: dict[tuple[str, str, str], float] = {}
    moved = Counter[tuple[str, str]]()
    for stream in streams.status():
        service = stream["service"] or "-"
        if stream["stuck"]:
            key = (service, stream["origin"] or "-", stream["reason"])
            stuck_s[key] = max(stuck_s.get(key, 0.0), now_s - stream["since"])
        if stream["moved_to"]:
            moved[service, stream["moved_to"]] += 1
    yield gauge(
        "edge_stream_stuck_seconds",
        "Longest time for which a live stream has advanced at no origin, by the origin at which it is stuck.",
        stuck_s,
        "service_name",
        "origin",
        "reason",
    )
    yield gauge(
        "edge_stream_moved",
        "Live streams that have been moved, by the origin that they come from now.",
        moved,
        "service_name",
        "origin",
    )
    yield counter(
        "edge_stream_moves",
        "Moves of a live stream to another origin that this node has decided; `returned` are those back.",
        dict.fromkeys(_MOVES, 0) | streams.moves,
        "reason",
    )
    yield counter(
        "edge_stream_moves_not_announced",
        "Moves and restarts of a live stream that could not be sent to the other nodes.",
        streams.not_announced,
    )
