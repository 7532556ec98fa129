"""The cluster of the trial, made by kind or minikube."""

from __future__ import annotations

import itertools
import json
import os
import shlex
from pathlib import Path
from typing import Any

from trial.commands import ROOT, TrialError, query, retry, run
from trial.image import Image
from trial.prerequisites import KIND_ENGINE, Programs

CLUSTER, RELEASE = "edge-trial", "edge"
ZONES, ZONE_LABEL = ("mumbai", "pune", "delhi"), "topology.kubernetes.io/zone"
COMPONENT = "app.kubernetes.io/component"  # a label of the chart
IMAGE_CHECK = "edge-image-check"  # name and label of the pods that try the image
LOADS = 3  # tries
START_S, POD_S = 300, 180  # timeouts for a cluster that starts, and for a pod whose image is there


class Cluster:
    """The cluster, and the release in it. From now on, the programs that this process runs know no other."""

    def __init__(self, programs: Programs, folder: Path, namespace: str) -> None:
        self.tool, self.engine, self.namespace = programs.tool, programs.engine, namespace
        self.kubeconfig = folder / f"{CLUSTER}.kubeconfig"
        context = f"kind-{CLUSTER}" if self.tool == "kind" else CLUSTER
        self.kubectl = ("kubectl", "--context", context, "--namespace", namespace)
        self.helm = ("helm", "--kube-context", context, "--namespace", namespace)
        self.remove_command = f"make try-kubernetes ARGS='--remove --tool {self.tool}'"
        self.look_command = (
            f"kubectl --kubeconfig {shlex.quote(str(self.kubeconfig))} -n {namespace} get pods,events"
        )
        self._own = ("--name", CLUSTER) if self.tool == "kind" else ("--profile", CLUSTER)
        os.environ["KUBECONFIG"] = str(self.kubeconfig)
        for name in [name for name in os.environ if name.startswith("HELM_KUBE")]:
            del os.environ[name]  # they would override the kubeconfig
        if self.engine == "podman":
            # kind would take a Docker that is installed and does not run.
            os.environ.setdefault(KIND_ENGINE, "podman")
            if self.tool == "minikube":  # it would run Podman with sudo
                is_rootless = query("podman", "info", "--format={{.Host.Security.Rootless}}").strip()
                os.environ.setdefault("MINIKUBE_ROOTLESS", is_rootless)

    def get(self, *words: str) -> Any:
        """The result of `kubectl get`; None if there is no such object."""
        return json.loads(
            query(*self.kubectl, "get", *words, "--output=json", "--ignore-not-found") or "null"
        )

    def list_all(self, kind: str, selector: str = "") -> list[dict[str, Any]]:
        """The objects of a kind that have some labels."""
        return list((self.get(kind, f"--selector={selector}") or {"items": []})["items"])

    def is_installed(self) -> bool:
        """Whether the cluster answers, and has the release."""
        try:
            return bool(self.get("service", f"{RELEASE}-proxy"))
        except TrialError:
            return False

    def start(self, *, one_node: bool) -> None:
        """Create the cluster and its namespace, or reuse them. A stopped cluster is started again."""
        if self.tool == "minikube":
            # minikube never chooses Podman by itself, and its default runtime does not run there without root.
            podman = ("--driver=podman", "--container-runtime=containerd") if self.engine == "podman" else ()
            run("minikube", "start", *self._own, *podman, "--nodes", str(1 if one_node else len(ZONES)))
        elif containers := self._kind_containers():
            run(self.engine, "start", *containers, quiet=True)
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

    def _kind_containers(self) -> list[str]:
        """Those of the cluster, also stopped ones. `kind get clusters` fails with Podman 6."""
        label = f"--filter=label=io.x-k8s.kind.cluster={CLUSTER}"
        return query(self.engine, "ps", "--all", label, "--format={{.Names}}").split()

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
        # In a cluster of one node, all zones share that machine.
        shared = [zone for zone in ZONES if not self.list_all("nodes", f"{ZONE_LABEL}={zone}")]
        options = [*options, *(f"--set-json=zones.{zone}.nodeSelector={{}}" for zone in shared)]
        chart = (RELEASE, f"{ROOT}/helm/edge", f"--values={ROOT}/manifests/kind-values.yaml", *options)
        run(*self.helm, "upgrade", "--install", *chart, "--wait", "--timeout=10m", quiet=True)

    def cut(self, zone: str, seconds: int) -> None:
        """Drop all packets between the pods of a zone on one side, and the other zones and the proxies on the other.

        The machine itself ends the cut, so that it also ends if this process is killed.
        """
        pods = self.list_all("pods", f"app.kubernetes.io/instance={RELEASE},{COMPONENT} in (node,proxy)")
        running = [pod for pod in pods if pod["status"].get("podIP")]
        inside = [pod for pod in running if pod["metadata"]["labels"].get("edge/zone") == zone]
        if not inside:
            raise TrialError(f"no pod of {zone} runs. To see why: {self.look_command}")
        sides = [
            ",".join(pod["status"]["podIP"] for pod in running if (pod in inside) is is_inside)
            for is_inside in (True, False)
        ]

        def rules(verb: str) -> str:
            pairs = itertools.permutations(sides)
            return "; ".join(
                f"iptables -t raw {verb} PREROUTING -s {one} -d {other} -j DROP" for one, other in pairs
            )

        script = f"set -e; trap '' HUP INT; {rules('-I')}; sleep {seconds}; {rules('-D')}"
        machine = inside[0]["spec"]["nodeName"]  # a zone of the trial has one
        if self.tool == "kind":
            run(self.engine, "exec", machine, "sh", "-c", script, quiet=True)
        else:
            as_root = f"sudo sh -c {shlex.quote(script)}"
            run("minikube", "ssh", *self._own, "--node", machine, as_root, quiet=True)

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
        "command": ["edge", "--version"],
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
