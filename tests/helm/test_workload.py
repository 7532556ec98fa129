"""The StatefulSet and its scaling: start, update, shutdown, identity, settings, scheduling, volumes."""

import json
import math
import re

import pytest

from edge import app
from edge.config.sections import GossipConfig
from edge.node.joining import PATIENCE_S
from helm.render import CI, Where, example, render, values_of


def longest_suspicion_s(pods, **settings):
    """The longest time that a live node can stay suspected (docs/PROTOCOL.md)."""
    gossip = GossipConfig(**settings)
    timeout = gossip.suspicion_mult * max(1, math.log10(pods)) * gossip.probe_period_quiet_s
    return max(gossip.suspicion_min_s, timeout) * gossip.suspicion_max_factor


def test_pods_start_in_parallel_and_update_one_by_one():
    spec = render().one("StatefulSet")["spec"]
    assert (spec["replicas"], spec["serviceName"], spec["revisionHistoryLimit"]) == (3, "edge-headless", 5)
    assert (spec["podManagementPolicy"], spec["updateStrategy"]) == ("Parallel", {"type": "RollingUpdate"})


@pytest.mark.parametrize("replicas", [1, 3, 9, 300])
@pytest.mark.parametrize(
    ("setting", "value"),
    [
        ("suspicion_mult", 8),
        ("suspicion_min_s", 10),
        ("suspicion_max_factor", 6),
        ("probe_period_quiet_s", 2),
    ],
)
def test_rolling_updates_wait_longer_than_any_suspicion(replicas, setting, value):
    made = render(f"replicas={replicas},config.gossip.{setting}={value}")
    longest = longest_suspicion_s(replicas, **{setting: value})
    assert longest < made.one("StatefulSet")["spec"]["minReadySeconds"] < 2 * longest + 8
    assert render("minReadySeconds=1").one("StatefulSet")["spec"]["minReadySeconds"] == 1


def test_shutdown_is_by_sigterm_and_has_enough_time():
    made = render()
    assert not any("lifecycle" in one for one in made.pod["containers"])
    assert made.pod["terminationGracePeriodSeconds"] == 30
    assert render("terminationGracePeriodSeconds=16")  # test_values.py: 15 is refused
    # edge.checkGracePeriod in templates/values/_checks.tpl assumes this.
    assert app.LINGER_S <= 1
    assert app.CLOSE_S <= 2


def test_probes_check_only_the_pod_itself():
    edge = render().edge
    for probe, path in (("startup", "/readyz"), ("readiness", "/readyz"), ("liveness", "/healthz")):
        assert edge[f"{probe}Probe"]["httpGet"] == {"path": path, "port": "http-admin"}
    # Otherwise viewers of a pod that hangs wait for the whole grace period, in which it cannot do anything.
    assert edge["livenessProbe"]["terminationGracePeriodSeconds"] == 5
    startup = edge["startupProbe"]
    assert startup["periodSeconds"] * startup["failureThreshold"] > 10 * PATIENCE_S


def test_cpu_is_requested_but_not_limited():
    for one in render().pod["containers"]:
        assert one["resources"]["requests"]["cpu"]
        assert one["resources"]["limits"].keys() == {"memory", "ephemeral-storage"}


def test_node_names_can_differ_between_releases():
    made = render("nodeNamePrefix=west-,public.advertise=template")
    config = made.config()
    assert (config.node.name, config.kubernetes.pod) == ("west-edge-1", "edge-1")
    assert config.public.advertise == "https://edge-1.edge.example.com"


def test_cluster_id_and_seeds():
    assert render(where=Where(name="on")).pod_env["EDGE_NODE_CLUSTER"] == "video/on"
    assert render("clusterId=india").env["EDGE_NODE_CLUSTER"] == "india"
    made = render("gossip.extraSeeds={a.example:7700},clusterDomain=k8s.example")
    assert made.pod_env["EDGE_GOSSIP_SEEDS"] == "edge-headless.video.svc.k8s.example:7700,a.example:7700"
    assert not [value for value in made.env.values() if "edge-0" in value]  # no pod is special


@pytest.mark.parametrize("path", CI, ids=lambda path: path.stem)
def test_the_program_accepts_the_settings_of_the_example_values(path):
    values, config = values_of(path), render(path).last_zone().config()
    address = "[fd00::3]" if values.get("ipFamily") == "IPv6" else "10.1.2.3"
    name = f"{values.get('nodeNamePrefix', '')}edge-1"
    assert (config.node.name, config.kubernetes.node_name) == (name, "worker-2")
    assert config.gossip.bind == f"[{address.strip('[]')}]:7700"
    assert config.admin.advertise == f"{config.admin.scheme}://{address}:7701"
    assert config.log.format == "json"
    assert config.node.drain_s == values.get("config", {}).get("node", {}).get("drain_s", 5)


def test_settings_reach_the_program_unchanged():
    given = {
        "node": {"capacity": 5000, "tags": {"lat": "18.5", "a b": 'x"y'}, "isp": 'Jio "A"\n'},
        "cache": {"memory_bytes": 4_294_967_296},
        "gossip": {"tick_max_s": 1.5, "fanout": 4},
        "admin": {"page_origins": ("https://a.example",)},
    }
    config = render({"config": given}).config()
    for section, fields in given.items():
        assert {name: getattr(getattr(config, section), name) for name in fields} == fields


def test_only_changed_settings_restart_the_pods():
    default, service, capacity, nginx = (
        render(values).one("StatefulSet")["spec"]["template"]["metadata"]
        for values in ("", "service.port=8080", "config.node.capacity=7", "nginx.enabled=false")
    )
    assert default == service
    assert default not in (capacity, nginx)
    assert not {"helm.sh/chart", "app.kubernetes.io/version"} & default["labels"].keys()


def test_pods_spread_over_zones_and_hosts_if_possible():
    made = render()
    same = {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
    same["labelSelector"] = made.one("StatefulSet")["spec"]["selector"]
    keys = ("topology.kubernetes.io/zone", "kubernetes.io/hostname")
    assert made.pod["topologySpreadConstraints"] == [{"topologyKey": key, **same} for key in keys]
    assert "topologySpreadConstraints" not in render("topologySpread.enabled=false").pod


def test_scheduling_options_are_copied_to_the_pod():
    values = {
        "affinity": {"podAntiAffinity": {}},
        "tolerations": [{"operator": "Exists"}],
        "nodeSelector": {"disk": "fast"},
        "priorityClassName": "high",
        "schedulerName": "ours",
        "dnsConfig": {"options": [{"name": "ndots", "value": "1"}]},
        "topologySpreadConstraints": [{"topologyKey": "rack", "maxSkew": 2}],
    }
    assert values.items() <= render(values).pod.items()


def test_the_cache_is_on_a_bounded_volume_or_a_claim():
    assert {"name": "cache", "emptyDir": {"sizeLimit": "1152Mi"}} in render().pod["volumes"]  # with the state
    made = render(example("hostport"))
    assert "cache" not in {one["name"] for one in made.pod["volumes"]}
    spec = made.one("StatefulSet")["spec"]
    assert spec["persistentVolumeClaimRetentionPolicy"] == {"whenDeleted": "Retain", "whenScaled": "Delete"}
    (claim,) = spec["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"]["storage"] == "50Gi"
    assert claim["spec"]["storageClassName"] == "fast"
    # The template is immutable, so it must not contain a version.
    assert claim["metadata"]["labels"] == spec["selector"]["matchLabels"]


def quantity(text):
    """A Kubernetes quantity in bytes."""
    number, unit = re.fullmatch(r"([0-9.]+)([A-Za-z]*)", str(text)).groups()
    powers = {"": 1, "M": 10**6, "G": 10**9, "T": 10**12, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40}
    return float(number) * powers[unit]


@pytest.mark.parametrize(
    "values",
    [
        *CI,
        "cache.volume.size=20Gi",
        "cache.volume.size=1G,resources.limits.ephemeral-storage=100Mi",  # otherwise evicted at 164 MiB
        "resources.limits.ephemeral-storage=null",  # otherwise the limit of nginx is that of the pod
    ],
    ids=str,
)
def test_a_full_cache_gets_no_pod_evicted(values):
    """Kubernetes compares the disk usage of the pod with the limits of its containers together."""
    pod = render(values).last_zone().pod
    volumes = [one["emptyDir"] for one in pod["volumes"] if "emptyDir" in one]
    used = sum(quantity(one["sizeLimit"]) for one in volumes if "medium" not in one)
    limits = [
        one["resources"]["limits"]["ephemeral-storage"] for one in pod["containers"] if "resources" in one
    ]
    assert sum(map(quantity, limits)) >= used + quantity("50Mi")
    for one in pod.get("initContainers", []) + pod["containers"]:  # otherwise Kubernetes refuses the pod
        disk = {key: amounts["ephemeral-storage"] for key, amounts in one.get("resources", {}).items()}
        assert not disk or quantity(disk["requests"]) <= quantity(disk["limits"])


def test_a_sufficient_disk_limit_stays():
    limits = {"memory": "768Mi", "ephemeral-storage": "2Gi"}
    assert render().edge["resources"]["limits"] == limits
    claim = "cache.persistence.enabled=true,cache.volume.size=50Gi"
    assert render(claim).edge["resources"]["limits"] == limits


@pytest.mark.parametrize(
    ("size", "bytes_"),
    [("1Gi", 858_993_459), ("10G", 8_000_000_000), ("2Ti", 1_759_218_604_441), ("512Mi", 429_496_729)],
)
def test_the_disk_cache_uses_four_fifths_of_the_volume(size, bytes_):
    cache = render(f"nginx.enabled=false,cache.disk=true,cache.volume.size={size}").config().cache
    assert (cache.disk_path, cache.disk_max_bytes) == ("/var/cache/edge/objects", bytes_)


def autoscaler(values):
    """The spec of the only autoscaler."""
    made = render(values)
    assert "replicas" not in made.one("StatefulSet")["spec"]
    (found,) = made.all("HorizontalPodAutoscaler") + made.all("ScaledObject")
    return found["spec"]


def test_autoscaler_metrics():
    assert not render().all("HorizontalPodAutoscaler") + render().all("ScaledObject")
    spec = autoscaler("autoscaling.enabled=true")
    assert spec["scaleTargetRef"] == {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "edge"}
    assert [measured_container(one) for one in spec["metrics"]] == ["edge", "nginx"]
    alone = autoscaler("autoscaling.enabled=true,nginx.enabled=false")["metrics"]
    assert [measured_container(one) for one in alone] == ["edge"]
    custom, keda = (values_of(example(name))["autoscaling"] for name in ("custom-metrics", "keda"))
    assert autoscaler(example("custom-metrics"))["metrics"] == custom["custom"]["metrics"]
    assert autoscaler(example("keda"))["triggers"] == keda["keda"]["triggers"]


def measured_container(metric):
    resource = metric["containerResource"]
    assert (metric["type"], resource["name"]) == ("ContainerResource", "cpu")
    assert resource["target"] == {"type": "Utilization", "averageUtilization": 70}
    return resource["container"]


def test_keda_scales_by_viewers_and_planned_events():
    """test_monitoring.py evaluates the queries."""
    values = "autoscaling.enabled=true,autoscaling.type=keda,autoscaling.keda.prometheusUrl=http://p:9090"
    by_viewers, by_events = (one["metadata"] for one in autoscaler(values)["triggers"])
    assert by_viewers["serverAddress"] == by_events["serverAddress"] == "http://p:9090"
    assert by_viewers["threshold"] == by_events["threshold"] == "0.7"
    assert 'sum(edge_streams{namespace="video",job="edge"} / ' in by_viewers["query"]
    assert 'max(edge_schedule_needed_streams{namespace="video",job="edge"}) / ' in by_events["query"]


@pytest.mark.parametrize(
    ("pods", "scaler", "replicas"),
    [
        ({}, {}, ""),  # a new release, or no access to the cluster
        ({"spec": {"replicas": 4}}, {}, "4"),  # gets an autoscaler
        ({"spec": {"replicas": 2}}, {}, "3"),
        ({"spec": {"replicas": 7}}, {"spec": {}}, ""),
        (
            {"spec": {"replicas": 7}, "metadata": {"annotations": {"edge/replicas": "kept"}}},
            {"spec": {}},
            "7",
        ),
    ],
)
def test_an_autoscaled_release_keeps_its_number_of_pods(pods, scaler, replicas):
    """Offline, the chart cannot look up the objects, so the test passes them. tests/kube tries it on a cluster."""
    arguments = json.dumps({"pods": pods, "scaler": scaler, "least": 3})
    kept = f'{{{{ include "edge.keptReplicas" (fromJson `{arguments}`) | trim | quote }}}}'
    template = f"kind: Test\nmetadata: {{}}\nreplicas: {kept}"
    assert render({"extraManifests": [template]}).one("Test")["replicas"] == replicas


def test_scaling_down_removes_one_pod_at_a_time_after_any_suspicion():
    down = autoscaler("autoscaling.enabled=true,autoscaling.maxReplicas=300")["behavior"]["scaleDown"]
    assert down["stabilizationWindowSeconds"] > longest_suspicion_s(300)
    assert [(one["type"], one["value"]) for one in down["policies"]] == [("Pods", 1)]
    keda = autoscaler(example("keda"))["advanced"]["horizontalPodAutoscalerConfig"]
    assert keda["behavior"]["scaleDown"] == down


def test_disruption_budget():
    spec = render().one("PodDisruptionBudget")["spec"]
    assert (spec["maxUnavailable"], spec["unhealthyPodEvictionPolicy"]) == (1, "AlwaysAllow")
    for values in ("replicas=1", "autoscaling.enabled=true,autoscaling.minReplicas=1"):
        assert not render(values).all("PodDisruptionBudget")
