"""All example values, odd names and common options render valid objects."""

import copy
import tomllib

import helm_python
import pytest
import yaml

from helm.render import (
    CHART,
    CI,
    MANIFESTS,
    NEWEST,
    OLDEST,
    TOGETHER,
    VERSION,
    WITH_CITIES,
    Where,
    documented_files,
    documented_values,
    example,
    mounts,
    render,
    values_of,
)
from helm.validate import errors

CONTAINER = ("spec", "template", "spec", "containers", 0)
DIGEST = "sha256:" + "0" * 64


@pytest.mark.nightly(but="production")
@pytest.mark.parametrize("kube", [OLDEST, NEWEST])
@pytest.mark.parametrize(
    "path",
    [*CI, *MANIFESTS.glob("*-values.yaml"), MANIFESTS / "monitoring/edge-values.yaml"],
    ids=lambda path: path.stem,
)
def test_example_values_pass_the_linter_and_render_valid_objects(path, kube):
    assert errors(render(path, Where(kube=kube)), kube) == []
    report = helm_python.lint(
        CHART, values_of(path), strict=True, namespace="video", kube_version=f"v{kube}.0"
    )
    assert not [one["error"] for one in report["messages"] if one["severity"] > 1] + report["errors"]


@pytest.mark.parametrize("name", documented_files())
def test_the_documented_examples_are_valid(name):
    has_cities = name in (*WITH_CITIES, "cities.yaml")
    made = render(documented_values("production.yaml", *["cities.yaml"] * has_cities, name))
    assert errors(made) == []
    assert (made.of_zone("pune") if has_cities else made).config().node.capacity is None


@pytest.mark.parametrize("order", [1, -1])
def test_combined_examples_keep_their_volumes_and_protection(order):
    made = render(documented_values("production.yaml", *TOGETHER[::order], "west.yaml"))
    assert errors(made) == []
    assert {f"mount-{name}" for name in ("signing", "origin", "s3", "geoip")} <= mounts(made.edge).keys()
    file = made.env["EDGE_CACHE_SERVICES_FILE"].rpartition("/")[2]
    (service,) = tomllib.loads(made.one("ConfigMap", "node")["data"][file])["services"]
    assert (service["signing"], service["origins"]) == (True, ["https://packager.example.com"])


def test_releases_of_one_cluster_have_their_own_names_and_addresses():
    west = render(documented_values("production.yaml", "west.yaml"))
    config = west.config()
    assert (config.node.name, config.gossip.advertise) == ("west-edge-1", "edge-1.west.example.com:7700")
    hosts = [rule["host"] for rule in west.one("Ingress")["spec"]["rules"]]
    assert config.public.zone_advertise.removeprefix("https://") in hosts


def test_the_recommended_way_has_no_load_balancer_and_disk_for_its_cache():
    made = render(documented_values("production.yaml"))
    assert {one["spec"]["type"] for one in made.all("Service")} == {"ClusterIP"}
    assert made.edge["resources"]["requests"]["ephemeral-storage"] == f"{50 * 1024 + 128 + 256}Mi"


def test_the_readme_is_short():
    assert len((CHART / "README.md").read_text("utf-8").split()) < 1500


@pytest.mark.parametrize("name", ["n", "on", "true", "123", "1e3", "edge", "a.b", "x" * 53, "1" * 53])
def test_odd_release_names_render_valid_objects(name):
    made = render("demo.origin.enabled=true,public.advertise=template", Where(name=name))
    assert errors(made) == []
    assert made.one("StatefulSet")["metadata"]["labels"]["app.kubernetes.io/instance"] == name


@pytest.mark.parametrize(
    ("kind", "path", "value"),
    [
        ("Service", ("metadata", "name"), "1-edge"),
        ("StatefulSet", ("metadata", "name"), "x" * 53),
        ("ConfigMap", ("metadata", "name"), True),
        ("ConfigMap", ("metadata", "labels", "team"), "a b"),
        ("StatefulSet", ("metadata", "annotations"), {"a": True}),
        ("StatefulSet", ("spec", "minReadySecond"), 1),
        ("StatefulSet", ("spec", "selector", "matchLabels"), {"a": "b"}),
        ("NetworkPolicy", ("spec", "podSelector", "matchLabels"), {}),
        ("Service", ("spec", "ports", 0, "targetPort"), "http-gossip"),
        ("StatefulSet", (*CONTAINER, "ports", 1, "containerPort"), 7700),
        ("StatefulSet", (*CONTAINER, "volumeMounts", 0, "name"), "none"),
        ("StatefulSet", (*CONTAINER, "livenessProbe", "httpGet", "port"), "http"),
        ("StatefulSet", (*CONTAINER, "env", -1, "value"), "$(EDGE_NODE_NANE)"),
        ("StatefulSet", (*CONTAINER, "env", 0, "valueFrom", "fieldRef", "fieldPath"), "status.podIp"),
        ("StatefulSet", (*CONTAINER, "resources", "limits", "memory"), "1 GB"),
    ],
)
def test_the_validation_finds_mistakes(kind, path, value):
    made = copy.deepcopy(render())
    place = made.all(kind)[0]
    for step in path[:-1]:
        place = place[step]
    place[path[-1]] = value
    assert errors(made)


def test_releases_share_no_name_and_no_cluster():
    names = ["x" * 50 + tail for tail in ("a", "b", "c")] + ["a.b", "a-b"]
    made = [render("nameOverride=cache", Where(name=name)) for name in names]
    assert len({one.one("StatefulSet")["metadata"]["name"] for one in made}) == len(names)
    assert len({one.env["EDGE_NODE_CLUSTER"] for one in made}) == len(names)


def test_name_overrides():
    for values, name, label in (
        ("nameOverride=cache", "edge-cache", "cache"),
        ("fullnameOverride=cdn", "cdn", "edge"),
    ):
        metadata = render(values).one("StatefulSet")["metadata"]
        assert (metadata["name"], metadata["labels"]["app.kubernetes.io/name"]) == (name, label)


def test_common_labels_and_annotations_are_on_every_object_but_in_no_selector():
    made = render({"commonLabels": {"team": "42"}, "commonAnnotations": {"example.com/by": "us"}})
    for one in made.objects:
        assert one["metadata"]["labels"]["team"] == "42", one["kind"]
        assert one["metadata"]["annotations"]["example.com/by"] == "us", one["kind"]
    spec = made.one("StatefulSet")["spec"]
    assert spec["template"]["metadata"]["labels"]["team"] == "42"
    assert "team" not in spec["selector"]["matchLabels"]


@pytest.mark.parametrize(
    ("values", "edge", "nginx"),
    [
        ("", f"localhost/edge:{VERSION}", "docker.io/nginxinc/nginx-unprivileged:1.30-alpine"),
        ("image.tag=a,nginx.image.tag=b", "localhost/edge:a", "docker.io/nginxinc/nginx-unprivileged:b"),
        (f"image.digest={DIGEST},image.tag=a", f"localhost/edge@{DIGEST}", ":1.30-alpine"),
        (f"nginx.image.digest={DIGEST}", f"localhost/edge:{VERSION}", f"nginx-unprivileged@{DIGEST}"),
        ("global.imageRegistry=r", f"r/edge:{VERSION}", "r/nginxinc/nginx-unprivileged:1.30-alpine"),
        ("image.registry=,image.repository=a", f"a:{VERSION}", ":1.30-alpine"),
    ],
)
def test_images(values, edge, nginx):
    pods = render(f"demo.origin.enabled=true,{values}".rstrip(",")).pods().values()
    containers = [one for spec in pods for one in spec["containers"] + spec.get("initContainers", [])]
    assert {one["image"] for one in containers if one["name"] != "nginx"} == {edge}
    assert next(one["image"] for one in containers if one["name"] == "nginx").endswith(nginx)


def test_pull_secrets_come_from_the_chart_and_its_parent():
    made = render("imagePullSecrets={a},global.imagePullSecrets={b,a}")
    assert all(spec["imagePullSecrets"] == [{"name": "a"}, {"name": "b"}] for spec in made.pods().values())


def test_extra_objects_containers_and_variables():
    made = render(example("ipv6"))
    assert made.env["EDGE_LOG_LEVEL"] == "debug"
    assert made.edge["envFrom"] == [{"configMapRef": {"name": "more"}}]
    assert {one["name"] for one in made.pod["containers"]} == {"edge", "nginx", "beside"}
    assert [one["name"] for one in made.pod["initContainers"]] == ["nginx-config", "wait"]
    assert {"name": "more", "mountPath": "/more"} in made.edge["volumeMounts"]
    assert {"more", "cdn-more"} <= {one["metadata"]["name"] for one in made.all("ConfigMap")}


def test_chart_describes_itself():
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text("utf-8"))
    assert chart["kubeVersion"] == f">={OLDEST}.0-0"
    assert chart["icon"]
    annotations = {key.removeprefix("artifacthub.io/"): text for key, text in chart["annotations"].items()}
    assert all(
        f"image: {render().container(name)['image']}\n" in annotations["images"] for name in ("edge", "nginx")
    )
    assert annotations.keys() >= {"category", "license", "changes"}
