"""Limits how much nginx stores, because nginx itself reacts too late.

nginx checks only every ten seconds whether its cache exceeds the maximum size, and it truncates responses when the
volume is full. The node decides which responses nginx may store, so it can stop in time: it never lets nginx store
more than was free at the last check, and once the cache has its maximum size, it limits the bytes per second. Viewers
receive the other responses unstored. Popular objects get another chance with the next request. Objects that all live
viewers are about to request have priority.
"""

from collections.abc import Callable

from edge.config import NginxConfig
from edge.nginx.cache_files import VolumeUsage
from edge.state.token_bucket import TokenBucket

FULL = "full"
RATE_LIMITED = "pace"
BURST_S = 1.0
_HYSTERESIS = 0.02  # share of the volume that must become free before nginx stores again


class WriteLimiter:
    """Decides by size whether nginx may store a response. The `clock` is monotonic, in seconds."""

    def __init__(self, config: NginxConfig, clock: Callable[[], float]) -> None:
        self._max_bytes = config.max_bytes
        self._bytes_s = config.fill_bytes_s
        self._disk_high = config.disk_high
        self._clock = clock
        self._bucket = TokenBucket(config.fill_bytes_s, config.fill_bytes_s * BURST_S, clock())
        self._free_bytes = 0.0  # below `nginx.disk_high`
        self._spare_bytes = 0.0  # below `nginx.max_bytes`
        self._written_bytes = 0  # since the last `update_usage`
        self.is_volume_full = False

    def update_usage(self, volume: VolumeUsage, cache_bytes: int, share: float = 1.0) -> None:
        """Set the usage of the volume and of nginx's cache, and this process's share of the rest and of the rate.

        The usage may not include yet what was written since the last update.
        """
        self._bucket.rate = share * self._bytes_s
        self._bucket.burst = share * self._bytes_s * BURST_S
        disk_high = self._disk_high - (_HYSTERESIS if self.is_volume_full else 0.0)
        self._free_bytes = share * (volume.usable_bytes * disk_high - volume.used_bytes) - self._written_bytes
        self._spare_bytes = share * (self._max_bytes - cache_bytes) - self._written_bytes
        self._written_bytes = 0
        self.is_volume_full = self._free_bytes <= 0

    def reason_not_stored(self, size_bytes: int, *, urgent: bool = False) -> str:
        """Why nginx must not store a response: `FULL` or `RATE_LIMITED`. If it may, return "" and count the bytes.

        An `urgent` response ignores the rate limit. Its bytes count, so that others wait longer.
        """
        if self.is_volume_full or size_bytes > self._free_bytes:
            self.is_volume_full = True
            return FULL
        exceeds_maximum = size_bytes > self._spare_bytes
        if exceeds_maximum and self._bucket.tokens(self._clock()) <= 0 and not urgent:
            return RATE_LIMITED
        self.count_write(size_bytes)
        return ""

    def count_write(self, size_bytes: int) -> None:
        """Count bytes that nginx stores, including those of a body that was larger than expected."""
        self._free_bytes -= size_bytes
        self._spare_bytes -= size_bytes
        self._written_bytes += size_bytes
        if self._spare_bytes < 0:
            self._bucket.spend(size_bytes)
