"""Country, position and provider of addresses, from MaxMind DB files.

Each file is copied to memory before it is opened. The library maps its file, and would crash the process or return
parts of two versions if someone overwrote that file in place.
"""

import hashlib
import logging
import os
import pathlib
import tempfile
from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice
from typing import IO, Any

from edge.decide.viewers.sites import Location, parse_position
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.sharded_cache import sharded_cache
from edge.state.networks import parse_address

log = logging.getLogger(__name__)

FILE_MAX_BYTES = 512 * 1024 * 1024
CACHED_ADDRESSES = 65_536
UNKNOWN_LOCATION = Location()
_FIELD = "routing.geoip_files"
_HINT = "name a complete, unpacked .mmdb file with countries, cities or providers"
_CHUNK_BYTES = 1024 * 1024
# Read as well before a file is used, because a database of a few networks may have none of the `_PROBES`.
# The number only bounds the time that this takes.
_FIRST_RECORDS = 100
# Looked up before a file is used, to find parts that are missing or belong to another version.
_PROBES = [f"{first}.{second}.1.1" for first in range(1, 224) for second in range(0, 256, 64)]
_PROBES += [f"{first:x}:{second:x}::1" for first in range(0x2000, 0x2E00, 0x200) for second in (0, 0x4860)]
_OTHER_FORMATS = {
    b"\x1f\x8b": "it is compressed with gzip",
    b"PK\x03\x04": "it is a ZIP archive",
    b"network,": "it is CSV",
}


class Database:
    """One MaxMind DB file as it was when it was read. Reading takes about 0.3 s for 60 MB.

    Raises:
        ConfigError: the file cannot be used.
    """

    def __init__(self, name: str) -> None:
        import maxminddb  # noqa: PLC0415  (most nodes have no database)

        self.name = name
        self.is_damaged = False  # whether a lookup has failed
        # What the library raises for a damaged file. It gets only valid addresses, so a ValueError or a TypeError
        # can only come from data that it cannot decode.
        self.errors: tuple[type[Exception], ...] = (maxminddb.InvalidDatabaseError, ValueError, TypeError)
        try:
            with _anonymous_file() as copy:
                self.digest = _copy(name, copy)
                self._open(copy)
        except OSError as error:
            raise ConfigError(_FIELD, f"{name} cannot be read: {error.strerror}", _HINT) from None
        samples = self._read_samples()
        self.has_countries = any(sample.country for sample in samples)
        # A place is a zone and a provider. A position gives the zone, and an AS number or a name the provider.
        self.has_places = any(sample.position or sample.asn or sample.provider for sample in samples)

    def lookup(self, address: str) -> Location:
        """What it says about a valid address. A damaged record raises one of `errors`."""
        if ":" in address and not self._has_ipv6:
            return UNKNOWN_LOCATION
        return _location(self._reader.get(address))

    def scope(self, address: str) -> int:
        """The length of the prefix around a valid address that has one record, or none."""
        if ":" in address and not self._has_ipv6:
            return 0
        try:
            return self._reader.get_with_prefix_len(address)[1]
        except self.errors:
            return 128 if ":" in address else 32  # nothing is known about the addresses around it

    def _open(self, copy: IO[bytes]) -> None:
        """Open the copy of the file. Raises `ConfigError` if it is no MaxMind DB file."""
        import maxminddb  # noqa: PLC0415  (most nodes have no database)

        try:
            self._reader = maxminddb.open_database(f"/dev/fd/{copy.fileno()}")
            self._has_ipv6 = self._reader.metadata().ip_version == 6
        except self.errors:
            raise _unusable(self.name, _why_no_database(copy)) from None

    def _read_samples(self) -> list[Location]:
        """Some records, which show what the file has. Raises `ConfigError` if one is damaged, or none is of use."""
        try:
            samples = [self.lookup(address) for address in _PROBES]
            samples += [_location(record) for _, record in islice(self._reader, _FIRST_RECORDS)]
        except self.errors as error:
            raise _unusable(self.name, f"it is damaged or only partly written ({error})") from None
        if all(sample == UNKNOWN_LOCATION for sample in samples):
            kind = self._reader.metadata().database_type
            raise _unusable(self.name, f"its records ({kind}) have no country, position or provider")
        return samples


class Databases:
    """Several databases, each read again when its file changes. Of each fact, the first that has it counts.

    Raises:
        ConfigError: a file cannot be used. Without `must_exist`, it is left out instead until it changes.
    """

    def __init__(self, names: Sequence[str], files: FileWatcher, *, must_exist: bool = True) -> None:
        self.lookup_errors = 0
        self.has_countries = False
        self.has_places = False
        self.digest = b""  # of the contents of all loaded files
        self._loaded: list[Database | None] = [None] * len(names)  # in the order of `names`; None until read
        # Finds the location of an address. `_read` replaces it with a cached lookup in the loaded files.
        self.lookup: Callable[[str], Location] = partial(self._lookup, ())
        for index, name in enumerate(names):
            files.add((name,), partial(self._read, index, name), must_exist=must_exist)

    def scope(self, address: str) -> int:
        """The longest `Database.scope` of those that have places."""
        return max(
            (database.scope(address) for database in self._loaded if database and database.has_places),
            default=0,
        )

    def _read(self, index: int, name: str) -> None:
        """Load a new version of one file. If that raises `ConfigError`, the former version stays in use."""
        new = Database(name)
        former = self._loaded[index]
        if former and former.has_countries and not new.has_countries:
            raise _unusable(name, "it has no countries, unlike the file that it replaces")
        self._loaded[index] = new
        loaded = tuple(filter(None, self._loaded))
        # A new cache, because a lookup in the event loop's thread could store an old result in a cleared one.
        self.lookup = sharded_cache(partial(self._lookup, loaded), CACHED_ADDRESSES)
        self.has_countries = any(database.has_countries for database in loaded)
        self.has_places = any(database.has_places for database in loaded)
        self.digest = b"".join(database.digest for database in loaded)

    def _lookup(self, databases: tuple[Database, ...], address: str) -> Location:
        """The location of an address, each fact from the first database that has it. Damaged records are skipped."""
        parsed = parse_address(address) if databases else None
        if parsed is None:
            return UNKNOWN_LOCATION
        version, number = parsed
        # The library gets an IPv4 address in dotted form, and an IPv6 address without its zone id ("%eth0").
        plain = ".".join(map(str, number.to_bytes(4))) if version == 4 else address.partition("%")[0]
        found = UNKNOWN_LOCATION
        for database in databases:
            try:
                more = database.lookup(plain)
            except database.errors as error:
                self._on_error(database, error)
                continue
            found = Location(
                found.country or more.country,
                found.position or more.position,
                found.asn or more.asn,
                found.provider or more.provider,
            )
        return found

    def _on_error(self, database: Database, error: Exception) -> None:
        self.lookup_errors += 1
        if not database.is_damaged:
            database.is_damaged = True
            log.warning("%s is damaged, so some viewers are not found; replace it: %s", database.name, error)


def _location(record: Any) -> Location:
    """A record in the layout of MaxMind and DB-IP, or in the flat one of IPinfo."""
    if not isinstance(record, dict):
        return UNKNOWN_LOCATION
    country = record.get("country_code") or record.get("country")  # not `registered_country`
    if isinstance(country, dict):
        country = country.get("iso_code")
    is_code = isinstance(country, str) and len(country) == 2 and country.isascii() and country.isalpha()
    point = record["location"] if isinstance(record.get("location"), dict) else record
    network = record["traits"] if isinstance(record.get("traits"), dict) else record
    asn = str(network.get("autonomous_system_number") or network.get("asn")).removeprefix("AS")
    provider = network.get("isp") or network.get("autonomous_system_organization") or network.get("as_name")
    # "ZZ" is the code for an unknown country.
    return Location(
        str(country).upper() if is_code and country != "ZZ" else "",
        parse_position(point.get("latitude", point.get("lat")), point.get("longitude", point.get("lng"))),
        int(asn) if asn.isdecimal() else 0,
        provider if isinstance(provider, str) else "",
    )


def _anonymous_file() -> IO[bytes]:
    """A file without a name. On Linux it needs no writable folder."""
    if hasattr(os, "memfd_create"):
        return os.fdopen(os.memfd_create("edge-geoip"), "w+b")
    return tempfile.TemporaryFile()


def _copy(name: str, copy: IO[bytes]) -> bytes:
    """Copy a file, and return the digest of its contents. Raises `ConfigError` if it is too large or changes."""
    digest = hashlib.sha256()
    with pathlib.Path(name).open("rb") as file:
        before = os.fstat(file.fileno())
        while chunk := file.read(_CHUNK_BYTES):
            digest.update(chunk)
            copy.write(chunk)
            if max(before.st_size, copy.tell()) > FILE_MAX_BYTES:
                raise ConfigError(
                    _FIELD, f"{name} has more than {FILE_MAX_BYTES} bytes", "use a smaller edition"
                )
        if os.fstat(file.fileno()).st_mtime_ns != before.st_mtime_ns:
            raise ConfigError(_FIELD, f"{name} changed while it was read", "write a new file and rename it")
    copy.flush()
    return digest.digest()


def _why_no_database(copy: IO[bytes]) -> str:
    copy.seek(0)
    start = copy.read(16)
    other = next((reason for mark, reason in _OTHER_FORMATS.items() if start.startswith(mark)), "")
    return other or ("it is no MaxMind DB file, or its end is missing" if start else "it is empty")


def _unusable(name: str, reason: str) -> ConfigError:
    return ConfigError(_FIELD, f"{name} cannot be used: {reason}", _HINT)
