"""Viewers behind proxies: their address and scheme, by header fields or by the PROXY protocol."""

import asyncio
import time
from contextlib import closing

import aiohttp
import pytest

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT
from cluster import reserve_address
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from http_client import fetch
from needs import needs
from nginx.site import viewers_of
from programs import Process
from public.signing.signer import Signer
from wait import PATIENCE_S, until

VIEWERS = [f"203.0.113.{number}" for number in range(1, 13)]
HAPROXY = """
defaults
  mode tcp
  timeout connect 30s
  timeout client 30s
  timeout server 30s
listen viewers
  bind {}
  server node {} {}
"""


@pytest.fixture
def routing():
    return {"routing__trusted_proxies": "127.0.0.1"}


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def settings(origin, routing, signer, tmp_path):
    for path in (SEGMENT, "/paid/7.m4s"):
        origin.serve(path, b"media", {"Cache-Control": "max-age=60"})
    for path in (PLAYLIST, "/paid/a.m3u8"):
        origin.serve(path, ENDED_PLAYLIST, {"Cache-Control": "max-age=60"})
    return {
        "public__proxy_protocol_bind": str(reserve_address()),
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/paid/",
        **routing,
    }


async def counted(subject, requests):
    """The addresses of the viewers, once the node has counted so many requests."""
    traffic = subject.node.traffic
    await until(lambda: traffic.requests_total >= requests)
    names = viewers_of(subject.node)
    assert traffic.viewer_count(time.monotonic()) == len(names)
    return sorted(name.split()[0] for name in names)


async def with_header(subject, header):
    """The response to a request after a header of the PROXY protocol; empty if the connection is closed."""
    host, port = subject.node.config.public.proxy_protocol_bind.split(":")
    reader, writer = await asyncio.open_connection(host, port)
    with closing(writer):
        writer.write(header + f"GET {SEGMENT} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".encode())
        try:
            return await asyncio.wait_for(reader.read(), PATIENCE_S)
        except ConnectionResetError:
            return b""


@pytest.mark.parametrize(
    ("routing", "field", "value"),
    [
        (
            {"routing__trusted_proxies": "127.0.0.1,10.0.0.0/8"},
            "X-Forwarded-For",
            "198.51.100.1, {}, 10.0.0.9",
        ),
        (
            {"routing__trusted_proxies": "127.0.0.1", "routing__address_header": "Forwarded"},
            "Forwarded",
            'for="{}:7"',
        ),
    ],
)
async def test_viewers_behind_a_trusted_proxy_are_told_apart(subject, field, value):
    for address in VIEWERS:
        assert (await subject.get(SEGMENT, **{field: value.format(address)})).status == 200
    assert await counted(subject, len(VIEWERS)) == sorted(VIEWERS)


@pytest.mark.parametrize("routing", [{"routing__trusted_proxies": "10.0.0.0/8"}])
async def test_others_cannot_choose_their_address(subject):
    await subject.get(SEGMENT, X_Forwarded_For=VIEWERS[0], Edge_Viewer=VIEWERS[1])
    assert (await with_header(subject, b"PROXY TCP4 203.0.113.3 127.0.0.1 7 80\r\n")).endswith(b"media")
    assert set(await counted(subject, 2)) == {"127.0.0.1"}


async def test_the_proxy_protocol_names_the_viewer(subject):
    begin = b"\r\n\r\n\x00\r\nQUIT\n"
    for header in (
        b"PROXY TCP4 203.0.113.1 127.0.0.1 7 80\r\n",
        b"PROXY TCP6 2001:db8::1 ::1 7 80\r\n",
        begin
        + b"\x21\x11\x00\x10"
        + bytes([203, 0, 113, 2, 127, 0, 0, 1, 0, 7, 0, 80])
        + b"\x04\x00\x01\x00",
        begin + b"\x20\x00\x00\x00",  # a health check of the balancer
        b"PROXY UNKNOWN\r\n",
    ):
        assert (await with_header(subject, header)).endswith(b"media")
    assert await counted(subject, 5) == ["127.0.0.1", "2001:db8::1", "203.0.113.1", "203.0.113.2"]
    for junk in (b"", b"PROXY TCP4\r\n", b"PROXY " + bytes(200)):
        assert await with_header(subject, junk) == b""


@pytest.mark.integration
@needs("haproxy")
@pytest.mark.parametrize("option", ["send-proxy", "send-proxy-v2"])
async def test_viewers_behind_haproxy_are_told_apart(subject, tmp_path, option):
    bind, addresses = str(reserve_address()), [f"127.0.1.{number}" for number in range(1, 5)]
    text = HAPROXY.format(bind, subject.node.config.public.proxy_protocol_bind, option)
    (tmp_path / "haproxy.cfg").write_text(text)
    haproxy = Process("haproxy", tmp_path, "haproxy", "-W", "-db", "-f", "haproxy.cfg", cwd=tmp_path)
    try:
        await haproxy.wait_for_output("Loading success")
        for address in addresses:
            async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(local_addr=(address, 0))) as http:
                assert (await fetch(http, f"http://{bind}{SEGMENT}")).body == b"media"
    finally:
        haproxy.kill()
    assert await counted(subject, len(addresses)) == addresses


@pytest.mark.parametrize(
    ("routing", "status"),
    [({"routing__trusted_proxies": "127.0.0.1"}, 200), ({"routing__trusted_proxies": "10.0.0.1"}, 403)],
)
async def test_a_trusted_proxy_that_ends_tls_gives_the_scheme(subject, signer, status):
    token = signer.token(cdniuc=claim_for_prefix("https://tv.example/paid/"))
    answer = await subject.get(
        f"/paid/a.m3u8?{TOKEN_FIELD}={token}", Host="tv.example", X_Forwarded_Proto="https"
    )
    assert answer.status == status
    assert ("; Secure" in answer.headers.get("Set-Cookie", "")) is (status == 200)
