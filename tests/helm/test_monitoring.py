"""ServiceMonitor, PodMonitor and alerts. tests/monitoring has the dashboards."""

import base64
import re
import subprocess

import pytest
import yaml

from edge.admin.tokens import metrics_token
from edge.chart_files import runbooks
from helm.alerts import CASES, RULES, alerts, checks, promtool_test
from helm.render import MANIFESTS, example, pod_spec, render, values_of
from needs import needs
from wait import PATIENCE_S


def test_nothing_by_default():
    assert not [one for one in render().objects if one["apiVersion"].startswith("monitoring.coreos.com")]


@pytest.mark.parametrize("monitor", ["serviceMonitor", "podMonitor"])
def test_prometheus_gets_the_metrics_token_and_not_the_admin_token(monitor):
    made = render(
        f"monitoring.{monitor}.enabled=true,monitoring.{monitor}.namespace=other,demo.monitoring.enabled=true"
    )
    admin = base64.b64decode(made.one("Secret", "admin")["data"]["token"]).decode()
    secrets = {one["metadata"]["namespace"]: one for one in made.all("Secret", "monitoring")}
    assert secrets.keys() == {"video", "other"}
    assert {base64.b64decode(one["data"]["token"]).decode() for one in secrets.values()} == {
        metrics_token(admin)
    }
    spec = made.one(monitor[0].upper() + monitor[1:])["spec"]
    [endpoint] = spec.get("endpoints") or spec["podMetricsEndpoints"]
    name = secrets["other"]["metadata"]["name"]
    assert endpoint["authorization"] == {"credentials": {"name": name, "key": "token"}}
    volumes = pod_spec(made.one("Deployment", "prometheus"))["volumes"]
    assert {"name": "token", "secret": {"secretName": name}} in volumes


@pytest.mark.parametrize("own", ["", "mine"])
def test_monitor_names_no_secret_that_is_missing(own):
    made = render(
        f"monitoring.serviceMonitor.enabled=true,admin.existingSecret=a,monitoring.existingSecret={own}"
    )
    [endpoint] = made.one("ServiceMonitor")["spec"]["endpoints"]
    assert endpoint.get("authorization") == ({"credentials": {"name": own, "key": "token"}} if own else None)
    assert not made.all("Secret", "monitoring")


def test_the_service_monitor_selects_the_headless_service():
    made = render(example("production"))
    monitor, service = made.one("ServiceMonitor"), made.one("Service", "headless")
    assert monitor["spec"]["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
    assert monitor["spec"]["namespaceSelector"]["matchNames"] == ["video"]
    assert monitor["metadata"]["namespace"] == "monitoring"
    assert monitor["metadata"]["labels"]["release"] == "prometheus"
    (endpoint,) = monitor["spec"]["endpoints"]
    assert endpoint["port"] in {port["name"] for port in service["spec"]["ports"]}
    assert endpoint["path"] == "/metrics"
    assert endpoint["relabelings"][0]["targetLabel"] == "node"
    assert endpoint["metricRelabelings"][0]["action"] == "drop"


def test_the_pod_monitor_selects_the_pods():
    made = render("monitoring.podMonitor.enabled=true")
    spec = made.one("PodMonitor")["spec"]
    labels = made.one("StatefulSet")["spec"]["template"]["metadata"]["labels"]
    assert spec["selector"]["matchLabels"].items() <= labels.items()
    assert spec["podMetricsEndpoints"][0]["port"] in {port["name"] for port in made.edge["ports"]}


def test_alerts_have_a_runbook_and_select_only_this_release():
    default = alerts("monitoring.prometheusRule.enabled=true")
    for one in default:
        assert one["annotations"]["runbook_url"] == f"http://127.0.0.1:7701/runbooks/{one['alert']}"
        assert one["alert"] in runbooks()
    assert len(alerts()) >= 30
    for one in alerts():
        assert one["annotations"]["runbook_url"] == f"https://docs.example/{one['alert']}"
        assert one["annotations"]["summary"].endswith(".")
        assert one["labels"]["severity"] in ("warning", "critical")
        selectors = re.findall(r"\{([^}]*)\}", one["expr"])
        assert selectors
        assert all('namespace="video",job="edge"' in selector for selector in selectors), one["alert"]


def test_releases_of_one_cluster_give_their_alerts_the_same_labels():
    """Alertmanager then takes them for one alert."""
    assert {one["labels"]["job"] for one in alerts(RULES | {"clusterId": "india"})} == {"india"}
    assert not any("job" in one["labels"] for one in alerts())


def test_own_labels_and_rules_are_added():
    extra = {"alert": "Own", "expr": "vector(1)"}
    own = {"alertLabels": {"team": "video"}, "extraRules": [extra]}
    found = alerts({"monitoring": {"prometheusRule": RULES["monitoring"]["prometheusRule"] | own}})
    assert found[-1] == extra
    assert {one["labels"]["team"] for one in found[:-1]} == {"video"}


@pytest.mark.nightly
@needs("promtool")
def test_alerts_fire_when_they_should(tmp_path):
    rules, tests = tmp_path / "rules.yaml", tmp_path / "tests.yaml"
    rules.write_text(yaml.safe_dump(render(RULES).one("PrometheusRule")["spec"]), "utf-8")
    cases = [promtool_test(case) for case in CASES]
    tests.write_text(
        yaml.safe_dump({"rule_files": [rules.name], "evaluation_interval": "1m", "tests": cases})
    )
    for command in (["check", "rules", rules], ["test", "rules", tests]):
        done = subprocess.run(
            ["promtool", *command], check=False, capture_output=True, text=True, timeout=200
        )
        assert done.returncode == 0, done.stdout + done.stderr


def test_every_alert_is_tested_before_during_and_after_a_fault():
    tested = set()
    for name, minutes, firing in (one for case in CASES for one in checks(case)):
        assert minutes == sorted(minutes)
        if firing and len(minutes) == 3:
            tested.add(name)
    assert tested == {one["alert"] for one in alerts()}


def test_a_normal_match_has_all_metrics_that_alerts_use():
    (match,) = [case for case in CASES if "silent" in case]
    used = {name for one in alerts() for name in re.findall(r"\b(?:up|edge_\w+)(?=\{)", one["expr"])}
    assert used <= {key.partition("{")[0] for key in match["series"]}


def adapter_query():
    """The query that prometheus-adapter sends for the metric `edge_load`."""
    (rule,) = values_of(MANIFESTS / "monitoring/adapter-values.yaml")["rules"]["custom"]
    selected = rule["metricsQuery"].replace("<<.LabelMatchers>>", 'namespace="video",pod=~"edge-0|edge-1"')
    return selected.replace("<<.GroupBy>>", "pod")


@needs("promtool")
def test_the_queries_for_autoscalers(tmp_path):
    """Two nodes have 500 and 250 of 1,000 viewers, and a planned event needs 2,500."""
    keda = {"enabled": True, "type": "keda", "keda": {"prometheusUrl": "http://p:9090"}}
    triggers = render({"autoscaling": keda}).one("ScaledObject")["spec"]["triggers"]
    by_viewers, by_events = (one["metadata"]["query"] for one in triggers)
    expected = {
        by_viewers: {"{}": 0.75},
        by_events: {"{}": 2.5},
        adapter_query(): {'{pod="edge-0"}': 0.5, '{pod="edge-1"}': 0.25},
    }
    series = [
        {"series": f'{metric}namespace="video",job="edge",pod="edge-{pod}"}}', "values": f"{value}x9"}
        for metric, values in {
            "edge_streams{": (500, 250),
            'edge_safe_load_viewers{binding="streams",': (1000, 1000),
            "edge_schedule_needed_streams{": (2500, 2500),
        }.items()
        for pod, value in enumerate(values)
    ]
    samples = [
        {
            "expr": query,
            "eval_time": "1m",
            "exp_samples": [{"labels": key, "value": one} for key, one in values.items()],
        }
        for query, values in expected.items()
    ]
    file = tmp_path / "queries.yaml"
    file.write_text(yaml.safe_dump({"tests": [{"input_series": series, "promql_expr_test": samples}]}))
    done = subprocess.run(
        ["promtool", "test", "rules", file], capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
