"""nginx without `edge`, to compare with."""

import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from jinja2 import Template

from edge.config import Source, load
from edge.demo.reserved_ports import reserve_port
from edge.nginx.config import render
from edge.nginx.flags import FlagFiles
from edge.nginx.shared_folder import SharedFolder
from loadtest.load.nodes.cluster import nginx_settings, run_nginx
from loadtest.load.nodes.program import Program

_MINIMAL = Path(__file__).with_name("minimal_nginx.conf.j2")
_HOUR_S = 3600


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
def same_without_edge(origin: str, folder: Path) -> Iterator[RunningNginx]:
    """The configuration that `edge nginx-config` writes, but with the origin in place of `edge`, and no access log."""
    port = reserve_port()
    settings = nginx_settings(folder) | {"node.name": "bench", "public.bind": f"127.0.0.1:{port}"}
    lines = render(load(Source.flags(settings | {"cache.origin": origin}))).splitlines()
    config = "\n".join(line for line in lines if not line.lstrip().startswith("access_log /"))
    config = re.sub(r"unix:\S+\.sock", origin.removeprefix("http://"), config)  # of the workers
    (shared := SharedFolder(folder)).flags.mkdir(parents=True, exist_ok=True)
    FlagFiles(shared).vouch(time.time(), _HOUR_S)
    with run_nginx(config, folder) as program:
        yield RunningNginx(f"http://127.0.0.1:{port}", program)


@contextmanager
def minimal_cache(origin: str, folder: Path) -> Iterator[RunningNginx]:
    """The shortest configuration that caches."""
    with _run_minimal(folder, origin=origin) as running:
        yield running


@contextmanager
def static_file(path: str, body: bytes, folder: Path) -> Iterator[RunningNginx]:
    """The shortest configuration that serves one file."""
    file = folder / "files" / path.lstrip("/")
    file.parent.mkdir(parents=True)
    file.write_bytes(body)
    with _run_minimal(folder) as running:
        yield running


@contextmanager
def cache_for_misses(origin: str, folder: Path) -> Iterator[RunningNginx]:
    """As `minimal_cache`, with what makes a miss cheap: connections that stay open, and large buffers."""
    with _run_minimal(folder, origin=origin, for_misses=True) as running:
        yield running


@contextmanager
def same_file_everywhere(body: bytes, folder: Path) -> Iterator[RunningNginx]:
    """An origin that has one body at every path."""
    (folder / "files").mkdir(parents=True)
    (folder / "files" / "object").write_bytes(body)
    with _run_minimal(folder, for_misses=True) as running:
        yield running


@contextmanager
def _run_minimal(
    folder: Path,
    *,
    origin: str = "",
    for_misses: bool = False,
) -> Iterator[RunningNginx]:
    port = reserve_port()
    template = Template(_MINIMAL.read_text("utf-8"))
    config = template.render(
        folder=folder,
        port=port,
        origin=origin,
        for_misses=for_misses,
    )
    with run_nginx(config, folder) as program:
        yield RunningNginx(f"http://127.0.0.1:{port}", program)
