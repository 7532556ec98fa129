"""TLS at the public ports of running nodes."""

import ssl

import aiohttp
import pytest

from cache.fake_origin import SEGMENT
from certificates import Authority
from edge.model import ConfigError
from http_client import fetch, metric_value
from running_node import joined
from wait import until

SEGMENTS = [f"/live/v240/{number}.m4s" for number in range(12)]


@pytest.fixture
def origin(origin):
    for path in SEGMENTS:
        origin.serve(path, b"media", {"Cache-Control": "max-age=300"})
    return origin


async def start(running, name, authority, *names, **settings):
    cert, key = authority.sign(name, *(names or ("127.0.0.1",)))
    given = {"public__tls_cert_file": str(cert), "public__tls_key_file": str(key)}
    given |= {"public__tls_ca_file": str(authority.ca_file), "node__zone": "west"}
    return await running.start(name, **given | settings)


async def both(running, authority, *names, **settings):
    """Start two nodes of one zone."""
    nodes = [await start(running, name, authority, *names, **settings) for name in ("pune", "mumbai")]
    await joined(*nodes)
    await until(
        lambda: all(one.load for node in nodes for one in node.gossip.view().nodes)
    )  # or none owns objects
    return nodes


async def get_all(node, authority, name=None):
    context = ssl.create_default_context(cafile=authority.ca_file)
    found = []
    async with aiohttp.ClientSession() as http:
        for path in SEGMENTS:
            url = f"{node.member.public}{path}"
            async with http.get(url, ssl=context, server_hostname=name) as answer:
                assert await answer.read() == b"media"
                found.append(answer.status)
    return found


async def test_viewers_and_other_nodes_use_https(origin, running, authority):
    nodes = await both(running, authority)
    assert all(node.member.public.startswith("https://127.0.0.1:") for node in nodes)
    for node in nodes:
        assert await get_all(node, authority) == [200] * len(SEGMENTS)
    assert origin.counts.total() == len(SEGMENTS)
    assert sum(node.cache.counters.peer_fills for node in nodes) == len(SEGMENTS)
    assert not any(node.cache.counters.peer_errors for node in nodes)


async def test_redirects_use_https(origin, running, authority):
    pune = await start(running, "pune", authority)
    context = ssl.create_default_context(cafile=authority.ca_file)
    url = f"{pune.member.public}/v1/route?path={SEGMENT}"
    async with (
        aiohttp.ClientSession() as http,
        http.get(url, ssl=context, allow_redirects=False) as answer,
    ):
        assert (answer.status, answer.headers["Location"]) == (302, pune.member.public + SEGMENT)


async def test_certificates_with_a_common_name(origin, running, authority):
    nodes = await both(running, authority, "edge.example", public__tls_peer_name="edge.example")
    await get_all(nodes[0], authority, "edge.example")
    assert nodes[0].cache.counters.peer_fills > 0
    assert nodes[0].cache.counters.peer_errors == {}


async def test_node_with_an_untrusted_certificate_is_not_used(origin, running, authority, tmp_path):
    untrusted = Authority(tmp_path, "untrusted")
    nodes = await both(running, authority, public__tls_ca_file=str(untrusted.ca_file))
    assert await get_all(nodes[0], authority) == [200] * len(SEGMENTS)
    assert nodes[0].cache.counters.peer_fills == 0
    assert list(nodes[0].cache.counters.peer_errors) == ["tls"]
    assert origin.counts.total() == len(SEGMENTS)


async def test_nodes_with_and_without_tls_use_each_other(origin, running, authority):
    """This happens during a rolling update that enables TLS."""
    newer = await start(running, "pune", authority)
    older = await running.start("mumbai", node__zone="west", public__tls_ca_file=str(authority.ca_file))
    await joined(newer, older)
    for node in (newer, older):
        await get_all(node, authority)
        assert node.cache.counters.peer_fills > 0
    assert origin.counts.total() == len(SEGMENTS)


async def test_metric_of_certificate_expiry(running, authority, http):
    pune = await start(running, "pune", authority)
    text = (await fetch(http, pune.member.admin + "/metrics")).body.decode()
    assert metric_value(text, "edge_tls_certificate_expiry_timestamp_seconds") == pune._tls.expires_s
    assert "edge_tls_reloads_total 0.0" in text


async def test_certificate_with_the_wrong_key_is_reported(running, authority, tmp_path):
    authority.sign("other", "127.0.0.1")
    with pytest.raises(ConfigError, match=r"public.tls_cert_file: .* do not make a pair"):
        await start(running, "pune", authority, public__tls_key_file=str(tmp_path / "other.key"))
