"""Checks rendered objects: the Kubernetes schema, and rules that the schema does not contain."""

import functools
import re
from collections import Counter

import kubernetes_validate
from kubernetes_validate import utils

from helm.render import NEWEST, POD_KINDS, component_of, pod_spec

utils.schema_contents = functools.cache(utils.schema_contents)  # otherwise it reads the file for each object

NAME = r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?"  # RFC 1123 subdomain
SERVICE_NAME = r"[a-z]([a-z0-9-]{0,61}[a-z0-9])?"  # RFC 1035 label
LABEL = r"([A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?)?"
QUANTITY = r"[0-9]+(\.[0-9]+)?([numkMGTPE]|[KMGTPE]i)?"
FIELD_PATH = (
    r"metadata\.(name|namespace|uid|(labels|annotations)\['[^']+'\])|spec\.(nodeName|serviceAccountName)"
    r"|status\.(hostIPs?|podIPs?)"
)
SELECTING = ("Service", "NetworkPolicy", "PodDisruptionBudget", "StatefulSet", "DaemonSet", "Deployment")
VOLUMES = {"configMap", "downwardAPI", "emptyDir", "persistentVolumeClaim", "projected", "secret"}


def errors(made, kube=NEWEST):
    """Everything that is wrong with the objects."""
    found = [error for one in made.objects for error in schema_errors(one, kube)]
    return found + [error for rule in (names, selectors, ports, containers) for error in rule(made)]


def schema_errors(one, kube=NEWEST):
    if re.match(r"(monitoring\.coreos\.com|gateway\.networking\.k8s\.io|keda\.sh)/", one["apiVersion"]):
        return  # `make chart` checks custom resources
    try:
        kubernetes_validate.validate(one, kube, strict=True)
    except kubernetes_validate.ValidationError as error:
        yield f"{one['kind']} {one['metadata']['name']}: {list(error.absolute_path)}: {error.message}"


def names(made):
    """Names are valid and unique, and labels are valid."""
    seen = Counter(
        (one["kind"], one["metadata"].get("namespace"), one["metadata"]["name"]) for one in made.objects
    )
    for (kind, _, name), count in seen.items():
        pattern = SERVICE_NAME if kind == "Service" else NAME
        if not re.fullmatch(pattern, str(name)) or count > 1 or (kind == "StatefulSet" and len(name) > 52):
            yield f"{kind} {name}: the name is invalid or exists twice"
    for one in made.objects:
        template = one.get("spec", {}).get("template", {}).get("metadata", {})
        for value in [*one["metadata"].get("labels", {}).values(), *template.get("labels", {}).values()]:
            if not re.fullmatch(LABEL, str(value)):
                yield f"{one['kind']} {one['metadata']['name']}: invalid label {value}"


def selectors(made):
    """Each selector matches the pods of one component, in its zone if it has one, and these have its ports."""
    pods = {
        (component_of(one), one["metadata"]["labels"].get("edge/zone")): one
        for one in made.objects
        if one["kind"] in POD_KINDS
    }
    labels = {
        name: (one if one["kind"] == "Pod" else one["spec"]["template"])["metadata"]["labels"]
        for name, one in pods.items()
    }
    for one in (one for one in made.objects if one["kind"] in SELECTING):
        selector = one["spec"].get("podSelector") or one["spec"]["selector"]
        wanted = dict(selector.get("matchLabels", selector))
        wanted.pop("statefulset.kubernetes.io/pod-name", None)
        found = [name for name in pods if wanted.items() <= labels[name].items()]
        own = component_of(one), one["metadata"]["labels"].get("edge/zone")
        is_too_wide = len({component for component, _ in found}) > 1 or (own[1] and len(found) > 1)
        if not found or is_too_wide or (one["kind"] in POD_KINDS and found != [own]):
            yield f"{one['kind']} {one['metadata']['name']} selects {found}"
        elif one["kind"] == "Service":
            serving = pod_spec(pods[found[0]])["containers"]
            open_ports = {port["name"] for each in serving for port in each.get("ports", [])}
            if component_of(one) == "dns":  # not listed in the container, see `ports`
                open_ports = {
                    int(env["value"].rpartition(":")[2])
                    for env in serving[0]["env"]
                    if env["name"] == "EDGE_DNS_BIND"
                }
            if unknown := {port["targetPort"] for port in one["spec"]["ports"]} - open_ports:
                yield f"Service {one['metadata']['name']}: no container has the ports {unknown}"


def ports(made):
    """Names and numbers are unique; one number for TCP and UDP breaks updates (kubernetes#105610).

    HTTP/3 has the number of the TCP port nevertheless, because nginx offers it at the port that a viewer uses.
    The Service of a name server has no choice either.
    """
    groups = [
        [port for one in spec["containers"] for port in one.get("ports", [])] for spec in made.pods().values()
    ]
    for group in groups + [one["spec"]["ports"] for one in made.all("Service")]:
        numbers = {
            (port.get("containerPort") or port["port"], port["name"] in ("udp-public", "udp-dns"))
            for port in group
        }
        if len(numbers) < len(group) or len({port["name"] for port in group}) < len(group):
            yield f"repeated ports: {group}"


def containers(made):
    """Mounts, probes and variables refer to things that exist."""
    for name, spec in made.pods().items():
        claims = [
            claim
            for one in made.all("StatefulSet")
            if name == f"StatefulSet/{one['metadata']['name']}"
            for claim in one["spec"].get("volumeClaimTemplates", [])
        ]
        volumes = [one["name"] for one in spec.get("volumes", []) + [claim["metadata"] for claim in claims]]
        if len({*volumes}) < len(volumes):
            yield f"{name}: two volumes have the same name"
        for one in spec["containers"] + spec.get("initContainers", []):
            wrong = {mount["name"] for mount in one.get("volumeMounts", [])} - {*volumes}
            probes = [one.get(probe, {}) for probe in ("startupProbe", "readinessProbe", "livenessProbe")]
            actions = [action for probe in probes for action in probe.values() if isinstance(action, dict)]
            wrong |= {action["port"] for action in actions} - {port["name"] for port in one.get("ports", [])}
            amounts = {str(value) for group in one.get("resources", {}).values() for value in group.values()}
            wrong |= {value for value in amounts if not re.fullmatch(QUANTITY, value)}
            defined = set()
            for variable in one.get("env", []):
                wrong |= {*re.findall(r"\$\(([^)]*)\)", variable.get("value", ""))} - defined
                wrong |= {variable["name"]} & defined
                path = variable.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
                wrong |= {path} if path and not re.fullmatch(FIELD_PATH, path) else set()
                defined.add(variable["name"])
            if wrong:
                yield f"{name} {one['name']}: invalid, missing or defined twice: {wrong}"


def restricted_violations(spec):
    """What the restricted Pod Security Standard forbids, for the fields that the chart can set."""
    found = [field for field in ("hostNetwork", "hostPID", "hostIPC") if spec.get(field)]
    found += [f"volume {one['name']}" for one in spec.get("volumes", []) if not VOLUMES & one.keys()]
    for one in spec["containers"] + spec.get("initContainers", []):
        own = one.get("securityContext", {})
        both = spec.get("securityContext", {}) | own
        checks = {
            "runAsNonRoot": both.get("runAsNonRoot") is True,
            "runAsUser": both.get("runAsUser") != 0,
            "seccompProfile": both.get("seccompProfile", {}).get("type") in ("RuntimeDefault", "Localhost"),
            "allowPrivilegeEscalation": own.get("allowPrivilegeEscalation") is False,
            "capabilities": own.get("capabilities") == {"drop": ["ALL"]},
            "privileged": not own.get("privileged"),
            "hostPort": not any("hostPort" in port for port in one.get("ports", [])),
        }
        found += [f"{one['name']} {field}" for field, valid in checks.items() if not valid]
    return found
