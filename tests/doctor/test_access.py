"""Refused viewers, CORS, addresses and certificates; with real nodes."""

import time
from datetime import timedelta

import pytest

from doctor.streams import DASH, HLS, SITE, closed_url, faults, findings, has, only_fault, ready, service
from edge.config import TOKEN_FIELD
from edge.demo.reserved_ports import reserve_port
from edge.doctor import addresses
from edge.public.signing.container import claim_for_prefix

pytestmark = pytest.mark.usefixtures("recording")


async def test_tokens(running, signer, http):
    node = await running.start(
        "pune", signing__keys_file=str(signer.file), signing__required_prefixes="/live/"
    )
    url, now = node.member.public + HLS, int(time.time())
    scope = {"cdniuc": claim_for_prefix(f"{node.member.public}/live/")}
    async with http.post(f"{node.member.admin}/v1/revocations", json={"subscribers": ["bob"]}) as response:
        assert response.ok
    assert has(await only_fault(url), "problem access", "the token is missing", "edge sign-url")
    for claims, parts in (
        (scope | {"exp": now - 600}, ("has expired (10 minutes ago", "signing.leeway_s")),
        (scope | {"nbf": now + 600}, ("is not valid yet (it begins in 10 minutes",)),
        (scope | {"sub": "bob"}, ("is revoked", "edge revocations")),
        ({}, ("is not valid for this URI", "signing.authority")),
    ):
        assert has(await only_fault(f"{url}?{TOKEN_FIELD}={signer.token(**claims)}"), *parts)
    assert faults(await findings(url, headers={"Cookie": f"{TOKEN_FIELD}={signer.token(**scope)}"})) == []
    cookie = {"Cookie": f"{TOKEN_FIELD}={signer.token(**scope)}"}
    assert has(await only_fault(url, headers=cookie, site=SITE), "problem cors", "requests with cookies")


@pytest.mark.parametrize(
    ("place", "rule", "parts"),
    [
        ("127.0.0.0/8,US", 'allow = ["IN"]', ("excludes the country of 127.0.0.1 (US)", "allow or deny")),
        ("10.0.0.0/8,IN", 'allow = ["IN"]', ("that of 127.0.0.1 is unknown", "routing.geoip_files")),
        ("10.0.0.0/8,IN", 'deny = ["127.0.0.0/8"]', ("excludes the network of 127.0.0.1",)),
    ],
)
async def test_countries_and_networks(running, tmp_path, place, rule, parts):
    (places := tmp_path / "places.csv").write_text(f"network,country\n{place}\n")
    node = await running.start("pune", routing__places_file=str(places), **service(tmp_path, rule))
    assert has(await only_fault(node.member.public + HLS), "problem access", *parts)


async def test_site_that_is_not_listed(running, tmp_path):
    nodes = await running.start_nodes(
        "pune", "delhi", **service(tmp_path, 'cors_sites = ["https://tv.example.com"]')
    )
    await ready(*nodes)
    base = nodes[0].member.public
    assert has(await only_fault(base + HLS, site=SITE), "problem cors", f"Add {SITE} to cors_sites")
    assert has(
        await only_fault(f"{base}/v1/route?path={HLS}&zone=delhi", site=SITE), "Origin: null", "Referer"
    )


@pytest.mark.parametrize(
    ("entry", "source"),
    [
        (f"/v1/route?path={HLS}&zone=delhi", "a redirect"),
        (HLS, "content steering"),
        (DASH, "content steering"),
        ("/live/v/index.m3u8", "public.advertise of delhi"),
    ],
)
async def test_node_that_advertises_a_closed_port(running, entry, source):
    pune = await running.start("pune", steering__enabled="true")
    await ready(pune, await running.start("delhi", public__advertise=(closed := closed_url())))
    fault = await only_fault(pune.member.public + entry, pune.member.admin)
    assert has(
        fault, f"{closed}, which {source} names, cannot be reached: connection refused", "public.advertise"
    )


async def test_public_url_that_leads_elsewhere(running, origin):
    pune = await running.start("pune")
    delhi = await running.start(
        "delhi", public__advertise=pune.member.public.replace("127.0.0.1", "localhost")
    )
    await ready(pune, delhi, await running.start("agra", public__advertise=origin.url))
    found = "\n".join(faults(await findings(pune.member.public + HLS, pune.member.admin)))
    assert has(found, "URL of delhi, leads to pune", "URL of agra, answers 404")


async def test_loopback_address_is_not_requested_by_a_viewer_from_elsewhere(running, monkeypatch):
    reach_of = addresses.reach_of  # a mock, because tests have only loopback: the entry counts as public
    monkeypatch.setattr(
        addresses, "reach_of", lambda one: addresses.PUBLIC if one == "127.0.0.1" else reach_of(one)
    )
    pune, delhi = (
        await running.start("pune"),
        await running.start("delhi", public__bind=f"127.0.0.2:{reserve_port()}"),
    )
    await ready(pune, delhi)
    fault = await only_fault(f"{pune.member.public}/v1/route?path={HLS}&zone=delhi")
    assert has(fault, f"{delhi.member.public}, which a redirect names, is a loopback address")
    assert delhi.serving.cache.counters.requests == 0


def test_reach_of_addresses():
    names = ("localhost", "::ffff:127.0.0.1", "10.1.2.3", "100.64.0.1", "fd00::1", "1.2.3.4", "edge.example")
    assert [addresses.reach_of(one) for one in names] == [0, 0, 1, 1, 1, 2, None]


async def start_with_tls(running, authority, host="127.0.0.1", **options):
    files = authority.sign("pune", host, **options)
    return await running.start(
        "pune", public__tls_cert_file=str(files[0]), public__tls_key_file=str(files[1])
    )


@pytest.mark.parametrize(
    ("options", "fault"),
    [
        ({"lasts": timedelta(hours=-1)}, "has expired"),
        ({"lasts": timedelta(hours=5)}, "expires in 5 hours"),
        ({"host": "tv.example.com"}, "is for another name"),
    ],
)
async def test_faulty_certificates(running, authority, options, fault):
    node = await start_with_tls(running, authority, **options)
    found = await only_fault(node.member.public + HLS, ca=authority.ca_file)
    assert has(found, "certificates", fault, "public.tls_cert_file")


async def test_own_authority_and_a_node_without_tls(running, authority):
    pune = await start_with_tls(running, authority)
    assert has(await only_fault(pune.member.public + HLS), "is not trusted", "--ca")
    assert faults(await findings(pune.member.public + HLS, ca=authority.ca_file)) == []
    await ready(pune, await running.start("delhi"))
    fault = await only_fault(f"{pune.member.public}/v1/route?path={HLS}&zone=delhi", ca=authority.ca_file)
    assert has(fault, "problem addresses", "a redirect names http://", "mixed content")


async def test_echo_has_only_the_callers_own_request_and_pages_cannot_read_it(running, http):
    node = await running.start("pune", routing__trusted_proxies="127.0.0.1")
    headers = {"X-Forwarded-For": "203.0.113.9", "X-Forwarded-Proto": "https", "Origin": SITE}
    async with http.get(f"{node.member.public}/v1/echo", headers=headers) as response:
        assert "Access-Control-Allow-Origin" not in response.headers
        assert response.headers["Cache-Control"] == "no-store"
        assert await response.json() == {
            "congestion_control": "",
            "zone_address": "",
            "node": "pune",
            "time": pytest.approx(time.time(), abs=1),
            "address": "203.0.113.9",
            "scheme": "https",
            "country": "",
            "from_trusted_proxy": True,
            "ignored_headers": [],
            "address_is_proxy": False,
        }


async def test_page_with_https_and_a_node_without(running, monkeypatch):
    monkeypatch.setattr(
        "edge.doctor.cors.reach_of", lambda _: addresses.PUBLIC
    )  # a mock: browsers allow loopback
    fault = await only_fault((await running.start("pune")).member.public + HLS, site=SITE)
    assert has(fault, "problem cors", "browsers block http", "public.tls_cert_file")
