"""Prometheus and Grafana of `demo.monitoring`. tests/kube runs that Prometheus."""

import json
import re
import subprocess
from pathlib import PurePosixPath

import pytest
import yaml

from helm.alerts import alerts
from helm.render import Where, example, mounts, pod_spec, render
from helm.validate import errors, restricted_violations
from monitoring.boards import BOARDS
from needs import needs
from wait import PATIENCE_S

ON = "demo.monitoring.enabled=true"
COMPONENTS = ("prometheus", "grafana")


def container(made, component):
    (found,) = pod_spec(made.one("Deployment", component))["containers"]
    return found


def files(made, component):
    """The text of each file that ConfigMaps put into a container, by path."""
    maps = {one["metadata"]["name"]: one.get("data") for one in made.all("ConfigMap")}
    found = {}
    for volume in pod_spec(made.one("Deployment", component))["volumes"]:
        if source := volume.get("configMap"):
            folder, data = mounts(container(made, component))[volume["name"]][0], maps[source["name"]]
            items = source.get("items", [{"key": key, "path": key} for key in data])
            found |= {PurePosixPath(folder, one["path"]): data[one["key"]] for one in items}
    return found


def prometheus_files(made):
    """The configuration that the arguments name, and the rules that it names."""
    (path,) = re.findall(r"--config\.file=(\S+)", " ".join(container(made, "prometheus")["args"]))
    texts = files(made, "prometheus")
    config = yaml.safe_load(texts[PurePosixPath(path)])
    (rules,) = config["rule_files"]
    return config, yaml.safe_load(texts[PurePosixPath(path).with_name(rules)])


def provisioned(made, kind):
    folder = PurePosixPath("/etc/grafana/provisioning", kind)
    (text,) = [text for path, text in files(made, "grafana").items() if path.parent == folder]
    return yaml.safe_load(text)


def test_nothing_by_default():
    assert not render().all("Deployment")


@pytest.mark.parametrize("name", ["true", "x" * 53])
def test_the_pods_are_valid_and_restricted(name):
    made = render(f"{ON},monitoring.dashboards.enabled=true", Where(name=name))
    assert errors(made) == []
    for component in COMPONENTS:
        spec = pod_spec(made.one("Deployment", component))
        assert not restricted_violations(spec)
        assert spec["automountServiceAccountToken"] is False
        assert container(made, component)["securityContext"]["readOnlyRootFilesystem"]


def test_enabling_it_restarts_no_node():
    assert render(ON).one("StatefulSet") == render().one("StatefulSet")


def test_prometheus_has_the_alerts_and_sets_the_labels_that_they_select():
    config, rules = prometheus_files(render(ON))
    assert rules["groups"][0]["rules"] == alerts("monitoring.prometheusRule.enabled=true")
    (job,) = config["scrape_configs"]
    namespace, pod = job["relabel_configs"]
    assert (namespace["replacement"], job["job_name"]) == ("video", "edge")
    assert re.fullmatch(pod["regex"], "edge-1.edge-headless.video.svc.cluster.local:7701")[1] == "edge-1"
    assert job["dns_sd_configs"][0]["names"] == ["_http-admin._tcp.edge-headless.video.svc.cluster.local"]
    assert "scheme" not in job


@needs("promtool")
def test_promtool_accepts_the_files_for_an_admin_port_with_tls(tmp_path):
    made = render(example("monitoring"))
    assert prometheus_files(made)[0]["scrape_configs"][0]["scheme"] == "https"
    for path, text in files(made, "prometheus").items():
        (tmp_path / path.name).write_text(text.replace("/etc/edge/metrics", str(tmp_path)), "utf-8")
    (tmp_path / "token").touch()
    command = ["promtool", "check", "config", tmp_path / "prometheus.yml"]
    done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 0, done.stdout + done.stderr


def test_grafana_has_the_data_source_and_all_dashboards():
    made = render(ON)
    (source,) = provisioned(made, "datasources")["datasources"]
    service = made.one("Service", "prometheus")
    assert source["url"] == f"http://{service['metadata']['name']}:{service['spec']['ports'][0]['port']}"
    assert source["jsonData"]["timeInterval"] == prometheus_files(made)[0]["global"]["scrape_interval"]
    (provider,) = provisioned(made, "dashboards")["providers"]
    folder, texts = PurePosixPath(provider["options"]["path"]), files(made, "grafana")
    boards = {path.name: json.loads(text) for path, text in texts.items() if path.parent == folder}
    assert boards == {board.path.name: board.with_links() for board in BOARDS}
    assert len(json.dumps(made.one("ConfigMap", "dashboards"))) < 256 * 1024  # for `kubectl apply`
    env = {one["name"]: one["value"] for one in container(made, "grafana")["env"]}
    home = PurePosixPath(env["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"])
    assert json.loads(texts[home])["title"] == "Match overview"


def allows(made, source, target, port):
    """Whether the policies let the pods of one component reach those of another."""

    def selects(selector, component):
        labels = selector.get("podSelector", {}).get("matchLabels", {})
        return labels.get("app.kubernetes.io/component") == component

    def passes(own, direction, peers, other):
        policies = [one["spec"] for one in made.all("NetworkPolicy") if selects(one["spec"], own)]
        rules = [rule for one in policies for rule in one.get(direction.lower(), [])]
        return not any(direction in one["policyTypes"] for one in policies) or any(
            {"port": port, "protocol": "TCP"} in rule["ports"]
            and (peers not in rule or any(selects(peer, other) for peer in rule[peers]))
            for rule in rules
        )

    return passes(source, "Egress", "to", target) and passes(target, "Ingress", "from", source)


def test_policies_allow_scrapes_and_queries_and_nothing_else():
    made = render(f"{ON},admin.port=8801,demo.viewers.count=1")
    ports = {"node": 8801, "prometheus": 9090, "grafana": 3000}
    pairs = [(source, target) for source in (*ports, "viewers") for target in ports if source != target]
    allowed = {(source, target) for source, target in pairs if allows(made, source, target, ports[target])}
    assert allowed == {("prometheus", "node"), ("grafana", "prometheus")}
    assert not render(f"{ON},networkPolicy.enabled=false").all("NetworkPolicy")
