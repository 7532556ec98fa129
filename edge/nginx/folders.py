"""The folder's worker: the process that fills the objects of a folder, and has them in memory.

nginx finds the same worker. If it does not, because it knows other services or numbers, the request is passed on.
"""

import zlib
from urllib.parse import unquote_to_bytes

from edge.cache.segment_names import folder_of
from edge.config import Config


def filling_workers(config: Config, workers: int) -> int:
    """How many of the workers have folders. Only one process can use the folder of the disk tier."""
    return 1 if config.cache.disk_path else workers


def worker_of(target: str, workers: int) -> int:
    """The number of the worker for a normal target. The formula is that of nginx's directive `hash`."""
    if workers == 1:
        return 0
    return (zlib.crc32(unquote_to_bytes(f"{folder_of(target)}/")) >> 16 & 0x7FFF) % workers
