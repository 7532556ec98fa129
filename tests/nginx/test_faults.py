"""A dead node, a full volume, and an address with too many requests."""

import asyncio
import re
from contextlib import asynccontextmanager
from urllib.parse import quote

import aiohttp
import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from cache.large_files import FILM, MIB, LargeFile
from conformance.paid import write_services
from edge.config import TOKEN_FIELD
from edge.config.signing import KeysFile
from edge.nginx import access_log
from edge.nginx.config import render
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site, backend, cached_files, reported, signing, workers_know_of_full_volume
from public.signing.signer import Signer
from volumes import fill_up, small_volume
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]
PAGE = "https://www.example.com"


@pytest.fixture
def volume(tmp_path):
    with small_volume(tmp_path / "volume", 24) as folder:
        yield folder


@asynccontextmanager
async def started(site, running, **how):
    await site.start_nginx(**how)
    try:
        yield await site.start_node(running)
    finally:
        await site.stop_nginx()


def total(node, name):
    return backend(node).figures().totals[name]


@pytest.mark.nightly
async def test_failover_keeps_service_marks_and_credentials_for_every_kind_of_object(
    origin, http, running, tmp_path
):
    origin.on(FILM, LargeFile(9 * MIB))
    services = f'[[services]]\nname = "tv"\nhosts = ["tv.example.com"]\ncors_sites = ["{PAGE}"]\n'
    settings = {"cache__services_file": write_services(tmp_path, services)}
    delhi = await running.start("delhi", **settings)
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    fields = {"Host": "tv.example.com", "Origin": PAGE, "Range": "bytes=0-9"}

    async def has_status(status):
        return (await site.get(FILM, **fields)).status == status

    async with started(site, running, by_script=True, LOOK_EVERY_S="0.1", HANG_AFTER_S="2") as node:
        await until(lambda: backend(node).status.services == backend(node).files.services.version)
        await until(lambda: (site.folder / "heartbeat").read_text() == delhi.member.public)
        await until(lambda: has_status(206))
        await running.crash("pune")
        await until(lambda: has_status(302))
        for route, path in (("", FILM), ("", f"{SEGMENT}?a=1"), ("", PLAYLIST), ("/v1/route", PLAYLIST)):
            moved = (await site.get(route + path, **fields)).headers
            assert moved["Location"] == f"{delhi.member.public}{route}/@tv{path}"
            assert (moved["Access-Control-Allow-Origin"], moved["Access-Control-Allow-Credentials"]) == (
                PAGE,
                "true",
            )


async def test_no_error_page_follows_the_slices_that_were_sent(site, running, origin, http):
    origin.on(FILM, film := LargeFile(9 * MIB))
    await site.start_node(running)
    await site.get(FILM, Range="bytes=0-9")
    await until(lambda: [file for file in cached_files(site.folder) if "." not in file.name])
    await running.crash("pune")
    assert (await site.get(FILM, Range=f"bytes={2 * MIB}-")).status == 503
    for first in (0, 2 * MIB - 4):  # few bytes are still in nginx's buffer when the next slice fails
        received = b""
        with pytest.raises(aiohttp.ClientError):  # noqa: PT012
            async with http.get(
                site.url + FILM, headers={"Range": f"bytes={first}-{2 * MIB + 9}"}
            ) as response:
                async for piece in response.content.iter_any():
                    received += piece
        assert film.body[first:].startswith(received)


@needs("mount", "umount")
async def test_on_a_full_volume_signed_viewers_are_served_and_counted(
    origin, http, running, tmp_path, volume
):
    signer = Signer(tmp_path)
    site = Site(volume / "shared", origin.url, http, **signing(signer))
    async with started(site, running) as node:
        fill_up(volume)
        await until(lambda: workers_know_of_full_volume(node))
        for number in range(50):
            assert (
                await site.get(f"{SEGMENT}?{TOKEN_FIELD}={signer.token(sub=str(number))}")
            ).body == b"media"
        await until(lambda: node.traffic.requests_total == 50)
        assert total(await reported(node), "nginx_errors") == total(node, "nginx_log_lost_lines") == 0


@pytest.mark.nightly
@needs("mount", "umount")
async def test_lost_lines_are_counted_if_the_volume_cannot_reserve_space(
    origin, http, running, volume, monkeypatch
):
    monkeypatch.setattr(access_log, "_reserve", lambda _: False)
    site = Site(volume / "shared", origin.url, http)
    async with started(site, running) as node:
        await until(lambda: backend(node).totals._unlogged)  # the request by which `site` has found nginx
        fill_up(volume)
        await until(
            lambda: backend(node).workers.reports[0].is_log_full and workers_know_of_full_volume(node)
        )
        for _ in range(50):
            assert (await site.get(SEGMENT)).status == 200
        await until(lambda: total(node, "nginx_log_lost_lines") >= 50)
        assert total(await reported(node), "nginx_log_lost_lines") == 50


async def test_errors_of_nginx_are_logged_without_tokens(origin, http, running, tmp_path, caplog, capfd):
    signer = Signer(tmp_path)
    site, token = Site(tmp_path / "shared", origin.url, http, **signing(signer)), signer.token()
    async with started(site, running) as node:
        (site.folder / "worker-0.sock").unlink()
        assert (await site.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")).status == 503
        for name in ("worker-0.sock", "./worker-0.sock"):  # nginx tries twice
            line = f"nginx: connect() to unix:{name} failed (2: No such file"
            await until(lambda line=line: line in caplog.text)
        assert total(await reported(node), "nginx_errors") == 2
    assert token.split(".")[2] not in caplog.text + capfd.readouterr().err


async def test_no_token_reaches_the_log_that_nginx_writes(origin, http, running, tmp_path):
    signer = Signer(tmp_path)
    site = Site(
        tmp_path / "shared", origin.url, http, log__access_path=str(tmp_path / "log"), **signing(signer)
    )
    token = signer.token()
    next_object = f'bl=1,nor="8.m4s?{TOKEN_FIELD}={token}",sid="s-1"'
    url, ident = f'"8,a.m4s?{TOKEN_FIELD}={token}"', "0123456789abcdef" * 4
    version_2 = f'bl=(2),cid="{ident}",com.example-url={url},nor=({url};r="0-9" {url}),sid="{ident}",v=2'
    async with started(site, running) as node:
        guard = node.serving.signing
        sealed = guard.seals.seal(token, guard.verifiers.of(KeysFile()).verify(token), "", "/live/")
        requests = [
            (f"{SEGMENT};{TOKEN_FIELD}={token}", {}),
            (f"/live%3B{TOKEN_FIELD}={token}/7.m4s", {}),
            (f"/live/edge-token={token}/7.m4s", {}),
            (f"/live/edge-token={sealed}/edge-token={sealed}/7.m4s", {}),
            (f"/live/edge-token={sealed}/7.m4s", {"method": "OPTIONS"}),
            (f"/live/edge-token={sealed}/7.m4s", {"method": "POST"}),
            (f"{SEGMENT}?CMCD={quote(next_object)}", {}),
            (SEGMENT, {"CMCD_Request": next_object}),
            (f"{SEGMENT}?CMCD={quote(version_2)}", {}),
            (f"{SEGMENT}?CMCD={quote(version_2, safe=',=')}", {}),
            *((SEGMENT, {f"CMCD_{name}": version_2}) for name in ("Object", "Request", "Session", "Status")),
        ]
        for target, fields in requests:
            await site.get(target, **fields)
        await until(lambda: total(node, "nginx_log_lines") == len(requests))
        text = (site.folder / "access.log").read_text()
    assert token.split(".")[2] not in text
    assert '"bl%3D1%2Csid%3D%22s-1%22"' in text
    assert text.count(ident) == 2 * 6


@pytest.mark.parametrize("is_proxy", [False, True])
async def test_one_address_cannot_take_all_connections(
    origin, http, running, tmp_path, connect, monkeypatch, is_proxy
):
    def with_low_limit(config):
        return re.sub(r"limit_conn edge-clients \d+", "limit_conn edge-clients 3", render(config))

    monkeypatch.setattr("nginx.site.render", with_low_limit)
    release = origin.hold(SEGMENT, b"media", MEDIA)
    site = Site(
        tmp_path / "shared", origin.url, http, routing__trusted_proxies="127.0.0.7" if is_proxy else ""
    )
    request = f"GET {SEGMENT} HTTP/1.1\r\nHost: a\r\n\r\n".encode()

    async def is_served(reader):
        try:
            return await reader.readline() == b"HTTP/1.1 200 OK\r\n"
        except ConnectionResetError:
            return False

    async with started(site, running) as node:
        readers = [(await connect(site.url, request, "127.0.0.7"))[0] for _ in range(5)]
        await until(lambda: total(node, "nginx_limited") == 2 or is_proxy)
        assert (await site.get(PLAYLIST)).status == 200
        release.set()
        assert sum(await asyncio.gather(*map(is_served, readers))) == (5 if is_proxy else 3)
