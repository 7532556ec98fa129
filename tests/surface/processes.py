"""Nodes as processes of a checkout, today's or the release's, and requests to them."""

import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace

from edge.demo.reserved_ports import reserve_ports
from wait import PATIENCE_S

ROOT = Path(__file__).resolve().parents[2]
STORED = Path(__file__).resolve().parent / "stored"
COMMITS = {"0.1.0": "6f90251", "0.2.0": "cbe1657"}
RELEASES = {version: STORED.with_name(f"released-{version}.json") for version in COMMITS}
TOKEN = "a-token-that-may-do-everything"  # role operate; stored/tokens lists it


@contextmanager
def process(*command, code=ROOT, variables=None):
    """Run `edge COMMAND` of the checkout `code` until the block ends."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("EDGE_")}
    environment |= {"PYTHONPATH": str(code)} | (variables or {})
    arguments = [sys.executable, "-m", "edge", *command, "--exit-with-parent"]
    with subprocess.Popen(
        arguments, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, env=environment, cwd=code
    ) as started:
        try:
            yield started
        finally:
            started.stdin.close()
            try:
                started.wait(PATIENCE_S)
            finally:
                started.kill()


@contextmanager
def node(name, *flags, seeds="", **how):
    """A node that is ready; `how` goes to `process`."""
    gossip, admin, public = reserve_ports(3)
    command = ["run", "--node-name", name, "--gossip-seeds", seeds, "--node-drain-s", "0", *flags]
    for section, port in (("gossip", gossip), ("admin", admin), ("public", public)):
        command += [f"--{section}-bind", f"127.0.0.1:{port}"]
    with process(*command, **how) as started:
        until(
            lambda: started.poll() is not None or ask(admin, "/readyz").status == 200, f"{name} is not ready"
        )
        assert started.poll() is None, f"{name} ended at once; its message is above"
        yield SimpleNamespace(gossip=f"127.0.0.1:{gossip}", admin=admin, public=public)


def until(check, problem, within_s=PATIENCE_S):
    """Wait until `check` is true; connection errors count as false."""
    end = time.monotonic() + within_s
    while time.monotonic() < end:
        with suppress(OSError):
            if check():
                return
        time.sleep(0.05)
    raise AssertionError(problem)


def ask(port, path, method="GET", body=None, token=TOKEN):
    """One request to loopback: status, headers, body, and `json`, which is None for other types."""
    connection = HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    try:
        connection.request(method, path, json.dumps(body), headers | {"Content-Type": "application/json"})
        answer = connection.getresponse()
        streamed = answer.headers.get_content_type() == "text/event-stream"
        content = b"".join(iter(answer.readline, b"\n")) if streamed else answer.read()
    finally:
        connection.close()
    data = json.loads(content) if answer.headers.get_content_type() == "application/json" else None
    return SimpleNamespace(status=answer.status, headers=answer.headers, body=content, json=data)
