"""Pods that the tests run next to a release: an observer, and viewers."""

import json
import re
import time
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from kube.commands import apply, get, kubectl, until

INSIDE = Path(__file__).with_name("inside")
REPEAT_S = 2.0  # views and totals are logged at least this often
START_S = 90.0
ORIGIN_URL = "http://stream:7790"
# With less, a pod that starts on a busy machine takes the processor time of the viewers.
VIEWER_MILLICORES = 5


def pod_next_to(release, name, component, container):
    """A pod with the release's image. If there is a demo origin, it runs on that machine, which faults spare."""
    labels = {"app.kubernetes.io/name": "edge", "app.kubernetes.io/instance": release.name}
    user = {
        "runAsNonRoot": True,
        "runAsUser": 65532,
        "fsGroup": 65532,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    restricted = {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    resources = {"requests": {"cpu": "50m", "memory": "64Mi"}}
    container = {
        "name": name,
        "image": container.get("image") or _image_of(release),
        "resources": resources,
        "securityContext": restricted,
        **container,
    }
    spec = {
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "automountServiceAccountToken": False,
        "securityContext": user,
        "containers": [{"imagePullPolicy": "IfNotPresent", **container}],
    }
    if release.values.get("demo", {}).get("origin", {}).get("enabled"):
        origin = {"matchLabels": labels | {"app.kubernetes.io/component": "origin"}}
        term = {"labelSelector": origin, "topologyKey": "kubernetes.io/hostname"}
        spec["affinity"] = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    labels = labels | {"app.kubernetes.io/component": component}
    metadata = {"name": name, "namespace": release.namespace, "labels": labels}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _image_of(release):
    (workload,) = get("statefulset", "-n", release.namespace, "-l", release.selector)
    return workload["spec"]["template"]["spec"]["containers"][0]["image"]


def origin_of(release, image):
    """The objects of an origin at `ORIGIN_URL`, which no update restarts."""
    command = ["edge", "origin", "--bind=0.0.0.0:7790"]
    pod = pod_next_to(release, "stream", "stream", {"image": image, "command": command})
    metadata = {"name": "stream", "namespace": release.namespace}
    spec = {"selector": pod["metadata"]["labels"], "ports": [{"port": 7790}]}
    return pod, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def json_logs(release, pod, since):
    """The JSON lines that a pod logged since a time (seconds since 1970), each with its own time."""
    start = datetime.fromtimestamp(max(0.0, since), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    lines = kubectl(
        "logs", pod, "-n", release.namespace, "--timestamps", f"--since-time={start}"
    ).splitlines()
    found = [
        (stamp, text) for stamp, _, text in (line.partition(" ") for line in lines) if text.startswith("{")
    ]
    timed = [(datetime.fromisoformat(stamp).timestamp(), json.loads(text)) for stamp, text in found]
    return [(at, line) for at, line in timed if at >= since]


def uris(playlist):
    """All URIs in a fetched HLS playlist."""
    found = re.findall(r'^([^#\s]+)$|URI="([^"]+)"', playlist["text"], re.MULTILINE)
    return ["".join(one) for one in found]


class View(NamedTuple):
    """The members that a pod saw at some time."""

    t: float
    pod: str
    address: str
    ready: bool
    members: dict  # status, gossip address and incarnation, by name

    def names(self, status="alive"):
        return sorted(name for name, (held, *_) in self.members.items() if held == status)


class Observer:
    """Watches a release from inside the cluster (`inside/observe.py`)."""

    def __init__(self, release):
        """Start the pod, and wait until it sees every node."""
        self._release = release
        files = {path.name: path.read_text("utf-8") for path in INSIDE.glob("*.py")}
        metadata = {"name": "observer", "namespace": release.namespace}
        settings = {
            "HEADLESS": f"{release.fullname}-headless",
            "ADMIN_PORT": "7701",
            "TOKEN_FILE": "/admin/token",
        }
        volumes = {
            "inside": {"configMap": {"name": "observer"}},
            "admin": {"secret": {"secretName": f"{release.fullname}-admin", "defaultMode": 0o440}},
        }
        container = {
            "command": ["python3", "/inside/observe.py"],
            "env": [{"name": f"OBSERVE_{name}", "value": value} for name, value in settings.items()],
            "volumeMounts": [{"name": name, "mountPath": f"/{name}", "readOnly": True} for name in volumes],
        }
        pod = pod_next_to(release, "observer", "test", container)
        pod["spec"]["volumes"] = [{"name": name, **volume} for name, volume in volumes.items()]
        apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": files}, pod)
        names = [one.name for one in release.pods()]
        until(lambda: sorted(self.views()) == names, START_S, f"the observer sees {', '.join(names)}")

    def _lines(self, kind, since):
        lines = json_logs(self._release, "observer", since - 1)
        return [line for _, line in lines if line["kind"] == kind and line["t"] >= since]

    def history(self, since):
        """All views since a time, in order."""
        return [
            View(*(line[name] for name in ("t", "pod", "at", "ready", "members")))
            for line in self._lines("view", since)
        ]

    def views(self):
        """The current view of each pod, by name."""
        return {view.pod: view for view in self.history(time.time() - 2.5 * REPEAT_S)}

    def agreed(self, names):
        """Whether exactly these pods are ready, and each sees exactly these alive and none suspect."""
        views = self.views()
        return sorted(views) == sorted(names) and all(
            view.ready and view.names() == sorted(names) and not view.names("suspect")
            for view in views.values()
        )

    def suspicions(self, since):
        """Events since a time by which a pod learnt that a member is suspect or unreachable."""
        events = [line for line in self._lines("event", since) if line["when"] >= since]
        return [line for line in events if line["what"] in ("suspect", "unreachable")]

    def redirects(self, since):
        """The addresses to which pods redirected viewers since a time, and when they last did."""
        last = {}
        for line in self._lines("redirects", since):
            for address, at in line["to"].items():
                last[address] = max(at, last.get(address, 0.0))
        return last

    def redirected_late_s(self, pod, since):
        """How long after its last response a crashed pod still got viewers."""
        last_response = max(line["last"] for line in self._lines("gone", since) if line["at"] == pod.ip)
        return self.redirects(since).get(f"{pod.ip}:7780", 0.0) - last_response

    def fetch(self, *urls):
        """Request URLs from inside the cluster, without following redirects."""
        words = ["exec", "observer", "-n", self._release.namespace, "--", "python3", "/inside/fetch.py"]
        return json.loads(kubectl(*words, *urls))


class Totals(NamedTuple):
    """What all viewers of a pod have done so far."""

    watching: int
    requests: int
    segments: int
    stalls: int
    skipped: int
    failures: Counter

    def since(self, before):
        """The difference to earlier totals; `watching` is the current number."""
        return Totals(self.watching, *(now - then for now, then in zip(self[1:], before[1:], strict=True)))


class Viewers:
    """Viewers that follow playlists and fetch every segment (`edge demo-viewers`).

    They start at the client Service, or at the nodes of their zone if one is given. `image` is that of the release by
    default, and `group` names one of several pods. They arrive one after another in `arrive_s`.
    """

    def __init__(self, release, count, zone="", *, group="", image="", arrive_s=5):
        """Start the pod, and wait until all viewers are watching."""
        self._release, self.pod = release, "-".join(filter(None, ("viewers", zone, group)))
        starts = [f"--node=any=http://{release.fullname}:80"]
        if zone:
            pods = [pod for pod in release.pods() if release.zone(pod) == zone]
            starts = [f"--node={zone}=http://{pod.ip}:7780" for pod in pods]
        command = ["edge", "demo-viewers", f"--viewers={count}", *starts, f"--arrive-s={arrive_s}"]
        requests = {"cpu": f"{VIEWER_MILLICORES * count}m", "memory": "64Mi"}
        container = {"command": command, "resources": {"requests": requests}}
        pod = pod_next_to(release, self.pod, "viewers", container | ({"image": image} if image else {}))
        if zone:
            pod["spec"].pop("affinity", None)
            pod["spec"]["nodeSelector"] = {"topology.kubernetes.io/zone": zone}
        apply(pod)
        until(lambda: self._are_playing(count), START_S, f"{count} viewers play")

    def _are_playing(self, count):
        now = self.totals()
        return now.watching == count and now.segments >= 2 * count

    def fetch(self, *urls):
        """Request URLs from the viewers' pod, without following redirects."""
        words = ["exec", "-i", self.pod, "-n", self._release.namespace, "--", "python3", "-"]
        return json.loads(kubectl(*words, *urls, stdin=(INSIDE / "fetch.py").read_text("utf-8")))

    def totals(self, at=None):
        """The totals at a time (seconds since 1970), or now."""
        lines = json_logs(self._release, self.pod, (at or time.time()) - 5 * REPEAT_S)
        before = [line for when, line in lines if at is None or when <= at]
        if not before:
            return Totals(0, 0, 0, 0, 0, Counter())
        return Totals(*(before[-1][name] for name in Totals._fields[:-1]), Counter(before[-1]["failures"]))

    def leave(self):
        """Stop the pod; what its viewers did until then."""
        totals = self.totals()
        kubectl("delete", "pod", self.pod, "-n", self._release.namespace)
        return totals

    def play(self, seconds):
        """What the viewers do in the next seconds."""
        before = self.totals()
        time.sleep(seconds)
        return self.totals().since(before)


def stop_viewers(release):
    selector = f"app.kubernetes.io/instance={release.name},app.kubernetes.io/component=viewers"
    kubectl("delete", "pod", "-n", release.namespace, "-l", selector, "--ignore-not-found")
