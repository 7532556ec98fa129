"""Removes the owners of `spec.replicas` from StatefulSets: `disown.py NAMESPACE NAME…`. Standard library only.

Helm 4 applies objects on the server, which refuses to change a field that `kubectl scale` or an autoscaler has set.
A field without an owner can be changed by anybody, and stays as it is if a revision does not contain it.
"""

import json
import os
import ssl
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
ATTEMPTS = 5  # the StatefulSet may change between reading and writing, and new permissions take a moment
RESPONSE_TIMEOUT_S = 3.0


def call(path: str, patch: object = None) -> Any:
    """Get an object from the API server, or patch it."""
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], os.environ["KUBERNETES_SERVICE_PORT"]
    url = f"https://[{host}]:{port}{path}" if ":" in host else f"https://{host}:{port}{path}"
    headers = {
        "Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}",
        "Content-Type": "application/merge-patch+json",
    }
    data = json.dumps(patch).encode() if patch else None
    request = urllib.request.Request(url, data, headers, method="PATCH" if patch else "GET")
    # The default context of Python 3.13 is too strict for the certificates of many clusters.
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(ACCOUNT / "ca.crt")
    with urllib.request.urlopen(request, timeout=RESPONSE_TIMEOUT_S, context=tls) as response:
        return json.load(response)


def without_replicas(managers: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The entries of `managedFields` without that field."""
    for manager in managers:
        fields = manager["fieldsV1"]
        if fields.get("f:spec", {}).pop("f:replicas", None) is not None and not fields["f:spec"]:
            del fields["f:spec"]
    return [manager for manager in managers if manager["fieldsV1"]]


def disown(namespace: str, name: str) -> None:
    """Try a few times. A failure is only printed: it must not stop a rollback that has no conflict."""
    path = f"/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}"
    for _ in range(ATTEMPTS):
        try:
            metadata = call(path)["metadata"]
            managers = without_replicas(metadata.get("managedFields", []))
            call(
                path,
                {"metadata": {"resourceVersion": metadata["resourceVersion"], "managedFields": managers}},
            )
        except OSError as error:
            print(f"{path}: {error}", file=sys.stderr)
            if getattr(error, "code", None) == 404:  # a zone that is new in this revision
                return
            time.sleep(1)
        else:
            return


if __name__ == "__main__":
    for one in sys.argv[2:]:
        disown(sys.argv[1], one)
