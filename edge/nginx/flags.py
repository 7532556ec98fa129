"""Creates and removes the flag files of `edge.nginx.protocol`.

The node vouches for nginx's cache while it has applied all purges and revocations. It does so for a limited time, by a
flag for each period from now on, and nginx looks for that of the current one. So the time ends even if the node has
crashed and nothing else runs.
"""

import asyncio
import time
from collections.abc import Collection
from contextlib import suppress

from edge.nginx import protocol
from edge.nginx.shared_folder import SharedFolder

VOUCHED_S = 120  # nginx serves its cache for at most so long after the node has crashed
_PERIOD_S = 10  # nginx finds the period by leaving out the last digit of the time


class FlagFiles:
    """The flags in a shared folder. Methods that block raise OSError if that is not writable."""

    def __init__(self, folder: SharedFolder) -> None:
        self._folder = folder.flags
        self._flags: dict[str, bool] = {}  # as last written

    def set(self, name: str, enabled: bool) -> None:
        """Create or remove a flag file, unless that was done already."""
        if self._flags.get(name) is enabled:
            return
        path = self._folder / name
        if enabled:
            path.touch(mode=0o600)
        else:
            path.unlink(missing_ok=True)
        self._flags[name] = enabled

    def set_only(self, prefix: str, names: Collection[str]) -> None:
        """Let these be the only flags that begin with a prefix, whatever other processes have done."""
        wanted = {prefix + name for name in names}
        present = {path.name for path in self._folder.iterdir() if path.name.startswith(prefix)}
        spare = [self._folder / name for name in present - wanted]
        for name in sorted(wanted - present):
            if spare:  # a full volume may have no room for a new file
                spare.pop().rename(self._folder / name)
            else:
                (self._folder / name).touch(mode=0o600)
        for path in spare:
            path.unlink(missing_ok=True)

    def vouch(self, now: float, for_s: int = VOUCHED_S) -> None:
        """Let nginx serve its cache for some time from now, which is in seconds since 1970."""
        first = int(now) // _PERIOD_S
        self.set_only(protocol.VOUCHED_FLAG, [str(first + period) for period in range(for_s // _PERIOD_S)])

    def stop_vouching(self) -> None:
        """Let nginx serve nothing from its cache."""
        self.set_only(protocol.VOUCHED_FLAG, ())

    async def keep_working(self) -> None:
        """Tell nginx that a worker runs, until cancelled. The flags lapse within a second after all have stopped."""
        while True:
            now = int(2 * time.time()) / 2
            with suppress(OSError):  # another worker has been faster
                await asyncio.to_thread(self.set_only, protocol.WORKING_FLAG, (f"{now}", f"{now + 0.5}"))
            await asyncio.sleep(0.5 - time.time() % 0.5)
