"""How the cache divides the memory that this process may use."""

import logging

from edge.config import CacheConfig

log = logging.getLogger(__name__)

IN_FLIGHT_MIN_BYTES = 32 * 1024 * 1024


def in_flight_bytes(cache: CacheConfig, limit_bytes: int) -> int:
    """The limit for bodies that are not stored. The other half is for the process and its connections.

    Args:
        cache: settings.
        limit_bytes: memory that the process may use.
    """
    if cache.in_flight_bytes:
        return cache.in_flight_bytes
    free_bytes = limit_bytes - cache.memory_bytes
    if free_bytes < 2 * IN_FLIGHT_MIN_BYTES:
        log.warning(
            "cache.memory_bytes is %d MiB, but this process may use only %d MiB in all; it may be killed for "
            "memory. Lower the setting, or raise the limit of the container",
            *(cache.memory_bytes >> 20, limit_bytes >> 20),
        )
    return max(IN_FLIGHT_MIN_BYTES, min(cache.memory_bytes, free_bytes // 2))
