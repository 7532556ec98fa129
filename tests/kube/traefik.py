"""Traefik as the controller of Ingresses and of a Gateway."""

import json
import re
from collections import Counter

from kube.commands import apply, get, kubectl, run
from kube.releases import READY_S

CITIES = ("mumbai", "pune", "delhi")
NAMES = [
    "live.example.com",
    *(f"{name}.live.example.com" for name in (*CITIES, "west")),
    *(f"edge-{number}.edge.example.com" for number in range(24)),
]
ROUTES = {"ingress": 8443, "gateway": 9443}  # the port of each
_PORTS = ROUTES | {"thin": 8444}
_SLOW_S = 3
_GATEWAY_API = "gateway.networking.k8s.io"
_READS = {
    "": ["services", "secrets", "nodes", "namespaces", "configmaps"],
    "discovery.k8s.io": ["endpointslices"],
    "networking.k8s.io": ["ingresses", "ingressclasses"],
}


class Traefik:
    """Serves the Ingresses of its own namespace with HTTPS at one address, and the Gateway `public` at another.

    The address `thin` serves the Ingresses too, through a link that a test can narrow.

    It accepts X-Forwarded-For, as behind a load balancer, so that the viewers of one machine can have many addresses.
    It runs on the first machine, because in a cluster on one host only that machine has a kube-proxy.
    """

    def __init__(self, namespace, image):
        self._namespace = namespace
        self.machine = min(one["metadata"]["name"] for one in get("nodes"))
        apply(*_permissions(namespace), *_gateway(namespace), *_workload(namespace, image, self.machine))
        ready = ["wait", "--for=condition=Ready", "pod/traefik", "--timeout=120s"]
        kubectl(*ready, "-n", namespace, timeout_s=READY_S)
        services = get("services", "-n", namespace, "-l", "app=traefik")
        self.addresses = {one["metadata"]["name"]: one["spec"]["clusterIP"] for one in services}

    def delete(self):
        """Delete what is not in the namespace."""
        kinds = "clusterrole,clusterrolebinding,ingressclass,gatewayclass"
        kubectl("delete", kinds, "-l", f"traefik={self._namespace}")

    def narrow(self, kbps):
        """Limit what the address `thin` sends, with a queue as in a router."""
        (pod,) = get("pods", "-n", self._namespace, "-l", "app=traefik")

        def ip(*words):
            return json.loads(run("ip", "-json", *words))

        (link,) = ip("link", "show", ip("route", "get", pod["status"]["podIP"])[0]["dev"])
        (network,) = (one["name"] for one in ip("netns", "list") if one.get("id") == link["link_netnsid"])
        run("ip", "-netns", network, "link", "add", "thin", "up", "type", "ifb")
        commands = [
            f"qdisc add dev thin root tbf rate {kbps}kbit burst 64kb latency 200ms",
            "qdisc add dev eth0 clsact",
            f"filter add dev eth0 egress u32 match ip sport {_PORTS['thin']} 0xffff "
            "action mirred egress redirect dev thin",
        ]
        run("tc", "-netns", network, "-batch", "-", stdin="\n".join(commands))

    def statuses(self, route="ingress"):
        """How many responses had each status, by Traefik's own count."""
        text = kubectl(
            "get", "--raw", f"/api/v1/namespaces/{self._namespace}/pods/traefik:8080/proxy/metrics"
        )
        found = Counter()
        for line in text.splitlines():
            if line.startswith("traefik_entrypoint_requests_total") and f'entrypoint="{route}"' in line:
                found[int(line.split('"')[1])] += int(float(line.rpartition(" ")[2]))
        return found

    def _log(self, since_s):
        return kubectl("logs", "traefik", "-n", self._namespace, f"--since={since_s:.0f}s")

    def failed_requests(self, since_s):
        """The access log's lines of the viewers' requests that failed in the last seconds.

        499 is a player that has changed its mind. /v1/ready is a node's probe, which a draining pod answers with 503.
        """
        failed = re.findall(r'^.* HTTP/[\d.]+" (?!499)[45]\d\d .*$', self._log(since_s), re.MULTILINE)
        return [line for line in failed if '"GET /v1/ready ' not in line]

    def slow_requests(self, since_s):
        """The access log's lines of the slowest requests in the last seconds, each with its backend."""
        found = re.findall(r"^(.*) (\d+)ms$", self._log(since_s), re.MULTILINE)
        slow = sorted(((int(ms), line) for line, ms in found if int(ms) >= 1000 * _SLOW_S), reverse=True)
        return [f"{ms} ms: {line}" for ms, line in slow[:10]]


def _gateway(namespace):
    tls = {"certificateRefs": [{"name": "edge-tls"}]}
    listener = {"name": "https", "protocol": "HTTPS", "port": ROUTES["gateway"], "tls": tls}
    return [
        {
            "apiVersion": f"{_GATEWAY_API}/v1",
            "kind": "GatewayClass",
            "metadata": {"name": namespace, "labels": {"traefik": namespace}},
            "spec": {"controllerName": "traefik.io/gateway-controller"},
        },
        {
            "apiVersion": f"{_GATEWAY_API}/v1",
            "kind": "Gateway",
            "metadata": {"name": "public", "namespace": namespace},
            "spec": {"gatewayClassName": namespace, "listeners": [listener]},
        },
    ]


def _permissions(namespace):
    metadata = {"name": f"{namespace}-traefik", "labels": {"traefik": namespace}}
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": metadata}
    verbs = ["get", "list", "watch"]
    rules = [{"apiGroups": [group], "resources": kinds, "verbs": verbs} for group, kinds in _READS.items()]
    rules.append({"apiGroups": [_GATEWAY_API], "resources": ["*"], "verbs": [*verbs, "update"]})
    return [
        {
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": "traefik", "namespace": namespace},
        },
        rbac | {"kind": "ClusterRole", "rules": rules},
        rbac
        | {
            "kind": "ClusterRoleBinding",
            "roleRef": {
                "apiGroup": "rbac.authorization.k8s.io",
                "kind": "ClusterRole",
                "name": metadata["name"],
            },
            "subjects": [{"kind": "ServiceAccount", "name": "traefik", "namespace": namespace}],
        },
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": metadata | {"name": "traefik"},
            "spec": {"controller": "traefik.io/ingress-controller"},
        },
    ]


def _workload(namespace, image, machine):
    metadata = {"name": "traefik", "namespace": namespace, "labels": {"app": "traefik"}}
    container = {
        "name": "traefik",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "args": [
            "--global.checkNewVersion=false",
            *(f"--entryPoints.{route}.address=:{port}" for route, port in _PORTS.items()),
            *(f"--entryPoints.{route}.forwardedHeaders.insecure=true" for route in _PORTS),
            *(f"--entryPoints.{route}.http.tls=true" for route in ("ingress", "thin")),
            *(f"--entryPoints.{route}.asDefault=true" for route in ("ingress", "thin")),
            f"--providers.kubernetesGateway.namespaces={namespace}",
            f"--providers.kubernetesIngress.namespaces={namespace}",
            "--metrics.prometheus=true",
            "--accessLog.filters.statusCodes=400-599",
            f"--accessLog.filters.minDuration={_SLOW_S}s",
            "--ping=true",
        ],
        "readinessProbe": {"httpGet": {"path": "/ping", "port": 8080}, "periodSeconds": 1},
        # It carries all media, also while a pod starts on its machine.
        "resources": {"requests": {"cpu": "800m", "memory": "128Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    user = {"runAsNonRoot": True, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}}
    pod = {"serviceAccountName": "traefik", "securityContext": user, "containers": [container]}
    objects = [{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod | {"nodeName": machine}}]
    for route, port in _PORTS.items():
        spec = {"selector": metadata["labels"], "ports": [{"port": 443, "targetPort": port}]}
        objects.append(
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata | {"name": route}, "spec": spec}
        )
    return objects
