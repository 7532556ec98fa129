"""Releases of the chart on the cluster, and their pods."""

import json
import os
import secrets
import time
from dataclasses import dataclass, field
from datetime import datetime

import yaml

from helm.render import CHART, merged
from kube.commands import get, kubectl, run, until

READY_S = 180.0  # for a change to a release, also on a slow machine
REPLACE_S = 60.0  # for each pod of a rolling update, likewise
# For releases of a single test: quick to start and to stop, with few resources.
SMALL = {
    "minReadySeconds": 0,
    "config": {"node": {"drain_s": 1}},
    "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}},
}
_METRICS = """
import urllib.request
print(urllib.request.urlopen("http://localhost:7701/metrics", timeout=5).read().decode())
"""
SECRET_S = 180.0  # the kubelet updates a changed Secret after its sync period and cache lifetime


@dataclass(frozen=True)
class Pod:
    """A pod as the API server reports it."""

    name: str
    uid: str
    ip: str
    host_ip: str
    node: str
    ready_at: float  # seconds since 1970, without fractions; 0 if it is not ready
    restarts: int

    @classmethod
    def of(cls, one):
        metadata, status = one["metadata"], one["status"]
        ready = [
            each
            for each in status.get("conditions", [])
            if (each["type"], each["status"]) == ("Ready", "True")
        ]
        since = [datetime.fromisoformat(each["lastTransitionTime"]).timestamp() for each in ready]
        return cls(
            name=metadata["name"],
            uid=metadata["uid"],
            ip=status.get("podIP", ""),
            host_ip=status.get("hostIP", ""),
            node=one["spec"].get("nodeName", ""),
            ready_at=since[0] if since and "deletionTimestamp" not in metadata else 0.0,
            restarts=sum(each["restartCount"] for each in status.get("containerStatuses", [])),
        )


def images():
    """Values with the images that this cluster has in place of those of the chart."""

    def image(variable):
        path, _, tag = os.environ.get(variable, "").rpartition(":")
        registry, _, repository = path.partition("/")
        return {"image": {"registry": registry, "repository": repository, "tag": tag}} if tag else {}

    monitoring = {"prometheus": image("E2E_PROMETHEUS_IMAGE"), "grafana": image("E2E_GRAFANA_IMAGE")}
    return {
        "nginx": image("E2E_NGINX_IMAGE"),
        "proxy": image("E2E_HAPROXY_IMAGE"),
        "demo": {"monitoring": monitoring},
    }


@dataclass
class Release:
    """A release of the chart."""

    namespace: str
    name: str = "edge"
    values: dict = field(default_factory=dict)
    program: str = "helm"

    @property
    def fullname(self):
        """The name of its objects, as the chart builds it."""
        return self.name if "edge" in self.name else f"{self.name}-edge"

    @property
    def selector(self):
        """Selects its nodes."""
        return f"app.kubernetes.io/instance={self.name},app.kubernetes.io/component=node"

    def helm(self, verb, *words, stdin=None, timeout_s=READY_S + 60):
        return run(
            self.program, verb, self.name, *words, "-n", self.namespace, stdin=stdin, timeout_s=timeout_s
        )

    def install(self, values=None, chart=CHART, *, wait=True):
        """Install the chart; the seconds until all pods were ready."""
        self.values = values or {}
        began = int(time.time())
        self._deploy("install", chart, wait=wait)
        return max(pod.ready_at for pod in self._wait_until_ready()) - began if wait else 0.0

    def upgrade(self, more=None, chart=CHART):
        """Change some values, and wait until all pods are updated."""
        self.values = merged(self.values, more or {})
        self._deploy("upgrade", chart)
        self.wait_for_rollout()

    def _deploy(self, verb, chart, *, wait=True):
        values = (
            merged(images(), self.values)
            if chart == CHART
            else merged({"nginx": images()["nginx"]}, self.values)
        )
        wait_s = max(READY_S, REPLACE_S * len(self.pods())) + 30
        options = ["--wait", "--timeout", f"{wait_s:.0f}s"] if wait else []
        self.helm(verb, str(chart), "-f", "-", *options, stdin=yaml.safe_dump(values), timeout_s=wait_s + 30)

    def _wait_until_ready(self):
        return until(self.all_ready, READY_S, f"all pods of {self.name} are ready")

    def wait_for_rollout(self):
        """Wait until every pod is ready and of the newest revision."""
        until(self._is_rolled_out, READY_S + 120, f"{self.name} is rolled out")
        self._wait_until_ready()

    def _is_rolled_out(self):
        return all(map(self._has_only_ready_new_pods, self.stateful_sets()))

    def stateful_sets(self):
        return get("statefulset", "-n", self.namespace, "-l", self.selector)

    @staticmethod
    def _has_only_ready_new_pods(one):
        spec, status = one["spec"], one["status"]
        # Pods that keep the old revision.
        old = spec["updateStrategy"].get("rollingUpdate", {}).get("partition", 0)
        counts = {
            status.get("replicas", 0),
            status.get("readyReplicas", 0),
            status.get("updatedReplicas", 0) + old,
        }
        observed = status.get("observedGeneration", 0) >= one["metadata"]["generation"]
        same = status.get("currentRevision") == status.get("updateRevision")
        return observed and (same or old > 0) and counts == {spec["replicas"]}

    def uninstall(self):
        self.helm("uninstall", "--wait", "--timeout", "120s")
        until(lambda: not self.pods(), READY_S, f"the pods of {self.name} are gone")

    def pods(self):
        """Its nodes, by name."""
        found = [Pod.of(one) for one in get("pods", "-n", self.namespace, "-l", self.selector)]
        return sorted(found, key=lambda pod: pod.name)

    def all_ready(self):
        """Its nodes if all replicas are ready, else an empty list."""
        wanted, pods = pods_wanted(self), self.pods()
        return pods if len(pods) == wanted and all(pod.ready_at for pod in pods) else []

    def pod(self, name):
        return next((pod for pod in self.pods() if pod.name == name), None)

    def is_replaced(self, old):
        """Whether a new pod with the name of `old` is ready."""
        pod = self.pod(old.name)
        return pod is not None and pod.uid != old.uid and pod.ready_at > 0

    def execute(self, pod, *command, container="edge"):
        return kubectl("exec", pod, "-n", self.namespace, "-c", container, "--", *command)

    def edge(self, pod, *words):
        """The JSON output of an `edge` command in a pod."""
        return json.loads(self.execute(pod, "edge", *words, "--output", "json"))

    def members(self, pod):
        """The members that a pod knows, by name."""
        return {one["name"]: one for one in self.edge(pod, "members")["members"]}

    def alive(self, pod):
        """Names of the members that a pod sees alive."""
        return sorted(name for name, one in self.members(pod).items() if one["status"] == "alive")

    def restarts(self, pod):
        """Restarts of each container of a pod."""
        found = json.loads(kubectl("get", "pod", pod, "-n", self.namespace, "-o", "json"))
        return {one["name"]: one["restartCount"] for one in found["status"]["containerStatuses"]}

    def metric(self, pod, name):
        """A counter or gauge of a pod, 0 if it is missing. `name` includes the labels."""
        lines = self.execute(pod, "python3", "-c", _METRICS).splitlines()
        return next((float(line.rpartition(" ")[2]) for line in lines if line.startswith(f"{name} ")), 0.0)

    def events(self):
        """The message of each Event that its nodes have written, by pod and reason."""
        events = get("events", "-n", self.namespace, "--field-selector=source=edge")
        return {(one["involvedObject"]["name"], one["reason"]): one["message"] for one in events}

    def secret(self, name):
        """The encoded data of a Secret."""
        return json.loads(kubectl("get", "secret", name, "-n", self.namespace, "-o", "json"))["data"]

    def zone(self, pod):
        """The zone of the machine that runs a pod."""
        labels = json.loads(kubectl("get", "node", pod.node, "-o", "json"))["metadata"]["labels"]
        return labels.get("topology.kubernetes.io/zone", "")


@dataclass
class Namespaces:
    """The namespaces of this test run."""

    names: list = field(default_factory=list)
    count: int = 0
    run: str = field(default_factory=lambda: secrets.token_hex(2))

    def create(self, purpose, level="restricted"):
        """Create a namespace that enforces a Pod Security level."""
        self.count += 1
        name = f"e2e-{self.run}-{self.count}-{purpose}"
        self.names.append(name)
        kubectl("create", "namespace", name)
        kubectl("label", "namespace", name, f"pod-security.kubernetes.io/enforce={level}")
        return name

    def finish(self, name):
        """Delete a namespace, unless E2E_KEEP is set."""
        if not os.environ.get("E2E_KEEP"):
            self.names.remove(name)
            kubectl("delete", "namespace", name, "--wait=false", timeout_s=180)


def pods_wanted(release):
    return sum(one["spec"]["replicas"] for one in release.stateful_sets())


def scale(release, count):
    """Change the number of pods as an autoscaler does."""
    kubectl("scale", "statefulset", release.fullname, "-n", release.namespace, f"--replicas={count}")


def run_helm_test(release):
    output = release.helm("test", "--timeout", "180s")
    assert output.count("Phase:          Succeeded") == 3, output
