"""Answers queries from the latest snapshot of the cluster. It has no sockets and no clock."""

import ipaddress
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import NamedTuple
from zlib import crc32

from edge.config import DnsConfig
from edge.decide.routing.host_names import Target
from edge.decide.routing.reroutes import Reroute, Reroutes
from edge.decide.routing.zone_choice import Zone, ZoneChoice
from edge.decide.viewers.sites import Sites
from edge.dns import wire
from edge.dns.clients import group_of, locate, reroute_of
from edge.dns.http3 import Endpoint, host_and_port, https_record
from edge.dns.wire import AAAA, A, Answer, Code, Name, Query
from edge.net.sharded_cache import sharded_cache
from edge.public.viewers.geo import Locator
from edge.state.places import UNKNOWN_PLACE, Place

ADDRESSES_MAX = 8  # in one answer
_CACHED_CLIENTS = 65_536
_CACHED_ANSWERS = 4096
_NOT_READY = Answer(Code.SERVFAIL)
_REFUSED = Answer(Code.REFUSED)
_MINIMAL_ANY = Answer(Code.NOERROR, [wire.record(wire.HINFO, 3600, b"\x07RFC8482\x00")])


class StaticRecords(NamedTuple):
    """Records as they stand in responses."""

    by_name: Mapping[Name, Mapping[int, Sequence[bytes]]]  # and by type
    negative: bytes  # the SOA of an answer without records


class DnsSnapshot(NamedTuple):
    """All that answers depend on, except for the files with places."""

    zones: tuple[Zone, ...]  # at least one
    names: Mapping[str, Target]
    sites: Sites
    records: StaticRecords
    http3: frozenset[Endpoint] = frozenset()
    reroutes: tuple[Reroute, ...] = ()


@dataclass(slots=True)
class DnsCounts:
    """What a name server has done."""

    responses: Counter[Code] = field(default_factory=Counter)
    answers: Counter[str] = field(default_factory=Counter)  # by the zone that was chosen
    truncated: Counter[str] = field(default_factory=Counter)  # by reason
    dropped: Counter[str] = field(default_factory=Counter)  # by reason

    def add(self, other: DnsCounts) -> None:
        """Add the counts of a later time."""
        self.responses += other.responses
        self.answers += other.answers
        self.truncated += other.truncated
        self.dropped += other.dropped


class Responder:
    """Answers for one domain. Without a snapshot it answers SERVFAIL, so that resolvers ask another server."""

    def __init__(self, config: DnsConfig, locator: Locator) -> None:
        self.counts = DnsCounts()
        self._apex = wire.name_of(config.apex)
        self._ttl_s = config.ttl_s
        self._locator = locator
        self._files_version = locator.version
        self._locate = sharded_cache(partial(locate, locator), _CACHED_CLIENTS)
        self._choice = ZoneChoice(())
        self._split = self._choice.split
        self._reroutes: Reroutes = {}
        self._bad_zones: set[str] = set()
        self._records: StaticRecords | None = None
        self._targets: dict[Name, Target] = {}
        self._existing: set[Name] = set()  # also names that only have others below them (RFC 8020)
        self._http3: frozenset[Endpoint] = frozenset()
        self._all_addresses: list[str] = []  # of zones

    def update(self, snapshot: DnsSnapshot | None) -> None:
        """Use a new snapshot, and the present contents of the files with places."""
        self._records = snapshot.records if snapshot else None
        if snapshot is None:
            return
        if (snapshot.sites, version := self._locator.version) != (self._locator.sites, self._files_version):
            self._locator.set_sites(snapshot.sites)
            self._locate = sharded_cache(partial(locate, self._locator), _CACHED_CLIENTS)
            self._files_version = version
        self._choice = ZoneChoice(snapshot.zones)
        self._split = lru_cache(_CACHED_ANSWERS)(self._choice.split)
        self._reroutes = {reroute.place: reroute for reroute in snapshot.reroutes}
        self._bad_zones = {reroute.bad_zone for reroute in snapshot.reroutes if reroute.used}
        self._targets = {wire.name_of(name): target for name, target in snapshot.names.items()}
        self._http3 = snapshot.http3
        self._all_addresses = [address for zone in snapshot.zones for address in zone.addresses]
        names = (*self._targets, *snapshot.records.by_name)
        self._existing = {name[start:] for name in names for start in range(len(name) - len(self._apex))}

    def respond(
        self, data: bytes, resolver: bytes, *, is_tcp: bool = False, is_limited: bool = False
    ) -> bytes:
        """The response to any bytes from the address `resolver`; empty if they get none.

        By TCP it may have any size. For a sender above its rate (`is_limited`), it is no larger than the query.
        """
        query = wire.parse_query(data)
        if query is None:
            self.counts.dropped["no_query"] += 1
            return b""
        answer = Answer(query.error) if query.error else self._answer(query, resolver)
        max_bytes = wire.TCP_MAX_BYTES if is_tcp else 0 if is_limited else query.udp_max_bytes
        response, is_truncated = wire.write_response(query, answer, max_bytes)
        self.counts.responses[answer.code] += 1
        if is_truncated:
            self.counts.truncated["rate" if is_limited else "size"] += 1
        return response

    def _answer(self, query: Query, resolver: bytes) -> Answer:
        name = query.name
        kind = query.type
        records = self._records
        depth = len(name) - len(self._apex)
        if name[depth:] != self._apex or query.record_class != wire.INTERNET:
            return _REFUSED
        if records is None:
            return _NOT_READY
        static = records.by_name.get(name, {})
        if found := static.get(kind) or static.get(wire.CNAME):
            return Answer(Code.NOERROR, found)
        is_host = self._is_host(name)
        if kind in (A, AAAA) and is_host and A not in static and AAAA not in static:
            answer = self._addresses(query, resolver)
            if answer.records:
                return answer
        elif kind == wire.ANY and (is_host or static):
            return _MINIMAL_ANY
        host, port = host_and_port(name) if self._http3 else (name, 0)
        if kind == wire.HTTPS and self._has_http3(host, port, records):
            return Answer(Code.NOERROR, [https_record(() if host == name else host, self._ttl_s)])
        code = Code.NOERROR if self._is_host(host) or name in self._existing else Code.NXDOMAIN
        return Answer(code, authority=records.negative)

    def _is_host(self, name: Name) -> bool:
        """An unknown name may be that of a zone which this server has never seen, or has forgotten."""
        depth = len(name) - len(self._apex)
        return depth == 0 or (depth == 1 and not name[0].startswith(b"_")) or name in self._targets

    def _has_http3(self, host: Name, port: int, records: StaticRecords) -> bool:
        """Whether all addresses have it that a name may lead to, for any client."""
        if not self._is_host(host) or records.by_name.get(host, {}).keys() & {A, AAAA, wire.CNAME}:
            return False
        target = self._targets.get(host)
        addresses = target if isinstance(target, list) else self._all_addresses
        return bool(addresses) and all((address, port) in self._http3 for address in addresses)

    def _addresses(self, query: Query, resolver: bytes) -> Answer:
        target = self._targets.get(query.name)
        address = query.subnet or resolver
        scope = 0
        group = group_of(address)
        is_divided = False
        if target is None:
            target, scope, group = self._locate(address)
            if target == UNKNOWN_PLACE:
                target = self._locate(resolver).place
        if isinstance(target, Place):
            split = self._split(target)
            zone = split.zone_for(group)
            is_divided = len(split.shares) > 1
            if zone.name in self._bad_zones:
                zone = self._choice.rerouted(zone, reroute_of(self._locator, self._reroutes, address), group)
                is_divided = True
            records = _address_records(zone.addresses, query.type, split.ttl_s(self._ttl_s))
            self.counts.answers[zone.name] += bool(records)
        else:
            records = _address_records(tuple(target), query.type, self._ttl_s)
        if len(records) > 1:  # many clients use only the first address
            first = crc32(group) % len(records)
            is_divided = is_divided or len(records) > ADDRESSES_MAX
            records = (records[first:] + records[:first])[:ADDRESSES_MAX]
        if is_divided:
            scope = max(scope, 8 * len(group))
        return Answer(Code.NOERROR, records, scope=scope if query.subnet else 0)


@lru_cache(_CACHED_ANSWERS)
def _address_records(addresses: tuple[str, ...], kind: int, ttl_s: int) -> tuple[bytes, ...]:
    of_family = (address for address in addresses if (":" in address) == (kind == AAAA))
    return tuple(wire.record(kind, ttl_s, ipaddress.ip_address(address).packed) for address in of_family)
