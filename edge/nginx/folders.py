"""Which worker process owns an object: it fills it, and has it in memory. All objects of a folder have the same owner.

nginx finds the same worker. If it does not, because it knows other services or numbers, the request is passed on.
"""

import zlib
from urllib.parse import unquote_to_bytes

from edge.cache.segment_names import folder_of
from edge.config import Config


def filling_workers(config: Config, workers: int) -> int:
    """How many of the workers own objects. Only one process can use the folder of the disk tier."""
    return 1 if config.cache.disk_path else workers


def worker_of(target: str, owners: int) -> int:
    """The number of the worker for a normal target. The formula is that of nginx's directive `hash`."""
    if owners == 1:
        return 0
    return (zlib.crc32(unquote_to_bytes(f"{folder_of(target)}/")) >> 16 & 0x7FFF) % owners
