"""The records that do not depend on gossip: SOA, the name servers, and those of `dns.records_file`."""

import re
import zlib

import dns.exception
import dns.name
import dns.rrset
import dns.zonefile
from dns.rdatatype import RdataType

from edge.config import DnsConfig
from edge.dns.responder import StaticRecords
from edge.dns.wire import SOA, Name, record
from edge.model import ConfigError
from edge.net.text_files import read_text

FILE_MAX_CHARACTERS = 32_768
SERVERS_TTL_S = 86_400
DEFAULT_TTL_S = 60  # of records in the file
_FIELD = "dns.records_file"
_TYPES = (RdataType.TXT, RdataType.CNAME, RdataType.CAA)
_EXAMPLE = 'write one record in each line, e.g. @ CAA 0 issue "letsencrypt.org"'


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
    serial = zlib.crc32("".join(sorted(line for one in sets for line in str(one).split("\n"))).encode())
    fields = f"ns1.{apex} hostmaster.{apex} {serial} 7200 1800 1209600 {config.ttl_s}"
    soa = dns.rrset.from_text(apex, SERVERS_TTL_S, "IN", "SOA", fields)
    by_name: dict[Name, dict[int, list[bytes]]] = {}
    for one in (soa, *sets):
        of_name = by_name.setdefault(one.name.canonicalize().labels[:-1], {})
        of_name[int(one.rdtype)] = [record(one.rdtype, one.ttl, data.to_wire()) for data in one]
    return StaticRecords(by_name, record(SOA, config.ttl_s, soa[0].to_wire(), apex.to_digestable()))


def _add_file(sets: list[dns.rrset.RRset], text: str, apex: dns.name.Name, file: str) -> None:
    """Each line is read by itself, because dnspython would skip one with a foreign name without a word."""
    if len(text) > FILE_MAX_CHARACTERS:
        raise ConfigError(_FIELD, f"{file} has more than {FILE_MAX_CHARACTERS} characters", "remove records")
    by_name: dict[dns.name.Name, dict[RdataType, dns.rrset.RRset]] = {
        one.name: {one.rdtype: one} for one in sets
    }
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line.startswith((";", "#")):
            continue
        new = _parse_line(line, apex, where := f"{file}:{number}")
        known = by_name.setdefault(new.name, {})
        if known and RdataType.CNAME in (new.rdtype, *known):
            raise ConfigError(where, f"{new.name} has a CNAME and another record", "use another name")
        if known.setdefault(new.rdtype, new) is new:
            sets.append(new)
        known[new.rdtype].add(new[0], new.ttl)


def _parse_line(line: str, apex: dns.name.Name, where: str) -> dns.rrset.RRset:
    if not line.isascii() or line.startswith(("$", "*")):
        raise ConfigError(where, "has a directive, a wildcard or a character that is not ASCII", _EXAMPLE)
    try:
        found = dns.zonefile.read_rrsets(line, origin=apex, rdclass=None, default_ttl=DEFAULT_TTL_S)
    except (dns.exception.DNSException, ValueError) as error:
        reason = re.sub(r"^<input>:\d+: ", "", str(error))
        raise ConfigError(where, f"is not a record ({reason})", _EXAMPLE) from None
    if not found or not (one := found[0]).name.is_subdomain(apex):
        raise ConfigError(where, f"has no name in {apex}", "leave out the domain and the dot after the name")
    if one.rdtype not in _TYPES:
        raise ConfigError(where, f"has the type {RdataType.to_text(one.rdtype)}", "use TXT, CNAME or CAA")
    if one.name.relativize(apex).derelativize(dns.name.root).is_subdomain(apex):
        raise ConfigError(where, f"is read as {one.name}", "end a full name with a dot")
    if (
        one.rdtype is RdataType.CNAME
        and "." in (target := line.partition(";")[0].split()[-1])
        and target[-1] != "."
    ):
        raise ConfigError(where, f"leads to {one[0]}", "end a full name with a dot")
    return one
