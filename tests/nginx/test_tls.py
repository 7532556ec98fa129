"""nginx terminates TLS and HTTP/2."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import aiohttp
import pytest
from cryptography import x509

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from needs import needs
from nginx.site import nodes_for_viewers, reported
from nginx.tls import connect, create_site
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]


@pytest.fixture
async def site(origin, http, authority, tmp_path):
    site = create_site(authority, http, tmp_path / "pune", origin.url)
    await site.start_nginx(by_script=True, LOOK_EVERY_S="0.1")
    yield site
    await site.stop_nginx()


def serial_number(path):
    return x509.load_pem_x509_certificate(Path(path).read_bytes()).serial_number


async def test_viewers_are_served_by_https(site, running):
    node = await site.start_node(running)
    assert node.member.public == site.url
    first, second = await site.get(SEGMENT), await site.get(SEGMENT)
    assert (first.status, first.body) == (second.status, second.body) == (200, b"media")
    assert (first.cache.startswith("fwd"), second.cache.startswith("hit")) == (True, True)


async def test_kernel_tls_is_used_only_if_the_kernel_has_it(origin, http, authority, running, tmp_path):
    site = create_site(authority, http, tmp_path / "pune", origin.url, nginx__kernel_tls="true")
    await site.start_nginx()
    try:
        await site.start_node(running)
        assert [(await site.get(SEGMENT)).body for _ in range(2)] == [b"media", b"media"]
    finally:
        await site.stop_nginx()


@pytest.mark.nightly
async def test_prefetch_works_with_tls(site, running, origin, monkeypatch):
    monkeypatch.setattr("edge.nginx.prefetch.HIGH_RATE", 0.0)
    node = await site.start_node(running)
    newest = SEGMENT.replace("/7", "/8")
    origin.serve(newest, b"newer", {"Cache-Control": "max-age=300"})
    await site.get(PLAYLIST)
    for _ in range(20):
        await site.get(SEGMENT)
    origin.serve(PLAYLIST, MEDIA_PLAYLIST + b"#EXTINF:2,\n8.m4s\n")
    async with asyncio.timeout(PATIENCE_S):
        while b"8.m4s" not in (await site.get(PLAYLIST)).body:
            await asyncio.sleep(0.05)
    assert (await site.get(newest)).cache == "hit"
    figures = (await reported(node)).backend.figures().totals
    assert (figures["nginx_warmed"], figures["nginx_warm_errors"]) == (1, 0)


@needs("curl")
async def test_http_2_is_offered(site, running):
    await site.start_node(running)
    command = ["curl", "--silent", "--http2", "--cacert", site.settings["public__tls_ca_file"]]
    shown = ["--output", "-", "--write-out", " %{http_version} %{http_code}"]
    for _ in range(2):
        done = await asyncio.to_thread(
            subprocess.run,
            [*command, *shown, site.url + SEGMENT],
            capture_output=True,
            timeout=PATIENCE_S,
            check=True,
        )
        assert done.stdout == b"media 2 200"
    assert [(await connect(site, *offer))[1] for offer in (["h2", "http/1.1"], ["http/1.1"])] == [
        "h2",
        "http/1.1",
    ]


async def test_renewed_certificate_is_used_without_closing_connections(site, running, authority, origin):
    origin.serve("/big.m4s", bytes(20_000_000), {"Cache-Control": "max-age=300"})
    node = await site.start_node(running)
    cert = site.settings["public__tls_cert_file"]
    old = serial_number(cert)
    assert (await connect(site))[0] == old
    async with (
        aiohttp.ClientSession() as other,
        other.get(f"{site.url}/big.m4s", ssl=site.tls) as download,
    ):
        await download.content.readexactly(1000)
        authority.sign("pune", "127.0.0.1")
        async with asyncio.timeout(PATIENCE_S):  # for a moment, old workers accept connections as well
            while (await connect(site))[0] != serial_number(cert):
                await asyncio.sleep(0.05)
        assert len(await download.content.read()) == 20_000_000 - 1000
    await until(lambda: node._tls.files.reloads > 0)


async def test_mismatched_certificate_files_are_ignored(site, running, authority):
    await site.start_node(running)
    cert = site.settings["public__tls_cert_file"]
    old = serial_number(cert)
    other, _ = authority.sign("other", "127.0.0.1")
    shutil.copy(other, cert)
    await asyncio.sleep(0.5)
    assert (await connect(site))[0] == old
    assert (await site.get(SEGMENT)).status == 200
    authority.sign("pune", "127.0.0.1")
    async with asyncio.timeout(PATIENCE_S):
        while (await connect(site))[0] == old:
            await asyncio.sleep(0.05)


async def test_nodes_fill_from_each_other_through_tls(site, running, authority, origin, tmp_path):
    paths = [f"/live/v240/{number}.m4s" for number in range(12)]
    for path in paths:
        origin.serve(path, b"media", {"Cache-Control": "max-age=300"})
    async with aiohttp.ClientSession() as http:
        other = create_site(authority, http, tmp_path / "delhi", origin.url)
        await other.start_nginx(by_script=True)
        try:
            nodes = [await server.start_node(running) for server in (site, other)]
            await until(lambda: all(nodes_for_viewers(node) == 2 for node in nodes))
            for server in (site, other):
                assert {(await server.get(path)).status for path in paths} == {200}
            assert origin.counts.total() == len(paths)
            assert sum([(await reported(node)).cache.counters.peer_fills for node in nodes]) == len(paths)
            assert not any(node.cache.counters.peer_errors for node in nodes)
        finally:
            await other.stop_nginx()
