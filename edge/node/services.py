"""The services of a node and the keys for their buckets, as their files say at the moment."""

import asyncio
import logging
import os
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from functools import partial

from edge.cache.upstream.bucket import BucketKeys
from edge.cache.upstream.origin import OriginHeaders
from edge.config import CacheConfig
from edge.config.origin_headers import parse_origin_headers
from edge.config.origins import parse_origins
from edge.config.protection import Protection
from edge.config.s3_keys import FIELD, S3Keys, parse_s3_keys, s3_keys_in
from edge.config.services import ServiceTable, parse_services, service_origins
from edge.model import ConfigError
from edge.net.file_watcher import CHECK_EVERY_S, FileWatcher
from edge.net.tasks import wait_at_most
from edge.net.text_files import SMALL_MAX_BYTES, read_text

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
    # See the function of that name.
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
            await wait_at_most(CHECK_EVERY_S, self._asked.wait())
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
        files = self.header_files.successor()
        headers = dict[str, OriginHeaders]()
        named = dict.fromkeys(service.origin_headers_file for service in table.services)
        for file in filter(None, named):
            headers[file] = self._origin_headers.get(file, OriginHeaders())
            files.add([file], partial(_read_headers, headers[file], file))
        key_files = self.key_files.successor()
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
        """Apply the services as they are configured and changed now. Call `on_change` if they are others."""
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
    headers.fields = parse_origin_headers(read_text(file, "origin_headers_file", SMALL_MAX_BYTES), file)


_NAME_BUCKET = "list it in origins as https://host;bucket=NAME"


def read_s3_keys(file: str) -> S3Keys:
    """The keys in a file; without a file, those in the environment.

    Raises:
        ConfigError: they cannot be read or are invalid.
    """
    return parse_s3_keys(read_text(file, FIELD, SMALL_MAX_BYTES), file) if file else s3_keys_in(os.environ)


def s3_key_files(cache: CacheConfig, table: ServiceTable) -> dict[str, str]:
    """The file with the keys of each service that has a bucket; "" for section `cache`, and for the environment.

    Raises:
        ConfigError: a file is named, but there is no bucket for it.
    """
    default = parse_origins(cache.origin, cache.origins)
    files = {"": cache.s3_keys_file} if any(origin.bucket for origin in default) else {}
    if cache.s3_keys_file and not (files or cache.services_file):
        raise ConfigError(f"cache.{FIELD}", "is set, but no origin is a bucket", _NAME_BUCKET)
    for service in table.services:
        if any(origin.bucket for origin in service_origins(service, default)):
            files[service.name] = service.s3_keys_file or cache.s3_keys_file
        elif service.s3_keys_file:
            problem = f"service {service.name} has {FIELD}, but none of its origins is a bucket"
            raise ConfigError(cache.services_file, problem, _NAME_BUCKET)
    return files


def watch_s3_keys(
    files: Mapping[str, str], known: Mapping[str, BucketKeys], watcher: FileWatcher
) -> dict[str, BucketKeys]:
    """Read the keys of `s3_key_files` and let `watcher` keep them current. Return them by file, as in `known`.

    Raises:
        ConfigError: keys cannot be read or are invalid.
    """
    found = {file: known.get(file, BucketKeys()) for file in files.values()}
    for file, keys in found.items():
        if file:
            watcher.add([file], partial(_update, keys, file))
        else:
            _update(keys, file)
    return found


def _update(keys: BucketKeys, file: str) -> None:
    keys.current = read_s3_keys(file)
