import asyncio
import ssl
import warnings
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest
from cryptography import x509

from certificates import Authority
from edge.config import PublicConfig
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.tls import PublicTls


def create_tls(cert, key, ca=None):
    files = PublicConfig(tls_cert_file=str(cert), tls_key_file=str(key), tls_ca_file=str(ca) if ca else "")
    return PublicTls(files, ClientTls())


@asynccontextmanager
async def listening(tls):
    async def answer(_, writer):
        writer.close()

    server = await asyncio.start_server(answer, "127.0.0.1", 0, ssl=tls.server)
    async with server:
        yield server.sockets[0].getsockname()[1]


async def server_certificate(port, context, name="127.0.0.1"):
    """The certificate that a server presents. An address as `name` is not sent in the handshake."""
    _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=name)
    der = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
    writer.close()
    return x509.load_der_x509_certificate(der)


def common_name(certificate):
    return certificate.subject.rfc4514_string()


def client_context(authority):
    return ssl.create_default_context(cafile=authority.ca_file)


async def test_changed_certificate_is_used_for_new_connections(authority):
    tls = create_tls(*authority.sign("node", "127.0.0.1", "edge.example"))
    async with listening(tls) as port:
        client = client_context(authority)
        first = await server_certificate(port, client)
        assert (tls.expires_s, tls.files.reloads) == (first.not_valid_after_utc.timestamp(), 0)
        tls.files.reload_changed()
        assert await server_certificate(port, client) == first

        authority.sign("node", "127.0.0.1", "edge.example", lasts=timedelta(days=9))
        tls.files.reload_changed()
        for name in ("127.0.0.1", "edge.example"):
            assert await server_certificate(port, client, name) != first
        assert (tls.files.reloads, tls.files.failures) == (1, 0)
    assert tls.expires_s == pytest.approx(first.not_valid_after_utc.timestamp() + 8 * 86_400, abs=5)


async def test_invalid_new_files_are_ignored(authority, caplog):
    cert, key = authority.sign("node", "127.0.0.1")
    tls, kept = create_tls(cert, key), cert.read_bytes()
    async with listening(tls) as port:
        client = client_context(authority)
        first = await server_certificate(port, client)
        newer_cert, newer_key = authority.sign("other", "127.0.0.1")
        cert.write_bytes(newer_cert.read_bytes())  # some tools write the two files one after the other
        tls.files.reload_changed()
        tls.files.reload_changed()  # unchanged since
        assert (await server_certificate(port, client), tls.files.failures) == (first, 1)
        assert "do not make a pair" in caplog.text

        key.write_bytes(newer_key.read_bytes())
        tls.files.reload_changed()
        assert common_name(await server_certificate(port, client)) == "CN=other"

        cert.unlink()
        tls.files.reload_changed()
        assert common_name(await server_certificate(port, client)) == "CN=other"
        assert (tls.files.reloads, tls.files.failures) == (1, 2)
        cert.write_bytes(kept)


async def test_changed_files_are_detected(authority, monkeypatch):
    monkeypatch.setattr("edge.net.file_watcher.CHECK_EVERY_S", 0.02)
    tls = create_tls(*authority.sign("node", "127.0.0.1"))
    running = asyncio.create_task(tls.files.run())
    authority.sign("node", "127.0.0.1")
    async with asyncio.timeout(5):
        while not tls.files.reloads:
            await asyncio.sleep(0.01)
    running.cancel()


async def test_tls_1_1_is_rejected(authority):
    old = client_context(authority)
    with warnings.catch_warnings(action="ignore"):
        old.minimum_version = ssl.TLSVersion.TLSv1
        old.maximum_version = ssl.TLSVersion.TLSv1_1
    old.set_ciphers("DEFAULT@SECLEVEL=0")
    newer = client_context(authority)
    newer.maximum_version = ssl.TLSVersion.TLSv1_2
    async with listening(create_tls(*authority.sign("node", "127.0.0.1"))) as port:
        assert common_name(await server_certificate(port, newer)) == "CN=node"
        with pytest.raises((ssl.SSLError, ConnectionResetError)):
            await server_certificate(port, old)


def test_invalid_files_are_reported(authority, tmp_path):
    cert, key = authority.sign("node", "127.0.0.1")
    _, other = authority.sign("other", "127.0.0.1")
    _, locked = authority.sign("locked", "127.0.0.1", password="secret")
    text = tmp_path / "text"
    text.write_text("no certificate\n")
    for files, message in (
        ((tmp_path / "none", key), "public.tls_cert_file: .*none cannot be read"),
        ((cert, tmp_path / "none"), "public.tls_key_file: .*none cannot be read"),
        ((cert, other), "public.tls_cert_file: .* do not make a pair: KEY_VALUES_MISMATCH"),
        ((cert, locked), "public.tls_cert_file: .* do not make a pair: .*password"),
        ((text, key), "public.tls_cert_file: .* do not make a pair"),
        ((cert, key, text), "public.tls_ca_file: .*text"),
    ):
        with pytest.raises(ConfigError, match=message):
            create_tls(*files)


def test_without_files_there_is_no_tls(authority):
    tls = PublicTls(PublicConfig(), ClientTls())
    tls.files.reload_changed()
    assert (tls.server, tls.expires_s, tls.files.reloads, tls.files.failures) == (None, None, 0, 0)


def test_changed_ca_file_is_used_for_other_nodes(authority, tmp_path):
    cert, key = authority.sign("node", "127.0.0.1")
    peers = ClientTls()
    files = PublicConfig(
        tls_cert_file=str(cert),
        tls_key_file=str(key),
        tls_ca_file=str(authority.ca_file),
        tls_peer_name="edge",
    )
    tls = PublicTls(files, peers)
    assert peers.name == "edge"
    assert isinstance(peers.context, ssl.SSLContext)
    [before] = peers.context.get_ca_certs()
    Authority(tmp_path)
    tls.files.reload_changed()
    [after] = peers.context.get_ca_certs()
    assert before["serialNumber"] != after["serialNumber"]
