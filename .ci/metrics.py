"""Writes docs/METRICS.md: every metric that a node exposes, read from running nodes.

`make metrics` fails if the page is out of date; `make metrics ARGS=--write` updates it.
"""

import argparse
import asyncio
import importlib
import os
import sys
import tempfile
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [path for path in (str(ROOT), str(ROOT / "tests")) if path not in sys.path]

from prometheus_client.core import Metric  # noqa: E402

from certificates import Authority  # noqa: E402
from edge.app import Node  # noqa: E402
from edge.demo.reserved_ports import reserve_ports  # noqa: E402
from kubernetes_api.fake_apiserver import NAMESPACE, SERVICE, FakeApiServer  # noqa: E402
from public.signing.signer import HOST, Signer  # noqa: E402
from running_node import Running  # noqa: E402

PAGE = ROOT / "docs/METRICS.md"
UNUSED_URL = "http://127.0.0.1:1"  # nothing is requested from it
MACHINE = "machine"
UNITS = ("seconds", "bytes", "kbps", "ratio", "streams", "viewers", "objects")
# Sections of the page: title, introduction, and the prefixes of the metrics, without `edge_`. The first match counts.
SECTIONS = (
    ("Gossip", "Datagrams, probes, synchronisation, the backup path and the event log.", ("gossip", "seed")),
    ("Cache", "The cache of the node's own process, with either backend.", ("cache",)),
    ("nginx", "Only with `cache.backend = nginx`.", ("nginx",)),
    ("Origins", "Per origin in `cache.origin`, `cache.origins` or a service.", ("origin",)),
    ("Live streams", "Streams that are stuck or moved. `edge origins` names them.", ("stream_",)),
    (
        "Services",
        "Per service in the services file; `-` is what belongs to none. Without services, there are no series.",
        ("service",),
    ),
    ("Other CDNs", "Per CDN in the services file.", ("cdn",)),
    ("Routing", "Where viewers are sent.", ("routing", "redirects", "unroutable", "places")),
    ("DNS", "Only with `dns.bind`.", ("dns",)),
    ("Steering", "Content steering.", ("steering",)),
    ("Admission", "New sessions and current capacity.", ("admission", "multivariant", "safe")),
    ("Quality", "Playback quality that players report, for at most 64 zones and providers.", ("quality",)),
    ("Monsoon", "Degradation of service.", ("monsoon",)),
    ("Pre-warming", "Objects fetched before a viewer requests them.", ("prewarm",)),
    ("Schedule", "Planned events. An autoscaler can use the first two metrics.", ("schedule",)),
    ("Signed URLs", "Only if `signing.keys_file` is set.", ("signing",)),
    ("TLS", "The expiry is exposed only if `public.tls_cert_file` is set.", ("tls",)),
    ("Admin", "The admin port. The expiry is exposed only if `admin.tls_cert_file` is set.", ("admin",)),
    ("Tracing", "Only with `tracing.enabled`.", ("tracing",)),
    ("Kubernetes", "Only with `kubernetes.discovery`.", ("kubernetes",)),
    ("Node", "The node, the members it knows, and its traffic.", ("",)),
)
HEAD = """# Metrics

`GET /metrics` on the admin port returns these metrics in the Prometheus text format. This page is generated from nodes
by `make metrics ARGS=--write`; do not edit it. [monitoring.md](monitoring.md) explains alerts and dashboards.

Counters start at 0 when the process starts. A series with labels appears with its first event.
`edge_node_info` identifies the node; join it by `job` and `instance`:
`sum by (zone) (edge_streams * on (job, instance) group_left (zone) edge_node_info)`.
"""


@asynccontextmanager
async def nodes() -> AsyncIterator[list[Node]]:
    """One running node of each cache backend; together they have every optional part."""
    importlib.import_module("edge.kubernetes.api")  # importing it later would exceed the node's start timeout
    server = FakeApiServer()
    server.machines[MACHINE] = {"topology.kubernetes.io/zone": "west"}
    await server.start()
    with tempfile.TemporaryDirectory() as name:
        folder, running = Path(name), Running(UNUSED_URL)
        with mock.patch.dict(os.environ, KUBECONFIG=str(server.kubeconfig(folder))):
            try:
                nginx = await running.start("delhi", **_nginx_settings(folder))
                yield [await running.start("pune", **_embedded_settings(folder)), nginx]
            finally:
                await running.end()
                await server.stop()


def _embedded_settings(folder: Path) -> dict[str, str]:
    cert, key = map(str, Authority(folder).sign("pune", "127.0.0.1"))
    return {
        "cache__disk_path": str(folder / "disk"),
        **{f"{port}__tls_cert_file": cert for port in ("public", "admin")},
        **{f"{port}__tls_key_file": key for port in ("public", "admin")},
        "signing__keys_file": str(Signer(folder).file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
        "dns__domain": "cdn.example.com",
        "dns__servers": "127.0.0.1",
        "dns__bind": f"127.0.0.1:{reserve_ports(1)[0]}",
        "tracing__enabled": "true",
        "tracing__endpoint": UNUSED_URL,
        "kubernetes__discovery": "true",
        "kubernetes__namespace": NAMESPACE,
        "kubernetes__service": SERVICE,
        "kubernetes__node_name": MACHINE,
    }


def _nginx_settings(folder: Path) -> dict[str, str]:
    """nginx itself does not run; the node exposes its metrics all the same."""
    names = ("public__bind", "nginx__bind", "nginx__status_bind")
    binds = {name: f"127.0.0.1:{port}" for name, port in zip(names, reserve_ports(3), strict=True)}
    return {"cache__backend": "nginx", "nginx__folder": str(folder / "nginx"), **binds}


def metrics_of(running: Iterable[Node]) -> dict[str, Metric]:
    """All metrics of these nodes, by exposed name, sorted."""
    found = {}
    for node in running:
        for metric in node._collector.collect():
            found[metric.name + ("_total" if metric.type == "counter" else "")] = metric
    return dict(sorted(found.items()))


def labels_of(metric: Metric) -> list[str]:
    """Names of a metric's labels; only this private attribute has them while there are no samples."""
    return list(getattr(metric, "_labelnames", ()))


def page(metrics: dict[str, Metric]) -> str:
    """The text of docs/METRICS.md."""
    rows: dict[str, list[str]] = {title: [] for title, *_ in (SECTIONS[-1], *SECTIONS[:-1])}
    for name, metric in metrics.items():
        title = next(one for one, _, begins in SECTIONS if name.removeprefix("edge_").startswith(begins))
        last = name.removesuffix("_total").rpartition("_")[2]
        labels = ", ".join(f"`{label}`" for label in labels_of(metric))
        text = metric.documentation.replace("|", "\\|")
        unit = last if last in UNITS else ""
        rows[title].append(f"| `{name}` | {metric.type} | {unit} | {labels} | {text} |\n")
    introductions = {title: text for title, text, _ in SECTIONS}
    table = "| metric | type | unit | labels | meaning |\n| --- | --- | --- | --- | --- |\n"
    return HEAD + "".join(
        f"\n## {title}\n\n{introductions[title]}\n\n{table}{''.join(lines)}" for title, lines in rows.items()
    )


async def _current_page() -> str:
    async with nodes() as running:
        return page(metrics_of(running))


def main() -> None:
    """Compare the page with the nodes, or write it."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="update docs/METRICS.md")
    write = parser.parse_args().write
    text = asyncio.run(_current_page())
    if write:
        PAGE.write_text(text, "utf-8")
    elif PAGE.read_text("utf-8") != text:
        sys.exit("docs/METRICS.md is out of date; run `make metrics ARGS=--write`")
    print("docs/METRICS.md is up to date")


if __name__ == "__main__":
    main()
