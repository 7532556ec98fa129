"""Writes real MaxMind DB files, and records in the layouts of MaxMind's databases."""

import ipaddress
import pathlib
from collections.abc import Mapping
from typing import Any

from mmdb_writer import MMDBWriter
from netaddr import IPSet

Record = dict[str, Any]


def write_database(path: pathlib.Path, records: Mapping[str, Record], *, ip_version: int = 6) -> str:
    """Replace the file at once, as `geoipupdate` does, and return its name. `records` are by network."""
    writer = MMDBWriter(ip_version=ip_version, database_type="Test", ipv4_compatible=ip_version == 6)
    for network in sorted(records, key=lambda one: ipaddress.ip_network(one).prefixlen):
        writer.insert_network(IPSet([network]), records[network])
    new = path.with_name(f"{path.name}.new")
    writer.to_db_file(str(new))
    new.replace(path)
    return str(path)


def country(code: str) -> Record:
    """A record of GeoLite2 Country."""
    return {"country": {"iso_code": code}}


def city(code: str, latitude: float, longitude: float) -> Record:
    """A record of GeoLite2 City."""
    return country(code) | {"location": {"latitude": latitude, "longitude": longitude}}


def provider(number: int, name: str) -> Record:
    """A record of GeoLite2 ASN."""
    return {"autonomous_system_number": number, "autonomous_system_organization": name}
