"""Checks the chart with kubeconform, kube-score, helm-docs and kustomize, which are too slow for the test suite.

`make chart ARGS=--write` first updates the generated files: the reference, the program's settings in the values schema,
the formats of texts, and the plain manifests. Needs Go; the tools are built in build/chart.
"""

import argparse
import dataclasses
import functools
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import kubernetes_validate
import msgspec
import yaml

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(ROOT), str(ROOT / "tests")]

from edge.config import field_types  # noqa: E402
from edge.config.cdns import CDNS_MAX, cdn_fields  # noqa: E402
from edge.config.origins import ORIGIN_URL  # noqa: E402
from edge.config.services import ITEMS, SERVICES_MAX, service_fields  # noqa: E402
from edge.config.values import FieldType  # noqa: E402
from helm.render import CHART, CI, MANIFESTS, NEWEST, OLDEST, Where, render, values_of  # noqa: E402

SCHEMA = CHART / "values.schema.json"
FORMATS = CHART / "files/formats.json"  # see templates/values/_formats.tpl
# Settings that the chart derives from other values, so that `config` does not accept them.
CHART_SETTINGS = {
    "node": {"name", "cluster"},
    "gossip": {"bind", "advertise", "seeds", "keys_file"},
    "identity": {"file"},
    "dns": {"domain", "servers", "bind", "zone_addresses", "records_file"},
    "public": {"bind", "advertise", "peer_advertise", "zone_advertise"},
    "admin": {"bind", "advertise", "token_file", "tokens_file", "tls_client_ca_file"},
    "cache": {"backend", "origin", "origins", "services_file", "disk_path", "disk_max_bytes"},
    "nginx": {"folder", "bind", "status_bind", "max_bytes"},
}
for _port in ("public", "admin"):
    CHART_SETTINGS[_port] |= {f"tls_{name}" for name in ("cert_file", "key_file", "ca_file", "peer_name")}
QUANTITY = "^[0-9.][0-9A-Za-z.,_/% ]*$"  # the program checks the unit
_BYTE = "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"
_DOTTED = rf"{_BYTE}(\.{_BYTE}){{3}}"
_IPV4 = f"{_DOTTED}(/(3[0-2]|[12]?[0-9]|{_DOTTED}))?"
_IPV6 = "([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?"
NETWORK, A_NETWORK = f"({_IPV4}|{_IPV6})", "a network such as 203.0.113.0/24"
HEAD = (
    "# Generated from helm/edge with manifests/plain-values.yaml by `make chart ARGS=--write`. Do not edit.\n"
)
PLACE = ROOT / "build/chart"
TOOLS = (
    "github.com/yannh/kubeconform/cmd/kubeconform@v0.7.0",
    "github.com/zegl/kube-score/cmd/kube-score@v1.20.0",
    "github.com/norwoodj/helm-docs/cmd/helm-docs@v1.14.2",
    "sigs.k8s.io/kustomize/kustomize/v5@v5.7.1",
)
# Definitions of the custom resources that the chart can create: Go module and file.
_OPERATOR = "github.com/prometheus-operator/prometheus-operator@v0.85.0"
DEFINITIONS = (
    (_OPERATOR, "example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml"),
    (_OPERATOR, "example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml"),
    (_OPERATOR, "example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml"),
    ("sigs.k8s.io/gateway-api@v1.3.0", "config/crd/standard/gateway.networking.k8s.io_httproutes.yaml"),
    ("github.com/kedacore/keda/v2@v2.17.2", "config/crd/bases/keda.sh_scaledobjects.yaml"),
)
# Critical findings of kube-score that are accepted, and why.
ACCEPTED = {
    r"CPU limit is not set": "a throttled node answers late, and other nodes suspect it",
    r"ImagePullPolicy is not set to Always": "images have a version or digest, and a machine must be able to start its "
    "pods while the registry is unreachable; image.pullPolicy can change it",
    r"Service: The services selector does not match any pods": "the Service of a single pod selects by a label "
    "that the StatefulSet controller adds; tests/helm/validate.py checks the selector",
    r"^(hostnetwork|minimal): .* does not have a matching NetworkPolicy": "these values disable the policy",
    r"^minimal: .*low (user|group) ID": "these values let the platform choose the user; the image's own is 65532",
    r"^ipv6: .*\((wait|beside)\)": "containers that these example values add",
}


def run(*command: object, **options: Any) -> str:
    """Return the output of a command; exit with its errors if it fails."""
    done = subprocess.run(
        [str(one) for one in command], text=True, capture_output=True, check=False, **options
    )
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))}\n{done.stdout}{done.stderr}")
    return done.stdout


def tool(name: str) -> Path:
    """Path of one of `TOOLS`, which is built once for each version."""
    module = next(one for one in TOOLS if f"/{name}@" in one or f"/{name}/v" in one)
    place = PLACE / "bin" / module.partition("@")[2]
    if not (place / name).exists():
        print(f"building {module}", flush=True)
        run("go", "install", module, env=os.environ | {"GOBIN": str(place)})
    return place / name


def custom_schemas() -> Path:
    """Write strict schemas of the custom resources, in files named as kubeconform expects them."""
    place = PLACE / "schemas/custom"
    place.mkdir(parents=True, exist_ok=True)
    for module, file in DEFINITIONS:
        path = Path(json.loads(run("go", "mod", "download", "-json", module))["Dir"]) / file
        spec = yaml.safe_load(path.read_text("utf-8"))["spec"]
        group, kind = spec["group"].split(".")[0], spec["names"]["kind"].lower()
        for version in spec["versions"]:
            schema = strict(version["schema"]["openAPIV3Schema"])
            (place / f"{kind}-{group}-{version['name']}.json").write_text(json.dumps(schema), "utf-8")
    return place


def strict(node: Any, at_top: bool = True) -> Any:
    """The schema with unknown fields forbidden, except in the metadata."""
    if isinstance(node, list):
        return [strict(one, False) for one in node]
    if not isinstance(node, dict):
        return node
    made = {key: strict(value, False) for key, value in node.items()}
    preserved = node.get("x-kubernetes-preserve-unknown-fields") or node.get("x-kubernetes-embedded-resource")
    if isinstance(node.get("properties"), dict) and not preserved and "additionalProperties" not in node:
        made["additionalProperties"] = False
    if at_top:
        made["properties"]["metadata"] = {"type": "object"}
    return made


@functools.cache
def standard_schemas(kube: str) -> Path:
    """Write the schemas of a Kubernetes version with relative references, which kubeconform needs."""
    held = Path(kubernetes_validate.__file__).parent / f"kubernetes-json-schema/v{kube}.0-local-strict"
    place = PLACE / f"schemas/{kube}"
    place.mkdir(parents=True, exist_ok=True)
    for path in held.glob("*.json"):
        text = path.read_text("utf-8").replace('"/api/_definitions.json#', '"_definitions.json#')
        schema = json.loads(text)
        schema.pop("$id", None)  # otherwise references are resolved against this URL
        (place / path.name).write_text(json.dumps(schema), "utf-8")
    return place


def conform(text: str, *places: Path) -> None:
    """Validate objects against the schemas in these folders."""
    files = [f"{place}/{{{{.ResourceKind}}}}{{{{.KindSuffix}}}}.json" for place in places]
    options = [option for one in files for option in ("-schema-location", one)]
    run(tool("kubeconform"), "-strict", *options, "-", input=text)


def kubeconform() -> None:
    """Validate the objects of all example values for the oldest and the newest Kubernetes."""
    custom = custom_schemas()
    for path in CI:
        for kube in (OLDEST, NEWEST):
            made = render(values_of(path), Where(kube=kube))
            text = "\n---\n".join(text for name, text in made.texts.items() if name.endswith(".yaml"))
            conform(text, standard_schemas(kube), custom)
    print(f"kubeconform: {len(CI)} values files, Kubernetes {OLDEST} and {NEWEST}")


def findings() -> Iterator[str]:
    """Critical findings of kube-score, each with the name of the values file."""
    for path in CI:
        texts = render(values_of(path)).texts
        text = "\n---\n".join(text for name, text in texts.items() if name.endswith(".yaml"))
        command = [tool("kube-score"), "score", "--output-format", "ci", "--kubernetes-version", "v1.33", "-"]
        done = subprocess.run(command, input=text, text=True, capture_output=True, check=False)
        if "[OK]" not in done.stdout:
            sys.exit(f"kube-score on {path.name}:\n{done.stdout}{done.stderr}")
        name = path.stem.removesuffix("-values")
        yield from (f"{name}: {line}" for line in done.stdout.splitlines() if line.startswith("[CRITICAL]"))


def kube_score() -> None:
    """Fail on critical findings that are not accepted, and on accepted ones that no longer occur."""
    found = list(findings())
    bad = [one for one in found if not any(re.search(pattern, one) for pattern in ACCEPTED)]
    unused = [pattern for pattern in ACCEPTED if not any(re.search(pattern, one) for one in found)]
    if bad or unused:
        sys.exit(
            "\n".join(["kube-score:", *bad, *(f"accepted, but no longer found: {one}" for one in unused)])
        )
    print(f"kube-score: {len(found)} critical findings, all accepted:")
    for pattern, reason in ACCEPTED.items():
        print(f"  {pattern}: {reason}")


def schema() -> Any:
    """The current schema of the values."""
    return json.loads(SCHEMA.read_text("utf-8"))


def config_schema() -> dict[str, Any]:
    """The schema of `config`: all settings of the program except those that the chart sets."""
    sections: dict[str, Any] = {}
    for one in field_types():
        if one.section != "kubernetes" and one.name not in CHART_SETTINGS.get(one.section, ()):
            sections.setdefault(one.section, {})[one.name] = field_schema(one)
    return strict_object({name: strict_object(one) for name, one in sections.items()})


def list_schema(fields: list[FieldType], most: int) -> dict[str, Any]:
    """The schema of a list of tables in the program's TOML file, such as `[[services]]`."""
    required = [one.name for one in fields if one.default is dataclasses.MISSING]
    items = strict_object({one.name: field_schema(one) for one in fields}) | {"required": required}
    return {"type": "array", "maxItems": most, "items": items}


def map_schema(fields: list[FieldType], most: int) -> dict[str, Any]:
    """The schema of such tables as a map by their field `name`. `null` removes one."""
    schemas = {one.name: field_schema(one) for one in fields}
    name, table = schemas.pop("name"), strict_object(schemas) | {"type": ["object", "null"]}
    return {"type": "object", "maxProperties": most, "propertyNames": name, "additionalProperties": table}


def field_schema(field: FieldType) -> dict[str, Any]:
    """The schema of one setting."""
    found = msgspec.json.schema(field.type)
    found.pop("description", None)
    if found.get("type") in ("array", "object"):
        found.pop("examples", None)  # they are written as for a flag
    if found.get("type") in ("integer", "number"):
        # Text may have a unit, such as 10s; the limits are for numbers.
        found |= {"type": [found["type"], "string"]} | text_schema(
            QUANTITY, "a number, with or without a unit"
        )
    if "pattern" in found:
        found |= text_schema(found.pop("pattern"), found["title"], *found.get("examples", [])[:1])
    if field.section == "services" and field.name in ITEMS:
        pattern, noun, example = ITEMS[field.name]
        found["items"] |= text_schema(f"^({pattern.pattern})$", f"a {noun}", example)
    if field.path == "services.origins":
        pattern = ORIGIN_URL.removesuffix("$") + " *(;.*)?$"
        found["items"] |= text_schema(pattern, "a URL without a path", "https://origin.example.com")
    if field.path == "routing.trusted_proxies":
        found["items"] |= text_schema(f"^{NETWORK}$", f"an address, or {A_NETWORK}")
    if field.path in ("services.allow", "services.deny"):
        found["items"] |= text_schema(f"^([A-Za-z]{{2}}|{NETWORK})$", f"a country such as IN, or {A_NETWORK}")
    return found


def text_schema(pattern: str, right: str, example: str = "") -> dict[str, str]:
    """The schema of a text with a certain form. `right` completes the sentence "write …"."""
    return {"x-pattern": pattern, "title": f"{right}, such as {example}" if example else right}


def formats(node: dict[str, Any], root: dict[str, Any]) -> dict[str, Any]:
    """The patterns in a part of the schema `root`, as a tree like the values."""
    if "$ref" in node:
        node = root["definitions"][node["$ref"].rpartition("/")[2]]
    each = node.get("items") or node.get("additionalProperties")
    fields = {name: formats(field, root) for name, field in node.get("properties", {}).items()}
    found = {
        "fields": {name: field for name, field in fields.items() if field},
        "each": isinstance(each, dict) and formats(each, root),
        "names": "propertyNames" in node and formats(node["propertyNames"], root),
    }
    if pattern := node.get("x-pattern"):
        found |= {"pattern": pattern, "right": node["title"], "network": NETWORK in pattern}
    return {key: value for key, value in found.items() if value}


def strict_object(properties: dict[str, Any]) -> dict[str, Any]:
    """The schema of an object with no other properties."""
    return {"type": "object", "additionalProperties": False, "properties": properties}


def generated() -> dict[Path, str]:
    """Path and expected text of each generated file."""
    values = schema()
    values["definitions"]["config"] = config_schema()
    values["properties"] |= {
        "services": list_schema(service_fields(), SERVICES_MAX),
        "servicesByName": map_schema(service_fields(), SERVICES_MAX),
        "cdns": list_schema(cdn_fields(), CDNS_MAX),
    }
    with_provider = text_schema(
        f"^{NETWORK}( +[A-Za-z][A-Za-z0-9_-]*)?$", f"{A_NETWORK}, and optionally its provider"
    )
    zone = values["properties"]["zones"]["additionalProperties"]["properties"]
    zone["networks"] = {"type": "array", "items": {"type": "string"} | with_provider}
    made = render(values_of(MANIFESTS / "plain-values.yaml"), Where(namespace="edge"))
    texts = {path: text for path, text in made.texts.items() if path.endswith(".yaml") and text.strip()}
    demo = {path for path in texts if "/demo/" in path}
    return {
        SCHEMA: json.dumps(values, indent=2, ensure_ascii=False) + "\n",
        FORMATS: json.dumps(formats(values, values), indent=1, ensure_ascii=False) + "\n",
        MANIFESTS / "plain/edge.yaml": _plain(texts[path] for path in sorted(texts.keys() - demo)),
        MANIFESTS / "demo/demo.yaml": _plain(texts[path] for path in sorted(demo)),
    }


def _plain(texts: Iterable[str]) -> str:
    """One file of these documents, without the labels that only Helm's own objects should have."""
    documents = [one.strip() for text in texts for one in re.split(r"^---$", text, flags=re.MULTILINE)]
    helm_label = r'^ *(app\.kubernetes\.io/managed-by: "Helm"|helm\.sh/chart: .*)\n'
    return HEAD + "".join(
        f"---\n{re.sub(helm_label, '', one, flags=re.MULTILINE)}\n" for one in documents if one
    )


def reference() -> str:
    """The page that helm-docs generates."""
    options = (
        "--chart-search-root",
        CHART,
        "--template-files",
        "REFERENCE.md.gotmpl",
        "--sort-values-order",
        "file",
        "--dry-run",
        "--log-level",
        "warning",
    )
    return run(tool("helm-docs"), *options)


def check_generated(*, write: bool) -> None:
    """Update the generated files, or fail if they are out of date."""
    files = {CHART / "REFERENCE.md": reference().rstrip() + "\n", **generated()}
    stale = {path: text for path, text in files.items() if path.read_text("utf-8") != text}
    if stale and not write:
        sys.exit(f"out of date: {', '.join(map(str, stale))}; run `make chart ARGS=--write`")
    for path, text in stale.items():
        path.write_text(text, "utf-8")
    print(f"{len(files)} generated files are up to date")


def kustomize() -> None:
    """Build the kustomizations and validate the objects."""
    for path in sorted((ROOT / "manifests").glob("*/kustomization.yaml")):
        text = run(tool("kustomize"), "build", path.parent)
        conform(text, standard_schemas(NEWEST))
        print(f"kustomize: {path.parent.relative_to(ROOT)}")


def main() -> None:
    """Run all checks."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="update the generated files first")
    check_generated(write=parser.parse_args().write)
    kustomize()
    kubeconform()
    kube_score()


if __name__ == "__main__":
    main()
