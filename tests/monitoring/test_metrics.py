"""docs/METRICS.md is up to date, and all metrics follow the Prometheus conventions."""

import asyncio
import re
import runpy
import subprocess
from pathlib import Path

import pytest
from prometheus_client.parser import text_string_to_metric_families

from edge.metrics.collector import exposition
from needs import needs
from wait import PATIENCE_S

TOOL = runpy.run_path(str(Path(__file__).resolve().parents[2] / ".ci/metrics.py"))
# Metrics whose unit is not a base unit, and why they keep it.
OTHER_UNITS = {
    "edge_quality_kbps": "CMCD reports bitrates in kbit/s, and limits use the same unit; docs/overload.md",
    "edge_quality_reach_kbps": "as above",
    "edge_quality_cap_kbps": "as above",
    "edge_cdn_player_kbps": "as above",
    "edge_monsoon_cap_kbps": "as above",
    "edge_schedule_seconds_until": "documented for autoscalers in docs/events.md",
}
# Every label, and what limits its number of values.
LABELS = {
    "accepted_by": "members: gossip.members_max",
    "binding": "streams, bandwidth or lag",
    "source": "BANDWIDTH_SOURCES",
    "cdn": "other CDNs: CDNS_MAX",
    "class": "regular or urgent",
    "cluster": "one series",
    "code": "2xx to 5xx, or the response codes of DNS",
    "content": "the kinds of files that a node reads again",
    "kind": "what is short: edge.decide.overload.shortages.Kind; or four parts of the records for reports",
    "event": "scheduled events: SCHEDULED_MAX",
    "format": "hls or dash",
    "isp": "the node's own, or one of PLACES_SHOWN",
    "key": "one series",
    "level": "ok, unknown, warning or critical",
    "member": "members: gossip.members_max",
    "stream": "admin.metrics_streams_max, and other",
    "mode": "the modes of monsoon",
    "name": "one series",
    "origin": "the configured origins",
    "outcome": "a few fixed words for each metric",
    "reason": "a few fixed words for each metric",
    "phase": "the five phases of a reroute",
    "region": "one series",
    "service_name": "services: SERVICES_MAX",
    "state": "advancing or stuck",
    "status": "the four states of a member",
    "task": "the background tasks of a node",
    "tier": "memory, disk, nginx",
    "to": "members: gossip.members_max; or the targets of REROUTES_MAX",
    "ip": "those of the node's zone address, at most 8",
    "to_zone": "the zones of members",
    "zone": "the node's own, one of PLACES_SHOWN, or those of members and scheduled events",
}
# Labels that Prometheus or its operator give to a target; a metric's own label of that name would be renamed.
TARGET_LABELS = {"container", "endpoint", "instance", "job", "namespace", "node", "pod", "service"}
NOT_BASE_UNITS = r"_(ms|us|ns|milliseconds|minutes|hours|[kmg]i?b|kilobytes|megabytes|percent|[km]bps)(_|$)"


@pytest.fixture(scope="module")
def exposed():
    """All metrics by name, and the text that a node of each cache backend answers."""

    async def scrape():
        async with TOOL["nodes"]() as nodes:
            return TOOL["metrics_of"](nodes), [exposition(node._collector).decode() for node in nodes]

    return asyncio.run(scrape())


def test_the_page_is_up_to_date(exposed):
    assert TOOL["PAGE"].read_text("utf-8") == TOOL["page"](exposed[0]), "run `make metrics ARGS=--write`"


def test_names_and_help_texts_follow_the_conventions(exposed):
    assert len(exposed[0]) > 150
    for name, metric in exposed[0].items():
        assert re.fullmatch(r"edge_[a-z][a-z0-9]*(_[a-z0-9]+)*", name)
        assert name.endswith("_total") is (metric.type == "counter"), name
        assert re.fullmatch(r"[A-Z0-9a-z].{3,}\.", metric.documentation), name
        if name not in OTHER_UNITS:
            assert not re.search(r"_(seconds|bytes|ratio)_", name.removesuffix("_total")), name
            assert not re.search(NOT_BASE_UNITS, name), name


def test_every_label_has_a_known_bound(exposed):
    assert {label for metric in exposed[0].values() for label in TOOL["labels_of"](metric)} == LABELS.keys()
    assert not TARGET_LABELS & LABELS.keys()


def test_histograms_have_few_buckets(exposed):
    histograms = [one for one in text_string_to_metric_families(exposed[1][0]) if one.type == "histogram"]
    assert len(histograms) >= 4
    for family in histograms:
        buckets = [one for one in family.samples if one.name.endswith("_bucket")]
        series = sum(one.labels["le"] == "+Inf" for one in buckets)
        assert 0 < len(buckets) <= 16 * series


def test_no_series_is_exposed_twice(exposed):
    for text in exposed[1]:
        series = [line.rpartition(" ")[0] for line in text.splitlines() if not line.startswith("#")]
        assert len(series) == len({*series})


@pytest.mark.integration
@needs("promtool")
def test_promtool_accepts_the_metrics(exposed):
    for text in exposed[1]:
        command = ["promtool", "check", "metrics"]
        done = subprocess.run(
            command, input=text, capture_output=True, text=True, timeout=PATIENCE_S, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
