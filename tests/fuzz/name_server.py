"""Targets for the name server: queries, compared with what dnspython makes of them, and the file of records."""

import functools
from contextlib import suppress

import dns.exception
import dns.message
import dns.rcode

from dns_server.queries import CONFIG, Server, query, three_zones
from edge.dns.records import static_records
from edge.dns.wire import UDP_MAX_BYTES, parse_query
from edge.model import ConfigError
from fuzz.target import Target, check

RECORDS = '@ CAA 0 issue "ca.example"\n_acme-challenge 60 IN TXT "a" b ; c\na.b CNAME x.example.\n'


@functools.cache
def _server():
    server = Server()
    server.knows(*three_zones(streams=750), records=RECORDS)
    return server


def dns_query(data):
    sent = _server().send(data)
    check(bool(sent) == (len(data) >= 12 and data[2] < 0x80), "all queries get a response, and nothing else")
    check(len(sent) <= UDP_MAX_BYTES, "too large")
    check(len(_server().send(data, is_limited=True)) <= len(data), "amplifies above the rate")
    if not sent or sent[3] & 0xF == dns.rcode.NOTIMP:  # other operations have other sections
        return
    response, own = dns.message.from_wire(sent), parse_query(data)
    try:
        asked = dns.message.from_wire(data)
    except dns.exception.DNSException:
        check(own.error or own.edns_flags is not None, "only options that are ignored may be invalid")
        return
    if not own.error:
        check(asked.is_response(response), "does not match the query")
        check(own.name == asked.question[0].name.canonicalize().labels[:-1], "another name")
        subnets = [
            [(one.address, one.srclen) for one in message.get_options(8)] for message in (asked, response)
        ]
        check(subnets[0] == subnets[1], "another subnet")


def dns_records(data):
    with suppress(ConfigError):
        static_records(CONFIG, data.decode(errors="replace"))


def _queries():
    questions = (
        "@ A 10.1.1.0/24",
        "PUNE AAAA 2001:db8::/53",
        "@ SOA",
        "a.b TXT 0.0.0.0/0",
        "@ ANY",
        "x. AXFR",
    )
    return [query(*one.split(), id=1).to_wire() for one in questions]


TARGETS = (
    Target("dns_query", dns_query, _queries, max_bytes=UDP_MAX_BYTES),
    Target("dns_records", dns_records, lambda: [RECORDS.encode()], share=0.2),
)
