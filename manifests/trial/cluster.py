"""The cluster of the trial, made by kind or minikube."""

from __future__ import annotations

import itertools
import json
import os
from pathlib import Path
from typing import Any

from trial.commands import ROOT, TrialError, query, retry, run
from trial.image import Image
from trial.prerequisites import KIND_ENGINE, Programs

CLUSTER, RELEASE = "edge-trial", "edge"
ZONES, ZONE_LABEL = ("mumbai", "pune", "delhi"), "topology.kubernetes.io/zone"
IMAGE_CHECK = "edge-image-check"  # name and label of the pods that try the image
LOADS = 3  # tries
START_S, POD_S = 300, 180  # timeouts for a cluster that starts, and for a pod whose image is there


class Cluster:
    """The cluster, and the release in it. From now on, the programs that this process runs know no other."""

    def __init__(self, programs: Programs, folder: Path, namespace: str) -> None:
        self.tool, self.namespace = programs.tool, namespace
        self.kubeconfig = folder / f"{CLUSTER}.kubeconfig"
        context = f"kind-{CLUSTER}" if self.tool == "kind" else CLUSTER
        self.kubectl = ("kubectl", "--context", context, "--namespace", namespace)
        self.helm = ("helm", "--kube-context", context, "--namespace", namespace)
        self.remove_command = f"make try-kubernetes ARGS='--remove --tool {self.tool}'"
        self._own = ("--name", CLUSTER) if self.tool == "kind" else ("--profile", CLUSTER)
        os.environ["KUBECONFIG"] = str(self.kubeconfig)
        for name in [name for name in os.environ if name.startswith("HELM_KUBE")]:
            del os.environ[name]  # they would override the kubeconfig
        if programs.engine == "podman":  # kind would take a Docker that is installed and does not run
            os.environ.setdefault(KIND_ENGINE, "podman")

    def get(self, *words: str) -> Any:
        """The result of `kubectl get`; None if there is no such object."""
        return json.loads(
            query(*self.kubectl, "get", *words, "--output=json", "--ignore-not-found") or "null"
        )

    def list_all(self, kind: str, selector: str = "") -> list[dict[str, Any]]:
        """The objects of a kind that have some labels."""
        return list((self.get(kind, f"--selector={selector}") or {"items": []})["items"])

    def start(self, *, one_node: bool) -> None:
        """Create the cluster and its namespace, or reuse them. A stopped cluster is started again."""
        if self.tool == "minikube":
            run("minikube", "start", *self._own, "--nodes", str(1 if one_node else len(ZONES)))
        elif (
            CLUSTER in query("kind", "get", "clusters").split()
        ):  # stopped ones too, and kind cannot start them
            containers = query("kind", "get", "nodes", *self._own).split()
            run(os.environ.get(KIND_ENGINE) or "docker", "start", *containers, quiet=True)
            run("kind", "export", "kubeconfig", *self._own)
        else:
            config = () if one_node else ("--config", ROOT / "manifests/kind-config.yaml")
            run("kind", "create", "cluster", *self._own, *config)
        # While the API server starts, it refuses connections and then permissions.
        ready = (*self.kubectl, "wait", "nodes", "--all", "--for=condition=Ready", "--timeout=10s")
        retry(lambda: query(*ready), START_S)
        for node, zone in missing_zones(self.list_all("nodes")).items():
            query(*self.kubectl, "label", "node", node, f"{ZONE_LABEL}={zone}")
        if not self.get("namespace", self.namespace):
            query(*self.kubectl, "create", "namespace", self.namespace)
        level = "pod-security.kubernetes.io/enforce=restricted"
        query(*self.kubectl, "label", "--overwrite", "namespace", self.namespace, level)

    def load(self, image: Image) -> None:
        """Put an image on all nodes, and check that it runs there: minikube reports no failure of a node."""
        verb = ("load", "image-archive") if self.tool == "kind" else ("image", "load")
        for tries_left in reversed(range(LOADS)):
            try:
                run(self.tool, *verb, image.archive, *self._own)
            except TrialError as error:
                problem = str(error)
            else:
                if not (nodes := self._nodes_without(image)):
                    return
                problem = f"the image did not reach {', '.join(nodes)}"
            if not tries_left:
                raise TrialError(f"{problem}, {LOADS} times; the usual cause is a full disk")
            print(f"{problem}; trying again")

    def _nodes_without(self, image: Image) -> list[str]:
        """Runs the image on each node that takes pods; the names of those that do not have it."""
        nodes = [node["metadata"]["name"] for node in self.list_all("nodes") if takes_pods(node)]
        pods = json.dumps(
            {"apiVersion": "v1", "kind": "List", "items": [check_pod(image, one) for one in nodes]}
        )
        delete = (*self.kubectl, "delete", "pods", f"--selector={IMAGE_CHECK}")

        def create() -> None:
            query(*delete)  # those of an interrupted run
            query(*self.kubectl, "create", "--filename=-", stdin=pods)

        def outcomes() -> dict[str, tuple[str, str]]:
            found = {pod["spec"]["nodeName"]: outcome_of(pod) for pod in self.list_all("pods", IMAGE_CHECK)}
            if waiting := [node for node in nodes if not found.get(node, ("", ""))[0]]:
                raise TrialError(f"no pod starts on {', '.join(waiting)}")
            return found

        retry(create, POD_S)  # a new namespace takes no pods until it has its service account
        found = retry(outcomes, POD_S)
        query(*delete, "--wait=false")
        for node, (outcome, message) in found.items():
            if outcome == "Failed":
                raise TrialError(f"the image does not run on {node}: {message.strip()}")
        return [node for node in nodes if found[node][0] != "Succeeded"]

    def install(self, options: list[str]) -> None:
        """Install or update the chart, and wait for its pods."""
        # Helm refuses to go on while it has the record of an interrupted run.
        pending = f"owner=helm,name={RELEASE},status in (pending-install,pending-upgrade)"
        query(*self.kubectl, "delete", "secrets", f"--selector={pending}")
        chart = (RELEASE, f"{ROOT}/helm/edge", f"--values={ROOT}/manifests/kind-values.yaml", *options)
        run(*self.helm, "upgrade", "--install", *chart, "--wait", "--timeout=10m", quiet=True)

    def remove(self) -> None:
        """Delete the cluster and its kubeconfig."""
        run(self.tool, "delete", *(("cluster",) if self.tool == "kind" else ()), *self._own)
        self.kubeconfig.unlink(missing_ok=True)


def takes_pods(node: dict[str, Any]) -> bool:
    """Whether the chart's pods may run on a node."""
    return not any(one["key"].endswith("/control-plane") for one in node["spec"].get("taints", []))


def missing_zones(nodes: list[dict[str, Any]]) -> dict[str, str]:
    """A zone for each node that takes pods and has none, by name. minikube has no option for labels of nodes."""
    lacking = (node for node in nodes if takes_pods(node) and ZONE_LABEL not in node["metadata"]["labels"])
    return dict(zip(sorted(node["metadata"]["name"] for node in lacking), itertools.cycle(ZONES)))


def check_pod(image: Image, node: str) -> dict[str, Any]:
    """A pod that prints the version in an image, if its node has that image."""
    container = {
        "name": "edge",
        "image": image.name,
        "imagePullPolicy": "Never",
        "args": ["--version"],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": True,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    spec = {"nodeName": node, "restartPolicy": "Never", "terminationGracePeriodSeconds": 0}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"generateName": f"{IMAGE_CHECK}-", "labels": {IMAGE_CHECK: ""}},
        "spec": {**spec, "containers": [container]},
    }


def outcome_of(pod: dict[str, Any]) -> tuple[str, str]:
    """Succeeded, Failed, ErrImageNeverPull, or empty while the pod starts; and the message of a failure."""
    status = pod["status"]
    state = status.get("containerStatuses", [{}])[0].get("state", {})
    if status["phase"] in ("Succeeded", "Failed"):
        return status["phase"], state.get("terminated", status).get("message", "")
    reason = state.get("waiting", {}).get("reason")
    return reason if reason == "ErrImageNeverPull" else "", ""
