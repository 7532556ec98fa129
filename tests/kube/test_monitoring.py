"""Prometheus and Grafana of `demo.monitoring` find the nodes and have data for all dashboards.

A cluster that needs E2E_PROMETHEUS_IMAGE cannot pull Grafana either. A mock runs in its place.
"""

import asyncio
import json
import math
import os

import aiohttp
import pytest
import yaml

from certificates import Authority
from helm.alerts import alerts
from helm.render import CHART, merged
from kube.commands import get, kubectl, until
from kube.forwarding import READY_S, forwarded, get_json
from kube.releases import SMALL, Release
from monitoring.boards import (
    BOARDS,
    ONLY_IN_LARGE_ZONES,
    ONLY_WITH_BALANCERS,
    ONLY_WITH_DNS,
    ONLY_WITH_FAULTS,
    ONLY_WITH_SERVICES,
    ONLY_WITH_TOKENS,
    filled,
    panels_of,
    queries_of,
)
from monitoring.prometheus import Prometheus

PULLS_IMAGES = not os.environ.get("E2E_PROMETHEUS_IMAGE")
ATTEMPTS = 30  # rates need two samples, which takes a while on slow machines
# The release has one node in each zone, no services, no tokens and no other CDN.
WITHOUT_DATA = ONLY_WITH_FAULTS | ONLY_IN_LARGE_ZONES | ONLY_WITH_DNS | ONLY_WITH_SERVICES | ONLY_WITH_TOKENS
WITHOUT_DATA |= ONLY_WITH_BALANCERS | queries_of("Dead addresses by zone")  # nor zone addresses


def enable_monitoring(release):
    """Upgrade without waiting for the pods. `release.upgrade()` removes them again."""
    values = {"demo": {"monitoring": {"enabled": True}}, "monitoring": {"dashboards": {"enabled": True}}}
    release.helm("upgrade", str(CHART), "--reuse-values", "-f", "-", stdin=yaml.safe_dump(values))


def scraped(url):
    """Namespace, job and pod of the targets that answer."""
    found = get_json(f"{url}/api/v1/query?query=up==1")["data"]["result"]
    return {tuple(one["metric"][label] for label in ("namespace", "job", "pod")) for one in found}


def wait_until_scraped(url, release):
    nodes = {(release.namespace, release.name, pod.name) for pod in release.pods()}
    until(lambda: scraped(url) == nodes, READY_S, f"Prometheus scrapes {nodes}")


async def panels_without_data(prometheus, live, boards):
    """Title and legend of the queries without a result. A query about one node counts if any node has a result."""
    values = {
        "cluster": f"{live.release.namespace}/{live.release.name}",
        "zone": ".*",
        "__rate_interval": "30s",
    }
    found = set()
    for panel in (panel for board in boards for panel in panels_of(board)):
        for target in panel["targets"]:
            queries = {filled(target["expr"], **values, node=name) for name in live.names()}
            series = [one for query in sorted(queries) for one in await prometheus.ask(query)]
            if not any(math.isfinite(float(one["value"][1])) for one in series):
                found.add((panel["title"], target["legendFormat"]))
    return found - WITHOUT_DATA


async def query_all(live, url, boards):
    """The panels that stay without data, and the alerts."""
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=10)) as http:
        prometheus = Prometheus(http, url)
        for _ in range(ATTEMPTS):
            # A purge is an event, whose propagation time is measured.
            await asyncio.to_thread(live.release.edge, "edge-0", "purge", "--tag", "news")
            missing, rules = await panels_without_data(prometheus, live, boards), await prometheus.rules()
            if not missing and all(one["health"] != "unknown" for one in rules):
                break
            await asyncio.sleep(2)
        return missing, rules


def check_grafana(release):
    """Without a login, it has the dashboards and answers queries."""
    titles = {board.title for board in BOARDS}
    with forwarded(release, "grafana", 3000) as url:
        search = f"{url}/api/search?type=dash-db"
        until(lambda: {one["title"] for one in get_json(search)} == titles, READY_S, "all dashboards")
        assert get_json(f"{url}/api/dashboards/home")["dashboard"]["title"] == "Match overview"
        wait_until_scraped(f"{url}/api/datasources/proxy/uid/prometheus", release)


@pytest.fixture
def monitored(live):
    enable_monitoring(live.release)
    yield live
    live.release.upgrade()


def test_prometheus_finds_all_nodes_and_the_dashboards_have_data(monitored, viewers):
    release = monitored.release
    maps = get("configmap", "-n", release.namespace, "-l", "grafana_dashboard=1")
    shipped = {name: json.loads(text) for one in maps for name, text in one["data"].items()}
    assert shipped == {board.path.name: board.with_links() for board in BOARDS}
    boards = [one for name, one in shipped.items() if name != "other-cdns.json"]
    viewers(20)
    with forwarded(release, "prometheus", 9090) as url:
        wait_until_scraped(url, release)
        missing, rules = asyncio.run(query_all(monitored, url, boards))
    assert not missing
    assert {one["name"]: one["health"] for one in rules} == {one["alert"]: "ok" for one in alerts()}
    # The namespace admits only pods of the restricted level.
    assert get("pods", "-n", release.namespace, "-l", "app.kubernetes.io/component=grafana")
    if PULLS_IMAGES:
        check_grafana(release)


def test_prometheus_scrapes_an_admin_port_that_wants_client_certificates(new_namespace, tmp_path):
    release, authority = Release(new_namespace("monitoring"), "video"), Authority(tmp_path)
    certificate, key = authority.sign("admin", "edge.example.com", "localhost")
    files = {"tls.crt": certificate, "tls.key": key, "ca.crt": authority.ca_file}
    options = [f"--from-file={name}={path}" for name, path in files.items()]
    kubectl("create", "secret", "generic", "admin-tls", "-n", release.namespace, *options)
    tls = {"secretName": "admin-tls", "peerName": "edge.example.com", "clientCaKey": "ca.crt"}
    release.install(merged(SMALL, {"replicas": 1, "admin": {"tls": tls}}))
    enable_monitoring(release)
    with forwarded(release, "prometheus", 9090) as url:
        wait_until_scraped(url, release)
