"""HTTPS records announce HTTP/3, but only for names and ports at which every node has it."""

import pytest
from dns.rcode import NOERROR, NXDOMAIN

from decide.views import zone_node
from dns_server.queries import DOMAIN, MUMBAI, PUNE, Server, texts
from edge.config import Source, load
from edge.dns.http3 import HTTP3_TAG, announces_http3
from edge.model import ZONE_URL_TAG

OFFER = ['1 . alpn="h3,h2"']


def node(name, address, *, http3=True, url="https://host", **state):
    tags = {ZONE_URL_TAG: url} | ({HTTP3_TAG: "1"} if http3 else {})
    return zone_node(name, ips=address, tags=tags, public=url, **state)


def announced(*nodes):
    server = Server()
    server.knows(*nodes)
    names = ("@", "pune", "pune-1", "mumbai", "ns1", "x.pune")
    return {name for name in names if texts(server.ask(name, "HTTPS")) == OFFER}


def test_name_is_announced_if_all_nodes_behind_it_have_http_3():
    pune = node("pune-1", PUNE)
    without = node("mumbai-1", MUMBAI, http3=False)
    assert announced(pune, node("mumbai-1", MUMBAI)) == {"@", "pune", "pune-1", "mumbai"}
    assert announced(pune, without) == {"pune", "pune-1"}
    assert announced(node("pune-1", PUNE, health=0), without) == {"pune-1"}
    assert not announced(pune, node("pune-2", PUNE, http3=False))


@pytest.mark.parametrize("url", ["http://host", "https://host:8443", "https://host:port"])
def test_other_urls_are_not_announced_for_port_443(url):
    assert not announced(node("pune-1", PUNE, url=url))


def test_another_port_has_a_name_of_its_own():
    server = Server()
    server.knows(node("pune-1", PUNE, url="https://host:8443"))
    assert texts(server.ask("_8443._https.pune", "HTTPS")) == [f'1 pune.{DOMAIN}. alpn="h3,h2"']
    for name, code in (("_https.pune", NOERROR), ("_9._https.pune", NOERROR), ("_x._https", NXDOMAIN)):
        response = server.ask(name, "HTTPS")
        assert (response.rcode(), response.answer) == (code, [])


@pytest.mark.parametrize(
    "change",
    [{}, {"nginx.http3": "false"}, {"routing.trusted_proxies": "10.0.0.50"}, {"cache.backend": "embedded"}],
)
def test_only_nginx_with_http_3_and_without_a_proxy_is_announced(change):
    settings = {"node.name": "pune-1", "dns.domain": DOMAIN, "cache.backend": "nginx", "nginx.http3": "true"}
    files = {"nginx.folder": "/nginx", "public.tls_cert_file": "/tls.crt", "public.tls_key_file": "/tls.key"}
    assert announces_http3(load(Source(settings | files | change, "test"))) == (not change)
