"""What an authoritative server has to answer."""

import ipaddress
import random
from collections import Counter
from dataclasses import replace

import dns.edns
import dns.flags
import dns.message
import dns.name
import dns.update
import pytest
from dns.rcode import BADVERS, FORMERR, NOERROR, NOTIMP, NXDOMAIN, REFUSED, SERVFAIL

from decide.views import node, zone_node
from dns_server.queries import (
    CONFIG,
    DELHI,
    DOMAIN,
    MUMBAI,
    PLACES,
    PUNE,
    Server,
    query,
    scope,
    texts,
    three_zones,
)
from edge.decide.routing.reroutes import Phase, Reroute, Target
from edge.dns.records import static_records
from edge.dns.zone_file import read_zone_file
from edge.model import NODE_IPS_TAG, ZONE_URL_TAG, ConfigError, Status
from geoip import city, write_database

RECORDS = """; for certificates
@ CAA 0 issue "letsencrypt.org"
_acme-challenge 30 IN TXT "one"
_ACME-challenge.cdn.example.com. TXT "two"
_acme-challenge.deep.pune CNAME pune.acme.example.net.
"""


@pytest.fixture
def server(tmp_path):
    (tmp_path / "places").write_text(PLACES)
    return Server(places_file=str(tmp_path / "places"))


def assert_negative(response, code):
    [soa] = response.authority
    assert (response.rcode(), response.answer, scope(response)) == (code, [], 0)
    assert (str(soa.name), soa.rdtype.name, soa.ttl, soa[0].minimum) == (f"{DOMAIN}.", "SOA", 10, 10)
    assert response.flags & dns.flags.AA


@pytest.mark.parametrize(
    "question",
    [
        "@ AAAA",
        "@ HTTPS",
        "pune HTTPS",
        "pune NS",
        "pune-1 AAAA",
        "ns1 AAAA",
        "ns2 A",
        "deep.pune A",
        "_acme-challenge A",
    ],
)
def test_a_name_without_the_type_gets_an_empty_answer_with_the_soa(server, question):
    server.knows(*three_zones(), records=RECORDS)
    assert_negative(server.ask(*question.split(), "10.1.1.0/24"), NOERROR)


@pytest.mark.parametrize("name", ["x.pune", "_dmarc"])
def test_only_names_that_no_zone_can_have_do_not_exist(server, name):
    assert_negative(server.ask(name, "A", "10.1.1.0/24"), NXDOMAIN)
    assert texts(server.ask("forgotten-zone", "A", "10.2.1.0/24")) == [MUMBAI]


@pytest.mark.parametrize("state", [{"health": 0}, {"status": Status.UNREACHABLE}, {"status": Status.LEFT}])
def test_without_a_healthy_node_the_last_known_addresses_are_given(server, state):
    only_for_dns = zone_node("delhi-1", ips=DELHI, capacity=0)
    server.knows(
        only_for_dns, zone_node("pune-1", ips=PUNE, **state), zone_node("mumbai-1", ips=MUMBAI, **state)
    )
    assert [texts(server.ask(name, "A", "10.2.1.0/24")) for name in ("@", "pune")] == [[MUMBAI], [PUNE]]


def test_a_server_that_knows_nothing_denies_nothing(server):
    server.responder.update(None)
    assert {server.ask(name).rcode() for name in ("@", "pune", "x.y")} == {SERVFAIL}


@pytest.mark.parametrize("state", [{"health": 0}, {"status": Status.SUSPECT}, {"status": Status.UNREACHABLE}])
def test_the_name_of_a_lost_or_drained_zone_leads_to_the_next_one(server, state):
    server.knows(*three_zones(**state))
    for name, subnet in (("pune", "10.3.3.0/24"), ("@", "10.1.1.0/24")):
        response = server.ask(name, "A", subnet)
        assert (texts(response), response.answer[0].ttl) == ([MUMBAI], 3)
    assert texts(server.ask("pune-1")) == [PUNE]


def test_the_name_of_a_full_zone_keeps_its_running_sessions(server):
    server.knows(*three_zones(streams=1000, level=4))
    assert [texts(server.ask(name, "A", "10.1.1.0/24")) for name in ("pune", "@")] == [[PUNE], [MUMBAI]]


def test_names_of_zones_and_nodes(server):
    tags = {ZONE_URL_TAG: f"https://West.in.{DOMAIN}:8443", NODE_IPS_TAG: "203.0.113.77"}
    server.knows(
        zone_node("pune-1", ips=f"{PUNE},2001:db8::1,junk", tags=tags, public=f"https://a.{DOMAIN}"),
        zone_node("pune-2", ips=MUMBAI),
        zone_node("pune-3", ips=DELHI, health=0),
        replace(zone_node("pune-4", ips=DELHI), load=None),
        node("without-dns", zone="pune", public="http://10.0.0.9"),
    )
    assert texts(server.ask("pune")) == texts(server.ask()) == [PUNE, MUMBAI]
    assert texts(server.ask("west.in")) == [PUNE]
    assert texts(server.ask("pune", "AAAA")) == ["2001:db8::1"]
    assert texts(server.ask("pune-1")) == texts(server.ask("a")) == ["203.0.113.77"]


def test_a_zone_without_ipv4_causes_no_empty_answer(server):
    server.knows(zone_node("pune-1", ips="2001:db8::1"), zone_node("mumbai-1", ips=MUMBAI))
    assert texts(server.ask("@", "A", "10.1.1.0/24")) == [MUMBAI]


def test_all_addresses_of_a_large_zone_come_first_for_some_subnets(server):
    server.knows(*(zone_node(f"pune-{number}", ips=f"203.0.113.{number}") for number in range(20)))
    responses = [server.ask("pune", "A", f"10.1.{number}.0/24") for number in range(256)]
    assert {(len(texts(one)), scope(one)) for one in responses} == {(8, 24)}
    assert len({one.answer[0][0] for one in responses}) == 20


def test_case_is_ignored_and_echoed(server):
    response = server.ask("cDn.ExAmPlE.cOm.", "A", "10.3.3.0/24")
    assert str(response.question[0].name) == str(response.answer[0].name) == "cDn.ExAmPlE.cOm."
    assert (texts(response), scope(response), texts(server.ask("PuNe"))) == ([DELHI], 24, [PUNE])


@pytest.mark.parametrize(
    ("subnet", "address", "bits"),
    [
        ("10.200.1.0/24", PUNE, 9),
        ("10.3.2.0/24", PUNE, 24),
        ("10.2.9.9/32", MUMBAI, 16),
        ("10.3.0.0/17", PUNE, 23),
        ("2001:db8:3ff:100::/56", DELHI, 40),
        ("::ffff:10.3.3.0/120", DELHI, 120),
        ("192.168.1.0/24", MUMBAI, 1),  # that of the resolver
        ("0.0.0.0/0", MUMBAI, 0),
    ],
)
def test_the_subnet_is_echoed_with_a_scope_that_excludes_other_places(server, subnet, address, bits):
    response = server.ask("@", "A", subnet, resolver="10.2.0.53")
    assert (texts(response), list(response.options)) == (
        [address],
        [dns.edns.ECSOption.from_text(f"{subnet}/{bits}")],
    )


def test_without_a_subnet_the_place_of_the_resolver_counts(server):
    for resolver in ("10.3.3.53", "::ffff:10.3.3.53", "2001:db8:300::53"):
        response = server.ask(resolver=resolver)
        assert (texts(response), response.edns) == ([DELHI], -1)


@pytest.mark.parametrize("viewers", [0, 750])
def test_all_addresses_within_a_scope_get_the_same_answer(tmp_path, viewers):
    rng = random.Random()

    def address_in(network):
        return network[rng.randrange(network.num_addresses)]

    everything = ipaddress.ip_network("10.0.0.0/15")
    networks = [
        *dict.fromkeys(
            ipaddress.ip_network((address_in(everything), rng.randint(19, 27)), strict=False)
            for _ in range(80)
        )
    ]
    (tmp_path / "places").write_text(
        "".join(f"{one} {rng.choice(['pune', 'delhi', '- jio'])}\n" for one in networks[::2])
    )
    cities = {str(one): city("IN", *rng.choice([(19, 72), (28, 77)])) for one in networks[1::2]}
    server = Server(
        places_file=str(tmp_path / "places"), geoip_files=(write_database(tmp_path / "db", cities),)
    )
    server.knows(*three_zones(streams=viewers), zone_node("delhi-2", ips="203.0.113.4", zone="noida"))
    seen = Counter()
    for address in (address_in(one) for one in [*networks, *[everything] * 60]):
        response = server.ask("@", "A", f"{address}/32")
        within = ipaddress.ip_network((address, scope(response)), strict=False)
        seen.update(texts(response))
        for other in (within[0], within[-1], address_in(within)):
            assert texts(server.ask("@", "A", f"{other}/32")) == texts(response), within
    assert len(seen) == 4


@pytest.mark.parametrize(
    "option",
    ["0001 18 00 0a01", "0001 08 00 0a01", "0001 07 00 0b", "0003 00 00", "0001 21 00 0a01010100", "00"],
)
def test_an_invalid_subnet_is_a_format_error(server, option):
    response = server.ask(options=[dns.edns.GenericOption(8, bytes.fromhex(option))])
    assert (response.rcode(), response.edns) == (FORMERR, 0)


@pytest.mark.parametrize("kind", ["SOA", "NS"])
def test_the_apex_is_authoritative_and_stable(server, kind):
    before = server.ask("@", kind, "10.1.1.0/24")
    server.knows(zone_node("delhi-1", ips=DELHI))
    assert texts(server.ask("@", kind)) == texts(before)
    assert (dns.flags.to_text(before.flags), before.answer[0].ttl, scope(before)) == ("QR AA RD", 86_400, 0)
    assert [one.split(".")[0] for one in texts(before)] == (["ns1", "ns2"] if kind == "NS" else ["ns1"])
    assert texts(server.ask("ns1")) + texts(server.ask("ns2", "AAAA")) == list(CONFIG.servers)


@pytest.mark.parametrize(("payload", "limit"), [(None, 512), (100, 512), (800, 800), (4096, 1232)])
def test_a_response_above_the_limit_is_truncated_and_fits_tcp(server, payload, limit):
    data, sizes = query("big", "TXT", payload=payload).to_wire(), []
    for length in range(limit - 72, limit - 45):
        server.knows(
            *three_zones(),
            records="big TXT" + f" {'x' * 199}" * (length // 200) + f' "{"x" * (length % 200)}"',
        )
        whole, by_udp = server.send(data, is_tcp=True), server.send(data)
        response = dns.message.from_wire(by_udp)
        assert (
            by_udp == whole
            if len(whole) <= limit
            else (response.flags & dns.flags.TC and not response.answer)
        )
        sizes.append(len(whole))
    assert {limit, limit + 1} <= set(sizes)


def test_edns_versions_flags_and_options(server):
    response = server.ask(use_edns=1)
    assert (response.rcode(), response.edns, response.answer) == (BADVERS, 0, [])
    response = server.ask("pune", ednsflags=0xC000, options=[dns.edns.GenericOption(100, b"x")])
    assert (texts(response), response.ednsflags, list(response.options)) == ([PUNE], dns.flags.DO, [])


@pytest.mark.parametrize(
    "question",
    [
        "example.com. A",
        ". NS",
        "xcdn.example.com. A",
        r"x\003cdn.example.com. A",
        "@ AXFR",
        "@ IXFR",
        "@ TXT CH",
    ],
)
def test_recursion_and_transfers_are_refused(server, question):
    name, kind, record_class = [*question.split(), "IN"][:3]
    response = server.ask(name, kind, rdclass=record_class)
    assert (response.rcode(), dns.flags.to_text(response.flags), response.answer) == (REFUSED, "QR RD", [])


def test_updates_are_not_implemented(server):
    update = dns.update.UpdateMessage(DOMAIN)
    update.add("pune", 60, "A", DELHI)
    assert dns.message.from_wire(server.send(update.to_wire())).rcode() == NOTIMP


def test_any_gets_a_minimal_answer(server):
    assert texts(server.ask("@", "ANY")) == ['"RFC8482" ""']


def test_a_response_gets_no_response(server):
    assert server.send(server.send(query().to_wire())) == server.send(b"short") == b""
    assert server.responder.counts.dropped == {"no_query": 2}


def test_records_for_certificates(server):
    serial = server.ask("@", "SOA").answer[0][0].serial
    server.knows(*three_zones(), records=RECORDS)
    assert texts(server.ask("@", "CAA")) == ['0 issue "letsencrypt.org"']
    assert texts(server.ask("_acme-challenge", "TXT")) == ['"one"', '"two"']
    assert texts(server.ask("_acme-challenge.deep.pune", "TXT")) == ["pune.acme.example.net."]
    assert server.ask("@", "SOA").answer[0][0].serial != serial


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("b A 10.0.0.1", "has the type A"),
        ('b TXT "open', "is not a record"),
        ('b.example.org. TXT "x"', "has no name in cdn.example.com"),
        ('b.cdn.example.com TXT "x"', "end a full name with a dot"),
        ("b CNAME acme.example.net ; no dot", "end a full name with a dot"),
        ("a CNAME b", "a CNAME and another record"),
        ("@ CNAME b", "a CNAME and another record"),
        ("ns1 CNAME b", "a CNAME and another record"),
        ("$INCLUDE other", "directive"),
        ("$GENERATE 1-999999999 a$ TXT x", "directive"),
        ("$ORIGIN example.org.", "has no name in cdn.example.com"),
        ("$ORIGIN cdn.example.com", "end a full name with a dot"),
        ("$TTL soon", "is not a record"),
        ('*.b TXT "x"', "wildcard"),
        ("b", "has only a name"),
        ('b TXT ( "x"\n"y"', "unbalanced parentheses"),
        ("  IN A 10.0.0.1", "has the type A"),
        ("  CNAME b", "a CNAME and another record"),
        ("b TXT “x”", "not ASCII"),
    ],
)
def test_a_wrong_record_is_named_with_its_line(line, problem):
    with pytest.raises(ConfigError, match=f"^records:2: .*{problem}"):
        static_records(CONFIG, f'a TXT "x"\n{line}\n')


def test_lines_are_counted_across_comments_and_parentheses():
    with pytest.raises(ConfigError, match=r"^records:6: "):
        static_records(CONFIG, '# one\na TXT ( "x" # two\n"y" ) ; three\n\nb TXT "z" #\nc A 10.0.0.1')


@pytest.mark.parametrize(
    ("text", "records"),
    [
        ("a TXT x\n  TXT y\n\n; note\n\t30 IN TXT z", ['a 60 "x"', 'a 60 "y"', 'a 30 "z"']),
        ("a TXT x\n IN 1h TXT y\nb TXT z", ['a 60 "x"', 'a 3600 "y"', 'b 60 "z"']),
        ('  IN CAA 0 issue "ca"\n  IN TXT x', ['@ 60 0 issue "ca"', '@ 60 "x"']),
        ('a TXT ( "x" ; first\n"y" # second\n)\n TXT ""', ['a 60 "x" "y"', 'a 60 ""']),
        ("$TTL 5m\n$ORIGIN pune\na CNAME b\nc.cdn.example.com. TXT x", ["a.pune 300 b.pune", 'c 300 "x"']),
        ('a TXT "x" ; für पुणे', ['a 60 "x"']),
        ('a TXT "x" #a 5" disk :(\nb TXT y # für\nc CNAME d #e.f', ['a 60 "x"', 'b 60 "y"', "c 60 d"]),
        # As version 0.4 reads them.
        (r'a TXT "x ; \" # (y"', [r'a 60 "x ; \" # (y"']),
        ("a TXT #fff b#c #d", ['a 60 "#fff" "b#c" "#d"']),
        ("  a TXT x\n  in TXT y\n  2027 TXT z", ['a 60 "x"', 'in 60 "y"', '2027 60 "z"']),
        ("b 5 TXT x\n a TXT y\n txt CLASS1 TXT z\xa0\n # note", ['b 5 "x"', 'a 60 "y"', 'txt 60 "z"']),
    ],
)
def test_records_are_read_as_a_zone_file(text, records):
    apex = dns.name.from_text(CONFIG.apex)
    found = [one for _, one in read_zone_file(text, apex, "records")]
    assert [f"{one.name - apex} {one.ttl} {one[0].to_text(origin=apex)}" for one in found] == records


def test_a_reroute_moves_its_share_of_one_providers_subnets_while_there_is_room(tmp_path):
    (tmp_path / "places").write_text("10.2.0.0/16 mumbai jio\n10.3.0.0/16 mumbai airtel\n")
    server = Server(places_file=str(tmp_path / "places"))
    reroute = Reroute(("mumbai", "jio"), "mumbai", 4, 0, 0, 80, Phase.MOVED, (Target("pune", (1, 2, 3)),))

    def answers(network):
        responses = [server.ask("@", "A", f"{network}.{number}.0/24") for number in range(200)]
        assert set(map(scope, responses)) == {24}
        return Counter(texts(response)[0] for response in responses)

    server.knows(*three_zones(), reroutes=(reroute,))
    assert answers("10.2") == pytest.approx({PUNE: 150, MUMBAI: 50}, abs=20)
    assert answers("10.3") == {MUMBAI: 200}
    server.knows(*three_zones(streams=1000), reroutes=(reroute,))
    assert answers("10.2") == {MUMBAI: 200}
