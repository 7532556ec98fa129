"""The examples of README and reference play on top of production.yaml, and the reference's steps lose no request.

The cluster has no load balancers, so viewers use the addresses of the Services.
KEDA, the metrics adapter and Multus do not run.
"""

import base64
import functools
import json
import secrets
import urllib.parse
from contextlib import suppress

import pytest
import yaml

from geoip import country, write_database
from helm.render import TOGETHER, WITH_CITIES, documented_files, documented_values, merged
from kube.commands import CommandError, apply, get, kubectl, run, until
from kube.outside import local_address, running
from kube.production import PODS, STREAM, UPGRADE, prepared
from kube.releases import images
from kube.traefik import NAMES
from seaweedfs import KEY_ID, SECRET, run_s3

EXAMPLES = [
    [*["cities.yaml"] * (name in WITH_CITIES), name]
    for name in sorted(documented_files().keys() - {"production.yaml"})
]
INDIA, ABROAD = "198.51.100.1", "203.0.113.1"
RECORD = "ffmpeg -v error -f lavfi -i testsrc=size=160x90:duration=6 -g 25 -pix_fmt yuv420p -f hls"

pytestmark = [pytest.mark.timeout(1500), pytest.mark.usefixtures("custom_resources")]


def volume(production, claim):
    """A folder of this machine, as the volume for a claim."""
    namespace, folder = production.release.namespace, production.folder / claim
    folder.mkdir()
    folder.chmod(0o777)
    owner = json.loads(kubectl("get", "namespace", namespace, "-o", "json"))["metadata"]["uid"]
    owners = [{"apiVersion": "v1", "kind": "Namespace", "name": namespace, "uid": owner}]
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce", "ReadOnlyMany"],
        "hostPath": {"path": str(folder)},
        "claimRef": {"namespace": namespace, "name": claim},
    }
    metadata = {"name": f"{namespace}-{claim}", "ownerReferences": owners}
    apply({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec})
    return folder


def create_files(production):
    """The Secrets and volumes that the examples name."""
    namespace = production.release.namespace
    for name, text in (
        ("edge-ring", f"keys={base64.b64encode(secrets.token_bytes(32)).decode()}"),
        ("origin-headers", "headers=X-Origin-Key: secret"),
        ("s3-keys", f"keys=AWS_ACCESS_KEY_ID={KEY_ID}\nAWS_SECRET_ACCESS_KEY={SECRET}"),
    ):
        kubectl("create", "secret", "generic", name, "-n", namespace, f"--from-literal={text}")
    countries = {f"{INDIA}/32": country("IN"), f"{ABROAD}/32": country("US")}
    write_database(volume(production, "geoip") / "GeoLite2-Country.mmdb", countries)
    spec = {"accessModes": ["ReadOnlyMany"], "resources": {"requests": {"storage": "1Gi"}}}
    metadata = {"name": "geoip", "namespace": namespace}
    apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
    volume(production, "cache-edge-0")
    authority = json.dumps({"stringData": {"ca.crt": production.authority.ca_file.read_text()}})
    kubectl("patch", "secret", "edge-tls", "-n", namespace, "-p", authority)


def local_values(production, names, *replacements):
    """production.yaml and some examples, with this cluster's origins, and one pod that starts and ends quickly."""
    text, origin = (
        json.dumps(documented_values("production.yaml", *names)),
        production.values["origin"]["url"],
    )
    for old, new in (
        ("https://origin.example.com", origin),
        ("https://packager.example.com", origin),
        ("https://s3.ap-south-1.amazonaws.com", production.bucket_url),
        ("{pod}.west.example.com", "{hostIP}"),
        ("net1", "eth0"),
        ('metadata.name": "traefik"', f'metadata.name": "{production.release.namespace}"'),
        ('"service": {"type": "LoadBalancer"', '"service": {"type": "NodePort"'),
        ("LoadBalancer", "ClusterIP"),
        *replacements,
    ):
        text = text.replace(old, new)
    small = {name: one for name, one in production.values.items() if name not in ("origin", "hostAliases")}
    quick = {
        "autoscaling": {"minReplicas": 1, "maxReplicas": 1},
        "config": {"node": {"drain_s": 0, "ready_delay_s": 0}},
        "minReadySeconds": 0,
        "gossip": {"podService": {"type": "NodePort"}},
        "public": {"tls": {"caKey": "ca.crt"}},
        "proxy": {"nodeSelector": {"kubernetes.io/hostname": production.traefik.machine}},
        "dns": {"loadBalancers": {"ns1": None, "ns2": None}},
        "cache": {"persistence": {"whenDeleted": "Retain"}},
    }
    if "cities.yaml" in names:
        quick["zones"] = {"mumbai": {"nodes": 1}, "pune": {"nodes": 1}, "delhi": None}
    return functools.reduce(merged, (json.loads(text), small, quick))


def load_balancers(namespace):
    """The address of each name that external-dns would create."""
    field = "external-dns.alpha.kubernetes.io/hostname"
    return {
        name: one["spec"]["clusterIP"]
        for one in get("services", "-n", namespace)
        for name in filter(None, one["metadata"].get("annotations", {}).get(field, "").split(","))
    }


def curl(production, hosts, url, address=INDIA):
    """The status of a request, and the host to which it redirects."""
    options = ["-so/dev/null", "-m5", "--noproxy", "*", "--cacert", production.authority.ca_file]
    options += [f"-HX-Forwarded-For: {address}", "-w%{http_code} %{redirect_url}"]
    with running("curl", production.folder, "curl", *options, url, hosts=hosts) as process:
        process.popen.wait(10)
    status, _, location = process.output.partition(" ")
    return int(status), urllib.parse.urlsplit(location).hostname


class TestExamples:
    @pytest.fixture(scope="class")
    @staticmethod
    def production(namespaces, traefik_image, tmp_path_factory):
        folder, media = tmp_path_factory.mktemp("examples"), tmp_path_factory.mktemp("media")
        run(*RECORD.split(), str(media / "main.m3u8"))
        objects = {f"match-video/live/{file.name}": file.read_bytes() for file in media.iterdir()}
        with prepared(namespaces, traefik_image, folder, low_latency=False) as production:
            production.signed_url = production.create_secrets()
            create_files(production)
            with run_s3(media, objects, local_address()) as production.bucket_url:
                yield production

    @pytest.mark.parametrize("names", [*EXAMPLES, TOGETHER], ids="+".join)
    def test_they_install_and_play(self, production, names, request):
        release, values = production.release, local_values(production, names)
        url = production.signed_url if {"signed.yaml", "paid.yaml"} & {*names} else STREAM
        request.addfinalizer(release.uninstall)
        if url != STREAM:  # as the reference says in "The first release"
            values["gossip"]["extraSeeds"] = []
        release.install(values)
        route = "gateway" if "gateway.yaml" in names else "ingress"
        hosts = dict.fromkeys(NAMES, production.traefik.addresses[route]) | load_balancers(release.namespace)
        until(lambda: curl(production, hosts, url) == (200, None), 30, "the playlist is served")
        with production.audience(hosts=hosts) as audience:
            played_s = audience.ffmpeg(url, "-headers", f"X-Forwarded-For: {INDIA}\r\n")
            until(lambda: played_s() > 2, 30, "ffmpeg plays")
        assert curl(production, hosts, STREAM)[0] == (200 if url == STREAM else 403)
        assert curl(production, hosts, url, ABROAD)[0] == (403 if "paid.yaml" in names else 200)

    def test_a_name_server_leads_to_the_zones_that_run(self, production, request):
        release, namespace = production.release, production.release.namespace
        request.addfinalizer(release.uninstall)
        values = local_values(production, ["cities.yaml", "dns.yaml"])
        values["dns"]["loadBalancers"]["ns1"] = documented_values("dns.yaml")["dns"]["loadBalancers"]["ns1"]
        release.install(values, wait=False)  # Helm would wait for the load balancer
        [service] = get("services", "-n", namespace, "-l", "app.kubernetes.io/component=dns")

        def ask(name, *options):
            with suppress(CommandError):
                server = f"@{service['spec']['clusterIP']}"
                return run("kdig", server, "+short", f"{name}.live.example.com", *options).strip()

        until(lambda: ask("mumbai") == "198.51.100.10", 90, "the zone is known")
        until(lambda: ask("pune", "+tcp") == "192.0.2.10", 30, "TCP works")
        assert ask("_acme-challenge", "TXT") == "live.acme.example.com."
        kubectl("delete", "statefulset", "edge-mumbai", "-n", namespace)
        until(lambda: ask("mumbai") == "192.0.2.10", 30, "the name leads to the next zone")

    def test_zones_behind_load_balancers_lose_no_request(self, production, note, request):
        release = production.release
        request.addfinalizer(release.uninstall)
        more = {
            "autoscaling": {"enabled": False},
            "zones": {"pune": {"nodes": 2}},
            "config": documented_values("balancers.yaml")["config"],
        }
        release.install(merged(local_values(production, ["cities.yaml", "balancers.yaml"]), more))
        until(lambda: len(release.alive("edge-mumbai-0")) == 3, 30, "one cluster")
        hosts = load_balancers(release.namespace)
        url = STREAM.replace("live.example", "mumbai.live.example")
        assert curl(production, hosts, url) == (200, None)
        asked = url.replace("/v1/route", "/v1/route?zone=pune&path=")
        assert curl(production, hosts, asked) == (302, "pune.live.example.com")
        with production.audience(hosts=hosts) as audience:
            stop = audience.load_test(asked, range(40), "--cmcd=headers")
            release.helm("test")
            release.upgrade({"zones": {"pune": {"config": {"log": {"level": "warning"}}}}})
            report = stop()
        note(
            f"{report['counts']['segments']} segments, stalls {report['stalls']['count']}, from {report['nodes']}"
        )
        assert (report["errors"], report["stalls"]["count"]) == ({}, 0)
        assert report["counts"]["segments"] > 40 * 20


def test_viewers_play_while_a_release_moves_to_a_zone_address(namespaces, traefik_image, tmp_path, note):
    recommended = yaml.safe_load(documented_files()["production.yaml"])
    pod_names = {"advertise": "template", "template": "https://{pod}.edge.example.com", "zoneUrl": ""}
    without_zone_address = {
        "public": pod_names | {"podService": {"type": "ClusterIP"}},
        "proxy": {"enabled": False},
        "ingress": {
            "pods": True,
            "tls": [{"secretName": "edge-tls", "hosts": ["live.example.com", "*.edge.example.com"]}],
        },
    }
    with prepared(namespaces, traefik_image, tmp_path) as production:
        reader, release = production.reader, production.release
        production.create_secrets()
        release.install(merged(merged(recommended, without_zone_address), production.values))
        production.wait_for_pods(PODS)
        at_once = "--set proxy.enabled=true,public.zoneUrl=https://live.example.com"
        assert "run it again" in reader.run(f"{UPGRADE} {at_once} --dry-run=server")
        (tmp_path / "images.yaml").write_text(yaml.safe_dump(images()))
        with production.watched(note, may_redirect=True):
            for block in (0, 1):
                reader.follow("Move to a zone address", block, values="images.yaml")
            production.wait_for_pods(PODS)
        assert not get("services", "-n", release.namespace, "-l", "app.kubernetes.io/component=pod")
        reader.run("helm test edge")


def test_viewers_play_while_a_release_gets_a_service_persistence_and_keda(
    namespaces, traefik_image, tmp_path, note
):
    values = {"config": {"node": {"drain_s": 5}}, "autoscaling": {"minReplicas": 2}}
    with prepared(namespaces, traefik_image, tmp_path, values) as production:
        reader, release = production.reader, production.release
        production.create_secrets()
        create_files(production)
        for number in range(1, PODS):
            volume(production, f"cache-edge-{number}")
        reader.run(
            f"helm install edge helm/edge -f production.yaml\nkubectl scale statefulset edge --replicas={PODS}"
        )
        production.wait_for_pods(PODS)
        with pytest.raises(CommandError, match="Turn on persistence"):
            reader.run(f"{UPGRADE} -f persistence.yaml")

        def services_of_old_pods():
            return reader.run(r"kubectl get configmap edge -o jsonpath='{.data.services\.toml}'")

        before = services_of_old_pods()
        service = "-f services.yaml --set 'servicesByName.live.hosts={other.example.com}'"
        with production.watched(note):
            for _ in range(2):  # the second upgrade finds the new name in the StatefulSet
                reader.run(f"{UPGRADE} --wait=false {service} --set updateStrategy.type=OnDelete")
                assert services_of_old_pods() == before != ""
            reader.follow("Turn on persistence")
            uids = {pod.uid for pod in release.all_ready()}
            reader.run(f"{UPGRADE} -f keda.yaml")
        assert len(uids) == PODS
        assert {pod.uid for pod in release.all_ready()} == uids
        assert all([*(tmp_path / f"cache-edge-{number}").rglob("state.db")] for number in range(PODS))
        assert not services_of_old_pods()
        assert reader.run("kubectl get hpa,scaledobject -o name").split() == ["scaledobject.keda.sh/edge"]
