"""The services of a node, as their file says at the moment."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from functools import partial

from edge.cache.upstream.bucket import BucketKeys
from edge.cache.upstream.origin import OriginHeaders
from edge.config.origin_headers import parse_origin_headers
from edge.config.protection import Protection
from edge.config.services import ServiceTable, parse_services
from edge.net.file_watcher import CHECK_EVERY_S, FileWatcher
from edge.net.text_files import read_text
from edge.node.s3_keys import watch_s3_keys

log = logging.getLogger(__name__)

# Gets the text of the services file, its name and its services. Raises a ConfigError if the file cannot be used.
Reader = Callable[[str, str, Protection], None]


@dataclass(eq=False, repr=False)
class Services:
    """The current services. Their file is read again when it changes; a wrong one is logged, and the old services stay.

    The same holds for the files with header fields that services name, and for those with the keys for buckets.

    Raises:
        ConfigError: a file cannot be read, or a service is invalid.
    """

    file: str = ""  # TOML file with `[[services]]`; empty: there are none
    # Finds out which paths of the services need a token.
    protect: Callable[[ServiceTable], Protection] = Protection
    _: KW_ONLY
    # Raises a ConfigError if new services cannot be used.
    check: Callable[[ServiceTable], None] = lambda _: None
    read_also: Reader = lambda *_: None  # reads the other tables of the file
    # Applies the changes of operators (`edge.node.origins.registry`).
    overlay: Callable[[ServiceTable], ServiceTable] = lambda table: table
    # See `edge.node.s3_keys.s3_key_files`.
    s3_key_files: Callable[[ServiceTable], dict[str, str]] = lambda _: {}
    # Called in the event loop whenever the services have changed.
    on_change: Callable[[], None] = lambda: None

    def __post_init__(self) -> None:
        self._latest = self.protect(ServiceTable())  # of the file as it was last read, in another thread
        self.files = FileWatcher(retry=True)  # counts reloads and failures
        self.header_files = FileWatcher()
        self._origin_headers: dict[str, OriginHeaders] = {}  # by path of their file
        self.key_files = FileWatcher()
        self._s3_keys = watch_s3_keys(self.s3_key_files(ServiceTable()), {}, self.key_files)  # by file
        self._asked = asyncio.Event()
        self.files.add([self.file], self._read)
        self.table = self.configured
        self.protection = self._latest  # changes together with `table`

    @property
    def configured(self) -> ServiceTable:
        """The services in the file, without the changes of operators."""
        return self._latest.table

    def origin_headers(self, name: str) -> OriginHeaders:
        """The fields of requests to the origins of the service with this name."""
        service = self.table.named(name)
        return self._origin_headers.get(service.origin_headers_file if service else "", OriginHeaders())

    def bucket_keys(self, name: str) -> BucketKeys:
        """The keys for the buckets of the service with this name; "" is section `cache`."""
        file = self.s3_key_files(self.table).get(name)
        return BucketKeys() if file is None else self._s3_keys.get(file, BucketKeys())

    async def run(self) -> None:
        """Read the files again when they change, until cancelled."""
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(CHECK_EVERY_S):
                    await self._asked.wait()
            read_all = self._asked.is_set()
            self._asked.clear()
            for files in (self.files, self.header_files, self.key_files):
                await asyncio.to_thread(files.reload_all if read_all else files.reload_changed)
            self.refresh()

    def reload(self) -> None:
        """Read the files again now, changed or not."""
        self._asked.set()

    def _read(self) -> None:
        text = read_text(self.file, "cache.services_file")
        table = parse_services(text, self.file)
        protection = self.protect(table)
        protection.check_change(self._latest, self.file)
        self.check(table)
        files = FileWatcher()
        headers = dict[str, OriginHeaders]()
        files.reloads = self.header_files.reloads
        files.failures = self.header_files.failures
        for file in {
            service.origin_headers_file: None for service in table.services if service.origin_headers_file
        }:
            headers[file] = self._origin_headers.get(file, OriginHeaders())
            files.add([file], partial(_read_headers, headers[file], file))
        key_files = FileWatcher()
        key_files.reloads = self.key_files.reloads
        key_files.failures = self.key_files.failures
        keys = watch_s3_keys(self.s3_key_files(table), self._s3_keys, key_files)
        self.read_also(text, self.file, protection)  # last, so that all of the file is used or nothing
        for warning in protection.warnings():
            log.warning("%s", warning)
        self.header_files = files
        self._origin_headers = headers
        self.key_files = key_files
        self._s3_keys = keys
        self._latest = protection

    def refresh(self) -> None:
        """Apply the services as they are configured and changed now. Tell the subscribers if they are others."""
        protection = self._latest
        table = self.overlay(protection.table)
        if (table, protection.table) == (self.table, self.protection.table):
            return
        if table.services != self.table.services:
            log.info(
                "the services are now: %s", ", ".join(service.name for service in table.services) or "none"
            )
        self.table = table
        self.protection = protection
        self.on_change()


def _read_headers(headers: OriginHeaders, file: str) -> None:
    headers.fields = parse_origin_headers(read_text(file, "origin_headers_file"), file)
