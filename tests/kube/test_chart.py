"""The API server accepts the objects of all example values."""

import json

import pytest

from certificates import Authority
from helm.render import CHART, CI, component_of, documented_values, merged, parse
from kube.commands import apply, get, helm, kubectl, until
from kube.releases import Release, run_helm_test


@pytest.fixture(scope="module")
def namespace(namespaces, custom_resources):
    return namespaces.create("chart", "privileged")


@pytest.mark.parametrize("path", CI, ids=lambda path: path.stem)
def test_the_server_accepts_the_example_values(path, namespace):
    options = ["edge", str(CHART), "-n", namespace, "-f", str(path)]
    made = json.loads(helm("install", *options, "--dry-run=server", "-o", "json"))
    texts = [made["manifest"], *(hook["manifest"] for hook in made.get("hooks") or [])]
    objects = [one for text in texts for one in parse(text)]
    for one in objects:
        one["metadata"].setdefault("namespace", namespace)
        if (one["kind"], component_of(one)) == ("ServiceAccount", "disown"):
            apply(one)  # the hook's pod needs it in a dry run too
    everything = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    accepted = kubectl("apply", "--dry-run=server", "-f", "-", stdin=everything).splitlines()
    assert len(accepted) == len(objects)
    assert all(line.endswith("(server dry run)") for line in accepted)


def test_the_example_with_tls_in_the_pods_works(namespace, tmp_path):
    """Without load balancers, which test clusters may lack, and with fewer and smaller pods."""
    certificate, key = Authority(tmp_path).sign("web", "*.edge.example.com", "live.example.com")
    kubectl("create", "secret", "tls", "edge-tls", "-n", namespace, f"--cert={certificate}", f"--key={key}")
    changes = {
        "image": {"registry": "localhost"},
        "service": {"type": "NodePort"},
        "public": {"podService": {"type": "ClusterIP"}},
        "autoscaling": {"minReplicas": 2, "maxReplicas": 2},
        "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}},
        "nginx": {"resources": {"requests": {"cpu": "50m"}}},
        "origin": {"url": ""},
        "config": {"node": {"ready_delay_s": 1}},
        "cache": {"volume": {"size": "1Gi"}},
    }
    release = Release(namespace)
    release.install(merged(documented_values("production.yaml", "direct.yaml"), changes))
    until(lambda: len(release.all_ready()) == 2, 90, "the autoscaler has started the second pod")
    run_helm_test(release)
    release.uninstall()


def test_a_running_release_has_no_differences(live):
    """Otherwise each `kubectl apply` or sync of a GitOps tool would report and write changes."""
    release = live.release
    manifest = helm("get", "manifest", release.name, "-n", release.namespace)
    assert not kubectl("diff", "-n", release.namespace, "-f", "-", stdin=manifest)


def test_a_wrong_value_is_refused_before_anything_is_created(new_namespace):
    namespace = new_namespace("wrong")
    with pytest.raises(AssertionError, match=r"at '/replicas'"):
        helm("install", "edge", str(CHART), "-n", namespace, "--set", "replicas=many")
    assert not get("all", "-n", namespace)
