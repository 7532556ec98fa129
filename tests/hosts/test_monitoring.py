"""Prometheus, set up by a cluster file, scrapes a real HAProxy. Its alerts reach a mock Alertmanager."""

import asyncio
import re

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from edge.demo.reserved_ports import reserve_port
from edge.hosts.folders import write_folders
from http_client import fetch
from monitoring.prometheus import Prometheus
from needs import needs
from programs import Process
from wait import until

DESCRIPTION = """origins = "http://10.0.0.9"
alertmanagers = "{alertmanager}"
[zones.pune]
nodes.a = "10.0.0.1"
balancers.lb = "10.0.0.50"
"""


def move_to_loopback(file, ports):
    """Also lets each wait last a second, and HAProxy run without its user."""
    text = re.sub(
        r"(?:10\.0\.0\.\d+|0\.0\.0\.0|127\.0\.0\.1):(\d{2,4})\b",
        lambda found: f"127.0.0.1:{ports.setdefault(found[0], reserve_port())}",
        file.read_text(),
    )
    text = re.sub(r"(interval|for): \d+[sm]", r"\1: 1s", text)
    file.write_text(re.sub(r"(?m)^    (user|group|chroot) .*", "", text))
    return file


@pytest.mark.integration
@needs("haproxy", "prometheus")
async def test_balancer_is_scraped_and_its_loss_reaches_the_alertmanager(tmp_path, http):
    alerts, ports, port = [], {}, reserve_port()

    async def mock_alertmanager(request):
        assert request.path == "/main/api/v2/alerts"
        alerts.extend(
            (one["labels"]["alertname"], one["labels"].get("instance")) for one in await request.json()
        )
        return web.Response()

    async def is_scraped():
        return await is_ready() and await Prometheus(http, f"http://127.0.0.1:{port}").ask(
            'haproxy_frontend_bytes_out_total{instance="lb",proxy="viewers"}'
        )

    async def is_ready():
        try:
            return (await fetch(http, f"http://127.0.0.1:{port}/-/ready")).status == 200
        except OSError:
            return False

    async with RawTestServer(mock_alertmanager, host="127.0.0.1") as server:
        (tmp_path / "c.toml").write_text(
            DESCRIPTION.format(alertmanager=f"http://127.0.0.1:{server.port}/main")
        )
        await asyncio.to_thread(write_folders, tmp_path / "c.toml", tmp_path)
        files = (
            "lb/etc/haproxy/haproxy.cfg",
            "monitoring/edge-prometheus.yaml",
            "monitoring/edge-alerts.yaml",
        )
        of_haproxy, of_prometheus, _ = (move_to_loopback(tmp_path / name, ports) for name in files)
        haproxy = Process("haproxy", tmp_path, "haproxy", "-db", "-n", "100", "-f", of_haproxy)
        flags = (f"--config.file={of_prometheus}", f"--web.listen-address=127.0.0.1:{port}")
        prometheus = Process(
            "prometheus", tmp_path, "prometheus", *flags, f"--storage.tsdb.path={tmp_path}/data"
        )
        try:
            await until(is_scraped)
            without_token = await fetch(http, f"http://127.0.0.1:{ports['10.0.0.50:8404']}/metrics")
            assert without_token.status == 403
            assert ("EdgeBalancerDown", "lb") not in alerts
            haproxy.kill()
            await until(lambda: ("EdgeBalancerDown", "lb") in alerts)
        finally:
            haproxy.kill()
            prometheus.kill()
