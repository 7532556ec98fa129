"""The records that do not depend on gossip: SOA, the name servers, and those of `dns.records_file`."""

import zlib

import dns.name
import dns.rrset
import dns.zonefile
from dns.rdatatype import RdataType

from edge.config import DnsConfig
from edge.dns.responder import StaticRecords
from edge.dns.wire import SOA, Name, record
from edge.dns.zone_file import read_zone_file
from edge.model import ConfigError
from edge.net.text_files import read_text

FILE_MAX_CHARACTERS = 32_768
SERVERS_TTL_S = 86_400
_FIELD = "dns.records_file"


def read_records(config: DnsConfig) -> StaticRecords:
    """All static records of a name server.

    Raises:
        ConfigError: the file cannot be used.
    """
    return static_records(config, read_text(config.records_file, _FIELD) if config.records_file else "")


def static_records(config: DnsConfig, text: str) -> StaticRecords:
    """As `read_records`, with the text of the file. The serial is a checksum, so it shows whether servers agree."""
    apex = dns.name.from_text(config.apex)
    sets = dns.zonefile.read_rrsets("\n".join(config.delegation), ttl=SERVERS_TTL_S, rdclass=None)
    _add_file(sets, text, apex, config.records_file)
    serial = zlib.crc32("".join(sorted(line for rrset in sets for line in str(rrset).split("\n"))).encode())
    fields = f"ns1.{apex} hostmaster.{apex} {serial} 7200 1800 1209600 {config.ttl_s}"
    soa = dns.rrset.from_text(apex, SERVERS_TTL_S, "IN", "SOA", fields)
    by_name: dict[Name, dict[int, list[bytes]]] = {}
    for rrset in (soa, *sets):
        of_name = by_name.setdefault(rrset.name.canonicalize().labels[:-1], {})
        of_name[int(rrset.rdtype)] = [record(rrset.rdtype, rrset.ttl, data.to_wire()) for data in rrset]
    return StaticRecords(by_name, record(SOA, config.ttl_s, soa[0].to_wire(), apex.to_digestable()))


def _add_file(sets: list[dns.rrset.RRset], text: str, apex: dns.name.Name, file: str) -> None:
    if len(text) > FILE_MAX_CHARACTERS:
        raise ConfigError(_FIELD, f"{file} has more than {FILE_MAX_CHARACTERS} characters", "remove records")
    by_name: dict[dns.name.Name, dict[RdataType, dns.rrset.RRset]] = {
        rrset.name: {rrset.rdtype: rrset} for rrset in sets
    }
    for where, new in read_zone_file(text, apex, file):
        known = by_name.setdefault(new.name, {})
        if known and RdataType.CNAME in (new.rdtype, *known):
            raise ConfigError(where, f"{new.name} has a CNAME and another record", "use another name")
        if known.setdefault(new.rdtype, new) is new:
            sets.append(new)
        known[new.rdtype].add(new[0], new.ttl)
