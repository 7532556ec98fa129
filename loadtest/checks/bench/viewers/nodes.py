"""Nodes with nginx for paced viewers, their metrics, and signed URLs for them."""

import json
import re
import signal
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import psutil
from prometheus_client.parser import text_string_to_metric_families

from edge.public.signing.keys import new_key, read_keys
from edge.public.signing.token import create_token
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.viewers.costs import Server
from loadtest.load.nodes.client import fetch, wait_until_served
from loadtest.load.nodes.cluster import Node, run_nodes

LIVE = "/live/match/main.m3u8"
NODE = {"node.name": "bench", "cache.backend": "nginx", "node.capacity": "100000"}
# All kinds of viewers are to be served in full, however busy the machine is that also runs the players.
_ALWAYS_SERVING = {"monsoon.enabled": "false"}
PROTECTED = {"monsoon.enabled": "true"}  # gives `node_server` the default again
_ORIGIN_DELAY_S = 0.1
_RELOAD_S = 10.0
_TOKEN_S = 4 * 3600


@contextmanager
def paced_origin(kbps: int) -> Iterator[str]:
    """Run an origin that is 100 ms away; gives its URL."""
    with run_server("paced_origin", str(kbps), str(_ORIGIN_DELAY_S)) as url:
        yield url


@contextmanager
def node_server(
    origin: str, settings: Mapping[str, str] | None = None, ready_path: str = "/live/ready/main.m3u8"
) -> Iterator[Server]:
    """Run one node, and wait until it serves."""
    with run_nodes(origin, [NODE | _ALWAYS_SERVING | dict(settings or {})]) as (node,):
        ca_file = (settings or {}).get("public.tls_ca_file")
        wait_until_served(node.public_url + ready_path, Path(ca_file) if ca_file else None)
        reload_nginx(node)
        yield server_of(node)


def reload_nginx(node: Node) -> None:
    """Let nginx read the services and secrets that the node has written, as `edge nginx` would."""
    nginx = psutil.Process(node.programs[0].pid)
    before = [one for one in nginx.children() if "worker" in " ".join(one.cmdline())]
    nginx.send_signal(signal.SIGHUP)
    psutil.wait_procs(before, _RELOAD_S)


def server_of(node: Node) -> Server:
    """The processes of a node with nginx."""
    nginx, main = node.programs
    return Server(
        node.public_url,
        nginx.pid,
        main.pid,
        lambda: metric(node, "edge_worker_requests_total"),
        node.admin_url,
    )


def metric(node: Node, name: str) -> float:
    """The sum of a metric's samples."""
    families = text_string_to_metric_families(fetch(f"{node.admin_url}/metrics").decode())
    return float(sum(one.value for family in families for one in family.samples if one.name == name))


@contextmanager
def signing() -> Iterator[tuple[dict[str, str], Callable[[str], str]]]:
    """Settings with which `LIVE` needs a token, and its URL at a server, with a new token each time."""
    with tempfile.TemporaryDirectory() as name:
        file = Path(name) / "keys.json"
        file.touch(0o600)
        file.write_text(json.dumps({"keys": [new_key("HS256")]}))
        (key,), folder = read_keys(str(file)), LIVE.rpartition("/")[0] + "/"

        def signed_url(server: str) -> str:
            scope = f"regex:{re.escape(server + folder)}.*"
            claims = {"exp": int(time.time()) + _TOKEN_S, "sub": uuid.uuid4().hex, "cdniuc": scope}
            return f"{server}{LIVE}?URISigningPackage={create_token(claims, key)}"

        yield {"signing.keys_file": str(file), "signing.required_prefixes": folder}, signed_url
