"""Watches the free space on the volume of nginx's cache."""

import asyncio
import logging
import time

from edge.config import NginxConfig
from edge.nginx.cache_files import volume_usage
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.workers.messages import CacheUsage
from edge.nginx.workers.pool import WorkerPool
from edge.nginx.write_limit import WriteLimiter

log = logging.getLogger(__name__)


class Volume:
    """The volume, as the main process sees it. Each of the `workers` gets a share of what is free."""

    usage: CacheUsage  # as of the last `check`

    def __init__(self, config: NginxConfig, nginx: NginxCacheState, workers: WorkerPool) -> None:
        self.limiter = WriteLimiter(config, time.monotonic)
        self._nginx = nginx
        self._workers = workers
        self._was_full = False

    @property
    def is_full(self) -> bool:
        """Whether any process lets nginx store nothing."""
        reports = self._workers.reports.values()
        return self.limiter.is_volume_full or any(report.is_volume_full for report in reports)

    async def check(self) -> None:
        """Measure again.

        Raises:
            OSError: the folder cannot be used.
        """
        folder = self._nginx.folder
        volume = await asyncio.to_thread(volume_usage, folder)
        self.usage = CacheUsage(time.monotonic(), volume, self._nginx.index.size_bytes)
        self.limiter.update_usage(volume, self.usage.cache_bytes)
        if self.is_full and not self._was_full:
            log.warning(
                "the volume of %s is over nginx.disk_high: nginx stores nothing new; free some space",
                folder.root,
            )
        elif self._was_full and not self.is_full:
            log.warning("the volume of %s has space again: nginx stores new objects", folder.root)
        self._was_full = self.is_full
