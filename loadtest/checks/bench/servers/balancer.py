"""The HAProxy of `edge failover-config haproxy`, which ends TLS in front of one node."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from edge.demo.reserved_ports import reserve_port
from edge.failover.haproxy import haproxy_config
from loadtest.checks.bench.rows import NotMeasuredError
from loadtest.checks.bench.servers.nginx import Certificate
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import FIRST_HOST
from loadtest.load.nodes.program import Program

_HAPROXY = "haproxy3"


@contextmanager
def run_balancer(node_url: str, certificate: Certificate) -> Iterator[tuple[str, Program]]:
    """Gives its URL and its process, which has one thread."""
    if shutil.which(_HAPROXY) is None:
        raise NotMeasuredError(f"it needs {_HAPROXY}; run `make tools`")
    bind = f"127.0.0.{FIRST_HOST}:{reserve_port()}"
    both = certificate.cert_file.with_name("haproxy.pem")
    both.write_bytes(certificate.cert_file.read_bytes() + certificate.key_file.read_bytes())
    config = haproxy_config([node_url], bind=bind, cert_file=str(both), agent_port=reserve_port())
    (file := both.with_name("haproxy.cfg")).write_text(f"global\n    nbthread 1\n{config}")
    with Program(_HAPROXY, "-db", "-f", str(file)) as program:
        wait_until_served(f"https://{bind}/v1/ready", certificate.cert_file)
        yield f"https://{bind}", program
