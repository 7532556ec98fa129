"""nginx without `edge`, to compare with."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from edge.config import Source, load
from edge.demo.reserved_ports import reserve_port
from edge.nginx.config import render
from loadtest.nodes.cluster import nginx_settings, run_nginx
from loadtest.nodes.program import Program

_MINIMAL = """
user root;
worker_processes 1;
daemon off;
pid {folder}/nginx.pid;
error_log stderr warn;
events {{ worker_connections 16384; }}
http {{
    default_type application/octet-stream;
    server_tokens off;
    sendfile {sendfile};
    tcp_nopush off;
    tcp_nodelay on;
    keepalive_timeout 65s;
    keepalive_requests 100000;
    access_log off;
    {http}
    server {{
        listen 127.0.0.1:{port}{tls} backlog=4096;
        {server}
    }}
}}
"""


class RunningNginx(NamedTuple):
    """A running nginx."""

    url: str
    program: Program


class Certificate(NamedTuple):
    """The files of a certificate that is its own authority."""

    cert_file: Path
    key_file: Path

    @property
    def settings(self) -> dict[str, str]:
        """Settings with which a node offers TLS."""
        cert, key = str(self.cert_file), str(self.key_file)
        return {"public.tls_cert_file": cert, "public.tls_key_file": key, "public.tls_ca_file": cert}


def create_certificate(folder: Path, *addresses: str) -> Certificate:
    """Create a certificate for IP addresses."""
    certificate = Certificate(folder / "tls.crt", folder / "tls.key")
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += [
        "-subj",
        "/CN=bench",
        "-addext",
        f"subjectAltName={','.join(f'IP:{one}' for one in addresses)}",
    ]
    command += ["-keyout", str(certificate.key_file), "-out", str(certificate.cert_file)]
    subprocess.run(command, capture_output=True, timeout=10, check=True)
    return certificate


@contextmanager
def same_without_edge(
    origin: str, folder: Path, certificate: Certificate | None = None
) -> Iterator[RunningNginx]:
    """The configuration that `edge nginx-config` writes, but with the origin in place of `edge`, and no access log."""
    port = reserve_port()
    settings = nginx_settings(folder) | {"node.name": "bench", "public.bind": f"127.0.0.1:{port}"}
    if certificate:
        settings |= certificate.settings
    lines = render(load(Source.flags(settings | {"cache.origin": origin}))).splitlines()
    config = "\n".join(line for line in lines if not line.lstrip().startswith("access_log /"))
    config = re.sub(r"unix:\S+\.sock", origin.removeprefix("http://"), config)  # of the workers
    with run_nginx(config, folder) as program:
        yield RunningNginx(f"http{'s' if certificate else ''}://127.0.0.1:{port}", program)


@contextmanager
def minimal_cache(
    origin: str, folder: Path, certificate: Certificate | None = None
) -> Iterator[RunningNginx]:
    """The shortest configuration that caches."""
    zone = "levels=1:2 use_temp_path=off keys_zone=plain:10m max_size=1g inactive=600s"
    server = f'location / {{ proxy_cache plain; proxy_cache_key "$uri"; proxy_pass {origin}; }}'
    http = f"proxy_cache_path {folder}/cache {zone};"
    with _run_minimal(folder, http=http, server=server, certificate=certificate) as running:
        yield running


@contextmanager
def static_file(path: str, body: bytes, folder: Path, sendfile: str = "on") -> Iterator[RunningNginx]:
    """The shortest configuration that serves one file."""
    file = folder / "files" / path.lstrip("/")
    file.parent.mkdir(parents=True)
    file.write_bytes(body)
    with _run_minimal(folder, server=f"root {folder}/files;", sendfile=sendfile) as running:
        yield running


@contextmanager
def _run_minimal(
    folder: Path,
    *,
    server: str,
    http: str = "",
    sendfile: str = "on",
    certificate: Certificate | None = None,
) -> Iterator[RunningNginx]:
    port = reserve_port()
    tls = ""
    if certificate:
        tls = " ssl http2"
        server += f" ssl_certificate {certificate.cert_file}; ssl_certificate_key {certificate.key_file};"
        server += " ssl_protocols TLSv1.2 TLSv1.3;"  # nginx before 1.23.4 offers no TLS 1.3 by default
    config = _MINIMAL.format(folder=folder, port=port, server=server, http=http, sendfile=sendfile, tls=tls)
    with run_nginx(config, folder) as program:
        yield RunningNginx(f"http{'s' if certificate else ''}://127.0.0.1:{port}", program)
