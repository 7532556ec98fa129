"""Nodes as processes of a checkout, today's or the release's, and requests to them."""

import getpass
import io
import json
import os
import signal
import subprocess
import sys
import tarfile
import time
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace

from edge.demo.reserved_ports import reserve_ports
from surface.releases import COMMITS, LAST
from wait import PATIENCE_S

ROOT = Path(__file__).resolve().parents[2]
NOWHERE = "http://127.0.0.1:1"  # a server that never answers
TOKEN = "a-token-that-may-do-everything"  # role operate; stored/tokens lists it


def export(folder):
    """Write the program of the last release into a folder, from this repository's history; False if that lacks it."""
    command = ["git", "archive", COMMITS[LAST], "edge", "helm/edge/files", "loadtest"]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        return False
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as packed:
        packed.extractall(folder, filter="data")
    return True


def run(*command, code=ROOT):
    """Run `edge COMMAND` of the checkout `code` to its end."""
    arguments = [sys.executable, "-m", "edge", *map(str, command)]
    return subprocess.run(
        arguments, env=_environment(code), cwd=code, capture_output=True, text=True, check=False
    )


@contextmanager
def process(*command, code=ROOT, variables=None):
    """Run `edge COMMAND` of the checkout `code` until the block ends."""
    environment = _environment(code) | (variables or {})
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
def node(name, *flags, seeds="", ports=None, nginx_folder=None, **how):
    """A node that is ready; `how` goes to `process`.

    It replaces an earlier node if it gets its `ports`. With `nginx_folder`, an nginx of the same checkout is its cache.
    """
    gossip, admin, public, fill, status = ports = ports or reserve_ports(5)
    settings = ["--node-name", name, "--gossip-seeds", seeds, "--node-drain-s", "0", *map(str, flags)]
    binds = {"gossip": gossip, "admin": admin, "public": public}
    if nginx_folder:
        binds |= {"nginx": fill, "nginx-status": status}
        settings += ["--cache-backend", "nginx", "--nginx-folder", str(nginx_folder)]
        settings += ["--nginx-user", getpass.getuser(), "--nginx-workers", "1", "--nginx-disk-high", "0.99"]
    for section, port in binds.items():
        settings += [f"--{section}-bind", f"127.0.0.1:{port}"]
    with ExitStack() as stack:
        started = [stack.enter_context(process("run", *settings, **how))]

        def wait_for(probe):
            def has_ended():
                return any(one.poll() is not None for one in started)

            until(lambda: has_ended() or ask(admin, probe).status == 200, f"{name} is not ready")
            assert not has_ended(), f"{name} ended at once; its message is above"

        if nginx_folder:
            wait_for("/healthz")  # the node has written its secrets, so nginx needs no reload
            started.append(stack.enter_context(_nginx(settings, how.get("code", ROOT))))
        wait_for("/readyz")
        yield SimpleNamespace(
            name=name,
            gossip=f"127.0.0.1:{gossip}",
            admin=admin,
            public=public,
            ports=ports,
            process=started[0],
        )


@contextmanager
def _nginx(settings, code):
    command = [sys.executable, "-m", "edge", "nginx", *settings]
    environment = _environment(code) | {"HANG_AFTER_S": str(PATIENCE_S)}  # a busy machine is no hanging node
    # With its own session, all its processes can be killed together.
    with subprocess.Popen(command, env=environment, cwd=code, start_new_session=True) as started:
        try:
            yield started
        finally:
            with suppress(ProcessLookupError):
                os.killpg(started.pid, signal.SIGKILL)


def _environment(code):
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("EDGE_")}
    return inherited | {"PYTHONPATH": str(code)}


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
    is_json = answer.headers.get_content_type() in ("application/json", "application/vnd.apple.steering-list")
    data = json.loads(content) if is_json else None
    return SimpleNamespace(status=answer.status, headers=answer.headers, body=content, json=data)


def get(port, path, address="127.0.0.1"):
    """The request of a viewer at a loopback address: status, headers and body."""
    connection = HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S, source_address=(address, 0))
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return SimpleNamespace(status=answer.status, headers=answer.headers, body=answer.read())
    finally:
        connection.close()


def alive(one):
    """The names of the members that a node sees alive, and whose load it knows."""
    members = ask(one.admin, "/v1/members").json["members"]
    return sorted(member["name"] for member in members if member["status"] == "alive" and member["load"])


def until_joined(*nodes):
    """Wait until each of these nodes sees all of them alive, and no others."""
    names = sorted(one.name for one in nodes)
    until(lambda: all(alive(one) == names for one in nodes), "the nodes do not find each other")
