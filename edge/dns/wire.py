"""Reads queries, and puts responses together from records that are bytes already (RFC 1035, 6891, 7871).

dnspython would need some hundred microseconds for each query. Tests and fuzzing compare this module with it.
"""

import struct
from collections.abc import Sequence
from enum import IntEnum

from msgspec import Struct

# Types of records
A = 1
CNAME = 5
SOA = 6
HINFO = 13
AAAA = 28
HTTPS = 65
IXFR = 251
AXFR = 252
ANY = 255

INTERNET = 1  # the class
UDP_MAX_BYTES = 1232  # needs no fragments on any IPv6 link
TCP_MAX_BYTES = 65_535
_PLAIN_MAX_BYTES = 512  # without EDNS
_NAME_MAX_BYTES = 255
_LABEL_MAX_BYTES = 63
_RESPONSE = 0x8000
_OPCODE = 0x7800
_AUTHORITATIVE = 0x0400
_TRUNCATED = 0x0200
_ECHOED_FLAGS = _OPCODE | 0x0110  # and "recursion desired", "checking disabled"
_DNSSEC_OK = 0x8000
_OPT = 41
_CLIENT_SUBNET = 8
_ADDRESS_BYTES = {1: 4, 2: 16}  # by family
_NAME_IN_QUESTION = b"\xc0\x0c"

_HEADER = struct.Struct("!6H")  # id, flags, and the numbers of entries in four sections
_PAIR = struct.Struct("!HH")  # type and class of a question; code and size of an option
_RECORD = struct.Struct("!HHIH")  # type, class, TTL, size
# Empty name, type, UDP size, upper bits of the code, version, flags, size
_OPT_RECORD = struct.Struct("!BHHBBHH")
_SUBNET = struct.Struct("!HBB")  # family, prefix length, scope

Name = tuple[bytes, ...]  # labels in lower case


class Code(IntEnum):
    """Response codes."""

    NOERROR = 0
    FORMERR = 1
    SERVFAIL = 2
    NXDOMAIN = 3
    NOTIMP = 4
    REFUSED = 5
    BADVERS = 16


class Query(Struct, gc=False):
    """A query, as far as it could be read."""

    id: int
    flags: int
    error: Code | None = None  # why it cannot be answered
    question: bytes = b""  # as it came
    name: Name = ()
    type: int = 0
    record_class: int = 0
    udp_max_bytes: int = _PLAIN_MAX_BYTES
    edns_flags: int | None = None  # None: it has no EDNS
    subnet_option: bytes = b""  # as it came
    subnet: bytes = b""  # its first address, 4 or 16 bytes; empty if the resolver does not tell


class Answer(Struct, frozen=True, gc=False):
    """What a response says."""

    code: Code
    records: Sequence[bytes] = ()
    authority: bytes = b""  # one record or none
    scope: int = 0  # length of the prefix of the clients for which it holds


_AUTHORITATIVE_CODES = (Code.NOERROR, Code.NXDOMAIN)


def name_of(text: str) -> Name:
    """The labels of a host name in lower case without a dot at the end."""
    return tuple(text.encode().split(b"."))


def record(kind: int, ttl_s: int, data: bytes, owner: bytes = _NAME_IN_QUESTION) -> bytes:
    """A record as it stands in a response."""
    return owner + _RECORD.pack(kind, INTERNET, ttl_s, len(data)) + data


def parse_query(data: bytes) -> Query | None:
    """Read any bytes; None if they must get no response, because they are one or have no header."""
    if len(data) < _HEADER.size:
        return None
    ident, flags, questions, answers, authorities, additional = _HEADER.unpack_from(data)
    if flags & _RESPONSE:
        return None
    query = Query(ident, flags)
    try:
        end = _read_question(data, query) if questions == 1 else _HEADER.size
        if additional == 1 and not (answers or authorities):
            end = _read_edns(data, end, query)
        if questions != 1 or answers or authorities or additional > 1 or end != len(data):
            query.error = Code.FORMERR
    except IndexError, ValueError, struct.error:
        query.error = Code.FORMERR
    if flags & _OPCODE:
        query.error = Code.NOTIMP
    elif query.type in (AXFR, IXFR):
        query.error = Code.REFUSED
    return query


def _read_question(data: bytes, query: Query) -> int:
    """Returns where it ends. Its name cannot be compressed, because no other name comes before it."""
    at = _HEADER.size
    labels = []
    lowered = data[: at + _NAME_MAX_BYTES].lower()
    while size := lowered[at]:
        if size > _LABEL_MAX_BYTES:
            raise ValueError("not a label")
        labels.append(lowered[at + 1 : (at := at + 1 + size)])
    query.type, query.record_class = _PAIR.unpack_from(data, at + 1)
    end = at + 1 + _PAIR.size
    query.name = tuple(labels)
    query.question = data[_HEADER.size : end]
    return end


def _read_edns(data: bytes, at: int, query: Query) -> int:
    """Returns where the record ends. Options other than the client subnet are ignored."""
    name, kind, udp_max_bytes, _, version, flags, size = _OPT_RECORD.unpack_from(data, at)
    if name or kind != _OPT:
        raise ValueError("not an OPT record")
    query.edns_flags = flags & _DNSSEC_OK
    query.udp_max_bytes = min(max(udp_max_bytes, _PLAIN_MAX_BYTES), UDP_MAX_BYTES)
    at += _OPT_RECORD.size
    end: int = at + size
    if version:
        query.error = Code.BADVERS
        return end
    while at < end:
        code, size = _PAIR.unpack_from(data, at)
        at += _PAIR.size + size
        if at > end:
            raise ValueError("an option is longer than its record")
        if code == _CLIENT_SUBNET:
            _read_subnet(data[at - size : at], query)
    return end


def _read_subnet(option: bytes, query: Query) -> None:
    family, bits, _ = _SUBNET.unpack_from(option)
    prefix = option[_SUBNET.size :]
    size = _ADDRESS_BYTES.get(family)
    if query.subnet_option or not size or bits > 8 * size or len(prefix) != (bits + 7) // 8:
        raise ValueError("not one subnet")
    if bits % 8 and prefix[-1] & 0xFF >> bits % 8:
        raise ValueError("bits after the prefix")
    query.subnet_option = option
    query.subnet = prefix and prefix.ljust(size, b"\0")


def write_response(query: Query, answer: Answer, max_bytes: int) -> tuple[bytes, bool]:
    """The response, and whether its records are left out because it would have more than `max_bytes`."""
    code = answer.code
    question = query.question
    edns = b""
    flags = _RESPONSE | query.flags & _ECHOED_FLAGS | code & 0xF
    if code in _AUTHORITATIVE_CODES:
        flags |= _AUTHORITATIVE
    if query.edns_flags is not None:
        if option := query.subnet_option:
            option = b"%b%b%c%b" % (
                _PAIR.pack(_CLIENT_SUBNET, len(option)),
                option[:3],
                answer.scope,
                option[4:],
            )
        edns = _OPT_RECORD.pack(0, _OPT, UDP_MAX_BYTES, code >> 4, 0, query.edns_flags, len(option)) + option
    records = b"".join(answer.records) + answer.authority
    if records and _HEADER.size + len(question) + len(records) + len(edns) > max_bytes:
        return _HEADER.pack(query.id, flags | _TRUNCATED, 1, 0, 0, bool(edns)) + question + edns, True
    counts = bool(question), len(answer.records), bool(answer.authority), bool(edns)
    return _HEADER.pack(query.id, flags, *counts) + question + records + edns, False
