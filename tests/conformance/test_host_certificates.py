"""Each host gets the certificate of its service."""

import asyncio
import signal
import ssl
from contextlib import suppress
from datetime import timedelta

import pytest
from cryptography import x509
from yarl import URL

from conformance.conftest import BACKENDS
from conformance.paid import write_services
from conformance.zone import started_zone
from edge.model import ConfigError
from http_client import fetch, metric_value
from needs import needs
from nginx.tls import create_site
from wait import until


def service(name, host, files):
    certificate = f'tls_cert_file = "{files[0]}"\ntls_key_file = "{files[1]}"\n'
    return f'[[services]]\nname = "{name}"\nhosts = ["{host}"]\n{certificate}'


def serial_in(files):
    return x509.load_pem_x509_certificate(files[0].read_bytes()).serial_number


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("backend", BACKENDS)
async def test_certificates_are_selected_renewed_and_removed(
    backend, origin, running, http, authority, tmp_path, monkeypatch, caplog
):
    for module in ("node.services", "net.file_watcher"):
        monkeypatch.setattr(f"edge.{module}.CHECK_EVERY_S", 0.05)
    monkeypatch.setenv("LOOK_EVERY_S", "0.1")
    default, live = authority.sign("node", "127.0.0.1"), authority.sign("live", "live.tv.test")
    others = authority.sign("others", "*.tv.test", lasts=timedelta(hours=1))
    services = service("others", "*.tv.test", others) + service("live", "live.tv.test", live)
    settings = {
        "cache__origin": origin.url,
        "cache__services_file": write_services(tmp_path, services),
        "public__tls_cert_file": str(default[0]),
        "public__tls_key_file": str(default[1]),
    }
    client = ssl.create_default_context(cafile=authority.ca_file)
    client.check_hostname = False

    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"], **settings) as [subject]:

        async def serial_for(name):
            port = URL(subject.url).port
            _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client, server_hostname=name)
            given = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
            writer.close()
            return x509.load_der_x509_certificate(given).serial_number

        async def wait_for(expected):
            async def is_served():
                # nginx opens a file once for the certificate and once for the key. It may be renewed in between.
                with suppress(ssl.SSLError):
                    return {name: await serial_for(name) for name in expected} == expected

            await until(is_served)

        names = {"LIVE.tv.test": live, "a.tv.test": others, "tv.test": default, "": default}
        await wait_for({name: serial_in(files) for name, files in names.items()})
        metrics = (await fetch(http, f"{subject.node.member.admin}/metrics")).body.decode()
        expires = x509.load_pem_x509_certificate(others[0].read_bytes()).not_valid_after_utc.timestamp()
        assert metric_value(metrics, "edge_tls_certificate_expiry_timestamp_seconds") == expires

        renewed = {"live.tv.test": serial_in(authority.sign("live", "live.tv.test"))}
        await wait_for(renewed | {"": serial_in(authority.sign("node", "127.0.0.1"))})
        caplog.clear()
        live[1].write_bytes(others[1].read_bytes())
        await until(lambda: f"{live[0]} and {live[1]} do not make a pair" in caplog.text)
        assert await serial_for("live.tv.test") == renewed["live.tv.test"]

        write_services(tmp_path, "")
        await wait_for({"live.tv.test": serial_in(default)})
        await until(lambda: not list(tmp_path.glob("node-0/certificates/*")))


async def test_service_needs_tls_at_the_port(running, authority, tmp_path):
    file = write_services(tmp_path, service("live", "live.tv.test", authority.sign("live", "live.tv.test")))
    with pytest.raises(
        ConfigError, match=r"public\.tls_cert_file: is not set, but service live has a certificate"
    ):
        await running.start("pune", cache__services_file=file)


@pytest.mark.integration
@needs("nginx")
async def test_node_is_ready_only_once_nginx_has_the_certificates(origin, running, http, authority, tmp_path):
    file = write_services(tmp_path, service("live", "live.tv.test", authority.sign("live", "live.tv.test")))
    site = create_site(authority, http, tmp_path / "pune", origin.url, cache__services_file=file)
    await site.start_nginx()
    try:
        node = await running.start(site.settings.pop("node__name"), **site.settings)
        await until(lambda: node.backend.status.is_up and node.backend.workers.is_ready)
        assert node.backend.trouble == "nginx has not read the certificates of the services"
        site.nginx.send_signal(signal.SIGHUP)
        await until(lambda: not node.backend.trouble)
    finally:
        await site.stop_nginx()
