"""Reaches a port of a pod or a service from the test."""

import json
import subprocess
import urllib.request
from contextlib import contextmanager

from kube.commands import kubectl

READY_S = 120.0


@contextmanager
def forwarded(release, component, port):
    """The local URL of a component once it is ready, as the docs tell users to open it."""
    name, namespace = f"{release.fullname}-{component}", ("-n", release.namespace)
    kubectl("rollout", "status", f"deployment/{name}", *namespace, timeout_s=READY_S)
    command = ["kubectl", "port-forward", f"svc/{name}", f":{port}", "--address=127.0.0.1", *namespace]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield f"http://{process.stdout.readline().split()[2]}"  # Forwarding from ADDRESS -> PORT
        finally:
            process.terminate()


def get_json(url):
    with urllib.request.urlopen(url, timeout=30) as response:
        return json.load(response)
