"""Varnish as a cache for live streams, to compare with."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

from edge.demo.reserved_ports import reserve_port
from edge.model import ConfigError
from loadtest.load.nodes.program import Program

_VCL = """vcl 4.1;
backend origin {{ .host = "{origin.hostname}"; .port = "{origin.port}"; }}
sub vcl_recv {{
    set req.url = regsub(req.url, "[?&]CMCD=[^&]*$", "");
}}
sub vcl_backend_response {{
    set beresp.grace = 1s;
}}
"""


@contextmanager
def varnish_cache(origin: str, folder: Path) -> Iterator[tuple[str, Program]]:
    """Run Varnish without a reader of its log; gives its URL and its process."""
    if shutil.which("varnishd") is None:
        raise ConfigError("varnishd", "is not installed", "apt-get install varnish")
    folder.mkdir(parents=True)
    file, address = folder / "default.vcl", f"127.0.0.1:{reserve_port()}"
    file.write_text(_VCL.format(origin=urlsplit(origin)))
    options = ("-F", "-j", "none", "-T", "none", "-s", "malloc,1g", "-n", str(folder / "state"))
    # By default it drops viewers who ask for a segment together, and closes idle connections far sooner than nginx.
    limits = ("-p", "thread_queue_limit=100000", "-p", "timeout_idle=65")
    with Program("varnishd", *options, *limits, "-a", address, "-f", str(file)) as program:
        yield f"http://{address}", program
