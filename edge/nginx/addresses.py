"""Tells nginx which addresses may watch a restricted service: an empty file for each, which a worker has created.

The name of a file has all that the decision follows from: the version of the services, the restricting service, the
sender's address and the header of proxies. So nginx needs no rules of its own. Without a file it asks the worker.
"""

import os
from collections import OrderedDict
from contextlib import suppress

from edge.nginx.shared_folder import SharedFolder

KEPT_S = 600.0
FILES_MIN = 65_536  # for each worker, unless the node has capacity for more viewers
_REMOVED_AT_ONCE = 500


class AllowedAddresses:
    """The files of one worker. `worker` is its number, and `viewers` how many it may have."""

    def __init__(self, folder: SharedFolder, worker: int, viewers: int) -> None:
        self._folder = folder.allowed / f"worker-{worker}"
        self._files_max = max(FILES_MIN, 2 * viewers)
        self._created = OrderedDict[str, tuple[float, object]]()  # time and rules, by name
        with suppress(OSError):  # those of an earlier process are removed first
            self._created.update(dict.fromkeys(os.listdir(self._folder), (0.0, None)))  # noqa: PTH208

    def add(self, name: str, rules: object, now: float) -> None:
        """Let nginx serve an address that `rules` allow. If that fails, it only keeps asking."""
        if not name or "/" in name or name in self._created or len(self._created) >= self._files_max:
            return
        with suppress(OSError):
            if not self._created:
                self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            os.close(os.open(f"{self._folder}/{name}", os.O_WRONLY | os.O_CREAT, 0o600))
            self._created[name] = (now, rules)

    def remove_outdated(self, rules: object, now: float) -> None:
        """Remove some of the files that are old, or follow from other rules."""
        for _ in range(min(len(self._created), _REMOVED_AT_ONCE)):
            name, (created_at, its_rules) = next(iter(self._created.items()))
            if its_rules == rules and now < created_at + KEPT_S:
                return
            del self._created[name]
            with suppress(OSError):
                (self._folder / name).unlink()
