"""Queries and responses, as dnspython writes and reads them."""

import dns.edns
import dns.message

from decide.views import view, zone_node
from edge.config import DnsConfig, RoutingConfig
from edge.decide.routing.host_names import host_names
from edge.decide.routing.zone_choice import sum_zones
from edge.decide.viewers.sites import Sites
from edge.dns.clients import packed
from edge.dns.http3 import http3_endpoints
from edge.dns.records import static_records
from edge.dns.responder import DnsSnapshot, Responder
from edge.public.viewers.geo import Locator

DOMAIN = "cdn.example.com"
CONFIG = DnsConfig(domain="CDN.example.com.", servers=("192.0.2.1", "2001:db8::53"), records_file="records")
PUNE, MUMBAI, DELHI = "203.0.113.1", "203.0.113.2", "203.0.113.3"
PLACES = "10.0.0.0/8 pune\n10.2.0.0/16 mumbai\n10.3.3.0/24 delhi\n2001:db8:300::/40 delhi\n"


def query(name="@", kind="A", subnet="", **options):
    """A query for a name in the domain, or for one that ends with a dot."""
    if subnet:
        options["options"] = [dns.edns.ECSOption.from_text(subnet)]
    name = name if name.endswith(".") else f"{name}.{DOMAIN}".removeprefix("@.")
    return dns.message.make_query(name, kind, **options)


def texts(response):
    return sorted(str(one) for records in response.answer for one in records)


def scope(response):
    [subnet] = response.options
    return subnet.scopelen


def three_zones(**of_pune):
    return [
        zone_node("pune-1", ips=PUNE, **of_pune),
        zone_node("mumbai-1", ips=MUMBAI),
        zone_node("delhi-1", ips=DELHI),
    ]


class Server:
    """A responder without sockets."""

    def __init__(self, **routing):
        self.responder = Responder(CONFIG, Locator(RoutingConfig(**routing)))
        self.knows(*three_zones())

    def knows(self, *nodes, records="", reroutes=()):
        cluster, sites = view(*nodes), Sites.of(one.member for one in nodes)
        zones, names = sum_zones(cluster, 1.0), host_names(cluster, DOMAIN)
        static = static_records(CONFIG, records)
        self.responder.update(DnsSnapshot(zones, names, sites, static, http3_endpoints(cluster), reroutes))

    def send(self, data, resolver="198.51.100.1", **transport):
        return self.responder.respond(data, packed(resolver), **transport)

    def ask(self, *question, resolver="198.51.100.1", **options):
        asked = query(*question, **options)
        response = dns.message.from_wire(self.send(asked.to_wire(), resolver))
        assert asked.is_response(response)
        return response
