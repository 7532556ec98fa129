"""nginx stores the `response_headers` of a service with each object. So its objects are purged when they change."""

from collections.abc import Callable
from contextlib import suppress

import msgspec

from edge.cache.purge import Purge
from edge.config.services import ServiceTable
from edge.net.key_files import replace_file
from edge.nginx.purger import Purger
from edge.nginx.shared_folder import SharedFolder

ByPrefix = dict[str, tuple[str, ...]]  # of paths inside the cluster


class StoredHeaders:
    """Knows which headers nginx's objects have, also those from before this process started. A file lists them."""

    def __init__(self, folder: SharedFolder, purger: Purger, table: Callable[[], ServiceTable]) -> None:
        self._path = folder.response_headers
        self._purger = purger
        self._table = table
        self._known: ByPrefix | None = None

    def update(self) -> None:
        """Purge the objects whose headers are no longer those of their service."""
        if self._known is None:
            self._known = {}
            with suppress(OSError, msgspec.DecodeError):
                self._known = msgspec.json.decode(self._path.read_bytes(), type=ByPrefix)
        services = [service for service in self._table().services if service.response_headers]
        known = self._known
        now = {
            service.scope + path: service.response_headers
            for service in services
            for path in service.prefixes
        }
        if changed := [prefix for prefix in known | now if known.get(prefix) != now.get(prefix)]:
            self._known = now
            for prefix in changed:
                self._purger.start(Purge("prefix", prefix))
            self._purger.call_when_idle(lambda: self._save(now))

    def _save(self, headers: ByPrefix) -> None:
        with suppress(OSError):  # then the next process purges again
            replace_file(self._path, msgspec.json.encode(headers))
