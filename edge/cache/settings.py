"""Settings of the cache: those of operators (`CacheConfig`), and engineering limits that only tests change."""

from dataclasses import dataclass, field, fields
from typing import Self

from edge.config import CacheConfig, Config, OriginConfig
from edge.config.origins import OriginServer, parse_origins

# Three target durations of 6 s, after which a server ends a blocking reload (RFC 8216bis §6.2.5.2), and some margin.
BLOCKING_TIMEOUT_S = 20.0
PATIENT_S = 60.0  # what nginx waits for a connection, a header or the next bytes of a body
_LIVE_TIMEOUT_S = 8.0  # players of a live stream need the failure before their own timeout of 10 s


@dataclass(frozen=True, slots=True, kw_only=True)
class CacheSettings(CacheConfig):
    """All settings of one cache. Times in seconds, sizes in bytes."""

    origins: tuple[OriginServer, ...] = ()  # type: ignore[assignment]  # parsed; empty: only `origin`
    origin_rules: OriginConfig = field(default_factory=OriginConfig)

    # Fills
    connect_timeout_s: float = 1.0  # if another source can be asked
    read_timeout_s: float = 4.0  # longest pause within a body that another source can complete
    stream_after_s: float = 0.005  # a body that is still incomplete so long after its header is streamed
    failover_after_s: float = 1.5  # another origin is asked if the first has not begun to answer by then
    blocking_timeout_s: float = BLOCKING_TIMEOUT_S  # for blocking reloads, if fill_timeout_s is shorter
    connections_max: int = 128  # of each service to each origin or node, besides those for held requests
    fills_max: int = 1024  # in flight; further misses get 503, so that a dead origin cannot pile up work
    failure_memory_s: float = 0.25  # a failed fill answers further requests for so long
    hit_for_miss_s: float = 60.0  # after a personal response, requests for the object are not collapsed
    retry_share: float = 0.1  # retries per fill, on average, so that they do not overload a weak origin

    # Stored responses
    objects_max: int = 65_536  # in memory
    stale_if_error_object_s: float = 300.0  # unless the origin says otherwise; media never changes
    purge_slice: int = 256  # objects that a purge removes before the event loop gets a turn: about 1 ms

    # Disk
    disk_fresh_min_s: float = 10.0  # shorter-lived responses are not written: live playlists, errors
    disk_backlog_bytes: int = 64 * 1024 * 1024  # of bodies to be written; further ones stay in memory
    disk_stream_bytes: int = 4 * 1024 * 1024  # larger bodies are sent from disk and not read into memory
    disk_timeout_s: float = 1.0  # a read that takes longer pauses reading for disk_pause_s
    disk_pause_s: float = 10.0  # after an error, before the next attempt
    disk_away_max_s: float = 82_800.0  # then a disk is emptied: purges in the event log last a day
    disk_start_s: float = 1.0  # the start waits so long for the scan, which then continues in the background

    @property
    def live_timeout_s(self) -> float:
        """The time until the response for an object of a live stream has to begin."""
        return self.fill_timeout_s or _LIVE_TIMEOUT_S

    @property
    def other_timeout_s(self) -> float:
        """The same for other objects."""
        return self.fill_timeout_s or PATIENT_S

    @classmethod
    def from_config(cls, config: Config) -> Self:
        """The settings of a node's cache.

        Raises:
            ConfigError: `cache.origins` cannot be parsed.
        """
        cache = config.cache
        values = {setting.name: getattr(cache, setting.name) for setting in fields(cache)}
        values["origins"] = parse_origins(cache.origin, cache.origins)
        return cls(**values, origin_rules=config.origin)


@dataclass(frozen=True, slots=True, kw_only=True)
class StalePolicy:
    """How much longer than its freshness lifetime a stored response may be used. By default no longer.

    This never applies to responses that have to be revalidated (`must-revalidate`, `no-cache`, `stale-if-error=0`).
    """

    stale_s: float = 0.0  # if the origin fails, responses may be stale at least so long
    patience_s: float = 2.0  # the origin counts as failed after so long if there is such a response
