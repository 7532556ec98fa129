"""Starts nginx with a certificate, and connects to it."""

import asyncio
import ssl

from cryptography import x509

from nginx.site import Site


def create_site(authority, http, folder, origin, **more):
    cert, key = authority.sign(folder.name, "127.0.0.1")
    files = {"cert": cert, "key": key, "ca": authority.ca_file}
    given = {f"public__tls_{name}_file": str(path) for name, path in files.items()}
    site = Site(folder, origin, http, node__name=folder.name, node__zone="west", **given, **more)
    site.tls = ssl.create_default_context(cafile=authority.ca_file)
    return site


async def connect(site, *protocols):
    """Open a connection; return the serial number of the certificate and the negotiated protocol."""
    context = ssl.create_default_context(cafile=site.settings["public__tls_ca_file"])
    context.set_alpn_protocols(protocols or ["http/1.1"])
    host, port = site.url.removeprefix("https://").split(":")
    _, writer = await asyncio.open_connection(host, int(port), ssl=context, server_hostname=host)
    found: ssl.SSLObject = writer.get_extra_info("ssl_object")
    given = found.getpeercert(binary_form=True)
    assert given
    protocol = found.selected_alpn_protocol()
    writer.close()
    return x509.load_der_x509_certificate(given).serial_number, protocol
