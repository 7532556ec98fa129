"""Members in different networks form one cluster, and a second network carries purges across a partition.

The pods of two releases have node ports for each other. Direct datagrams between the releases are dropped.
"""

import os
import secrets
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from urllib.parse import quote

import pytest

from helm.render import merged
from kube.commands import apply, get, run, until
from kube.inside.fetch import fetch
from kube.outside import local_address
from kube.releases import SMALL, Release, run_helm_test

ZONE = "topology.kubernetes.io/zone"
CAPACITY = 5  # viewers of a pod
RING = "q6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6s=\n"
CLUSTER, PODS, OUTSIDE_PORT = "e2e", 2, 32750
FIRST_PORT = {"west": 32710, "south": 32720}
JOIN_S = 90


def install(name, namespace, machine, zone):
    """One of the releases, in a zone of its own; both have the same name."""
    apply(
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": "ring", "namespace": namespace},
            "stringData": {"keys": RING},
        }
    )
    others = [f"{machine}:{port}" for one, port in FIRST_PORT.items() if one != name]
    gossip = {
        "existingSecret": "ring",
        "advertise": f"{{hostIP}}:{FIRST_PORT[name] // 10}{{ordinal}}",
        "podService": {
            "enabled": True,
            "type": "NodePort",
            "nodePortBase": FIRST_PORT[name],
            "externalTrafficPolicy": "Cluster",
        },
        "extraSeeds": others,
    }
    release = Release(namespace)
    values = {"replicas": PODS, "clusterId": CLUSTER, "nodeNamePrefix": f"{name}-", "gossip": gossip}
    values |= {"nodeSelector": {ZONE: zone}, "config": {"node": {"region": name, "capacity": CAPACITY}}}
    release.install(merged(SMALL, {**values, "nginx": {"enabled": False}}))
    return release


@contextmanager
def dropped(*rules):
    """Drop the datagrams that match a rule, before addresses are translated."""
    table = f"ip e2e_{secrets.token_hex(2)}"
    chain = "chain before { type filter hook prerouting priority -350; }"
    run("nft", f"add table {table}; add {chain.replace('chain', f'chain {table}', 1)}")
    try:
        for rule in rules:
            run("nft", f"add rule {table} before {rule} drop")
        yield
    finally:
        run("nft", f"delete table {table}")


def between(sources, targets):
    """Rules for all packets between these addresses."""
    first, second = (f"{{ {', '.join(one)} }}" for one in (sources, targets))
    return f"ip saddr {first} ip daddr {second}", f"ip saddr {second} ip daddr {first}"


def gossip_between(pods, other):
    """A rule for all gossip of these pods with another release."""
    return f"ip saddr {{ {', '.join(pods)} }} udp dport {FIRST_PORT[other]}-{FIRST_PORT[other] + 9}"


def route(pod, zone, number):
    """The node to which a pod sends a new viewer of a zone."""
    session = quote(f'sid="{number}"')
    response = fetch(f"http://{pod.ip}:7780/v1/route?path=/e2e/main.m3u8&zone={zone}&CMCD={session}")
    return response["headers"]["edge-route"].partition(";")[0]


def partition(release):
    return release.edge("edge-0", "view")["partition"]


@contextmanager
def process_outside(machine, folder):
    """A node that is no pod."""
    (folder / "keys").write_text(RING)
    (folder / "keys").chmod(0o600)
    host = local_address()
    options = {
        "node-name": "outside",
        "node-cluster": CLUSTER,
        "gossip-keys-file": folder / "keys",
        "gossip-bind": f"{host}:{OUTSIDE_PORT}",
        "gossip-seeds": ",".join(f"{machine}:{port}" for port in FIRST_PORT.values()),
        "admin-bind": f"127.0.0.1:{OUTSIDE_PORT + 1}",
        "public-bind": f"{host}:{OUTSIDE_PORT + 2}",
    }
    command = [sys.executable, "-m", "edge", "run", *(f"--{name}={value}" for name, value in options.items())]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("EDGE_")}
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(command, env=environment, stdout=log, stderr=log) as process,
    ):
        try:
            yield
        finally:
            process.terminate()


@pytest.mark.usefixtures("packet_filter")
@pytest.mark.timeout(600)
def test_releases_in_different_networks_form_one_cluster(new_namespace, tmp_path):
    (machine, *_) = (
        one["address"] for one in get("nodes")[0]["status"]["addresses"] if one["type"] == "InternalIP"
    )
    zones = sorted({one["metadata"]["labels"][ZONE] for one in get("nodes")})
    west, south = (
        install(name, new_namespace(name), machine, zone)
        for name, zone in zip(FIRST_PORT, zones, strict=False)
    )
    addresses = [[pod.ip for pod in release.pods()] for release in (west, south)]
    everybody = [
        "outside",
        *(f"{name}-edge-{number}" for name in sorted(FIRST_PORT) for number in range(PODS)),
    ]

    def agree(names, *releases):
        return all(release.alive(pod.name) == names for release in releases for pod in release.pods())

    with dropped(*between(*addresses)), process_outside(machine, tmp_path):
        until(partial(agree, everybody, west, south), JOIN_S, f"all see {', '.join(everybody)}")
        purge = west.edge("edge-0", "purge", "--prefix", "/live/")
        assert sorted(purge["reached"]) == everybody
        first, *_ = west.pods()
        nodes = [route(first, zones[0], number) for number in range(PODS * CAPACITY * 3)]
        assert nodes[0].startswith("west-")
        assert {*nodes} - {"west-edge-0", "west-edge-1"}, "viewers of a full region go to another one"
        for release in (west, south):
            run_helm_test(release)
    inside = [name for name in everybody if name != "outside"]
    with dropped(*between(*addresses)):
        with dropped(
            *(gossip_between(pods, other) for pods, other in zip(addresses, ("south", "west"), strict=True))
        ):
            for release in (west, south):
                until(partial(partition, release), JOIN_S, f"{release.namespace} sees a partition")
        until(partial(agree, inside, west, south), JOIN_S, f"all see {', '.join(inside)} again")


@pytest.mark.usefixtures("packet_filter")
def test_a_purge_crosses_a_partition_on_the_second_network(new_namespace):
    """Here it is the same network, on which only normal gossip is dropped."""
    release = Release(new_namespace("second"))
    values = {"replicas": 2, "nginx": {"enabled": False}, "gossip": {"backup": {"interface": "eth0"}}}
    release.install(merged(SMALL, values))
    names = ["edge-0", "edge-1"]
    until(lambda: all(release.alive(name) == names for name in names), JOIN_S, "both nodes are alive")
    pods = f"{{ {', '.join(pod.ip for pod in release.pods())} }}"
    with dropped(f"ip saddr {pods} ip daddr {pods} udp dport 7700"):
        until(partial(partition, release), JOIN_S, "there is a partition")
        purge = release.edge("edge-0", "purge", "--prefix", "/live/", "--wait")
    assert sorted(purge["reached"]) == names
