"""Renders the chart as Helm does, without a cluster, and reads the result."""

import functools
import json
import re
from dataclasses import dataclass
from pathlib import Path

import helm_python
import yaml
from helm_python import _native

from edge.config import Source, load

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "helm/edge"
VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text("utf-8"))["version"]
MANIFESTS = ROOT / "manifests"
CI = sorted((CHART / "ci").glob("*-values.yaml"))
OLDEST, NEWEST = "1.28", "1.37"  # supported versions of Kubernetes
CUSTOM = (  # custom resources that the chart can create
    "monitoring.coreos.com/v1/ServiceMonitor",
    "monitoring.coreos.com/v1/PodMonitor",
    "monitoring.coreos.com/v1/PrometheusRule",
    "gateway.networking.k8s.io/v1/HTTPRoute",
    "keda.sh/v1alpha1/ScaledObject",
)
PAGES = ("README.md", "REFERENCE.md")
# The documented examples, without those that are alternatives to one of these.
TOGETHER = [
    f"{name}.yaml"
    for name in "signed monitoring gateway paid services bucket geoip keda west satellite persistence".split()  # noqa: SIM905
]
WITH_CITIES = ("balancers.yaml", "dns.yaml")  # these add to cities.yaml
POD_KINDS = ("StatefulSet", "DaemonSet", "Deployment", "Job", "Pod")
# Fields that the kubelet puts into the environment of the pod edge-1.
POD = {
    "metadata.name": "edge-1",
    "metadata.namespace": "video",
    "metadata.labels['apps.kubernetes.io/pod-index']": "1",
    "spec.nodeName": "worker-2",
    "status.podIP": "10.1.2.3",
    "status.hostIP": "192.0.2.7",
}


class Loader(yaml.CSafeLoader):
    """Reads `1e3` as a number, as Kubernetes does; PyYAML reads a string."""


Loader.add_implicit_resolver(
    "tag:yaml.org,2002:float", re.compile(r"^[-+]?[0-9]+(\.[0-9]*)?[eE][-+]?[0-9]+$"), list("-+0123456789")
)


def parse(text):
    """The objects in a stream of YAML documents."""
    return [one for one in yaml.load_all(text, Loader) if one]


def example(name):
    """One of the values files in the chart's folder `ci`."""
    return CHART / f"ci/{name}-values.yaml"


def values_of(path):
    return yaml.safe_load(path.read_text("utf-8")) or {}


def code_blocks(text, language):
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)


def documented_files():
    """The values files on the pages of the chart, by the name in their first line."""
    blocks = code_blocks("".join((CHART / page).read_text("utf-8") for page in PAGES), "yaml")
    return {re.match(r"# (\S+\.yaml)\n", one)[1]: one for one in blocks}


def documented_values(*names):
    """The values of some files in the README and the reference, as Helm merges them."""
    files = documented_files()
    return functools.reduce(merged, (yaml.safe_load(files[name]) for name in names))


def merged(values, more):
    """`values`, recursively updated with `more`."""
    result = dict(values)
    for key, value in more.items():
        both = isinstance(result.get(key), dict) and isinstance(value, dict)
        result[key] = merged(result[key], value) if both else value
    return result


def component_of(one):
    return one["metadata"].get("labels", {}).get("app.kubernetes.io/component", "")


def pod_spec(one):
    return one["spec"] if one["kind"] == "Pod" else one["spec"]["template"]["spec"]


def mounts(container):
    """Path of each mounted volume, and whether it is read-only."""
    return {
        one["name"]: (one["mountPath"], one.get("readOnly", False))
        for one in container.get("volumeMounts", [])
    }


@dataclass(frozen=True)
class Rendered:
    """The rendered objects and notes."""

    objects: list
    notes: str = ""
    texts: dict | None = None  # by template

    def all(self, kind, component=""):
        return [one for one in self.objects if one["kind"] == kind and component in ("", component_of(one))]

    def one(self, kind, component=""):
        (found,) = self.all(kind, component)
        return found

    def of_zone(self, name):
        """The objects that belong to one zone alone."""
        return Rendered(
            [one for one in self.objects if one["metadata"].get("labels", {}).get("edge/zone") == name]
        )

    def last_zone(self):
        """The objects of the last of several zones; without zones, all objects."""
        name = self.all("StatefulSet")[-1]["metadata"]["labels"].get("edge/zone")
        return self.of_zone(name) if name else self

    @property
    def pod(self):
        """The pod spec of the nodes."""
        return pod_spec(self.one("StatefulSet"))

    def container(self, name):
        return next((one for one in self.pod["containers"] if one["name"] == name), None)

    @property
    def edge(self):
        return self.container("edge")

    @property
    def ports(self):
        return [port for one in self.pod["containers"] for port in one.get("ports", [])]

    @property
    def env(self):
        """Environment of the edge container; the value from a pod field is `<field>`."""
        return {
            one["name"]: one["value"] if "value" in one else f"<{one['valueFrom']['fieldRef']['fieldPath']}>"
            for one in self.edge["env"]
        }

    @property
    def pod_env(self):
        """Environment of the edge container in the pod edge-1."""
        v6 = (
            {"status.podIP": "fd00::3", "status.hostIP": "fd00::7"}
            if "[::]" in self.env["EDGE_ADMIN_BIND"]
            else {}
        )
        done = {}
        for name, value in self.env.items():
            text = (POD | v6)[value[1:-1]] if value.startswith("<") else value
            done[name] = re.sub(r"\$\((\w+)\)", lambda match: done[match[1]], text)
        return done

    def config(self, **replaced):
        """The configuration that the program loads in the pod edge-1."""
        toml = self.one("ConfigMap", "node")["data"]["edge.toml"]
        return load(Source.environment(self.pod_env | replaced), Source.toml(toml, "edge.toml"))

    def pods(self):
        """Name and pod spec of everything that creates pods."""
        found = [one for one in self.objects if one["kind"] in POD_KINDS]
        return {f"{one['kind']}/{one['metadata']['name']}": pod_spec(one) for one in found}


@dataclass(frozen=True)
class Where:
    """Name, namespace and cluster of an installation."""

    name: str = "edge"
    namespace: str = "video"
    kube: str = NEWEST
    custom: tuple = CUSTOM


@functools.cache
def chart():
    return helm_python.Chart.load(CHART)


def render(values="", where=Where()):
    """Render with a dictionary, a file, or text as for `helm --set`. Results are cached, so do not change them."""
    if isinstance(values, str):
        values = helm_python.parse_set_string(values)
    return _render(json.dumps(values_of(values) if isinstance(values, Path) else values), where)


@functools.lru_cache(maxsize=256)
def _render(values, where):
    return render_again(json.loads(values), where)


def render_again(values=None, where=Where()):
    """Render without the cache, with newly generated secrets."""
    options = {
        "name": where.name,
        "namespace": where.namespace,
        "kube_version": f"v{where.kube}.0",
        "api_versions": list(where.custom),
    }
    # The public `Chart.render` has no arguments for the version and the custom resources of the cluster.
    text = _native.call_string("helm_render", chart()._raw(), json.dumps(values or {}), json.dumps(options))
    texts = json.loads(text)
    objects = [one for path, text in texts.items() if path.endswith(".yaml") for one in parse(text)]
    return Rendered(objects, next(texts[path] for path in texts if path.endswith("NOTES.txt")), texts)
