"""Returns freed memory to the kernel. By itself, glibc returns only the top of its heap."""

import asyncio
import ctypes
from collections.abc import Callable

TRIM_EVERY_S = 60.0
_LIBC = ctypes.CDLL(None)


async def keep_heap_trimmed(clear_caches: Callable[[], None]) -> None:
    """Run until cancelled. It does not suit a process that holds bodies, which would fault the pages in again."""
    while True:
        await asyncio.sleep(TRIM_EVERY_S)
        clear_caches()
        if trim := getattr(_LIBC, "malloc_trim", None):
            trim(ctypes.c_size_t(0))
